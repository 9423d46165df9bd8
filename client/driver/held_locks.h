// HeldLocks shows the events of a session's holds in the DistributedLocks that the program has. It
// does not keep a hold alive. SessionCore decides in which order the program sees the events.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_DRIVER_HELD_LOCKS_H_
#define LOCKD_CLIENT_DRIVER_HELD_LOCKS_H_

#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "client/driver/operation_map.h"
#include "client/driver/validity.h"
#include "client/net/loop.h"
#include "client/session/types.h"

namespace lockd::internal {

// Receives the changes of one hold on the loop. The last is kLost, or kClosed for a release.
class HoldObserver {
 public:
  virtual ~HoldObserver() = default;
  virtual void OnState(SessionState state) = 0;
  // The hold blocks another request (AcquireOptions::wants_notice).
  virtual void OnWanted() {}
  // Returns true if the observer needs no further calls.
  [[nodiscard]] virtual bool is_over() = 0;
  // Ends the pending call that this observer serves, if any.
  virtual void Cancel() {}
};

// Warns once about each hold. Of a session that has ended, it reports only the first few.
// `why_session_ends` is set if the client is about to give the session up.
void WarnOfLoss(const Warnings& warnings, HoldState& hold, const char* why_session_ends = nullptr);

class HeldLocks {
 public:
  // `loop` must outlive this object.
  explicit HeldLocks(const client::Loop& loop) : loop_(loop) {}

  void Add(const std::shared_ptr<HoldState>& hold) { holds_.Add(hold->operation, hold); }
  void Remove(client::OperationId hold) {
    holds_.Take(hold);
    if (!lost_.empty()) lost_.erase(hold);
    if (!observers_.empty()) EndObservers(hold, SessionState::kClosed);
  }
  void Observe(client::OperationId hold, std::shared_ptr<HoldObserver> observer);
  void CancelObservers();
  // Destroys the observers without calling them.
  void DropObservers() { std::exchange(observers_, {}); }
  [[nodiscard]] std::shared_ptr<HoldState> Find(client::OperationId hold);
  // Returns true if the program has released every hold, including the lost ones.
  [[nodiscard]] bool are_all_dropped() const { return holds_.empty() && lost_.empty(); }
  template <typename Function>
  void ForEach(const Function& function) const {
    holds_.ForEach([&](client::OperationId, const std::weak_ptr<HoldState>& weak) {
      if (const std::shared_ptr<HoldState> hold = weak.lock()) function(*hold);
    });
  }

  // Ends the holds that an operator has revoked, and applies new modes and tokens.
  void ShowRevocationsAndConversions(const client::SessionActions& actions);
  // Ends the lost holds, and stops the tokens of the wanted ones.
  void ShowLostAndWanted(const client::SessionActions& actions);
  void ShowJeopardy(bool is_in_jeopardy);
  void ShowValueError(const client::SetValueDone& done);
  // These log the losses, stop the `lost` tokens, and remove the holds.
  void ReportLost(const client::SessionActions& actions);
  void ReportAllLost();

 private:
  void Report(const std::weak_ptr<HoldState>& lost);
  void EndObservers(client::OperationId hold, SessionState state);

  const client::Loop& loop_;
  OperationMap<std::weak_ptr<HoldState>> holds_;
  std::set<client::OperationId> lost_;  // Code may still run under these.
  absl::flat_hash_map<client::OperationId, std::vector<std::shared_ptr<HoldObserver>>> observers_;
  bool is_in_jeopardy_ = false;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_DRIVER_HELD_LOCKS_H_
