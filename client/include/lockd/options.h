// The options of the client: where the cluster is, and how sessions, acquires and reads behave.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_OPTIONS_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_OPTIONS_H_

#if __cplusplus < 202002L
#error "lockd needs C++20: compile with -std=c++20"
#endif

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include <lockd/base/ids.h>
#include <lockd/lock_mode.h>

namespace lockd {

inline constexpr char kDefaultEndpoint[] = "127.0.0.1:7420";

// Names of PEM files. With an authority the client speaks TLS, only with nodes whose certificate is
// from that authority and for the host in `endpoints`, and never falls back to plain TCP.
struct TlsOptions {
  std::string authority{};    // `lockd certificates` makes all three
  std::string certificate{};  // who the client is
  std::string key{};          // of that certificate
  // Not PEM: has a secret that the cluster's policy knows. It counts before the certificate.
  std::string token_file{};
};

struct ClientOptions {
  // host:port of one node or more. The client asks them for the leader.
  std::vector<std::string> endpoints = {kDefaultEndpoint};
  std::string client_name{};  // for the servers' logs, at most 64 bytes
  // How long a node may take to serve the client, from the dial on. Then another one is tried.
  std::chrono::milliseconds connect_timeout{2'000};
  // Pause before the next dial. It doubles with each failure, with jitter.
  std::chrono::milliseconds backoff_min{20};
  std::chrono::milliseconds backoff_max{1'000};
  TlsOptions tls{};  // without it: plain TCP
  // Nodes log each request of this client with this id, and its answer. At most 64 bytes.
  std::string trace_id{};
  // Each session keeps an idle connection to every other endpoint, so that a failover needs no TLS
  // handshake. The price: as many connections to each follower as to the leader (README.md).
  bool standby_connections = false;
};

struct SessionOptions {
  std::string
      owner_id{};  // shown by `lockctl get`, at most 256 bytes; empty: host name and process
  // The session and all its locks end this long after the last keep-alive; 1 s to 1 h.
  std::chrono::milliseconds ttl{10'000};
  // Disconnect grace: the session ends this long after its connection has closed, unless it
  // connects again. So the locks of a crashed process are free soon. 0: off; else at least 3 s.
  std::chrono::milliseconds grace{0};
  // How long a call that does not wait for a lock (open, try, release, close) waits for its answer.
  std::chrono::milliseconds operation_timeout{5'000};
  // A session has at most 1,024 unanswered requests. Further acquires wait in the client, up to
  // this number.
  size_t pending_operations_max = 65'536;
};

// Special values of AcquireOptions::wait: do not wait, and wait for as long as it takes.
inline constexpr std::chrono::milliseconds kTry{0};
inline constexpr std::chrono::milliseconds kWaitWithoutLimit = std::chrono::milliseconds::max();

// All but the first two need a cluster at feature level 2 (lock_mode.h). Several names at once, and
// a value that others can read: lock_request.h.
struct AcquireOptions {
  std::chrono::milliseconds wait = kWaitWithoutLimit;
  std::chrono::milliseconds max_hold{0};  // the server ends the hold after this long; 0: never
  LockMode mode = LockMode::kExclusive;
  // A semaphore: `permits` of the `of` that there are. With these, the mode is kPermits by itself.
  // Everybody who uses the lock says the same `of`.
  uint64_t permits = 0;
  uint64_t of = 0;
  // Nobody else gets the lock before this long after the grant, even if it is released earlier. For
  // work that must not be done more often, whoever does it. At most 31 days.
  std::chrono::milliseconds at_least{0};
  // If the hold ends otherwise than by a release (the session is lost, the maximum is over), nobody
  // else gets the lock for this long. So a late write of the old holder has time to arrive. At most
  // 1 h.
  std::chrono::milliseconds lock_delay{0};
  // DistributedLock::wanted() tells when somebody else waits for the lock, or has tried to get it.
  // Only those count whom this hold is in the way of: a reader is not told of other readers.
  bool wants_notice = false;
};

struct ConvertOptions {
  std::chrono::milliseconds wait = kWaitWithoutLimit;  // or kTry, as in AcquireOptions
};

struct ReadOptions {
  // true: any node answers at once from its own state, which may be old. false: the leader answers,
  // with the newest state.
  bool stale = false;
  std::chrono::milliseconds timeout{5'000};
  // GetLock: how many of those that wait for the lock to show, at most 100. Nodes of version 0.1.0
  // refuse any but 0.
  uint32_t queue_max = 0;
  // GetLock: how many of the holds that have ended last to show, at most 10. Nodes of version 0.1.0
  // refuse any but 0.
  uint32_t ends_max = 0;
};

struct SnapshotOptions {
  // true: a snapshot of what the node has applied, without asking the leader. It may be behind.
  bool stale = false;
  // For each answer that needs no writing.
  std::chrono::milliseconds timeout{5'000};
  // For the snapshot itself: the node answers when it has written its whole state, synced it and
  // read it back.
  std::chrono::milliseconds take_timeout{600'000};
};

// For operators, who end what is somebody else's.
struct UnlockOptions {
  FencingToken token{};  // of the hold; zero: the only one that the lock has
  // Others get the lock at once, and not when its owner has confirmed that it no longer has it.
  // Until the owner notices, two may believe that they have the lock, and only a resource that
  // checks tokens is safe.
  bool now = false;
  std::string reason{};  // for the servers' logs, at most 256 bytes
  std::string by{};      // who wants it, for the same; empty: host name and process
  std::chrono::milliseconds timeout{5'000};
};

struct EndSessionOptions {
  bool now = false;  // as above, of all that the session holds
  std::string reason{};
  std::string by{};
  std::chrono::milliseconds timeout{5'000};
};

// The endpoints in a comma-separated list. If the list is empty, those in the environment variable
// LOCKD_ENDPOINTS; if that is empty too, the default.
[[nodiscard]] std::vector<std::string> EndpointsFrom(const std::string& list);
// What is empty in `given` comes from LOCKD_AUTHORITY, LOCKD_CERTIFICATE, LOCKD_KEY and
// LOCKD_TOKEN_FILE.
[[nodiscard]] TlsOptions TlsFrom(TlsOptions given = {});

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_OPTIONS_H_
