// Housekeeping: decides which loop iterations run the periodic checks of links, members, digests,
// versions and timeouts. These checks nearly always find nothing to do.
//
// A node that wakes up for one message has cold CPU caches, so every function that it calls is
// expensive. An iteration therefore skips housekeeping if it has inputs and all of them are the
// usual ones of a busy node (see OnFrame), unless a check is due. Skipped housekeeping runs within
// kDelayMsMax. No guarantee depends on that delay.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_HOUSEKEEPING_H_
#define LOCKD_SERVER_NODE_HOUSEKEEPING_H_

#include <algorithm>
#include <cstdint>

#include "protocol/base/time.h"
#include "protocol/opcode.h"

namespace lockd::node {

class Housekeeping {
 public:
  static constexpr int64_t kDelayMsMax = 10;

  // Report each input before calling BeginTurn().
  void OnUsualInput() { has_usual_input_ = true; }
  void OnOtherInput() { has_other_input_ = true; }
  void OnFrame(Opcode opcode) {
    const bool is_usual = opcode == Opcode::kAcquire || opcode == Opcode::kRelease ||
                          opcode == Opcode::kKeepAlive || opcode == Opcode::kPing ||
                          opcode == Opcode::kAppend || opcode == Opcode::kAppendReply ||
                          opcode == Opcode::kTrunkBatch;
    (is_usual ? has_usual_input_ : has_other_input_) = true;
  }

  void BeginTurn(LocalTime now) {
    are_due_ = !has_usual_input_ || has_other_input_ || now >= latest_at();
    has_usual_input_ = false;
    has_other_input_ = false;
    if (are_due_) done_at_ = now;
  }
  // Returns true if the current iteration runs housekeeping.
  [[nodiscard]] bool are_due() const { return are_due_; }
  // Call after housekeeping has run. `next_at` is when it next has work.
  void OnDone(LocalTime next_at) { next_at_ = next_at; }

  [[nodiscard]] LocalTime NextWakeup() const { return are_due_ ? next_at_ : latest_at(); }

 private:
  [[nodiscard]] LocalTime latest_at() const {
    return std::min(next_at_, done_at_ + kDelayMsMax * kNanosPerMilli);
  }

  bool has_usual_input_ = false;
  bool has_other_input_ = false;
  bool are_due_ = true;
  LocalTime done_at_;
  LocalTime next_at_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_HOUSEKEEPING_H_
