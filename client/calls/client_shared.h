// What a Client and its calls share.
//
// Threading: loop only, but for the constant part.
#ifndef LOCKD_CLIENT_CALLS_CLIENT_SHARED_H_
#define LOCKD_CLIENT_CALLS_CLIENT_SHARED_H_

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <chrono>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include <lockd/blocking_client.h>
#include <lockd/client.h>
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "client/calls/cluster_id_probe.h"
#include "client/calls/watch_lines.h"
#include "client/driver/session_core.h"
#include "client/net/client_tls.h"
#include "client/net/kept_connections.h"
#include "client/net/loop.h"
#include "protocol/base/random.h"

namespace lockd::internal {

class CallCancellation;
class LostSessions;
class WatchCore;

inline constexpr char kClientClosed[] = "the client was closed";

struct ClientShared {
  ClientShared(const boost::asio::any_io_executor& executor, ClientOptions the_options,
               std::shared_ptr<client::ClientTls> tls, absl::Status checked,
               const std::shared_ptr<BackgroundLoop>& background, uint64_t seed)
      : loop(executor, std::move(tls), background, the_options, kept),
        options(std::move(the_options)),
        options_status(std::move(checked)),
        random(seed) {}

  // Ends all sessions that were opened here; `done` (on the loop) when all are closed or have given
  // up. A session that has holds is left to expire, with a warning unless `is_exit`.
  void CloseAll(bool is_exit, absl::AnyInvocable<void()> done);
  // After CloseAll, completes all remaining operations without waiting for the cluster.
  void AbandonAll();

  // Returns the error of a call that starts now, or OK.
  [[nodiscard]] absl::Status CheckOpen() const {
    if (has_ended) return absl::UnavailableError(kClientEnded);
    return closed.stop_requested() ? absl::CancelledError(kClientClosed) : absl::OkStatus();
  }

  void Fill(client::FinderOptions* finder) const {
    finder->endpoints = options.endpoints;
    finder->first_endpoint = loop.cluster->first_endpoint();
    finder->greeting = {.client_name = options.client_name, .trace_id = options.trace_id};
    if (options.connect_timeout.has_value()) {
      finder->connect_timeout_ms = finder->attempt_timeout_ms = options.connect_timeout->count();
    }
    finder->backoff_ms_min = options.backoff_min.count();
    finder->backoff_ms_max = options.backoff_max.count();
  }

  // -- constant --
  const client::ProcessMark process;
  const std::shared_ptr<client::KeptConnections> kept = std::make_shared<client::KeptConnections>();
  const client::Loop loop;
  const ClientOptions options;
  const absl::Status options_status;  // every call fails with it

  // -- any thread --
  MutexScopeSlot mutexes;
  std::stop_source closed;  // Client::Close stops it on the loop.

  // -- loop --
  const std::shared_ptr<WaitMonitor> waits = std::make_shared<WaitMonitor>();
  Random random;
  bool has_ended = false;  // set by CloseAll; later calls fail
  std::vector<std::weak_ptr<CallCancellation>> calls;
  std::vector<std::weak_ptr<SessionCore>> sessions;
  std::vector<std::weak_ptr<SessionCore>> own_sessions;  // those of a SessionSource
  std::vector<std::weak_ptr<WatchCore>> watches;
  client::WatchLines watch_lines;
  std::shared_ptr<LostSessions> lost_sessions;  // null before the first session
  std::weak_ptr<client::ClusterIdProbe> probe;  // the last one
  // The newest state that a read of the leader has shown.
  ClusterId seen_cluster_id;
  uint64_t seen_term = 0;
  uint64_t seen_applied_index = 0;
};

// The private parts of the public handles.
struct Internals {
  static const std::shared_ptr<SessionOwner>& OwnerOf(const Session& of) { return of.owner(); }
  static const std::shared_ptr<ClientShared>& SharedOf(const Client& of) { return of.shared(); }
  static const std::shared_ptr<SessionSource>& SourceOf(const Client& of) { return of.source_; }
  static const std::shared_ptr<BackgroundLoop>& LoopOf(const BlockingClient& of) {
    return of.loop_;
  }
  static BlockingSession Blocking(Session session) { return BlockingSession(std::move(session)); }
};

// Lets the next Close of `session` also end the holds that were not released. Only such a close can
// report work that was cut off, and it saves a commit. The work under them must have ended.
void FinishHolds(const Session& session);

// What lockctl needs beyond SessionOptions.
struct OpenTerms {
  // Unless zero, it takes the place of the longer TTL until the first RenewLease (lease_calls.h). A
  // cluster that cannot do that refuses with InvalidArgument.
  std::chrono::milliseconds confirm_within{0};
  // The session tries to renew itself for this long after its deadline. Its handles then report a
  // deadline that is too late by this much, so the caller must subtract it and stop its work in time.
  std::chrono::milliseconds linger{0};
  // See SessionCore::Open.
  client::OpenKind kind = client::OpenKind::kPlain;
  SessionCore::BeforeOpen before_open{};
  bool is_own = false;  // see ClientShared::own_sessions
};

// Unlike the status of Client::OpenSession, this one keeps the payload that IsTransient reads. Any
// thread may call it. The result lives until the open completes.
std::weak_ptr<CallCancellation> OpenSession(std::shared_ptr<ClientShared> shared,
                                            SessionOptions options, OpenTerms terms,
                                            boost::asio::cancellation_slot slot,
                                            Completion<absl::StatusOr<Session>> done);

// Who this process is, for people: host name and number.
[[nodiscard]] std::string DefaultOwnerId();

// Calls `then` with the result of the cluster id probe (cluster_id_probe.h), which is an error if
// the client's endpoints belong to several clusters. Starts a probe unless one is in progress. If
// the client has only one endpoint, or its cluster is known and not in doubt, calls `then` with OK
// immediately.
void WhenProbed(ClientShared& shared, client::ClusterIdProbe::Done then);

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_CALLS_CLIENT_SHARED_H_
