// Timer is an Asio timer that follows BootClock. Use it in place of asio::steady_timer in code that
// is tested with a FakeCluster (testing/fake_cluster.h), where it runs in simulated time.
//
//   lockd::Timer timer(co_await asio::this_coro::executor, 1s);
//   co_await timer.async_wait(asio::use_awaitable);
//
// Threading: as Asio's timers.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_TIMER_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_TIMER_H_

#include <boost/asio/basic_waitable_timer.hpp>

#include <lockd/boot_clock.h>
#include <lockd/detail/same_build.h>
#include <lockd/detail/waits.h>

namespace lockd {

using Timer = boost::asio::basic_waitable_timer<BootClock, internal::TimerWaitTraits>;

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_TIMER_H_
