// CycleLoad: each logical client acquires, holds and releases a lock with the asynchronous client.
//
// In a closed loop, the client then starts its next cycle. In an open loop, it becomes idle until
// the schedule assigns it one.
//
// Threading: loop only. Outlives the run of the io_context.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_CYCLE_LOAD_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_CYCLE_LOAD_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <queue>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "tools/lockbench/arguments.h"
#include "tools/lockbench/load/key_chooser.h"
#include "tools/lockbench/load/load.h"
#include "tools/lockbench/load/sessions.h"
#include "tools/lockbench/measure/key_ledger.h"
#include "tools/lockbench/measure/meter.h"

namespace lockd::lockbench {

class CycleLoad final : public Load {
 public:
  // Every lock name starts with `prefix`, which should be short and unique to this run.
  CycleLoad(boost::asio::io_context& context, Opener& opener, const Arguments& arguments,
            Meter& meter, std::string prefix, uint64_t seed);
  ~CycleLoad() override;

  void Open(absl::AnyInvocable<void(absl::Status)> done) override;
  void Start() override;
  void Stop(absl::AnyInvocable<void()> done) override;
  void RestartSchedule(Clock::time_point now) override;
  [[nodiscard]] uint64_t CyclesDueBy(Clock::time_point now) const override;
  void CountOpenWork(Clock::time_point now, Measurement* measurement) override;
  [[nodiscard]] uint64_t CountLostSessions() const override { return sessions_.CountLost(); }

 private:
  class OpenLoop;
  enum class Step : uint8_t { kNone, kAcquiring, kHolding, kReleasing };
  // The cycle that a logical client has in progress.
  struct Cycle {
    Step step = Step::kNone;
    LockMode mode = LockMode::kExclusive;
    Clock::time_point due;   // in a closed loop, when the cycle started
    Clock::time_point sent;  // when the acquire, and later the release, was sent
    DistributedLock lock{};  // only during a hold
  };
  using HoldEnd = std::pair<Clock::time_point, uint32_t>;  // with the client
  // These handlers are kept small, so that they add as little as possible to the client's own cost.
  struct OnAcquired {
    CycleLoad* load;
    uint32_t client;
    void operator()(AcquireResult result) const { load->Acquired(client, std::move(result)); }
  };
  struct OnReleased {
    CycleLoad* load;
    uint32_t client;
    void operator()(ReleaseStatus status) const { load->Released(client, status); }
  };

  void GoOn(uint32_t client, Clock::time_point now);
  void Acquire(uint32_t client, Clock::time_point due, Clock::time_point now);
  void AcquireSeveral(uint32_t client);
  void Acquired(uint32_t client, AcquireResult result);
  void EnterInLedger(uint32_t client, const DistributedLock& lock, Clock::time_point now,
                     Clock::time_point until);
  void AwaitEndOfHold();
  void EndHold(uint32_t client, Clock::time_point now);
  // Returns how many acquires wait for a name that other clients are passing on.
  [[nodiscard]] uint64_t CountQueued(Clock::time_point now);
  void Release(uint32_t client, DistributedLock& lock, Clock::time_point now);
  void Released(uint32_t client, ReleaseStatus status);
  void Fail(uint32_t client, const absl::Status& why);
  std::span<uint64_t> KeysOf(uint32_t client) {
    return {&keys_[client * locks_per_request_], locks_per_request_};
  }

  const uint64_t locks_per_request_;
  const bool are_keys_shared_;
  const std::string prefix_;
  Meter& meter_;
  KeyChooser chooser_;
  Sessions sessions_;
  std::unique_ptr<OpenLoop> open_loop_;  // only with --rate
  KeyLedger ledger_;

  std::vector<Cycle> cycles_;   // by client
  std::vector<uint64_t> keys_;  // the keys of each cycle in cycles_
  std::priority_queue<HoldEnd, std::vector<HoldEnd>, std::greater<>> hold_ends_;
  boost::asio::steady_timer hold_timer_;
  bool is_running_ = false;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_CYCLE_LOAD_H_
