// SectionOracle records the critical sections of a random program, and checks them against the
// promise of the client: no code runs without its lock, unless the loss has been reported.
#ifndef LOCKD_TESTS_CLIENT_API_SECTION_ORACLE_H_
#define LOCKD_TESTS_CLIENT_API_SECTION_ORACLE_H_

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <vector>

#include <lockd/blocking_client.h>

namespace lockd {

class SectionOracle {
 public:
  struct Section {
    const DistributedLock* hold;  // must stay valid and unchanged until Leave
    const void* mutex;            // null for a plain lock
    std::vector<std::string> names;
    bool is_shared;
    uint64_t faults_before;  // faults() when the lock was requested
  };

  explicit SectionOracle(uint64_t seed) : seed_(seed) {}

  void Fail(const std::string& what) const { ADD_FAILURE() << "seed " << seed_ << ": " << what; }

  // Call both before and after anything that may legitimately end a hold.
  void OnFault() { ++faults_; }
  // The result is odd while a fault is in progress.
  [[nodiscard]] uint64_t faults() const { return faults_; }
  [[nodiscard]] uint64_t entries() const { return entries_; }

  // Returns the id for Leave.
  uint64_t Enter(const Section& entering) {
    const std::scoped_lock guard(mutex_);
    CheckNoFalseLoss(entering);
    for (const auto& [id, other] : sections_) {
      if (!Conflict(entering, other)) continue;
      if (entering.mutex != nullptr && entering.mutex == other.mutex) {
        Fail("two sections of one mutex overlap");
      } else if (other.hold->held() && entering.hold->held()) {
        Fail("two sections overlap without a reported loss");
      }
    }
    const uint64_t id = ++entries_;
    sections_.emplace(id, entering);
    return id;
  }
  void Leave(uint64_t id) {
    const std::scoped_lock guard(mutex_);
    CheckNoFalseLoss(sections_.at(id));
    sections_.erase(id);
  }

  // Checks that the cluster knows every hold on `name` that a section relies on.
  void CompareWithCluster(BlockingClient& observer, const std::string& name) {
    const uint64_t last_before_read = entries_;
    const absl::StatusOr<LockRecord> record = observer.GetLock(name);
    if (!record.ok()) return Fail(record.status().ToString());
    const std::scoped_lock guard(mutex_);
    for (const auto& [id, section] : sections_) {
      if (id > last_before_read || !Covers(section, name) || !section.hold->held()) continue;
      const FencingToken token = section.hold->token();
      if (std::none_of(record->holders.begin(), record->holders.end(),
                       [token](const HoldRecord& hold) { return hold.token == token; })) {
        Fail("a section relies on a hold of " + name + " that the cluster does not have");
      }
    }
  }

 private:
  static bool Covers(const Section& section, const std::string& name) {
    return std::find(section.names.begin(), section.names.end(), name) != section.names.end();
  }
  static bool Conflict(const Section& a, const Section& b) {
    return !(a.is_shared && b.is_shared) &&
           std::any_of(a.names.begin(), a.names.end(),
                       [&b](const std::string& name) { return Covers(b, name); });
  }
  void CheckNoFalseLoss(const Section& section) const {
    if (!section.hold->held() && section.faults_before == faults_ && faults_ % 2 == 0) {
      Fail("a section has no lock, although nothing went wrong");
    }
  }

  const uint64_t seed_;
  std::atomic<uint64_t> faults_{0};
  std::atomic<uint64_t> entries_{0};
  std::mutex mutex_;
  std::map<uint64_t, Section> sections_;
};

}  // namespace lockd

#endif  // LOCKD_TESTS_CLIENT_API_SECTION_ORACLE_H_
