// ShardSet in a FakeCluster: each promise of its header, and a seeded search.
//
//   LOCKD_FIRST_SEED=17 LOCKD_SEED_COUNT=1 client_groups_test --gtest_filter='*Search*'
#include <lockd/shard_set.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/io_context.hpp>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <lockd/lock_view.h>
#include <lockd/testing/fake_cluster.h>
#include "absl/strings/str_cat.h"
#include "client/net/boot_timer.h"
#include "protocol/base/random.h"
#include "tests/support/search_seed.h"

namespace lockd {
namespace {

namespace asio = boost::asio;
using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr uint32_t kShards = 12;

// A member with a router. It runs only in Poll, so that a test can freeze it.
struct Process {
  Process(ClientOptions options, const std::string& the_address, uint32_t count)
      : address(the_address),
        shards(count),
        client(context, std::move(options)),
        view(client, {.prefix = "o/shards/", .on_change = [this](const auto& c) { OnChange(c); }}),
        set(std::in_place, client,
            ShardSetOptions{.prefix = "o/",
                            .shards = count,
                            .address = address,
                            .on_acquired = [this](const Shard& shard) { OnAcquired(shard); },
                            .on_give_up = [this](const Shard& shard) { OnGiveUp(shard); }}) {
    set->Run(asio::bind_cancellation_slot(stop.slot(),
                                          [this](const absl::Status& end) { ended = end; }));
    context.stop();  // The cluster skips a stopped context.
  }

  void OnAcquired(const Shard& shard) {
    EXPECT_TRUE(shard.held());
    EXPECT_FALSE(set->Find(shard.number())) << "it is not ready yet";
    EXPECT_TRUE(working.emplace(shard.number(), shard).second) << "it has the shard twice";
    ++acquired;
  }
  void OnGiveUp(const Shard& shard) {
    EXPECT_FALSE(set->Find(shard.number()));
    EXPECT_EQ(working.at(shard.number()).token(), shard.token());
    lost += shard.held() ? 0 : 1;
    finishing.push_back(shard.number());
    if (!is_slow) Finish();
  }
  void Finish() {
    for (const uint32_t number : std::exchange(finishing, {})) working.erase(number);
  }
  void OnChange(const HolderChange& change) {
    if (change.kind == HolderChange::Kind::kRemoved) {
      EXPECT_EQ(told.erase(change.name), 1U);
    } else {
      EXPECT_TRUE(told.emplace(change.name, change.holder.token).second) << change.name;
    }
  }
  void Stop() { stop.emit(asio::cancellation_type::terminal); }

  // Returns true if it had work. An expired timer makes Asio check the others.
  bool Poll() {
    context.restart();
    client::BootTimer::Base expired(context, BootClock::time_point());
    expired.async_wait([](const boost::system::error_code&) {});
    size_t handlers = 0;
    for (size_t more = 1; more > 0; handlers += more) more = context.poll();
    context.stop();
    return handlers > 1;
  }

  const std::string address;
  const uint32_t shards;
  asio::io_context context;
  Client client;
  std::map<uint32_t, Shard> working;
  std::vector<uint32_t> finishing;
  std::map<std::string, FencingToken> told;
  LockView view;
  asio::cancellation_signal stop;
  std::optional<ShardSet> set;
  std::optional<absl::Status> ended;
  BootClock::time_point frozen_until;
  bool is_slow = false;  // keeps its shards until Finish
  int acquired = 0;
  int lost = 0;
};

class Group {
 public:
  ~Group() {
    for (const auto& process : processes) {
      process->set.reset();
      process->working.clear();
      process->client.Close([](const absl::Status&) {});
      process->frozen_until = {};
    }
    Pass(2s);
  }

  Process& Start(uint32_t shards = kShards, std::string address = "") {
    ClientOptions options = cluster.client_options();
    options.on_warning = [this](const std::string& text) { warnings.push_back(text); };
    if (address.empty()) address = absl::StrCat("host-", processes.size());
    return *processes.emplace_back(std::make_unique<Process>(options, address, shards));
  }

  void Pass(std::chrono::milliseconds time) {
    for (const auto end = BootClock::now() + time; BootClock::now() < end; cluster.Advance(50ms)) {
      for (bool has_work = true; std::exchange(has_work, false);) {
        for (size_t i = 0, first = random.Next() >> 1; i < processes.size(); ++i) {
          Process& process = *processes[(first + i) % processes.size()];
          if (BootClock::now() < process.frozen_until || !process.Poll()) continue;
          has_work = true;
          CheckExclusion();
        }
      }
    }
  }

  // A frozen process counts too, because it may wake at any moment.
  void CheckExclusion() {
    std::map<uint32_t, const Process*> owners;
    for (const auto& process : processes) {
      for (const auto& [number, shard] : process->working) {
        if (!shard.held()) continue;
        ASSERT_TRUE(owners.emplace(number, process.get()).second) << "two owners of " << number;
        ASSERT_EQ(process->shards, owners.begin()->second->shards);
        ASSERT_GE(shard.token(), tokens[number]);
        tokens[number] = shard.token();
      }
    }
  }

  // Returns the number of shards that each process offers.
  std::vector<size_t> Shares() {
    std::vector<size_t> shares;
    for (const auto& process : processes) {
      size_t& share = shares.emplace_back();
      for (uint32_t number = 0; process->set && number < process->shards; ++number)
        share += process->set->Find(number) ? 1 : 0;
    }
    return shares;
  }

  testing::FakeCluster cluster{3};
  Random random{1};
  std::vector<std::string> warnings;
  std::vector<std::unique_ptr<Process>> processes;
  std::map<uint32_t, FencingToken> tokens;
};

class Shards : public ::testing::Test, protected Group {};

TEST_F(Shards, SpreadOverTheProcessesThatJoinAndLeave) {
  Process& first = Start();
  Pass(1s);
  EXPECT_THAT(Shares(), ElementsAre(12));
  Start();
  Start();
  Pass(1s);
  EXPECT_THAT(Shares(), ElementsAre(4, 4, 4));
  first.Stop();
  Pass(1s);
  EXPECT_EQ(first.ended, absl::OkStatus());
  EXPECT_THAT(Shares(), ElementsAre(0, 6, 6));
  EXPECT_EQ(first.lost, 0);
  EXPECT_EQ(first.view.Holder("o/shards/0")->value.substr(0, 5), "host-");
}

TEST_F(Shards, PassToTheirNextOwnerWithTheCommitThatReleasesThem) {
  Process& first = Start();
  Pass(1s);
  BlockingClient observer(cluster.client_options());
  const BlockingWatch watch = observer.Watch({.prefix = "o/shards/"});
  while (!watch.Next()->ends_entry) {
  }
  Start();
  Pass(1s);
  first.Stop();
  Pass(1s);
  std::map<std::string, uint64_t> released_at;
  size_t hand_overs = 0;
  for (auto event = watch.Next(1s); event.ok(); event = watch.Next(1s)) {
    if (event->kind == LockEventKind::kReleased) released_at[event->lock_id] = event->index;
    if (event->kind != LockEventKind::kGranted) continue;
    EXPECT_EQ(event->index, released_at[event->lock_id]);
    ++hand_overs;
  }
  EXPECT_EQ(hand_overs, kShards);
}

TEST_F(Shards, StayWithTheirOwnerWhileTheNextOneIsFrozen) {
  Process& first = Start();
  Process& second = Start();
  Pass(1s);
  second.frozen_until = BootClock::now() + 3s;
  first.Stop();
  Pass(2s);
  EXPECT_THAT(Shares(), ElementsAre(6, 6));
  Pass(2s);
  EXPECT_THAT(Shares(), ElementsAre(0, 12));
}

TEST_F(Shards, AStopDoesNotWaitForEverForTheNextOwnerOrTheCluster) {
  Process& first = Start();
  Process& second = Start();
  Pass(1s);
  second.frozen_until = BootClock::now() + 6s;
  first.Stop();
  Pass(5'500ms);
  EXPECT_EQ(first.ended, absl::OkStatus());
  Pass(1s);
  cluster.SetUnreachable(true);
  Pass(2s);
  second.Stop();
  Pass(11s);
  EXPECT_TRUE(absl::IsUnavailable(second.ended.value()));
}

TEST_F(Shards, AStopInAnOutageLetsTheProgramFinishBeforeTheLoss) {
  Process& first = Start();
  Pass(1s);
  cluster.SetUnreachable(true);
  Pass(4'500ms);
  first.Stop();
  Pass(2s);
  EXPECT_EQ(first.working.size(), 0U);
  EXPECT_EQ(first.lost, 0);
}

TEST_F(Shards, AreTakenWhenTheClusterComesUp) {
  cluster.SetUnreachable(true);
  Start();
  Pass(8s);
  EXPECT_THAT(warnings, ::testing::Contains(HasSubstr("cannot join \"o/members\"")));
  cluster.SetUnreachable(false);
  Pass(8s);
  EXPECT_THAT(Shares(), ElementsAre(12));
}

TEST_F(Shards, ACopyBlocksItsOwnShardAndTheEndOfRun) {
  Process& first = Start();
  Pass(1s);
  Shard kept = first.set->Find(3);
  Start();
  first.Stop();
  Pass(1min);
  EXPECT_THAT(Shares(), ElementsAre(0, 11));
  EXPECT_TRUE(kept.held());
  EXPECT_EQ(first.ended, std::nullopt);
  EXPECT_THAT(warnings, ElementsAre(HasSubstr("\"o/shards/3\": a copy of the Shard still exists")));
  kept = {};
  Pass(1s);
  EXPECT_THAT(Shares(), ElementsAre(0, 12));
  EXPECT_EQ(first.ended, absl::OkStatus());
}

TEST_F(Shards, OfAFrozenProcessMoveAndReturn) {
  Process& first = Start();
  Start();
  Pass(1s);
  const std::string owner = first.view.Holder("o/shards/0")->value;
  first.frozen_until = BootClock::now() + 15s;
  Pass(12s);
  EXPECT_THAT(Shares(), ElementsAre(0, 12));
  Pass(10s);
  EXPECT_EQ(first.lost, 6);
  EXPECT_THAT(Shares(), ElementsAre(6, 6));
  EXPECT_EQ(first.view.Holder("o/shards/0")->value, owner);
}

TEST_F(Shards, SurviveAFailover) {
  Process& first = Start();
  Pass(1s);
  cluster.KillLeader();
  Pass(30s);
  EXPECT_EQ(first.acquired, 12);
  EXPECT_EQ(first.lost, 0);
}

TEST_F(Shards, ComeBackAfterAnOperatorHasRevokedThemOrTheMembership) {
  Process& first = Start();
  Pass(1s);
  BlockingClient admin(cluster.client_options());
  ASSERT_TRUE(admin.Unlock("o/shards/3").ok());
  Pass(1s);
  EXPECT_EQ(first.lost, 1);
  EXPECT_THAT(Shares(), ElementsAre(12));
  ASSERT_TRUE(admin.Unlock("o/members").ok());
  Pass(1s);
  EXPECT_EQ(first.acquired, 25);
  EXPECT_THAT(Shares(), ElementsAre(12));
}

TEST_F(Shards, AreTakenOnceALimitAllowsIt) {
  BlockingClient admin(cluster.client_options());
  const auto limit = [&](uint64_t locks) {
    admin.async().ChangeSettings({{"locks_per_session_max", locks}}, {},
                                 [](const auto& result) { EXPECT_TRUE(result.ok()); });
    Pass(2s);
  };
  limit(6);
  Start();
  Pass(1s);
  EXPECT_THAT(Shares(), ElementsAre(5));
  limit(100);
  EXPECT_THAT(Shares(), ElementsAre(12));
}

TEST_F(Shards, ALaterProcessWithAnotherNumberTakesNothing) {
  Process& first = Start();
  Pass(1s);
  Shard kept = first.set->Find(0);
  first.Stop();  // It counts for as long as it has a shard.
  Process& second = Start(kShards + 1);
  Pass(1s);
  ASSERT_TRUE(second.ended.has_value());
  EXPECT_TRUE(absl::IsFailedPrecondition(*second.ended));
  EXPECT_THAT(std::string(second.ended->message()),
              ::testing::ContainsRegex("has 13 shards, but .* with \"12\""));
  EXPECT_EQ(second.acquired, 0);
  kept = {};
  Pass(1s);
  Start(kShards + 1);
  Pass(1s);
  EXPECT_THAT(Shares(), ElementsAre(0, 0, 13));
}

TEST_F(Shards, OfTwoThatDisagreeAndStartTogetherOneWins) {
  Start(4);
  Start(5);
  Pass(1s);
  EXPECT_THAT(Shares(), ::testing::AnyOf(ElementsAre(4, 0), ElementsAre(0, 5)));
}

TEST_F(Shards, ACloseOfTheClientEndsRun) {
  Process& first = Start();
  Start();
  Pass(1s);
  std::optional<absl::Status> closed;
  first.client.Close([&](const absl::Status& status) { closed = status; });
  Pass(1s);
  EXPECT_EQ(first.ended, absl::OkStatus());
  EXPECT_EQ(closed, absl::OkStatus());
  EXPECT_THAT(Shares(), ElementsAre(0, 12));
}

TEST_F(Shards, TheDestructorReleasesOnlyThoseThatAreNotInUse) {
  Process& first = Start();
  Pass(1s);
  const Shard kept = first.set->Find(3);
  Start();
  first.set.reset();
  first.working.clear();
  Pass(1min);
  EXPECT_TRUE(absl::IsCancelled(first.ended.value()));
  EXPECT_TRUE(kept.held());
  EXPECT_THAT(Shares(), ElementsAre(0, 11));
}

TEST(BlockingShards, RunUntilTheStopAndAgain) {
  testing::FakeCluster cluster;
  BlockingClient client(cluster.client_options());
  ShardSet set(client, {.prefix = "o/", .shards = 3'000, .address = "a"});
  for (int round = 0; round < 2; ++round) {
    auto member =
        cluster.Spawn([&](const std::stop_token& stop) { EXPECT_TRUE(set.Run(stop).ok()); });
    cluster.Advance(1s);
    EXPECT_EQ(set.Find(2'999).number(), 2'999U);
    EXPECT_FALSE(set.Find(3'000));
    EXPECT_TRUE(absl::IsFailedPrecondition(set.Run({})));
    member.request_stop();
    member.join();
    EXPECT_EQ(client.ListLocks("o/")->size(), 0U);
  }
}

TEST(BlockingShards, AShardThatTheProgramNeverSawHidesNoCrash) {
  testing::FakeCluster cluster;
  ClientOptions options = cluster.client_options();
  options.quiet = true;
  BlockingClient client(options);
  {
    const BlockingSession crashed = client.OpenSession().value();
    const AcquireResult held = crashed.Acquire(ShardName("o/", 0));
    cluster.SetUnreachable(true);
    cluster.Advance(1min);
    cluster.SetUnreachable(false);
  }
  ShardSet set(client, {.prefix = "o/", .shards = 1});
  for (const bool uses_it : {false, true}) {
    auto member =
        cluster.Spawn([&](const std::stop_token& stop) { EXPECT_TRUE(set.Run(stop).ok()); });
    cluster.Advance(1s);
    if (uses_it) {
      EXPECT_NE(set.Find(0).lock().previous(), HoldEnd::kReleased);
      EXPECT_TRUE(set.Find(0));
    }
  }
  EXPECT_EQ(client.Acquire(ShardName("o/", 0)).lock.previous(), HoldEnd::kReleased);
}

TEST(BlockingShards, AreLostWithTheirClient) {
  testing::FakeCluster cluster;
  ClientOptions options = cluster.client_options();
  options.quiet = true;
  std::optional<BlockingClient> client(options);
  ShardSet set(*client, {.prefix = "o/", .shards = 2});
  auto member =
      cluster.Spawn([&](const std::stop_token& stop) { EXPECT_FALSE(set.Run(stop).ok()); });
  cluster.Advance(1s);
  const Shard kept = set.Find(0);
  EXPECT_TRUE(kept.held());
  client.reset();
  EXPECT_FALSE(kept.held());
  EXPECT_FALSE(set.Find(1));
}

TEST(BlockingShards, RefuseInvalidOptions) {
  testing::FakeCluster cluster;
  BlockingClient client(cluster.client_options());
  const auto error = [&](ShardSetOptions options) {
    const absl::Status status = ShardSet(client, std::move(options)).Run({});
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
    return std::string(status.message());
  };
  EXPECT_THAT(error({.prefix = "o", .shards = 1}), HasSubstr("must end with \"/\""));
  EXPECT_THAT(error({.prefix = "o/"}), HasSubstr("shards is 0"));
  EXPECT_THAT(error({.prefix = "o/", .shards = UINT32_MAX}), HasSubstr("must be in 1..16384"));
  EXPECT_THAT(error({.prefix = "o/", .shards = 1, .address = std::string(4'001, 'a')}),
              HasSubstr("address has 4001 bytes"));
}

class Search : public Group {
 public:
  explicit Search(uint64_t seed) { random = Random(seed); }

  void CauseFaults() {
    for (int step = 0; step < 40 && !::testing::Test::HasFailure(); ++step) {
      if (processes.empty()) Join();
      Fault(*processes[random.Below(processes.size())]);
      Pass(std::chrono::milliseconds(random.Below(random.Chance(1, 4) ? 6'000 : 150)));
    }
  }

  void Heal() {
    cluster.SetUnreachable(false);
    cluster.DelayAnswers(0ms);
    cluster.RestartNodes();
    for (const auto& process : processes) {
      process->is_slow = false;
      if (process->frozen_until != kCrashed) process->Finish();
      if (process->shards != kShards) process->Stop();
    }
    Pass(40s);
    Start();
    Pass(2s);
  }

  void ExpectOrder() {
    BlockingClient reader(cluster.client_options());
    const std::vector<LockRecord> locks = reader.ListLocks("o/shards/").value();
    std::map<std::string, FencingToken> in_cluster;
    for (const LockRecord& lock : locks) in_cluster[lock.lock_id] = lock.token;
    std::map<std::string, FencingToken> offered;
    std::vector<size_t> shares;
    for (const auto& process : processes) {
      if (process->frozen_until == kCrashed) continue;
      EXPECT_EQ(process->told, in_cluster);
      EXPECT_EQ(process->view.All().size(), kShards);
      EXPECT_LE(process->view.age(), 3s);
      for (const LockRecord& lock : locks)
        EXPECT_EQ(process->view.Holder(lock.lock_id).value().value, lock.holders.at(0).value);
      if (process->ended.has_value()) continue;
      shares.push_back(process->working.size());
      for (const auto& [number, shard] : process->working)
        offered[ShardName("o/", number)] = process->set->Find(number).token();
    }
    EXPECT_EQ(offered.size(), kShards);
    EXPECT_EQ(offered, in_cluster);
    EXPECT_LE(std::ranges::max(shares) - std::ranges::min(shares), 1U);
  }

 private:
  static constexpr BootClock::time_point kCrashed = BootClock::time_point::max();

  // Some have the wrong number of shards, or the address of another.
  void Join() {
    Start(random.Chance(1, 8) ? kShards - 1 : kShards, random.Chance(1, 4) ? "host-0" : "");
  }

  void Fault(Process& process) {
    const bool runs = BootClock::now() >= process.frozen_until;
    const uint64_t kind = random.Below(12);
    if (kind < 3) {
      if (processes.size() < 9) Join();
    } else if (kind == 3) {
      process.Stop();
    } else if (kind == 4 && runs) {
      const auto freeze = std::chrono::milliseconds(random.Below(20'000));
      process.frozen_until = random.Chance(1, 3) ? kCrashed : BootClock::now() + freeze;
    } else if (kind == 5 && runs) {
      process.is_slow = !process.is_slow;
      process.Finish();
    } else if (kind == 6) {
      cluster.RestartNodes();
      Pass(1s);
      cluster.KillLeader();
    } else if (kind == 7 && runs && !process.working.empty()) {
      const SessionId session(process.working.begin()->second.lock().id().session_id);
      process.client.EndSession(session, [](const auto&) {});
    } else if (kind == 8) {
      cluster.SetUnreachable(true);
      Pass(std::chrono::milliseconds(random.Below(12'000)));
      cluster.SetUnreachable(false);
    } else if (kind == 9) {
      cluster.DelayAnswers(std::chrono::milliseconds(random.Below(200)));
    } else if (kind == 10 && runs) {
      const std::string name = ShardName("o/", static_cast<uint32_t>(random.Below(kShards)));
      process.client.Unlock(random.Chance(1, 4) ? "o/members" : name, [](const auto&) {});
    }
  }
};

TEST(ShardSearch, FindsNoSecondOwnerAndEndsInOrder) {
  const uint64_t first = NumberFromEnvironment("LOCKD_FIRST_SEED", 1);
  const uint64_t count = NumberFromEnvironment("LOCKD_SEED_COUNT", 10);
  for (uint64_t seed = first; seed < first + count && !HasFailure(); ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    Search search(seed);
    search.CauseFaults();
    search.Heal();
    search.ExpectOrder();
  }
}

}  // namespace
}  // namespace lockd
