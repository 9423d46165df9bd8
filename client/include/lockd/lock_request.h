// LockRequest asks for several locks at once. The cluster grants all of them together, or none.
//
//   auto both = client.Acquire(lockd::LockRequest::For({"account/1", "account/2"}, {.wait = 5s}));
//
//   lockd::LockRequest request = lockd::LockRequest::For("leader", {.wait = 5s});
//   request.value = "10.0.0.1:8080";
//   lockd::AcquireResult elected = client.Acquire(std::move(request));
//
// The result is one DistributedLock with one token. Its names cannot be released separately.
//
// Acquire also takes a list of names. That list takes literals, character arrays, strings and string
// views, but no plain pointers. For two pointers, write LockRequest::For({p, q}) if they are two
// names, and std::string(p, q) if they are the ends of one.
//
// Requests for several names never deadlock with each other, in whatever order they list the names.
// While a request waits for one name, the cluster may reserve its other names for it.
//
// With g++ 12, store the request in a variable before a co_await. That compiler destroys an
// aggregate with strings twice if the aggregate is created inside the expression.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_REQUEST_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_REQUEST_H_

#include <chrono>
#include <compare>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include <lockd/detail/names.h>
#include <lockd/lock_mode.h>
#include <lockd/name_ref.h>
#include <lockd/options.h>

namespace lockd {

// One name, and the mode in which to hold it.
struct Claim {
  std::string name;  // 1 to 1,024 bytes
  LockMode mode = LockMode::kExclusive;
  // Requests `permits` of a semaphore that has `of` permits. Setting them implies kPermits.
  uint64_t permits = 0;
  uint64_t of = 0;
};

struct LockRequest {
  // Returns a request for these names. All options apply to every name, including the mode and the
  // permits: For({"a", "b"}, {.mode = LockMode::kShared}).
  template <internal::NameContainer Names = internal::NameList>
  [[nodiscard]] static LockRequest For(const Names& names, const AcquireOptions& options = {}) {
    LockRequest request{.claims = {}, .options = options};
    for (const auto& name : names) {
      request.claims.push_back(
          {std::string(NameRef(name).text), options.mode, options.permits, options.of});
    }
    return request;
  }
  [[nodiscard]] static LockRequest For(NameRef name, const AcquireOptions& options = {});
  // Returns a request in which each name has its own mode:
  // For({{"source", LockMode::kShared}, {"target"}}, 5s).
  [[nodiscard]] static LockRequest For(std::vector<Claim> claims, std::chrono::milliseconds wait);

  // In any order, each name once. At most 128 names, with at most 32,768 bytes together.
  std::vector<Claim> claims;
  // Applies to the whole request. Its `mode`, `permits` and `of` are IGNORED, because each claim
  // has its own. For(names, options) copies these three into every claim.
  AcquireOptions options{};
  // Visible to every client that reads the lock (GetLock), for example the address of an elected
  // leader. At most 4,096 bytes. With several names, it belongs to the last one in byte order.
  // DistributedLock::SetValue replaces it.
  std::string value{};
  // Holds that will not be released until this request completes, such as the caller's own. With
  // them the cluster can detect a wait cycle across processes and fail the request with kDeadlock.
  // At most 64. A cycle is not detected, and its requests wait until their `wait` is over, if
  //   - a request or an upgrade (ConvertOptions) in it does not list the hold that it keeps,
  //   - a listed hold was converted after its id() was taken,
  //   - it passes through a hold of permits, or through a hold with `wants_notice`, or
  //   - the search would examine more than 1,000 holds and requests, or the searches of one log
  //     entry more than 10,000 together.
  std::vector<HoldId> waited_for_by{};
  // If set together with `waited_for_by`, a deadlock does not fail the request. The request
  // keeps waiting. The callback runs at most once, and only for a cycle at the request's first name
  // in byte order. A blocking Acquire runs the callback in the calling thread.
  std::function<void(const std::string& cycle)> on_deadlock{};
  // As ClientOptions::trace_id, for this request only.
  std::string trace_id{};
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_LOCK_REQUEST_H_
