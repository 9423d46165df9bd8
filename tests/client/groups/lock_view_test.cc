// LockView, and the connections that watches share, in a FakeCluster.
#include <lockd/lock_view.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include <lockd/leader_election.h>
#include <lockd/run_once.h>
#include <lockd/testing/fake_cluster.h>
#include "absl/strings/str_cat.h"
#include "tests/client/watched_environment.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

DistributedLock Hold(BlockingClient& client, const std::string& name, const std::string& value) {
  AcquireResult result = client.Acquire(LockRequest{.claims = {{name}}, .value = value});
  EXPECT_TRUE(result.granted()) << result.ToStatus();
  return std::move(result.lock);
}

// The holder is blocking. The observer runs in the test's thread.
class Observing : public ::testing::Test {
 protected:
  Observing() { cluster_.Drive(context_); }

  ClientOptions Options() {
    ClientOptions options = cluster_.client_options();
    options.session.ttl = 1h;
    options.on_warning = [this](const std::string& text) { warnings_.push_back(text); };
    return options;
  }
  LockViewOptions Recording() {
    return {.prefix = "w/", .on_change = [this](const HolderChange& change) {
              changes_.push_back(absl::StrCat(std::string(1, "+~-"[static_cast<int>(change.kind)]),
                                              change.name, "=", change.holder.value));
            }};
  }
  std::vector<std::string> Changes(std::chrono::milliseconds after = 200ms) {
    cluster_.Advance(after);
    return std::exchange(changes_, {});
  }

  testing::FakeCluster cluster_{3};
  WatchedEnvironment network_;
  std::vector<std::string> changes_;
  std::vector<std::string> warnings_;
  boost::asio::io_context context_;
  Client observer_{context_, Options()};
  BlockingClient holder_{Options()};
};

TEST_F(Observing, AViewLoadsTheStateAndFollowsEachChange) {
  DistributedLock first = Hold(holder_, "w/1", "a");
  const DistributedLock outside = Hold(holder_, "x", "b");
  const LockView view(observer_, Recording());
  EXPECT_EQ(view.age(), std::chrono::milliseconds::max());
  EXPECT_TRUE(absl::IsFailedPrecondition(view.WaitUntilLoaded())) << "it would block the executor";
  EXPECT_THAT(Changes(), ElementsAre("+w/1=a"));
  EXPECT_EQ(view.Holder("w/1")->token, first.token());
  EXPECT_EQ(view.Holder("x"), std::nullopt);

  holder_.SetValue(first, "c");
  const DistributedLock second = Hold(holder_, "w/2", "d");
  first.Release();
  EXPECT_THAT(Changes(), ElementsAre("~w/1=c", "+w/2=d", "-w/1=c"));
  EXPECT_EQ(view.All().size(), 1U);
}

TEST_F(Observing, AViewOfAnEmptyPrefixIsLoadedToo) {
  const LockView view(holder_, {.prefix = "w/"});
  EXPECT_TRUE(view.WaitUntilLoaded().ok());
  EXPECT_THAT(view.All(), IsEmpty());
}

TEST_F(Observing, AViewHasAllHoldersAndTheirUpgrades) {
  AcquireResult updater =
      holder_.Acquire(LockRequest{.claims = {{"w/1", LockMode::kUpdate}}, .value = "u"});
  const LockView view(observer_, Recording());
  cluster_.Advance(200ms);
  AcquireResult reader = holder_.Acquire("w/1", {.mode = LockMode::kShared});
  cluster_.Advance(200ms);
  EXPECT_EQ(view.Holders("w/1").size(), 2U);
  reader.lock.Release();
  ASSERT_TRUE(holder_.Convert(updater.lock, LockMode::kExclusive).converted());
  cluster_.Advance(200ms);
  ASSERT_EQ(view.Holders("w/1").size(), 1U);
  EXPECT_EQ(view.Holder("w/1")->token, updater.lock.token());
  EXPECT_EQ(view.Holder("w/1")->value, "u");
}

TEST_F(Observing, AViewShowsNoPartOfAStateAndNoChangeThatItsPagesHaveMissed) {
  constexpr size_t kLocks = 100;  // about seven pages
  std::list<DistributedLock> locks;
  size_t made = 0;
  const auto add = [&] {
    locks.push_back(Hold(holder_, absl::StrCat("w/", made++), std::string(4'000, 'v')));
  };
  while (locks.size() < kLocks) add();
  cluster_.DelayAnswers(10ms);
  const LockView view(observer_, {.prefix = "w/"});
  for (int step = 0; step < 40; ++step) {
    locks.front().Release();
    locks.pop_front();
    add();
    const size_t size = view.All().size();
    if (size != 0) {
      EXPECT_THAT(size, ::testing::AnyOf(kLocks - 1, kLocks)) << "step " << step;
    }
  }
  cluster_.Advance(1s);
  EXPECT_EQ(view.All().size(), kLocks);
}

TEST_F(Observing, AViewKeepsItsTableInAnOutageAndSaysHowOldItIs) {
  const DistributedLock lock = Hold(holder_, "w/1", "a");
  const LockView view(observer_, Recording());
  for (int step = 0; step < 100; ++step) {
    cluster_.Advance(130ms);
    ASSERT_LE(view.age(), 2s);
  }
  cluster_.SetUnreachable(true);
  cluster_.Advance(30s);
  EXPECT_GE(view.age(), 30s);
  EXPECT_EQ(view.Holder("w/1")->value, "a");
  EXPECT_THAT(warnings_, ElementsAre(::testing::HasSubstr("cannot update the view of \"w/\"")));
  cluster_.SetUnreachable(false);
  cluster_.Advance(10s);
  EXPECT_LE(view.age(), 2s);
  EXPECT_THAT(Changes(), ElementsAre("+w/1=a"));
}

TEST_F(Observing, AViewReportsAFailedLoadAndKeepsTrying) {
  cluster_.SetUnreachable(true);
  const LockView view(holder_, {.prefix = "w/"});
  EXPECT_TRUE(absl::IsUnavailable(view.WaitUntilLoaded()));
  std::stop_source stopped;
  stopped.request_stop();
  EXPECT_TRUE(absl::IsCancelled(view.WaitUntilLoaded(stopped.get_token())));
  cluster_.SetUnreachable(false);
  cluster_.Advance(10s);
  EXPECT_TRUE(view.WaitUntilLoaded().ok());
}

TEST_F(Observing, AViewMayOutliveItsClientOrEndInItsCallback) {
  const DistributedLock first = Hold(holder_, "w/1", "a");
  const DistributedLock second = Hold(holder_, "w/2", "b");
  std::optional<LockView> view;
  int calls = 0;
  view.emplace(observer_, LockViewOptions{.on_change = [&](const HolderChange&) {
                 ++calls;
                 view.reset();
               }});
  cluster_.Advance(1s);
  EXPECT_EQ(calls, 1);

  std::optional<BlockingClient> client(Options());
  view.emplace(*client, LockViewOptions{});
  ASSERT_TRUE(view->WaitUntilLoaded().ok());
  client.reset();
  cluster_.Advance(1min);
  EXPECT_EQ(view->All().size(), 2U);
  EXPECT_GE(view->age(), 1min);
}

// Makes calls of Next until the watch ends, and counts the grants.
struct Follower {
  void Ask() {
    watch.Next([this](const absl::StatusOr<LockEvent>& event) {
      if (!event.ok()) return;
      grants += event->kind == LockEventKind::kGranted ? 1 : 0;
      Ask();
    });
  }
  Watch watch;
  int grants = 0;
};

class ManyWatches : public Observing {
 protected:
  ~ManyWatches() override {
    observer_.Close([](const absl::Status&) {});
    cluster_.Advance(1s);
  }
  void Follow(WatchOptions options) {
    followers_.push_back({observer_.Watch(std::move(options))});
    followers_.back().Ask();
  }
  [[nodiscard]] size_t Sends() const {
    size_t sends = 0;
    for (const auto& open : network_.Open()) sends += open.tap->sends;
    return sends;
  }
  void ExpectAllSee(const std::string& name) {
    const DistributedLock lock = Hold(holder_, name, "");
    cluster_.Advance(200ms);
    for (Follower& follower : followers_) ASSERT_EQ(std::exchange(follower.grants, 0), 1);
  }

  std::list<Follower> followers_;
};

TEST_F(ManyWatches, ShareTheirConnectionsAndSendLittleWhileIdle) {
  for (int i = 0; i < 500; ++i) Follow({.name = "a"});
  cluster_.Advance(1s);
  const size_t dials = network_.dials();
  EXPECT_LE(dials, 4U) << "the probe's three, and one for the events";
  const size_t sends = Sends();
  cluster_.Advance(1min);
  EXPECT_EQ(network_.dials(), dials);
  EXPECT_LE(Sends() - sends, 3U * 60);
  ExpectAllSee("a");
}

TEST_F(ManyWatches, ALoneOneKeepsOnlyOneConnection) {
  Follow({.name = "a"});
  cluster_.Advance(25s);
  EXPECT_EQ(network_.Open().size(), 1U);
}

TEST_F(ManyWatches, MissNothingWhenTheirConnectionBreaksOrGoesSilent) {
  for (int i = 0; i < 20; ++i) Follow({.name = "a"});
  cluster_.Advance(1s);
  for (const auto& open : network_.Open()) WatchedEnvironment::Break(open);
  cluster_.Advance(1s);
  for (const auto& open : network_.Open()) open.tap->is_muted = true;
  const DistributedLock lock = Hold(holder_, "a", "");
  cluster_.Advance(2s);
  for (const Follower& follower : followers_) ASSERT_EQ(follower.grants, 1);
}

TEST_F(ManyWatches, UseFurtherConnectionsBeyondTheLimitsOfOne) {
  const std::string name(40, 'a');
  for (size_t length = 1; length <= name.size(); ++length)
    Follow({.prefix = name.substr(0, length)});
  for (int i = 0; i < 1'100; ++i) Follow({.name = name});
  cluster_.Advance(1s);
  const size_t dials = network_.dials();
  cluster_.Advance(30s);
  EXPECT_EQ(network_.dials(), dials);
  ExpectAllSee(name);
}

TEST_F(ManyWatches, SurviveThousandsThatAreCancelled) {
  Follow({.name = "a"});
  for (int round = 0; round < 30; ++round) {
    std::vector<Watch> others;
    for (int i = 0; i < 100; ++i) {
      others.push_back(observer_.Watch({.name = "b", .after_index = 1}));
      others.back().Next([](const absl::StatusOr<LockEvent>& event) {
        EXPECT_TRUE(absl::IsCancelled(event.status())) << event.status();
      });
    }
    cluster_.Advance(100ms);
  }
  cluster_.Advance(1s);
  ExpectAllSee("a");
}

TEST_F(Observing, ElectionsAndJobsOfAWarmClientNeedNoConnection) {
  const auto use = [&](const SessionOptions& session, int day) {
    LeaderElection election(holder_, "e", {.session = session});
    EXPECT_TRUE(election.Run(1s, [](auto&&...) { return false; }).ok());
    const auto job = [](auto&&...) { return true; };
    const PeriodOptions period{
        .period = absl::StrCat("2027-01-", day), .keep = 72h, .session = session};
    EXPECT_EQ(RunOncePerPeriod(holder_, "job", period, job).status, PeriodStatus::kRan);
  };
  const DistributedLock warm = Hold(holder_, "warm", "");
  const size_t dials = network_.dials();
  use({}, 10);
  use({.ttl = 1h}, 11);
  EXPECT_EQ(network_.dials(), dials);
  EXPECT_TRUE(warm.held());

  use({.ttl = 5s}, 12);
  cluster_.Advance(1ms);
  EXPECT_EQ(holder_.ListSessions()->size(), 1U) << "the session with other options has ended";
  EXPECT_THAT(warnings_, IsEmpty());
}

}  // namespace
}  // namespace lockd
