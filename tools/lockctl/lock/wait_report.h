// WaitReport: who holds the locks that lockctl waits for, for the people who wait, too.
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
#include "tools/lockctl/lock/nested_wait.h"

namespace lockd::lockctl {

class WaitReport {
 public:
  // `is_wanted`: while it waits, stderr is told who holds the lock. That the command which lockctl
  // is part of holds it itself is said in any case: this may be a wait without an end.
  WaitReport(boost::asio::io_context& context, Client& client, std::vector<Claim> claims,
             bool is_wanted);

  // Begin is called after each request, and End when the wait is over.
  void Begin(SessionId session);
  void End();

  // For a final message: the name that was not free, and "held by web-1:4711 since ...". If it
  // cannot be found out: by another.
  using Description = std::function<void(const std::string& name, const std::string& holder)>;
  void Describe(Description done);

 private:
  void AskLater();
  void Ask();
  [[nodiscard]] ReadOptions OptionsOfRead() const;
  void OnAnswer(const absl::StatusOr<LockRecord>& lock);
  // Of the name that it waits at.
  [[nodiscard]] std::string ShownName() const;
  void GoTo(size_t claim);
  void DescribeFrom(Description done);  // the first name that is not free
  // This request has this name already, and waits for another one.
  [[nodiscard]] bool IsReserved(const LockRecord& lock) const;
  [[nodiscard]] std::vector<const HoldRecord*> BlockersOf(const LockRecord& lock) const;
  [[nodiscard]] NestedWait NestedWaitAt(const LockRecord& lock) const;
  [[nodiscard]] std::string HolderOf(const LockRecord& lock) const;

  Client& client_;
  const std::vector<Claim> claims_;  // ascending
  const bool is_wanted_;
  // lockctl is part of a command that runs under a lock of this name.
  const std::optional<size_t> locked_around_;
  const std::set<SessionId> sessions_around_;
  boost::asio::steady_timer timer_;
  std::chrono::milliseconds pause_{0};
  bool is_waiting_ = false;
  SessionId session_;
  size_t at_ = 0;  // the claim that it waits at, as far as is known
  // The most that can be before this one. It only falls, while the number of all waiters grows by
  // those behind.
  std::optional<uint64_t> before_;
  std::string said_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LOCK_WAIT_REPORT_H_
