#include <lockd/state_callback.h>

#include <utility>

#include "client/driver/session_core.h"
#include "client/net/callback_queue.h"

namespace lockd {

class StateCallback::Observer final : public internal::HoldObserver,
                                      public internal::CallbackQueue<SessionState> {
 public:
  using CallbackQueue::CallbackQueue;

  void OnState(SessionState state) override {
    if (state != SessionState::kClosed) Post(state);
  }
  [[nodiscard]] bool is_over() override { return has_ended(); }
};

StateCallback::StateCallback(const std::shared_ptr<internal::HoldState>& hold, Function function) {
  if (hold == nullptr || !hold->IsHeld(BootClock::Read())) {
    function(SessionState::kLost);
    return;
  }
  observer_ = std::make_shared<Observer>(hold->session->context(), std::move(function));
  internal::ObserveHold(*hold, observer_);
}

StateCallback::~StateCallback() {
  if (observer_ != nullptr) observer_->End();
}

}  // namespace lockd
