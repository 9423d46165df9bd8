// HeldLocks shows the events of a session's holds in the DistributedLocks that the program has. It
// does not keep a hold alive. SessionCore decides in which order the program sees the events.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_DRIVER_HELD_LOCKS_H_
#define LOCKD_CLIENT_DRIVER_HELD_LOCKS_H_

#include <memory>

#include "client/driver/operation_map.h"
#include "client/driver/validity.h"
#include "client/net/loop.h"
#include "client/session/types.h"

namespace lockd::internal {

class HeldLocks {
 public:
  // `loop` must outlive this object.
  explicit HeldLocks(const client::Loop& loop) : loop_(loop) {}

  void Add(const std::shared_ptr<HoldState>& hold) { holds_.Add(hold->operation, hold); }
  void Remove(client::OperationId hold) { holds_.Take(hold); }
  [[nodiscard]] std::shared_ptr<HoldState> Find(client::OperationId hold);
  [[nodiscard]] bool empty() const { return holds_.empty(); }
  [[nodiscard]] size_t size() const { return holds_.size(); }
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
  void ShowValueError(const client::SetValueDone& done);
  // These log the losses, stop the `lost` tokens, and remove the holds.
  void ReportLost(const client::SessionActions& actions);
  void ReportAllLost();

 private:
  void Report(const std::weak_ptr<HoldState>& lost);

  const client::Loop& loop_;
  OperationMap<std::weak_ptr<HoldState>> holds_;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_DRIVER_HELD_LOCKS_H_
