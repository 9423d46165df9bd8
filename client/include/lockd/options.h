// The options of clients, sessions, acquires and reads.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_OPTIONS_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_OPTIONS_H_

#if __cplusplus < 202002L
#error "lockd needs C++20: compile with -std=c++20"
#endif

#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <lockd/base/ids.h>
#include <lockd/lock_mode.h>

namespace lockd {

inline constexpr char kDefaultEndpoint[] = "127.0.0.1:7420";
// The only entry of ClientOptions::endpoints while they are not set.
inline constexpr char kUnsetEndpoints[] = "$LOCKD_ENDPOINTS";
inline constexpr std::chrono::milliseconds kDefaultTtl{10'000};
inline constexpr std::chrono::milliseconds kDefaultTimeout{5'000};

// Paths of PEM files. If `authority` is set, the client uses TLS and never falls back to plain TCP.
// It accepts only nodes with a certificate from that CA for the host in `endpoints`.
//
// The client reads the files again to reconnect, so they can be renewed while it runs. If a new
// file cannot be loaded or is refused, the client keeps the previous one and warns.
struct TlsOptions {
  std::string authority{};    // the CA certificate; `lockd certificates` creates all three
  std::string certificate{};  // identifies the client
  std::string key{};          // the private key of that certificate
  // A text file with an access token of the policy. It takes precedence over the certificate.
  std::string token_file{};
};

// For mutexes, elections, scheduled jobs and shards, an option that is not set is taken from
// ClientOptions::session. If it is not set there either, or in OpenSession, the default applies. An
// empty `owner_id` and a zero `cluster_id` are not set.
struct SessionOptions {
  // Shown by `lockctl get`. At most 256 bytes. The default is the host name and the process id.
  std::string owner_id{};
  // The session and all its locks end this long after the last keep-alive; 1 s to 1 h, default 10 s.
  std::optional<std::chrono::milliseconds> ttl{};
  // Disconnect grace: the session ends this long after its connection has closed, unless it
  // reconnects. This frees the locks of a crashed process early. At least 3 s, or the default 0: off.
  std::optional<std::chrono::milliseconds> grace{};
  // How long a call that does not wait for a lock (open, try, release, close) waits for its reply.
  // The default is 5 s.
  std::optional<std::chrono::milliseconds> operation_timeout{};
  // A session has at most 1,024 unanswered requests. Further acquires wait in the client, up to
  // this number. The default is 65,536.
  std::optional<size_t> pending_operations_max{};
  // If not zero, the session opens only in this cluster, and nodes of other clusters count as
  // unreachable. To continue a wait after a loss, pass Session::cluster_id() of the lost session.
  ClusterId cluster_id{};
  // If positive, the session is renewed at least this often, and not only after a third of its TTL.
  // More of a short TTL is then left when an outage begins. Each renewal is a write to the log.
  std::optional<std::chrono::milliseconds> keep_alive_interval{};
  // Has no effect. The next holder of a revoked lock always waits until this one is released or
  // destroyed, for at most the TTL.
  bool confirms_revocation_at_release = false;

  friend bool operator==(const SessionOptions&, const SessionOptions&) = default;
};

struct ClientOptions {
  // Returns options with the variables that lockctl reads: LOCKD_ENDPOINTS, LOCKD_TRACE_ID, and those
  // of TlsFrom.
  [[nodiscard]] static ClientOptions FromEnvironment();

  // host:port of one or more nodes, through which the client finds the leader. If they are not set, the
  // client takes them, and the empty fields of `tls` and `trace_id`, from FromEnvironment(). Otherwise it
  // ignores the environment.
  std::vector<std::string> endpoints = {kUnsetEndpoints};
  std::string client_name{};  // for the servers' logs, at most 64 bytes
  // How long a node may take from the dial to its first reply, plus three round trips. The client
  // does not wait for that: after 250 ms it also dials the next node. The default is 5 s.
  std::optional<std::chrono::milliseconds> connect_timeout{};
  // Pause before the next dial. It doubles with each failure, with jitter.
  std::chrono::milliseconds backoff_min{20};
  std::chrono::milliseconds backoff_max{1'000};
  TlsOptions tls{};  // the default is plain TCP
  // If set, nodes log each request and reply of this client with this id. At most 64 bytes.
  std::string trace_id{};
  // Each session keeps an idle connection to every other node, so that a failover needs no TLS
  // handshake. Without this option, a process with TLS keeps up to 64 such connections.
  bool standby_connections = false;
  // Suppresses the warnings about lost locks, long waits and failed calls of try_lock().
  bool quiet = false;
  // If set, it receives this client's warnings instead of stderr. It runs where completion handlers run by
  // default, or inside the call that has caused the warning, and so perhaps in several threads.
  std::function<void(const std::string& text)> on_warning{};
  // The client's own session. Its Acquire uses it, and so do mutexes, elections, shards and
  // RunOncePerPeriod if they have no session options of their own.
  SessionOptions session{};
};

// Special values of AcquireOptions::wait: do not wait, and wait without a limit.
inline constexpr std::chrono::milliseconds kTry{0};
inline constexpr std::chrono::milliseconds kWaitWithoutLimit = std::chrono::milliseconds::max();

// For a `wait` of another duration type or a deadline, see time_to_wait.h.
struct AcquireOptions {
  std::chrono::milliseconds wait = kWaitWithoutLimit;
  std::chrono::milliseconds max_hold{0};  // the server ends the hold after this long; 0: never
  LockMode mode = LockMode::kExclusive;
  // Requests `permits` of a semaphore that has `of` permits. Setting them implies kPermits. If
  // sessions disagree on `of`, the smallest number among the holders applies.
  uint64_t permits = 0;
  uint64_t of = 0;
  // The lock is not granted again until this long after the grant, even if it is released earlier.
  // This limits how often a job runs. At most 31 days.
  std::chrono::milliseconds at_least{0};
  // If the hold ends without a release, the lock is not granted again for this long, so that late
  // writes of the old holder arrive first. At most 1 h.
  std::chrono::milliseconds lock_delay{0};
  // Enables DistributedLock::wanted(). Only requests that this lock blocks trigger it, so a reader
  // is not notified of other readers.
  bool wants_notice = false;
};

// Identifies a hold within the cluster. See DistributedLock::id().
struct HoldId {
  uint64_t session_id = 0;
  uint64_t acquire_id = 0;
  friend bool operator==(const HoldId&, const HoldId&) = default;
  // NOLINTNEXTLINE(modernize-use-nullptr): the 0 is in compiler-generated code.
  friend auto operator<=>(const HoldId&, const HoldId&) = default;
};

struct ConvertOptions {
  std::chrono::milliseconds wait = kWaitWithoutLimit;  // or kTry, as in AcquireOptions
  // Other holds that will not be released until the conversion completes, as in
  // LockRequest::waited_for_by. The converted hold counts without being listed.
  std::vector<HoldId> waited_for_by{};
};

struct ReadOptions {
  // If true, any node replies from its own state, which may be old. Otherwise the leader replies,
  // and the read is linearizable.
  bool stale = false;
  std::optional<std::chrono::milliseconds> timeout{};  // The default is 5 s.
  // The number of waiters that GetLock lists, at most 100.
  uint32_t queue_max = 0;
  // The number of ended holds that GetLock lists, at most 10.
  uint32_t ends_max = 0;
};

struct SnapshotOptions {
  // If true, the node takes the snapshot without asking the leader, so it may be behind.
  bool stale = false;
  // The timeout of each request except the one that writes the snapshot. The default is 5 s.
  std::optional<std::chrono::milliseconds> timeout{};
  // The time that the node has to write, sync and verify the snapshot.
  std::chrono::milliseconds take_timeout{600'000};
};

// Options for an operator who ends the hold of another client.
struct UnlockOptions {
  FencingToken token{};  // selects the hold; may be zero if there is only one
  // If true, the lock is freed without waiting for its holder to confirm the loss. Two clients may
  // then briefly both act as the holder, and only a resource that checks tokens is safe.
  bool now = false;
  std::string reason{};  // for the servers' logs, at most 256 bytes
  std::string by{};      // the operator, for the logs; by default host name and process id
  std::chrono::milliseconds timeout{5'000};
};

struct EndSessionOptions {
  bool now = false;  // as UnlockOptions::now, for all locks of the session
  std::string reason{};
  std::string by{};
  std::chrono::milliseconds timeout{5'000};
};

// Splits a comma-separated list of endpoints. If it is empty, uses the environment variable
// LOCKD_ENDPOINTS, and then the default endpoint.
[[nodiscard]] std::vector<std::string> EndpointsFrom(const std::string& list);
// Fills the empty fields of `given` from LOCKD_AUTHORITY, LOCKD_CERTIFICATE, LOCKD_KEY and
// LOCKD_TOKEN_FILE.
[[nodiscard]] TlsOptions TlsFrom(TlsOptions given = {});

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_OPTIONS_H_
