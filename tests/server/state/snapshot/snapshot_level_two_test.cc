// Tests of snapshots with state from feature level 2: marks on holds, hold ends, and sessions that
// were revoked or transferred.

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/server/state/corruptor.h"
#include "tests/server/state/snapshot/snapshot_world.h"
#include "tests/support/golden.h"
#include "tests/support/snapshot_content.h"

namespace lockd::state {
namespace {

using ::testing::AnyOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class LevelTwo : public SnapshotWorld {
 public:
  LevelTwo() {
    RaiseFeatureLevel();
    // Simulate an eviction from a full table.
    LockDatabaseCorruptor(db()).hold_ends().set_lost_at(ClusterTime(1'500));
    db().CheckInvariants();
  }
};

std::unique_ptr<LockDatabase> LoadLevelTwo(absl::string_view content) {
  auto loaded = LoadSnapshot(content, HashKey::FromSeed(3));
  EXPECT_TRUE(loaded.ok()) << loaded.status();
  if (!loaded.ok()) return nullptr;
  (*loaded)->CheckInvariants();
  return *std::move(loaded);
}

TEST(SnapshotOfLevelTwo, IsLoadedAndWrittenAgainByteForByte) {
  LevelTwo world;
  const std::string content = WriteSnapshot(world.db());
  const auto loaded = LoadLevelTwo(content);
  EXPECT_EQ(loaded->digest(), world.db().digest());
  EXPECT_EQ(WriteSnapshot(*loaded), content);
  EXPECT_THAT(loaded->WantedAcquires(world.iva.id, 9), ElementsAre(world.ivas_kappa));
  EXPECT_EQ(loaded->RevokedAcquires(world.iva.id), world.db().RevokedAcquires(world.iva.id));
  EXPECT_TRUE(loaded->GetLock("mu").is_revoked);
  EXPECT_EQ(loaded->GetLock("nu").previous, HoldEnd::kRevoked);
  EXPECT_EQ(loaded->GetLock("sigma").previous, HoldEnd::kMaxHold);
  EXPECT_EQ(loaded->GetLock("never held").previous, HoldEnd::kUnknown);
  EXPECT_EQ(loaded->NextDeadline(), world.db().NextDeadline());
  EXPECT_EQ(loaded->deadlines().size(), world.db().deadlines().size());
}

// The same commands have the same effect on the loaded state, also for multi-name holds.
TEST(SnapshotOfLevelTwo, GoesOnAlike) {
  LevelTwo world;
  const auto loaded = LoadLevelTwo(WriteSnapshot(world.db()));
  const std::vector<Command> commands = {
      Unlock{"xi", FencingToken(0), false, "", ""},
      Unlock{"kappa", FencingToken(0), true, "", ""},
      Unlock{"pi", FencingToken(0), false, "", ""},
      KeepAlives{{{world.fay.id, world.fay.epoch, {}}, {world.iva.id, world.iva.epoch, {}}}},
      Release{world.eve.NextHead(), "nu", world.eves_nu.token},
  };
  for (const Command& command : commands) {
    BatchBuilder builder;
    builder.Add(command);
    const std::string payload = builder.Take(WallTime(7));
    const ApplyResult one = world.db().Apply(ClusterTime(2'300), payload);
    const ApplyResult two = loaded->Apply(ClusterTime(2'300), payload);
    EXPECT_EQ(one.results.at(0).value, two.results.at(0).value);
    EXPECT_EQ(one.events, two.events);
    EXPECT_EQ(world.db().digest(), loaded->digest());
    loaded->CheckInvariants();
  }
  EXPECT_FALSE(loaded->GetLock("omicron").held);
}

TEST(SnapshotOfLevelTwo, IsOfVersionThree) {
  LevelTwo world;
  const std::string content = WriteSnapshot(world.db());
  const std::string golden = testing::ReadGolden("snapshot-v3.hex", content);
  EXPECT_EQ(testing::ToGoldenDump(content), testing::ToGoldenDump(golden));
  EXPECT_EQ(testing::ToGoldenDump(WriteSnapshot(*LoadLevelTwo(golden))),
            testing::ToGoldenDump(golden));
}

// A dead session that is not cleaned up yet has the same nonce as a transferred session.
TEST(SnapshotOfLevelTwo, FindsASessionByTheNonceItWasTakenOverWith) {
  Driver d;
  d.Do(SetFeatureLevel{2});
  Settings settings;
  settings.cleanup_holds_max = 1;
  d.ChangeSettings(settings);
  const Client live = d.Open(60'000);
  Client first = d.Open(1'000);
  const Client dead = d.Open(1'000);
  d.Lock(first, "a");
  d.At(5'000);
  ASSERT_EQ(d.Do(TakeOverSession{live.id, live.nonce, dead.nonce}).refusal, Refusal::kNone);
  ASSERT_NE(d.db().sessions().Find(dead.id), kNoRecord);
  const auto loaded = LoadLevelTwo(WriteSnapshot(d.db()));
  EXPECT_EQ(loaded->sessions()[loaded->sessions().FindByNonce(dead.nonce)].id, live.id);
}

struct MarkChange {
  const char* name;
  std::function<void(LevelTwo&)> make;
};

const std::vector<MarkChange>& MarkChanges() {
  using W = LevelTwo;
  static const auto* const changes = new std::vector<MarkChange>{
      {"a hold is wanted", [](W& w) { w.d.Queue(w.eve, "kappa"); }},
      {"a hold is revoked",
       [](W& w) {
         w.d.Do(Unlock{"kappa", FencingToken(0), false, "", ""});
       }},
      {"that it is revoked is confirmed",
       [](W& w) {
         w.d.Do(Release{w.iva.NextHead(), "", FencingToken(0), w.ivas_mu});
         w.d.Do(Release{w.iva.NextHead(), "", FencingToken(0), w.ivas_nu});
       }},
      {"a session is revoked",
       [](W& w) {
         w.d.Do(EndSession{w.iva.id, false, "", ""});
       }},
      {"a session is taken over",
       [](W& w) {
         w.d.Do(TakeOverSession{w.iva.id, w.iva.nonce, Driver::NonceOf(88)});
       }},
      {"a closed name is opened",
       [](W& w) {
         w.d.Do(Unlock{"xi", FencingToken(0), false, "", ""});
       }},
      {"the first end is forgotten, and others come",
       [](W& w) {
         w.d.Release(w.eve, "nu", w.eves_nu.token);
         w.d.Do(Unlock{"kappa", FencingToken(0), true, "", ""});
       }},
      {"the last end is replaced",
       [](W& w) {
         LockDatabaseCorruptor c(w.db());
         c.hold_ends().Remember("sigma", HoldEnd::kExpired, w.db().time());
       }},
      {"all ends are forgotten", [](W& w) { w.d.TickAt(2'200 + kHoldEndKeptBelowLevel5Ms); }},
  };
  return *changes;
}

TEST(SnapshotOfLevelTwo, AChangeAtAnyMomentDoesNotShow) {
  LevelTwo untouched;
  const Digest digest = untouched.db().digest();
  const std::string content = WriteSnapshot(untouched.db());
  for (const MarkChange& change : MarkChanges()) {
    for (size_t moment = 0; moment < content.size(); moment += 31) {
      LevelTwo world;
      world.db().BeginSnapshot();
      std::string written;
      std::string chunk;
      while (written.size() < moment) {
        ASSERT_FALSE(
            world.db().NextSnapshotPiece(std::min<size_t>(64, moment - written.size()), &chunk));
        written += chunk;
      }
      change.make(world);
      written += FinishSnapshot(world.db());
      ASSERT_TRUE(written == content) << change.name << ", after " << moment << " bytes";
    }
    LevelTwo changed;
    change.make(changed);
    EXPECT_NE(changed.db().digest(), digest) << change.name << " changes nothing";
  }
}

TEST(SnapshotOfLevelTwo, EveryChangedByteIsRefused) {
  LevelTwo world;
  std::string content = WriteSnapshot(world.db());
  for (size_t at = 0; at < content.size(); ++at) {
    for (const int mask : {1 << at % 8, 0xff}) {
      content[at] = static_cast<char>(content[at] ^ mask);
      EXPECT_THAT(LoadSnapshot(content).status().code(),
                  AnyOf(absl::StatusCode::kDataLoss, absl::StatusCode::kFailedPrecondition))
          << "byte " << at << " ^ " << mask;
      content[at] = static_cast<char>(content[at] ^ mask);
    }
  }
}

// The loader must reject these invalid records even though the digest matches.
TEST(SnapshotOfLevelTwo, EndsThatCannotBeAreRefused) {
  struct Row {
    const char* complaint;
    std::function<void(HoldEnds&)> corrupt;
  };
  const Row rows[] = {
      {"a number is out of range",
       [](HoldEnds& ends) { ends.Remember("a", HoldEnd::kReleased, ClusterTime(2'200)); }},
      {"a number is out of range",
       [](HoldEnds& ends) { ends.Remember("a", HoldEnd::kExpired, ClusterTime(2'201)); }},
      {"a number is out of range",
       [](HoldEnds& ends) { ends.Remember("a", HoldEnd::kExpired, ClusterTime(1'999)); }},
      {"a number is out of range", [](HoldEnds& ends) { ends.set_lost_at(ClusterTime(2'201)); }},
      {"it is out of order",
       [](HoldEnds& ends) { ends.Remember("", HoldEnd::kUnknown, ClusterTime(2'200)); }},
  };
  for (const Row& row : rows) {
    LevelTwo world;
    row.corrupt(LockDatabaseCorruptor(world.db()).hold_ends());
    const absl::Status status = LoadSnapshot(WriteSnapshot(world.db())).status();
    EXPECT_EQ(status.code(), absl::StatusCode::kDataLoss) << row.complaint;
    EXPECT_THAT(std::string(status.message()), HasSubstr(row.complaint));
  }
}

}  // namespace
}  // namespace lockd::state
