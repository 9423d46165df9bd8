// Loads: the request patterns that a driver's clients follow. A load starts in its constructor and
// makes progress whenever the driver runs. The driver must not run after its load is destroyed.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_BENCH_COMPARE_MEASURE_LOADS_H_
#define LOCKD_TESTS_BENCH_COMPARE_MEASURE_LOADS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "tests/bench/compare/drivers/driver.h"
#include "tools/lockbench/latency_recorder.h"
#include "tools/lockbench/load/schedule.h"

namespace lockd::compare {

// Sets `key` to a scattered 23-byte name. Different numbers give different names.
void MakeKey(uint64_t number, std::string& key);

class Load {
 public:
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;

  // Has one sample for each unit of work.
  [[nodiscard]] lockbench::LatencyRecorder& latencies() { return latencies_; }

 protected:
  explicit Load(Driver& driver) : driver_(driver), began_ns_(driver.options().clients) {}

  Driver& driver_;
  std::vector<int64_t> began_ns_;  // each client's last acquire or keep-alive
  lockbench::LatencyRecorder latencies_;
};

// Each client repeatedly acquires a new lock and releases it. The latency is that of the acquire.
class Cycles : public Load {
 public:
  explicit Cycles(Driver& driver, uint64_t first_key = 0);

  // Returns the latest send time among the acquires that have been granted, or 0 if there is none.
  [[nodiscard]] int64_t newest_granted_ns() const { return newest_granted_ns_; }

 private:
  struct Client {
    std::string key;
    bool is_holding = false;
  };
  void Acquire(uint32_t client);
  void OnDone(uint32_t client);

  std::vector<Client> clients_;
  uint64_t next_key_;
  int64_t newest_granted_ns_ = 0;
};

// Starts `rate` evenly spaced cycles a second, each on a new lock, while RunFor runs. An acquire's
// latency counts from the time when it was due, so it includes any wait for an idle client.
class PacedCycles : public Load {
 public:
  PacedCycles(Driver& driver, uint64_t rate, uint64_t first_key);
  absl::Status RunFor(int64_t ms);

 private:
  void StartWhatIsDue();
  void OnDone(uint32_t client);

  const int64_t start_ns_;
  lockbench::Schedule schedule_;
  std::vector<std::string> keys_;
  std::vector<bool> is_holding_;
  std::vector<uint32_t> idle_;
  uint64_t next_key_;
  int64_t wake_ns_ = 0;
};

// All clients wait for one lock, release it immediately, and wait again. A hand-over lasts from
// sending the release until a client that was already waiting has the lock. Other grants are not
// counted.
class HandOvers : public Load {
 public:
  HandOvers(Driver& driver, uint64_t key);

 private:
  void Wait(uint32_t client);
  void OnDone(uint32_t client);

  std::string key_;
  std::vector<bool> is_holding_;
  int64_t released_ns_ = 0;
};

// Renews the sessions of all clients round-robin, with `in_flight` keep-alives outstanding.
class KeepAlives : public Load {
 public:
  KeepAlives(Driver& driver, uint64_t in_flight);

 private:
  void RenewNext();

  uint32_t next_ = 0;
};

// Renews each client's session once per period, spread evenly over the period. The first period
// opens the sessions, so that none expires while others are still being opened.
class Renewals : public Load {
 public:
  Renewals(Driver& driver, int64_t period_ms);
  absl::Status RunPeriods(int64_t count);

 private:
  void SendWhatIsDue();

  const int64_t period_ms_;
  const int64_t start_ns_;
  int64_t sent_ = 0;
  int64_t answered_ = 0;
};

// These functions block until all calls have completed.
absl::Status OpenSessions(Driver& driver);  // one for each client
absl::Status TakeLocks(Driver& driver, uint64_t first_key, uint64_t count);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_MEASURE_LOADS_H_
