// The commands `load` and `resume` of the C++ adapter. See docs/internals/conformance.md.
#ifndef LOCKD_TESTS_CONFORMANCE_ADAPTERS_CPP_LOAD_H_
#define LOCKD_TESTS_CONFORMANCE_ADAPTERS_CPP_LOAD_H_

#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include <lockd/blocking_client.h>

namespace lockd::conformance {

struct LoadSpec {
  std::string id;
  std::string operation;
  uint32_t count = 0;
  LockRequest request;
  SessionOptions session;
  std::function<void(std::string line)> emit;
};

// A load never ends, so it and its client must live until the process exits.
class Load {
 public:
  explicit Load(LoadSpec spec);

  void Start(BlockingClient& client);
  void Start(Client& client);
  void Resume(uint32_t count);

 private:
  // Calls `next` now, or else reports `items` and leaves that call to Resume.
  void Pass(size_t items, std::function<void()> next);
  // The blocking form.
  void Pass(size_t items = 1);
  void Reach(size_t number) const;
  void CountLeader();
  void Check(const absl::Status& status) const;
  [[nodiscard]] const std::string& name() const { return spec_.request.claims[0].name; }

  void Work(BlockingClient& client);
  void RunOnce(BlockingClient& client, uint64_t period);
  void ReadState(BlockingClient& client);
  void Observe(BlockingClient& client);
  void MoveShards(BlockingClient& client);
  void Cycle(Client& client);
  void List(Client& client);
  void Hold(Client& client);

  const LoadSpec spec_;
  std::mutex mutex_;  // guards the members below
  uint32_t passes_left_ = 0;
  std::function<void()> paused_;
  uint32_t holds_started_ = 0;
  std::vector<DistributedLock> holds_;
  uint64_t leaders_seen_ = 0;
};

}  // namespace lockd::conformance

#endif  // LOCKD_TESTS_CONFORMANCE_ADAPTERS_CPP_LOAD_H_
