// Tests lockctl with shared locks, multi-lock requests and elections. One real node serves all
// tests, and each test uses its own lock names.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstddef>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "tests/support/cluster.h"
#include "tests/support/program_path.h"

namespace lockd::e2e {
namespace {

using Json = nlohmann::json;
using ::testing::AllOf;
using ::testing::AnyOf;
using ::testing::HasSubstr;
using testing::ProcessResult;
using ::testing::StartsWith;
using testing::Words;

class LockKinds : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    cluster_ = std::make_unique<Cluster>(1);
    cluster_->StartAll();
    cluster_->WaitForLeader();
  }
  static void TearDownTestSuite() { cluster_.reset(); }

  static Words Environment() { return {"LOCKD_ENDPOINTS=" + cluster_->endpoints()}; }
  static ProcessResult Run(const Words& words) {
    return testing::RunProcess("lockctl", words, {.environment = Environment()});
  }
  static Process Start(const Words& words) {
    return Process::Start("lockctl", words, {.environment = Environment()});
  }
  static Json Read(const std::string& command, const std::string& name) {
    const ProcessResult result = Run({command, name, "--json"});
    EXPECT_EQ(result.exit_status, 0) << result.error;
    return Json::parse(result.output, nullptr, false);
  }
  // Runs `lock NAME...` with a command that prints its token and runs until the test ends it.
  static Process StartLock(Words words) {
    words.insert(words.begin(), "lock");
    words.insert(words.end(), {"--ttl", "120s", "--grace", "100s", "--", "/bin/sh", "-c",
                               "echo token $LOCKD_TOKEN; exec sleep 3600"});
    return Start(words);
  }
  static Process Hold(const Words& words) {
    Process holder = StartLock(words);
    EXPECT_THAT(holder.AwaitOutput("token"), StartsWith("token ")) << holder.error();
    return holder;
  }
  static void AwaitWaiters(const std::string& name, size_t count) {
    EXPECT_TRUE(Eventually([&] { return Read("get", name)["waiters"] == count; })) << name;
  }
  static void End(Process& holder) {
    holder.Signal(SIGTERM);
    EXPECT_EQ(holder.Await(), 128 + SIGTERM) << holder.error();
  }

  static std::unique_ptr<Cluster> cluster_;
};
std::unique_ptr<Cluster> LockKinds::cluster_;

TEST_F(LockKinds, ReadersHoldALockTogetherAndAWriterAlone) {
  Process reader = Hold({"readers", "--shared"});
  Process other_reader = Hold({"readers", "--mode", "shared"});
  const Json lock = Read("get", "readers");
  ASSERT_EQ(lock["holders"].size(), 2u) << lock.dump();
  EXPECT_EQ(lock["holders"][0]["mode"], "shared");
  EXPECT_EQ(lock["holders"][0]["token"], lock["token"]);
  EXPECT_EQ(Run({"lock", "readers", "--try", "--", "true"}).exit_status, 124);
  End(reader);
  End(other_reader);
  EXPECT_EQ(Run({"lock", "readers", "--try", "--", "true"}).exit_status, 0);
}

TEST_F(LockKinds, APoolOfTwoPermitsHasTwoHolders) {
  const Words one = {"pool", "--permits", "1", "--of", "2"};
  Process first = Hold(one);
  Process second = Hold(one);
  Process third = StartLock(one);
  AwaitWaiters("pool", 1);
  EXPECT_EQ(Read("get", "pool")["holders"].size(), 2u);
  End(first);
  EXPECT_THAT(third.AwaitOutput("token"), StartsWith("token "));
  End(second);
  End(third);
}

TEST_F(LockKinds, SeveralNamesAreTakenTogetherOrNotAtAll) {
  Process holder = Hold({"pair/b"});
  const Words both = {"lock",  "pair/c", "pair/b", "--also", "shared:pair/a",
                      "--try", "--",     "sh",     "-c",     "echo \"$LOCKD_LOCK: $LOCKD_LOCKS\""};
  const ProcessResult busy = Run(both);
  EXPECT_EQ(busy.exit_status, 124);
  EXPECT_THAT(busy.error, AllOf(HasSubstr("none of pair/c, pair/b and 1 more was acquired"),
                                HasSubstr("pair/b is held by ")));
  EXPECT_EQ(Read("get", "pair/a")["status"], "free");
  End(holder);
  const ProcessResult done = Run(both);
  EXPECT_EQ(done.exit_status, 0) << done.error;
  EXPECT_EQ(done.output, "pair/c: pair/c\npair/b\npair/a\n");
}

// Each command waits for the lock that the other holds. This is only a warning, because a command
// may continue without waiting for the lockctl that it started.
TEST_F(LockKinds, TwoThatWaitForEachOtherAreWarned) {
  const std::string lockctl = testing::ProgramPath("lockctl");
  const auto nested = [&lockctl](const std::string& outer, const std::string& inner) {
    return Words{"lock", outer,
                 "--",   "/bin/sh",
                 "-c",   "echo holds; read line; exec " + lockctl + " lock " + inner + " -- true"};
  };
  const auto start = [](const Words& words) {
    return Process::Start("lockctl", words, {.environment = Environment(), .has_input = true});
  };
  Process first = start(nested("cycle/a", "cycle/b"));
  Process second = start(nested("cycle/b", "cycle/a"));
  EXPECT_EQ(first.AwaitOutput("holds"), "holds");
  EXPECT_EQ(second.AwaitOutput("holds"), "holds");
  first.WriteLine("go");
  AwaitWaiters("cycle/b", 1);
  second.WriteLine("go");
  EXPECT_THAT(second.AwaitError("may never be free"),
              AllOf(HasSubstr("cycle/a may never be free: wait cycle: "),
                    HasSubstr(" waits for cycle/a, "), HasSubstr(" for cycle/b")));
  End(second);
  EXPECT_EQ(first.Await(), 0) << first.error();
}

// The request for three names has reserved a and waits for b. The command that holds c requests a.
// When b is released, the request reaches c, which closes the cycle.
TEST_F(LockKinds, SeveralNamesThatWouldCloseACycleAreRefused) {
  Process in_between = Hold({"ring/b"});
  Process nested = Process::Start(
      "lockctl",
      {"lock", "ring/c", "--", "/bin/sh", "-c",
       "echo holds; read line; exec " + testing::ProgramPath("lockctl") + " lock ring/a -- true"},
      {.environment = Environment(), .has_input = true});
  EXPECT_EQ(nested.AwaitOutput("holds"), "holds");
  Process several = Start({"lock", "ring/a", "ring/b", "ring/c", "--", "true"});
  AwaitWaiters("ring/b", 1);
  nested.WriteLine("go");
  AwaitWaiters("ring/a", 1);
  End(in_between);
  EXPECT_THAT(
      several.AwaitError("cannot lock"),
      AllOf(HasSubstr("wait cycle: "), HasSubstr(" waits for ring/c, "), HasSubstr(" for ring/a")));
  EXPECT_EQ(several.Await(), 125) << several.error();
  EXPECT_EQ(nested.Await(), 0) << nested.error();
}

TEST_F(LockKinds, AWaitForOneOfTheLocksAroundItIsSaidAtOnce) {
  Process holder = Start({"lock", "around/a", "around/b", "--", testing::ProgramPath("lockctl"),
                          "lock", "around/0", "around/b", "--", "true"});
  EXPECT_THAT(holder.AwaitError("waiting for around/b"), HasSubstr("an enclosing lockctl"));
  End(holder);
}

TEST_F(LockKinds, AtLeastKeepsOthersOutAfterTheEnd) {
  const Words hourly = {"lock", "hourly", "--at-least", "1h", "--try", "--", "true"};
  EXPECT_EQ(Run(hourly).exit_status, 0);
  const Json lock = Read("get", "hourly");
  EXPECT_EQ(lock["status"], "delayed") << lock.dump();
  const ProcessResult again = Run(hourly);
  EXPECT_EQ(again.exit_status, 124);
  EXPECT_THAT(again.error, HasSubstr("hourly is delayed until "));
}

TEST_F(LockKinds, ALockDelayDoesNotCountAfterARelease) {
  const Words words = {"lock", "tidy", "--lock-delay", "1h", "--try", "--", "true"};
  EXPECT_EQ(Run(words).exit_status, 0);
  EXPECT_EQ(Run(words).exit_status, 0);
}

TEST_F(LockKinds, SlowALockDelayKeepsOthersOutAfterTheHolderHasDied) {
  const auto hold = [](const std::string& name, const std::string& delay) {
    Process holder = Start({"lock", name, "--lock-delay", delay, "--ttl", "120s", "--grace", "3s",
                            "--", "/bin/sh", "-c", "echo holds; exec sleep 3600"});
    EXPECT_EQ(holder.AwaitOutput("holds"), "holds") << holder.error();
    return holder;
  };
  const auto next = [](const std::string& name, const std::string& wait) {
    return Run({"lock", name, wait, "--", "/bin/sh", "-c", "echo $LOCKD_PREVIOUS"});
  };
  Process for_long = hold("died/long", "1h");
  Process briefly = hold("died/briefly", "2s");
  const auto killed = std::chrono::steady_clock::now();
  for_long.Signal(SIGKILL);
  briefly.Signal(SIGKILL);

  // One lock becomes available by itself, after the grace period and the lock-delay.
  EXPECT_EQ(next("died/briefly", "--wait=60s").output, "disconnected\n");
  EXPECT_GE(std::chrono::steady_clock::now() - killed, std::chrono::milliseconds(4'500));

  // The other becomes available when an operator ends the delay.
  EXPECT_TRUE(Eventually([] { return Read("get", "died/long")["status"] == "delayed"; }));
  const ProcessResult refused = next("died/long", "--try");
  EXPECT_EQ(refused.exit_status, 124);
  EXPECT_THAT(refused.error, HasSubstr("died/long is delayed until "));
  EXPECT_EQ(Run({"unlock", "died/long"}).exit_status, 0);
  EXPECT_EQ(next("died/long", "--try").output, "disconnected\n");
}

TEST_F(LockKinds, ExplainShowsWhoWaitsAndForWhom) {
  Process reader = Hold({"explained", "--shared"});
  Process writer = StartLock({"explained", "--owner", "writer"});
  AwaitWaiters("explained", 1);
  Process other_reader = StartLock({"explained", "--shared"});
  AwaitWaiters("explained", 2);
  const Json lock = Read("explain", "explained");
  ASSERT_EQ(lock["queue"].size(), 2u) << lock.dump();
  EXPECT_EQ(lock["queue"][0]["position"], 1);
  EXPECT_EQ(lock["queue"][0]["owner_id"], "writer");
  EXPECT_GE(lock["queue"][0]["waiting_ms"], lock["queue"][1]["waiting_ms"]);
  EXPECT_EQ(lock["queue"][0]["blocked_by"]["token"], lock["holders"][0]["token"]);
  EXPECT_EQ(lock["queue"][1]["blocked_by"]["position"], 1);
  EXPECT_THAT(Run({"explain", "explained"}).output, HasSubstr("BLOCKED BY"));
  const Json most_contended = Json::parse(Run({"explain", "--json"}).output).at(0);
  EXPECT_EQ(most_contended["lock_id"], "explained");
  EXPECT_EQ(most_contended["waiters"], 2);
}

TEST_F(LockKinds, ExplainShowsHowTheLastHoldsEnded) {
  Process taken = Hold({"ended", "--owner", "first"});
  const Json first = Read("get", "ended");
  EXPECT_EQ(Run({"unlock", "ended", "--now"}).exit_status, 0);
  EXPECT_EQ(taken.Await(), 122) << taken.error();
  EXPECT_EQ(Run({"lock", "ended", "--shared", "--owner", "second", "--", "true"}).exit_status, 0);
  const Json ends = Read("explain", "ended")["last_ends"];
  ASSERT_EQ(ends.size(), 2u) << ends.dump();
  EXPECT_EQ(ends[0]["owner_id"], "second");
  EXPECT_EQ(ends[0]["mode"], "shared");
  EXPECT_EQ(ends[0]["reason"], "released");
  EXPECT_GT(ends[0]["index"], ends[1]["index"]);
  EXPECT_EQ(ends[1]["owner_id"], "first");
  EXPECT_EQ(ends[1]["token"], first["token"]);
  EXPECT_EQ(ends[1]["session_id"], first["session_id"]);
  EXPECT_EQ(ends[1]["reason"], "revoked");
  EXPECT_THAT(Run({"explain", "ended"}).output, HasSubstr("LAST ENDS"));
}

TEST_F(LockKinds, AnElectionIsSeenByThoseWhoObserveIt) {
  Process observer = Start({"observe", "primary", "--json"});
  EXPECT_TRUE(Json::parse(observer.AwaitOutput("state"))["token"].is_null());
  Process leader = Start(
      {"elect", "primary", "--value", "10.0.0.1:80", "--owner", "web-1", "--", "sleep", "3600"});
  const Json elected = Json::parse(observer.AwaitOutput("granted"), nullptr, false);
  ASSERT_TRUE(elected.is_object()) << observer.error();
  EXPECT_EQ(elected["value"], "10.0.0.1:80");
  EXPECT_EQ(elected["owner_id"], "web-1");
  End(leader);
  EXPECT_EQ(Json::parse(observer.AwaitOutput("released"), nullptr, false)["token"],
            elected["token"]);
}

TEST_F(LockKinds, ALeaderThatHasLostIsElectedAgainIfItWants) {
  const TempDirectory directory;
  const std::string terms = (directory.path() / "terms").string();
  const std::string script =
      "echo $LOCKD_TOKEN >>" + terms + "; echo term $(wc -l <" + terms + "); exec sleep 3600";
  const ProcessResult once =
      Run({"elect", "terms", "--max-hold", "400ms", "--", "/bin/sh", "-c", script});
  EXPECT_EQ(once.exit_status, 122);
  Process leader =
      Start({"elect", "terms", "--max-hold", "2s", "--again", "--", "/bin/sh", "-c", script});
  EXPECT_EQ(leader.AwaitOutput("term 3"), "term 3");
  leader.Signal(SIGTERM);
  // The status is 122 if the term happened to end at the same moment.
  EXPECT_THAT(leader.Await(), AnyOf(128 + SIGTERM, 122)) << leader.error();
}

}  // namespace
}  // namespace lockd::e2e
