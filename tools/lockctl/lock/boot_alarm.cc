#include "tools/lockctl/lock/boot_alarm.h"

#include <unistd.h>

#include <cstdint>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/base/local_clock.h"
#include "protocol/base/system.h"

namespace lockd::lockctl {
namespace {

int MakeTimer() {
  const int timer = sys::OpenBootTimer();
  LOCKD_CHECK(timer >= 0, "cannot create a timer");
  return timer;
}

// Zero disarms it.
void SetTimer(int timer, int64_t after_ns) {
  LOCKD_CHECK(sys::SetBootTimer(timer, after_ns), "after ", after_ns);
}

}  // namespace

BootAlarm::BootAlarm(boost::asio::io_context& context, absl::AnyInvocable<void()> ring)
    : ring_(std::move(ring)), timer_(context, MakeTimer()) {
  Wait();
}

void BootAlarm::Set(BootClock::time_point at) {
  at_ = at;
  SetTimer(timer_.native_handle(), TimerNs((at - BootClock::now()).count()));
}

void BootAlarm::SetRoughly(BootClock::time_point at) {
  Set(at);
  at_ = BootClock::time_point::min();
}

void BootAlarm::Stop() {
  SetTimer(timer_.native_handle(), 0);
}

void BootAlarm::Wait() {
  timer_.async_wait(boost::asio::posix::stream_descriptor::wait_read,
                    [this](const boost::system::error_code& error) {
                      if (error) return;
                      uint64_t expirations = 0;
                      // Nothing to read: it was set anew since.
                      const bool is_due = read(timer_.native_handle(), &expirations,
                                               sizeof(expirations)) == sizeof(expirations);
                      if (is_due) OnTimer();
                      Wait();
                    });
}

void BootAlarm::OnTimer() {
  if (BootClock::now() < at_) {
    Set(at_);
  } else {
    ring_();
  }
}

}  // namespace lockd::lockctl
