// Tests of the handles beyond plain locks: other modes, tickets, and revoked or wanted holds.
#include <gtest/gtest.h>

#include <future>
#include <string>

#include <lockd/blocking_client.h>
#include "tests/client/scripted_node.h"

namespace lockd {
namespace {

class Handles : public ::testing::Test {
 protected:
  void SetUp() override {
    absl::StatusOr<BlockingSession> opened = client_.OpenSession();
    ASSERT_TRUE(opened.ok()) << opened.status();
    session_ = *std::move(opened);
  }

  ScriptedNode node_;
  BlockingClient client_{{.endpoints = {node_.address()}}};
  BlockingSession session_;
};

TEST_F(Handles, AConvertedLockShowsItsNewModeAndToken) {
  const AcquireResult held = session_.Acquire("a", {.mode = LockMode::kUpdate});
  ASSERT_TRUE(held.granted()) << held.ToStatus();
  const FencingToken before = held.lock.token();
  const ConvertResult converted = session_.Convert(held.lock, LockMode::kExclusive);
  EXPECT_TRUE(converted.converted()) << converted.ToStatus();
  EXPECT_EQ(held.lock.mode(), LockMode::kExclusive);
  EXPECT_GT(held.lock.token(), before);
  EXPECT_TRUE(held.lock.held());
  EXPECT_EQ(session_.Convert(held.lock, LockMode::kPermits).status, ConvertStatus::kInvalid);
  EXPECT_EQ(session_.Convert(DistributedLock(), LockMode::kShared).status, ConvertStatus::kNoHold);
}

// Both frames come in one read.
TEST_F(Handles, ACompletionSeesThatItsLockIsRevokedOrWantedAlready) {
  for (const bool is_revoked : {true, false}) {
    node_.MarkGrants(is_revoked);
    std::promise<void> looked;
    session_.async().Acquire("a", {.wants_notice = true}, [&](const AcquireResult& result) {
      EXPECT_TRUE(result.granted()) << result.ToStatus();
      EXPECT_EQ(result.lock.held(), !is_revoked);
      EXPECT_EQ(result.lock.is_wanted(), !is_revoked);
      EXPECT_EQ(result.lock.ToStatus().message(), is_revoked ? "unlocked by an operator" : "");
      looked.set_value();
    });
    looked.get_future().wait();
  }
}

TEST_F(Handles, ATicketGivesTheLocksToAnotherClientOnce) {
  const AcquireResult held = session_.Acquire("a");
  ASSERT_TRUE(held.granted()) << held.ToStatus();
  const absl::StatusOr<std::string> ticket = session_.WriteTicket();
  ASSERT_TRUE(ticket.ok()) << ticket.status();
  EXPECT_FALSE(held.lock.held());
  EXPECT_TRUE(held.lock.lost().stop_requested());
  EXPECT_EQ(session_.state(), SessionState::kLost);

  BlockingClient other({.endpoints = {node_.address()}});
  absl::StatusOr<BlockingResumedSession> resumed = other.ResumeSession(*ticket);
  ASSERT_TRUE(resumed.ok()) << resumed.status();
  EXPECT_EQ(resumed->session.id(), session_.id());
  ASSERT_EQ(resumed->locks.size(), 1u);
  EXPECT_TRUE(resumed->locks[0].held());
  EXPECT_EQ(resumed->locks[0].name(), "a");
  EXPECT_EQ(resumed->locks[0].token(), held.lock.token());

  const absl::Status again = client_.ResumeSession(*ticket).status();
  EXPECT_TRUE(absl::IsFailedPrecondition(again)) << again;
  EXPECT_NE(again.message().find("already used"), absl::string_view::npos) << again;
  EXPECT_TRUE(resumed->locks[0].held());
  EXPECT_TRUE(absl::IsInvalidArgument(client_.ResumeSession("lockd1.AAAA").status()));
  EXPECT_EQ(resumed->session.Release(std::move(resumed->locks[0])), ReleaseStatus::kReleased);
}

}  // namespace
}  // namespace lockd
