// The connections that the watches of one client share.
//
// A watch polls for events on a WatchLine, which leads to any node. It reads its state, and the
// leader's position, on a second line, which waits in KeptConnections between such reads.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_CALLS_WATCH_LINES_H_
#define LOCKD_CLIENT_CALLS_WATCH_LINES_H_

#include <chrono>
#include <cstddef>
#include <memory>
#include <set>
#include <vector>

#include <lockd/boot_clock.h>
#include "client/calls/node_line.h"
#include "client/calls/node_reader.h"
#include "client/net/boot_timer.h"
#include "client/net/loop.h"

namespace lockd::client {

// A node may hold back the reply to a poll for long. So that the watches still leave a node that is
// stopped or cut off within 2 s, their line asks it for its status.
class WatchLine : public std::enable_shared_from_this<WatchLine> {
 public:
  static constexpr std::chrono::milliseconds kCheckInterval{750};

  WatchLine(const Loop& loop, const NodeLineOptions& options);
  ~WatchLine();
  WatchLine(const WatchLine&) = delete;
  WatchLine& operator=(const WatchLine&) = delete;

  [[nodiscard]] const std::shared_ptr<NodeLine>& line() const { return line_; }
  // Keeps checking the node until this time.
  void OnPoll(BootClock::time_point ends_at);
  // Returns the next multiple of `interval` since the line was created. Polls that end at the same
  // time share their packets.
  [[nodiscard]] BootClock::time_point NextTick(std::chrono::milliseconds interval) const;

 private:
  friend class WatchLines;

  void AwaitCheck();
  void Check();

  const std::shared_ptr<NodeLine> line_;
  const std::shared_ptr<NodeReader> checker_;
  const BootClock::time_point created_at_ = BootClock::now();
  BootTimer timer_;
  BootClock::time_point polled_until_;
  bool is_checking_ = false;
  std::set<size_t> prefix_lengths_;
};

// A line lives for as long as a watch has it. Both functions create one from `options` if none has
// room and leads to `options.cluster_id`.
class WatchLines {
 public:
  // `prefix_length` is zero for a watch of one name.
  [[nodiscard]] std::shared_ptr<WatchLine> ForEvents(const Loop& loop,
                                                     const NodeLineOptions& options,
                                                     size_t prefix_length);
  [[nodiscard]] std::shared_ptr<NodeLine> ToLeader(const Loop& loop,
                                                   const NodeLineOptions& options);

 private:
  std::vector<std::weak_ptr<WatchLine>> for_events_;
  std::vector<std::weak_ptr<NodeLine>> to_leader_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_CALLS_WATCH_LINES_H_
