// LostSessions ends the sessions that a client has left behind in an outage. Cluster time stands
// still without a leader, so they would otherwise block their locks for another TTL. SessionCore
// decides when that is safe.
//
// The requests share one connection. They must not keep the program's io_context running, so an
// asynchronous client sends them only while it opens or has another session.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_CALLS_LOST_SESSIONS_H_
#define LOCKD_CLIENT_CALLS_LOST_SESSIONS_H_

#include <boost/asio/awaitable.hpp>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <utility>

#include "client/calls/node_reader.h"
#include "client/driver/session_core.h"
#include "client/net/forks.h"
#include "client/net/loop.h"
#include "client/session/types.h"
#include "protocol/base/random.h"

namespace lockd::internal {

class LostSessions final : public SessionObserver,
                           public std::enable_shared_from_this<LostSessions> {
 public:
  LostSessions(client::Loop loop, client::FinderOptions finder, uint64_t seed)
      : loop_(std::move(loop)), finder_(std::move(finder)), random_(seed) {}

  void OnStarted() override;
  void OnEnded() override;
  void GiveBack(LostSession session) override;
  // Leaves all remaining and later sessions to expire.
  void Stop();

 private:
  // Starts or cancels the sending, whichever is due.
  void Update();
  // `self` keeps this object alive.
  boost::asio::awaitable<void> SendAll(std::shared_ptr<LostSessions> self);

  const client::ProcessMark process_;
  const client::Loop loop_;
  const client::FinderOptions finder_;
  Random random_;
  std::list<LostSession> queue_;
  size_t live_sessions_ = 0;
  bool is_stopped_ = false;
  std::shared_ptr<client::NodeReader> reader_;  // set while SendAll runs
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_CALLS_LOST_SESSIONS_H_
