// LockRequest: several locks in one request. All are granted at the same moment, or none.
//
//   lockd::LockRequest transfer{.claims = {{"account/1"}, {"account/2"}}};
//   lockd::AcquireResult both = session->Acquire(std::move(transfer));
//
// The result is one DistributedLock with one token. It ends as a whole: no name of it can be
// released alone.
//
// Requests for several names never wait for each other in a circle, whatever the order in which
// they name them. While a request waits for one name, it may keep others of its names reserved:
// nobody else gets those, and nobody can use them yet.
//
// A request with one name is an ordinary acquire, and the way to give it a value.
//
// With g++ 12, name the request before a co_await, as above. It destroys an aggregate with strings
// twice if the aggregate is made inside the expression.
//
// Several names, and a value, need a cluster at feature level 2, as lock_mode.h says of the modes.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_REQUEST_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_REQUEST_H_

#include <compare>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include <lockd/lock_mode.h>
#include <lockd/options.h>

namespace lockd {

// One name, and how it is to be held.
struct Claim {
  std::string name;  // 1 to 1,024 bytes
  LockMode mode = LockMode::kExclusive;
  // `permits` of a semaphore that has `of`. With these, the mode is kPermits by itself.
  uint64_t permits = 0;
  uint64_t of = 0;
};

// Names a hold to the cluster, from any process: DistributedLock::id().
struct HoldId {
  uint64_t session_id = 0;
  uint64_t acquire_id = 0;
  friend bool operator==(const HoldId&, const HoldId&) = default;
  friend auto operator<=>(const HoldId&, const HoldId&) = default;
};

struct LockRequest {
  // In any order, each name once. At most 128, and 32,768 bytes of names together.
  std::vector<Claim> claims;
  // For all names together. Its `mode`, `permits` and `of` are not used.
  AcquireOptions options{};
  // Shown to everybody who reads the lock (GetLock), for example the address of an elected leader.
  // At most 4,096 bytes. Of several names, the last one in byte order shows it.
  // DistributedLock::SetValue replaces it.
  std::string value{};
  // Locks whose holders go on only when this request is done, such as those that the caller holds
  // itself. So the cluster can see that the request would wait for itself, over any number of
  // processes, and refuse it (kDeadlock). At most 64.
  std::vector<HoldId> waited_for_by{};
  // With this it is no refusal. The circle is told here, once, and the request waits.
  std::function<void(const std::string& circle)> on_deadlock{};
  // As ClientOptions::trace_id, for this request alone. Nodes of version 0.1.0 refuse it.
  std::string trace_id{};
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_REQUEST_H_
