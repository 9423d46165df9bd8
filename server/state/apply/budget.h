// Budget: a limit on one kind of work, which keeps the time to apply a log entry bounded.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_BUDGET_H_
#define LOCKD_SERVER_STATE_APPLY_BUDGET_H_

#include <algorithm>
#include <cstdint>

namespace lockd::state {

class Budget {
 public:
  Budget() = default;
  explicit Budget(uint64_t units) : left_(units) {}

  // A step that has started always finishes, so `units` may exceed what is left.
  void Spend(uint64_t units) { left_ -= std::min(left_, units); }
  [[nodiscard]] uint64_t left() const { return left_; }
  [[nodiscard]] bool is_exhausted() const { return left_ == 0; }

 private:
  uint64_t left_ = 0;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_BUDGET_H_
