// WatchCore performs the I/O of a watch. It sends the requests that WatchProgress needs, but only
// while a call of Next is waiting for an event.
//
// Threading: loop only, except for WatchOwner.
#ifndef LOCKD_CLIENT_CALLS_WATCH_CORE_H_
#define LOCKD_CLIENT_CALLS_WATCH_CORE_H_

#include <boost/asio/awaitable.hpp>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include <lockd/boot_clock.h>
#include <lockd/watch.h>
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/calls/call.h"
#include "client/calls/client_shared.h"
#include "client/calls/node_reader.h"
#include "client/calls/watch_progress.h"
#include "client/net/forks.h"

namespace lockd::internal {

class WatchCore : public std::enable_shared_from_this<WatchCore> {
 public:
  // How long a node may hold back its reply while there is no event. It is short, so that the watch
  // needs at most 2 s to leave a node that is stopped or cut off from the cluster.
  static constexpr std::chrono::milliseconds kPollWait{750};
  // How often a quiet watch compares its node with the leader.
  static constexpr std::chrono::milliseconds kConfirmInterval{10'000};

  WatchCore(std::shared_ptr<ClientShared> shared, WatchOptions options);

  // Returns the next event, or an error that Watch::Next (watch.h) lists.
  boost::asio::awaitable<absl::StatusOr<LockEvent>> Next(
      std::chrono::milliseconds wait, std::shared_ptr<CallCancellation> cancellation);
  // Called when the last handle is destroyed or the client is closed. Cancels the request in flight.
  void Stop();

 private:
  using Clock = BootClock;

  // Sends requests until an event is available, or `wait` is over.
  boost::asio::awaitable<absl::Status> Learn(std::chrono::milliseconds wait,
                                             std::shared_ptr<CallCancellation> cancellation);
  boost::asio::awaitable<absl::Status> ReadState(std::shared_ptr<CallCancellation> cancellation);
  boost::asio::awaitable<absl::Status> ReadPage(std::shared_ptr<client::NodeReader> leader);
  boost::asio::awaitable<absl::Status> Poll(std::chrono::milliseconds wait,
                                            std::shared_ptr<CallCancellation> cancellation);
  // Asks the node for its status. If it knows no leader, it receives no new events, so the watch
  // moves to another node.
  boost::asio::awaitable<absl::Status> CheckNode(std::shared_ptr<client::NodeReader> node);
  // Reads the leader's commit index, so that a quiet watch notices if its node has fallen behind.
  boost::asio::awaitable<absl::Status> Confirm(std::shared_ptr<CallCancellation> cancellation);
  // Returns `*reader` with a new deadline, and creates it if it is null. A reader keeps its
  // connection between requests.
  std::shared_ptr<client::NodeReader> Ready(std::shared_ptr<client::NodeReader>* reader,
                                            bool any_node, CallCancellation& cancellation);

  const std::shared_ptr<ClientShared> shared_;
  const WatchOptions options_;
  // All readers of the watch use this cluster, because progress_ is a position in its log.
  const std::shared_ptr<ClusterId> cluster_id_ = std::make_shared<ClusterId>();
  client::WatchProgress progress_;
  std::shared_ptr<client::NodeReader> node_;    // the source of the events
  std::shared_ptr<client::NodeReader> leader_;  // set only while the leader is being read
  std::string page_from_;                       // the node that returned the last page
  Clock::time_point confirmed_at_;              // when Confirm last succeeded
  Clock::time_point progress_at_;  // when the node last showed a new entry, or was last checked
  uint64_t applied_index_ = 0;     // in the last reply of the node
  bool has_started_ = false;
  bool is_busy_ = false;
  bool is_stopped_ = false;
};

// The state that the handles of a watch share. Threading: any.
class WatchOwner {
 public:
  WatchOwner(std::shared_ptr<ClientShared> shared, WatchOptions options);
  ~WatchOwner();
  WatchOwner(const WatchOwner&) = delete;
  WatchOwner& operator=(const WatchOwner&) = delete;

  [[nodiscard]] const std::shared_ptr<ClientShared>& shared() const { return shared_; }
  [[nodiscard]] const std::shared_ptr<WatchCore>& core() const { return core_; }
  [[nodiscard]] const CompletionContext& context() const { return context_; }
  [[nodiscard]] bool IsInherited() const { return process_.IsInherited(); }

 private:
  const client::ProcessMark process_;
  const CompletionContext context_;  // may own the io_context, so it is destroyed after the others
  const std::shared_ptr<ClientShared> shared_;
  const std::shared_ptr<WatchCore> core_;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_CALLS_WATCH_CORE_H_
