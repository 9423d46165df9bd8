// Loads: what the clients of a driver do. A load begins when it is made, and goes on whenever the
// driver runs. The driver must not run once its load is gone.
//
// Threading: one thread.
#ifndef LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_LOADS_H_
#define LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_LOADS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "tools/lockbench/compare/drivers/driver.h"
#include "tools/lockbench/latency_recorder.h"

namespace lockd::compare {

// Names of 23 bytes, in no order. The same number gives the same name, and no other does.
void MakeKey(uint64_t number, std::string& key);

class Load {
 public:
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;

  // One for each unit of work.
  [[nodiscard]] lockbench::LatencyRecorder& latencies() { return latencies_; }

 protected:
  explicit Load(Driver& driver) : driver_(driver), began_ns_(driver.options().clients) {}

  Driver& driver_;
  std::vector<int64_t> began_ns_;  // each client's last acquire or keep-alive
  lockbench::LatencyRecorder latencies_;
};

// Each client takes a lock that nobody has used before, releases it, and begins again. The latency
// is that of the acquire.
class Cycles : public Load {
 public:
  explicit Cycles(Driver& driver, uint64_t first_key = 0);

  // When the newest acquire that has been granted was sent.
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

// All clients wait for one lock, release it at once, and wait again. A hand-over lasts from sending
// the release until a client that was waiting by then has the lock. Other grants do not count.
class HandOvers : public Load {
 public:
  explicit HandOvers(Driver& driver);

 private:
  void Wait(uint32_t client);
  void OnDone(uint32_t client);

  const std::string key_ = "hot";
  std::vector<bool> is_holding_;
  int64_t released_ns_ = 0;
};

// Renews the sessions of all clients in turn, with so many keep-alives in flight.
class KeepAlives : public Load {
 public:
  KeepAlives(Driver& driver, uint64_t in_flight);

 private:
  void RenewNext();

  uint32_t next_ = 0;
};

// Renews the session of each client once in a period, spread evenly over its milliseconds.
// The first period opens them, so that none runs out while others are still being opened.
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

// These return when all is done.
absl::Status OpenSessions(Driver& driver);  // one for each client
absl::Status TakeLocks(Driver& driver, uint64_t first_key, uint64_t count);

}  // namespace lockd::compare

#endif  // LOCKD_TOOLS_LOCKBENCH_COMPARE_MEASURE_LOADS_H_
