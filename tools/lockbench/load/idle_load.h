// IdleLoad: sessions that each hold one lock, and make no other request.
//
// The sessions open evenly over one keep-alive period. Otherwise their keep-alives would arrive
// together and share more writes than those of independent programs do.
//
// Threading: loop only. Outlives the run of the io_context.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_IDLE_LOAD_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_IDLE_LOAD_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <string>
#include <vector>

#include <lockd/client.h>
#include "tools/lockbench/load/load.h"
#include "tools/lockbench/load/sessions.h"
#include "tools/lockbench/measure/meter.h"

namespace lockd::lockbench {

class IdleLoad final : public Load {
 public:
  IdleLoad(boost::asio::io_context& context, Opener& opener, uint64_t count, Meter& meter,
           std::string prefix);

  void Open(absl::AnyInvocable<void(absl::Status)> done) override;
  void Start() override {}
  void Stop(absl::AnyInvocable<void()> done) override;
  void CountOpenWork(Clock::time_point now, Measurement* measurement) override;

 private:
  void OpenFrom(uint64_t key);
  void Acquired(AcquireResult result);
  void Finish(const absl::Status& status);

  Opener& opener_;
  const uint64_t count_;
  Meter& meter_;
  const std::string prefix_;
  boost::asio::steady_timer timer_;
  std::vector<Session> sessions_;
  std::vector<DistributedLock> locks_;
  size_t counted_losses_ = 0;
  absl::AnyInvocable<void(absl::Status)> opened_;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_IDLE_LOAD_H_
