// Replaying all lock changes must reproduce the holders and waiters. The test checks this after
// every entry of random streams.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "protocol/base/check.h"
#include "protocol/base/random.h"
#include "protocol/base/text.h"
#include "server/state/lock_changes.h"
#include "server/state/lock_database.h"
#include "tests/support/command_stream.h"
#include "tests/support/oracle_check.h"
#include "tests/support/search_seed.h"

namespace lockd::state {
namespace {

// A hold, or a request that waits.
struct Known {
  SessionId session;
  Sequence acquire;
  FencingToken token;
  LockMode mode = LockMode::kExclusive;
  uint64_t permits = 0;
  std::string owner_id;
  std::string value;
  bool converts = false;
  uint64_t position = 0;
};
struct KnownLock {
  std::vector<Known> holds;  // the oldest first
  std::vector<Known> queue;
};

std::string Text(const Known& known) {
  return absl::StrCat("s", known.session.value(), " #", known.acquire.value(), " token ",
                      known.token.value(), " mode ", static_cast<int>(known.mode), " ",
                      known.permits, " ", EscapeName(known.owner_id), " value ",
                      EscapeName(known.value), known.converts ? " converts" : "");
}
std::string Text(const KnownLock& lock) {
  std::string text;
  for (const Known& hold : lock.holds) absl::StrAppend(&text, "has it: ", Text(hold), "\n");
  for (const Known& waiter : lock.queue) absl::StrAppend(&text, "waits: ", Text(waiter), "\n");
  return text;
}

class Follower {
 public:
  void Follow(absl::string_view changes, uint32_t feature_level) {
    feature_level_ = feature_level;
    LockChange change;
    while (NextLockChange(&changes, &change)) Follow(change);
  }
  [[nodiscard]] const KnownLock& lock(const std::string& name) { return locks_[name]; }

 private:
  using List = std::vector<Known>;

  static List::iterator Find(List& list, const LockChange& change, Sequence acquire) {
    const auto it = std::find_if(list.begin(), list.end(), [&](const Known& known) {
      return known.session == change.session && known.acquire == acquire;
    });
    LOCKD_CHECK(it != list.end(), "change ", static_cast<int>(change.kind), " of s",
                change.session.value(), " #", acquire.value(), " at ", EscapeName(change.name),
                " is of something unknown");
    return it;
  }
  static void EraseIfKnown(List& list, const LockChange& change) {
    std::erase_if(list, [&](const Known& known) {
      return known.session == change.session && known.acquire == change.acquire;
    });
  }

  // A request that goes back to an earlier name has become absent, and gets its first position.
  void Enqueue(const std::string& name, Known known) {
    auto& [last_name, first_position] = last_queues_[{known.session, known.acquire}];
    const uint64_t position = std::exchange(last_name, name) < name ? ++positions_ : first_position;
    if (first_position == 0 || feature_level_ < 6) first_position = position;
    known.position = known.converts ? 0 : position;
    List& queue = locks_[name].queue;
    queue.insert(std::ranges::lower_bound(queue, known.position, {}, &Known::position), known);
  }

  void Follow(const LockChange& change) {
    KnownLock& lock = locks_[std::string(change.name)];
    const Known known{change.session,
                      change.acquire,
                      change.token,
                      change.mode,
                      change.permits,
                      std::string(change.owner_id),
                      std::string(change.value),
                      !change.converts.is_zero()};
    switch (change.kind) {
      case LockChangeKind::kQueued:
        Enqueue(std::string(change.name), known);
        break;
      case LockChangeKind::kLeft:
        lock.queue.erase(Find(lock.queue, change, change.acquire));
        break;
      case LockChangeKind::kGranted:
        EraseIfKnown(lock.queue, change);
        lock.holds.push_back(known);
        break;
      case LockChangeKind::kConverted: {
        EraseIfKnown(lock.queue, change);
        Known& hold = *Find(lock.holds, change, change.converts);
        hold.acquire = change.acquire;
        hold.token = change.token;
        hold.mode = change.mode;
        break;
      }
      case LockChangeKind::kValue:
        Find(lock.holds, change, change.acquire)->value = std::string(change.value);
        break;
      case LockChangeKind::kReleased:
      case LockChangeKind::kEnded:
        lock.holds.erase(Find(lock.holds, change, change.acquire));
        break;
    }
  }

  std::map<std::string, KnownLock> locks_;
  std::map<AcquireName, std::pair<std::string, uint64_t>> last_queues_;
  uint64_t positions_ = 0;
  uint32_t feature_level_ = 0;
};

KnownLock Read(const LockDatabase& database, const std::string& name) {
  KnownLock lock;
  const LockView view = database.GetLock(name);
  std::vector<HoldView> holds{view};
  holds.insert(holds.end(), view.others.begin(), view.others.end());
  for (const HoldView& hold : holds) {
    if (!view.held || hold.state != HoldState::kHeld) continue;
    lock.holds.push_back({hold.session, database.AcquireOf(name, hold.token), hold.token, hold.mode,
                          hold.permits, hold.owner_id, hold.value, false});
  }
  for (const WaiterView& waiter : database.GetQueue(name, 1'000)) {
    lock.queue.push_back({waiter.session, waiter.acquire, FencingToken(0), waiter.mode,
                          waiter.permits, waiter.owner_id, "", waiter.is_convert});
  }
  return lock;
}

void ExpectFollowed(uint64_t first_seed, uint64_t seeds, int entries) {
  uint64_t holds_seen = 0;
  uint64_t waiters_seen = 0;
  for (uint64_t seed = first_seed; seed < first_seed + seeds; ++seed) {
    Random random(seed);
    CommandStream stream([&random](uint64_t bound) { return random.Below(bound); });
    LockDatabase database;
    database.set_records_changes(true);
    Follower follower;
    for (int i = 1; i <= entries; ++i) {
      const LogEntry entry = stream.Next();
      const ApplyResult result = database.Apply(entry.time, Encode(entry));
      stream.Learn(entry, result);
      follower.Follow(result.changes, database.feature_level());
      for (const std::string& name : CommandStream::Names()) {
        const KnownLock read = Read(database, name);
        ASSERT_EQ(Text(follower.lock(name)), Text(read))
            << EscapeName(name) << " after entry " << i << " of seed " << seed;
        holds_seen += read.holds.size();
        waiters_seen += read.queue.size();
      }
    }
  }
  EXPECT_GT(holds_seen, seeds * static_cast<uint64_t>(entries) / 10);
  EXPECT_GT(waiters_seen, seeds * static_cast<uint64_t>(entries) / 10);
}

TEST(LockChangesRandom, TellWhoHasEachLockAndWhoWaits) {
  ExpectFollowed(1, 200, 150);
}

TEST(OracleSlow, ChangesTellWhoHasEachLockAndWhoWaits) {
  ExpectFollowed(FirstSeed(1'000'000), 1'000, 200);
}

}  // namespace
}  // namespace lockd::state
