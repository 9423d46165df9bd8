// Sessions that get their full TTL only after a confirmation.
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "tests/server/state/driver.h"
#include "tests/support/golden.h"
#include "tests/support/snapshot_content.h"

namespace lockd::state {
namespace {

class Confirmation : public ::testing::Test {
 protected:
  Confirmation() {
    d_.Do(SetFeatureLevel{4});
    const auto opened = std::get<SessionResult>(d_.Do(open_).value);
    client_ = {opened.session, opened.epoch, open_.nonce, {}, {}, {}};
    d_.Lock(client_, "a");
  }
  [[nodiscard]] int64_t deadline() {
    const SessionTable& sessions = d_.db().sessions();
    return sessions[sessions.Find(client_.id)].deadline.value();
  }

  Driver d_;
  OpenSession open_{Driver::NonceOf(100), 60'000, 0, "job", {}, 2'000};
  Client client_;
};

TEST_F(Confirmation, NothingThatAWaiterSendsConfirms) {
  EXPECT_EQ(deadline(), d_.DeadlineOf(2'000));
  const std::vector<Command> renewals = {KeepAlives{{{client_.id, client_.epoch, {}}}}, open_,
                                         AttachSession{client_.id, client_.nonce, true}};
  for (const Command& renewal : renewals) {
    d_.At(d_.now().value() + 1'000);
    d_.Do(renewal);
    EXPECT_EQ(deadline(), d_.DeadlineOf(2'000));
  }
  d_.TickAt(deadline());
  EXPECT_EQ(d_.db().lock_count(), 0u);
  EXPECT_EQ(d_.Attach(client_).refusal, Refusal::kSessionEnded);
}

TEST_F(Confirmation, ALateRequestOfTheWaiterDoesNotUndoIt) {
  d_.Attach(client_);
  EXPECT_EQ(deadline(), d_.DeadlineOf(60'000));
  d_.At(1'000);
  d_.DoAll({open_, AttachSession{client_.id, client_.nonce, true}});
  EXPECT_EQ(deadline(), d_.DeadlineOf(60'000));
}

TEST_F(Confirmation, ATakeOverConfirmsButAWrongNonceDoesNot) {
  d_.DoAll({AttachSession{client_.id, Driver::NonceOf(7)}, open_});
  EXPECT_EQ(deadline(), d_.DeadlineOf(2'000));
  d_.Do(TakeOverSession{client_.id, client_.nonce, Driver::NonceOf(7)});
  EXPECT_EQ(deadline(), d_.DeadlineOf(60'000));
}

TEST_F(Confirmation, ARestoreWaitsForTheFullTtl) {
  d_.db().PrepareRefounding();
  d_.db().CheckInvariants();
  EXPECT_EQ(deadline(), d_.DeadlineOf(60'000));
}

TEST_F(Confirmation, NeedsLevelFourAndAnAllowedTime) {
  EXPECT_FALSE(ValidateCommand(open_, {}, 3).ok());
  EXPECT_FALSE(ValidateCommand(AttachSession{client_.id, client_.nonce, true}, {}, 3).ok());
  for (const int64_t ms : {-1, 999, 60'001}) {
    open_.confirm_within_ms = ms;
    EXPECT_EQ(d_.Do(open_).refusal, Refusal::kInvalid) << ms;
  }
}

TEST_F(Confirmation, HasGoldenCommandsAndAGoldenSnapshot) {
  BatchBuilder batch;
  batch.Add(open_);
  open_.principal = std::string("ann");
  batch.Add(open_);
  batch.Add(AttachSession{client_.id, client_.nonce, true});
  const std::string bytes = batch.Take(WallTime(1));
  EXPECT_EQ(bytes, testing::ReadGolden("commands-v1-level-4.hex", bytes));

  const std::string content = WriteSnapshot(d_.db());
  EXPECT_EQ(content, testing::ReadGolden("snapshot-v5.hex", content));
  const auto loaded = LoadSnapshot(content);
  ASSERT_TRUE(loaded.ok()) << loaded.status();
  EXPECT_EQ(WriteSnapshot(**loaded), content);
  for (size_t i = 0; i < content.size(); ++i) {
    std::string damaged = content;
    damaged[i] = static_cast<char>(damaged[i] ^ 1);
    EXPECT_FALSE(LoadSnapshot(damaged).ok()) << "byte " << i;
  }
}

}  // namespace
}  // namespace lockd::state
