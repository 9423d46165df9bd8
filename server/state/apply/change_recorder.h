// ChangeRecorder: encodes what an entry does to locks (lock_changes.h), for watches and the audit
// log.
//
// The Record functions do nothing unless they are called between Start and Stop. They read the hold
// or waiter from the tables, so call them after adding it, or before removing it.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_APPLY_CHANGE_RECORDER_H_
#define LOCKD_SERVER_STATE_APPLY_CHANGE_RECORDER_H_

#include <cstdint>
#include <string>

#include "protocol/base/ids.h"
#include "server/state/lock_changes.h"
#include "server/state/tables/tables.h"

namespace lockd::state {

class ChangeRecorder {
 public:
  explicit ChangeRecorder(const Tables& tables) : tables_(tables) {}

  void Start() { is_recording_ = true; }
  // Stops recording, and replaces `*changes` with the changes that were recorded since Start.
  void Stop(std::string* changes) {
    is_recording_ = false;
    *changes = buffer_;
    buffer_.clear();
  }

  // Records one change for each name of the hold, in byte order of the names.
  void RecordHold(LockChangeKind kind, HoldSlot hold, HoldEnd end = HoldEnd::kReleased) {
    if (is_recording_) AppendHold(kind, hold, end);
  }
  // `converts` is the acquire id that the hold had before the conversion.
  void RecordConversion(HoldSlot hold, Sequence converts) {
    if (is_recording_) AppendConversion(hold, converts);
  }
  void RecordValue(HoldSlot hold) {
    if (is_recording_) AppendValue(hold);
  }
  void RecordWaiter(LockChangeKind kind, WaiterSlot waiter) {
    if (is_recording_) AppendWaiter(kind, waiter);
  }
  // Announces that the next grant or conversion is that of `waiter`, so that it records the wait.
  void BeginServing(const WaiterRecord& waiter) {
    if (!is_recording_) return;
    served_lock_ = waiter.lock;
    served_wait_ms_ = MsSince(waiter.queued_at);
  }

 private:
  [[nodiscard]] uint32_t MsSince(ClusterTime start) const;
  [[nodiscard]] LockChange ChangeOf(LockChangeKind kind, const HoldRecord& hold);
  void AppendHold(LockChangeKind kind, HoldSlot hold, HoldEnd end);
  void AppendConversion(HoldSlot hold, Sequence converts);
  void AppendValue(HoldSlot hold);
  void AppendWaiter(LockChangeKind kind, WaiterSlot slot);

  const Tables& tables_;
  std::string buffer_;
  LockSlot served_lock_ = kNoRecord;
  uint32_t served_wait_ms_ = 0;
  bool is_recording_ = false;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_APPLY_CHANGE_RECORDER_H_
