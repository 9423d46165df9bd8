// AbandonSession: a third process reports that the client of a session is dead.
#include <string>

#include "gtest/gtest.h"
#include "tests/server/state/driver.h"
#include "tests/support/golden.h"
#include "tests/support/snapshot_content.h"

namespace lockd::state {
namespace {

class Abandon : public ::testing::Test {
 protected:
  Abandon() { d_.Do(SetFeatureLevel{5}); }

  Client Open(int64_t grace_ms) {
    const OpenSession open{Driver::NonceOf(100), 60'000, grace_ms, "job"};
    const auto opened = std::get<SessionResult>(d_.Do(open).value);
    return {opened.session, opened.epoch, open.nonce, {}, {}, {}};
  }
  Refusal Report(const Client& client, int64_t grace_ms) {
    return d_.Do(AbandonSession{client.id, client.nonce, grace_ms}).refusal;
  }
  [[nodiscard]] int64_t DeadlineOf(const Client& client) {
    const SessionTable& sessions = d_.db().sessions();
    return sessions[sessions.Find(client.id)].effective_deadline().value();
  }

  Driver d_;
};

TEST_F(Abandon, EndsTheSessionAsDisconnectedWithLockDelayAndAtLeast) {
  Client client = Open(10'000);
  d_.Lock(client, "plain");
  HoldExtras delayed;
  delayed.lock_delay_ms = 7'000;
  HoldExtras periodic;
  periodic.at_least_ms = 30'000;
  d_.Do(Acquire{client.NextHead(), "delayed", {0, LockMode::kExclusive, delayed}, 0});
  d_.Do(Acquire{client.NextHead(), "periodic", {0, LockMode::kExclusive, periodic}, 0});
  ASSERT_EQ(Report(client, 5'000), Refusal::kNone);
  const int64_t end = d_.DeadlineOf(5'000);
  d_.TickAt(end - 1);
  EXPECT_TRUE(d_.db().SessionIsLive(client.id));
  d_.TickAt(end);
  EXPECT_FALSE(d_.db().GetLock("plain").held);
  EXPECT_EQ(d_.db().GetLock("plain").previous, HoldEnd::kDisconnected);
  EXPECT_EQ(d_.db().GetLock("delayed").state, HoldState::kClosed);
  EXPECT_EQ(d_.db().GetLock("periodic").state, HoldState::kClosed);
  EXPECT_EQ(Report(client, 5'000), Refusal::kSessionEnded);
}

TEST_F(Abandon, OnlyShortensTheGrace) {
  const Client client = Open(10'000);
  Report(client, 20'000);
  EXPECT_EQ(DeadlineOf(client), d_.DeadlineOf(10'000));
  Report(client, 5'000);
  const int64_t end = d_.DeadlineOf(5'000);
  d_.At(d_.now().value() + 1'000);
  d_.DoAll({AbandonSession{client.id, client.nonce, 5'000}, Disconnect{client.id, client.epoch},
            KeepAlives{{{client.id, client.epoch, {}}}}});
  EXPECT_EQ(DeadlineOf(client), end);
}

TEST_F(Abandon, LeavesASessionWithoutAGraceToItsTtl) {
  const Client client = Open(0);
  EXPECT_EQ(Report(client, 0), Refusal::kNone);
  EXPECT_EQ(DeadlineOf(client), d_.DeadlineOf(60'000));
}

TEST_F(Abandon, NeedsTheNonceAndFeatureLevelFive) {
  const Client client = Open(10'000);
  EXPECT_EQ(d_.Do(AbandonSession{client.id, Driver::NonceOf(7), 0}).refusal, Refusal::kWrongSecret);
  EXPECT_EQ(Report(client, -1), Refusal::kInvalid);
  EXPECT_EQ(DeadlineOf(client), d_.DeadlineOf(60'000));
  EXPECT_FALSE(ValidateCommand(AbandonSession{client.id, client.nonce, 0}, {}, 4).ok());
}

TEST_F(Abandon, HasAGoldenCommandAndSurvivesASnapshot) {
  const Client client = Open(10'000);
  BatchBuilder batch;
  batch.Add(AbandonSession{client.id, client.nonce, 5'000});
  const std::string bytes = batch.Take(WallTime(1));
  EXPECT_EQ(bytes, testing::ReadGolden("commands-v1-level-5.hex", bytes));

  Report(client, 5'000);
  const std::string content = WriteSnapshot(d_.db());
  const auto loaded = LoadSnapshot(content);
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  EXPECT_EQ(WriteSnapshot(**loaded), content);
}

}  // namespace
}  // namespace lockd::state
