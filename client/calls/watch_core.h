// WatchCore performs the I/O of a watch. It sends the requests that WatchProgress needs, but only
// during a call of Next or Step. The watches of a client share their connections (watch_lines.h).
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
#include "client/calls/watch_lines.h"
#include "client/calls/watch_progress.h"
#include "client/net/forks.h"

namespace lockd::internal {

class WatchCore : public std::enable_shared_from_this<WatchCore> {
 public:
  // How often a quiet watch compares its node with the leader. No poll waits for longer.
  static constexpr std::chrono::milliseconds kConfirmInterval{10'000};
  // The same for the watch of a view, whether it is quiet or not, because that needs current_at().
  static constexpr std::chrono::milliseconds kAgeInterval{1'000};

  WatchCore(std::shared_ptr<ClientShared> shared, WatchOptions options, bool is_view = false);

  // Returns the next event, or an error that Watch::Next (watch.h) lists.
  boost::asio::awaitable<absl::StatusOr<LockEvent>> Next(
      std::chrono::milliseconds wait, std::shared_ptr<CallCancellation> cancellation);
  // Instead of Next: reads a part of the state, or polls once. The events wait in progress().
  boost::asio::awaitable<absl::Status> Step(std::chrono::milliseconds wait,
                                            std::shared_ptr<CallCancellation> cancellation);
  // Called when the last handle is destroyed or the client is closed. Cancels the request in flight.
  void Stop();

  [[nodiscard]] client::WatchProgress& progress() { return progress_; }
  // While progress() is consistent, it has every change that was acknowledged before this time.
  [[nodiscard]] BootClock::time_point current_at() const { return current_at_; }

 private:
  using Clock = BootClock;
  using Reader = std::shared_ptr<client::NodeReader>;

  boost::asio::awaitable<absl::Status> ReadLock(Reader leader);
  boost::asio::awaitable<absl::Status> ReadPage(Reader leader);
  boost::asio::awaitable<absl::Status> Poll(std::chrono::milliseconds wait,
                                            std::shared_ptr<CallCancellation> cancellation);
  // Reads the leader's commit index, so that a quiet watch notices if its node has fallen behind.
  boost::asio::awaitable<absl::Status> Confirm(Reader leader);
  // Takes the cluster of a reply. If the position is from another one, starts over and returns false.
  [[nodiscard]] bool IsSameCluster(const client::NodeReader& reader);

  // These return the reader with a new deadline, and create it if necessary.
  Reader Leader(CallCancellation& cancellation);
  Reader Node(CallCancellation& cancellation);
  [[nodiscard]] client::NodeReaderOptions ReaderOptions(bool any_node);

  const std::shared_ptr<ClientShared> shared_;
  const WatchOptions options_;
  const bool is_view_;
  client::WatchProgress progress_;
  ClusterId cluster_id_;           // in whose log progress_ counts; zero if that is unknown
  bool takes_any_cluster_ = true;  // until a reply, and again after the cluster was unavailable
  std::shared_ptr<client::WatchLine> line_;
  Reader node_;            // the source of the events, on line_
  Reader leader_;          // set only while the leader is being read
  std::string page_from_;  // the node that returned the last page
  Clock::time_point confirm_at_;
  Clock::time_point confirmed_at_;  // when the index of the last Confirm was asked for
  Clock::time_point current_at_;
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
