// SpareBudget is one session's share of the spare connections that a process may keep.
//
// A session gets all the spares that it wants, or none. Holders come first: the other sessions give
// their spares up while a holder lacks its own. All do so while the process is short of descriptors.
// A share changes only in Ask, so a session that has one must ask about once a second.
//
// Threading: one thread for each object; the static functions on any.
#ifndef LOCKD_CLIENT_NET_SPARE_BUDGET_H_
#define LOCKD_CLIENT_NET_SPARE_BUDGET_H_

#include <cstddef>

#include "client/net/forks.h"
#include "protocol/base/time.h"

namespace lockd::client {

class SpareBudget {
 public:
  static constexpr size_t kSparesMax = 64;

  SpareBudget() = default;
  ~SpareBudget() { GiveBack(); }
  SpareBudget(const SpareBudget&) = delete;
  SpareBudget& operator=(const SpareBudget&) = delete;

  // Returns how many spares the session may keep from now on.
  size_t Ask(LocalTime now, size_t wanted, bool is_holder);
  void GiveBack();

  // Records the descriptor of a new connection, or -1 if none was left. The system assigns the
  // lowest free number, so a high one shows that few are left.
  static void OnDescriptor(LocalTime now, int descriptor);

 private:
  const ProcessMark process_;
  size_t granted_ = 0;
  size_t claimed_ = 0;  // what a holder wants, or what another session has
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_SPARE_BUDGET_H_
