// WaitReport prints who holds the locks that lockctl is waiting for.
//
// A request for several names takes them in ascending order, and waits at one of them at a time.
//
// Threading: loop only.
#ifndef LOCKD_TOOLS_LOCKCTL_LOCK_WAIT_REPORT_H_
#define LOCKD_TOOLS_LOCKCTL_LOCK_WAIT_REPORT_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <lockd/client.h>
#include <lockd/lock_request.h>
#include "protocol/view/records.h"

namespace lockd::lockctl {

class WaitReport {
 public:
  // If `is_wanted` is true, the holder is reported on stderr during the wait. A wait for an
  // enclosing lockctl is always reported, because it may never end.
  WaitReport(boost::asio::io_context& context, Client& client, std::vector<Claim> claims,
             bool is_wanted);

  // Call Begin after sending each acquire request, and End when the wait is over.
  void Begin(SessionId session);
  void End();

  // Describe reads the lock for lockctl's final message. It passes `done` the name that was busy
  // and a text such as "held by web-1:4711 since ...". If the lock cannot be read or is no longer
  // busy, the text is "held by another client". A name that an enclosing lockctl blocks comes first.
  using Description = std::function<void(const std::string& name, const std::string& holder)>;
  void Describe(Description done);

 private:
  enum class NestedWait : uint8_t {
    kNone,
    kDirect,        // An enclosing hold blocks the request.
    kBehindWaiter,  // An enclosing hold blocks an earlier request, which this one may not pass.
  };

  void AskLater();
  void Ask();
  [[nodiscard]] ReadOptions OptionsOfRead() const;
  void OnAnswer(const absl::StatusOr<LockRecord>& lock);
  // Returns the escaped name at which the request is waiting.
  [[nodiscard]] std::string ShownName() const;
  void GoTo(size_t claim);
  // Describes the first busy name from `at_` on. With `only_nested`, it starts again at the first
  // name unless an enclosing lockctl blocks this one.
  void DescribeFrom(Description done, bool only_nested = false);
  // Returns true if this request has reserved `lock` and is waiting for another name.
  [[nodiscard]] bool IsReserved(const LockRecord& lock) const;
  [[nodiscard]] std::vector<const HoldRecord*> BlockersOf(const LockRecord& lock) const;
  // Returns how an enclosing lockctl blocks this request. That one keeps its lock until its command
  // ends, so neither of them can make progress. The cluster reports such cycles too, but not those
  // that involve permits, and only at the first name of a request.
  [[nodiscard]] NestedWait NestedWaitAt(const LockRecord& lock) const;
  [[nodiscard]] std::string HolderOf(const LockRecord& lock) const;

  Client& client_;
  const std::vector<Claim> claims_;  // Sorted by name.
  const bool is_wanted_;
  // The index of the first claim whose name an enclosing lockctl holds.
  const std::optional<size_t> locked_around_;
  const std::set<SessionId> sessions_around_;
  boost::asio::steady_timer timer_;
  std::chrono::milliseconds pause_{0};
  bool is_waiting_ = false;
  SessionId session_;
  size_t at_ = 0;  // The index of the claim at which the request was last seen waiting.
  // An upper bound on the number of requests ahead of this one. It never rises, because new waiters
  // queue behind this request.
  std::optional<uint64_t> before_;
  std::string said_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_WAIT_REPORT_H_
