// Tests lockctl as an operator's tool: watching locks, and ending other clients' holds and
// sessions. One real node serves most tests, and each test uses its own lock names.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <poll.h>
#include <unistd.h>

#include <climits>
#include <csignal>
#include <cstdint>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/str_cat.h"
#include "protocol/limits.h"
#include "tests/support/cluster.h"
#include "tests/support/program_path.h"

namespace lockd::e2e {
namespace {

using Json = nlohmann::json;
using ::testing::HasSubstr;
using testing::ProcessResult;
using ::testing::StartsWith;
using testing::Words;

class Lockctl {
 public:
  explicit Lockctl(const Cluster& cluster)
      : environment_({"LOCKD_ENDPOINTS=" + cluster.endpoints()}) {}

  [[nodiscard]] ProcessResult Run(const Words& words) const {
    return testing::RunProcess("lockctl", words, {.environment = environment_});
  }
  [[nodiscard]] Process Start(const Words& words) const {
    return Process::Start("lockctl", words, {.environment = environment_});
  }
  [[nodiscard]] Json Read(Words words) const {
    words.emplace_back("--json");
    const ProcessResult result = Run(words);
    EXPECT_EQ(result.exit_status, 0) << result.error;
    return Json::parse(result.output, nullptr, false);
  }
  // A command that prints how the previous hold ended, and runs until the test ends it.
  [[nodiscard]] Process StartLock(const std::string& name) const {
    return Start({"lock", name, "--ttl", "120s", "--grace", "100s", "--", "/bin/sh", "-c",
                  "echo previous $LOCKD_PREVIOUS; exec sleep 3600"});
  }
  [[nodiscard]] Process Hold(const std::string& name) const {
    Process holder = StartLock(name);
    EXPECT_THAT(holder.AwaitOutput("previous"), StartsWith("previous ")) << holder.error();
    return holder;
  }

 private:
  const Words environment_;
};

// Returns the first line with this event, restricted to one lock if a name is given.
Json FirstEvent(Process& watch, const std::string& event, const std::string& name = "") {
  const std::string line = watch.AwaitOutput("\"event\":\"" + event + "\",\"lock_id\":\"" + name);
  Json json = Json::parse(line, nullptr, false);
  EXPECT_TRUE(json.is_object()) << event << ": " << watch.error();
  return json.is_object() ? json : Json::object();
}

class Operators : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    cluster_ = std::make_unique<Cluster>(1);
    cluster_->StartAll();
    cluster_->WaitForLeader();
  }
  static void TearDownTestSuite() { cluster_.reset(); }

  static std::unique_ptr<Cluster> cluster_;
  const Lockctl lockctl_{*cluster_};
};
std::unique_ptr<Cluster> Operators::cluster_;

TEST_F(Operators, AWatchTellsHowALockIsAndWhatHappensToIt) {
  Process watch = lockctl_.Start({"watch", "watched", "--json"});
  EXPECT_TRUE(FirstEvent(watch, "state")["token"].is_null());
  EXPECT_EQ(lockctl_.Run({"lock", "watched", "--value", "v", "--", "true"}).exit_status, 0);
  const Json granted = FirstEvent(watch, "granted");
  EXPECT_EQ(granted["lock_id"], "watched");
  EXPECT_EQ(granted["value"], "v");
  const Json released = FirstEvent(watch, "released");
  EXPECT_EQ(released["token"], granted["token"]);
  EXPECT_GT(released["index"], granted["index"]);
  watch.Signal(SIGINT);
  EXPECT_EQ(watch.Await(), 0);
  EXPECT_EQ(watch.error(), "");

  Process later = lockctl_.Start({"watch", "--prefix", "watch", "--json", "--from",
                                  std::to_string(granted["index"].get<uint64_t>())});
  EXPECT_EQ(FirstEvent(later, "released"), released) << "and not what was before";
}

TEST_F(Operators, AWatchEndsWhenNobodyReadsItAnyMore) {
  const ProcessResult result = lockctl_.Run({"status"});
  EXPECT_EQ(result.exit_status, 0);
  const ProcessResult piped = testing::RunProcess(
      "/bin/bash",
      {"-c", testing::ProgramPath("lockctl") + " watch piped | head -n 1; echo ${PIPESTATUS[0]}"},
      {.environment = {"LOCKD_ENDPOINTS=" + cluster_->endpoints()}});
  EXPECT_THAT(piped.output, HasSubstr("piped: free\n0\n"));
  EXPECT_EQ(piped.error, "");
}

// The pipe is too small for the line that reports a grant.
TEST_F(Operators, AWatchThatNobodyReadsEndsWithASignal) {
  int ends[2];
  ASSERT_EQ(pipe2(ends, O_CLOEXEC), 0);
  ASSERT_GT(fcntl(ends[1], F_SETPIPE_SZ, PIPE_BUF), 0);
  const auto await_output = [&] {
    pollfd reader{.fd = ends[0], .events = POLLIN, .revents = 0};
    return poll(&reader, 1, static_cast<int>(kPatience.count())) == 1;
  };
  Process watch =
      Process::Start("/bin/sh",
                     {"-c", absl::StrCat("exec ", testing::ProgramPath("lockctl"),
                                         " watch full --json >/proc/", getpid(), "/fd/", ends[1])},
                     {.environment = {"LOCKD_ENDPOINTS=" + cluster_->endpoints()}});
  ASSERT_TRUE(await_output()) << "it tells how the lock is";
  const std::string value(kValueBytesMax, 'v');
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(lockctl_.Run({"lock", "full", "--value", value, "--", "true"}).exit_status, 0);
  }
  std::string text;
  while (text.find("released") == std::string::npos) {
    char bytes[PIPE_BUF];
    ASSERT_TRUE(await_output());
    const ssize_t count = read(ends[0], bytes, sizeof(bytes));
    ASSERT_GT(count, 0);
    text.append(bytes, static_cast<size_t>(count));
  }
  EXPECT_THAT(text, HasSubstr(value)) << "however slowly it is read";
  watch.Signal(SIGTERM);
  EXPECT_EQ(watch.Await(), 0);
  close(ends[0]);
  close(ends[1]);
}

TEST_F(Operators, AnUnlockedCommandEndsAndTheNextOneIsTold) {
  Process holder = lockctl_.Hold("unlocked");
  const Json held = lockctl_.Read({"get", "unlocked"});
  Process next = lockctl_.StartLock("unlocked");
  EXPECT_TRUE(Eventually([&] { return lockctl_.Read({"get", "unlocked"})["waiters"] == 1; }));
  const Json answer = lockctl_.Read({"unlock", "unlocked", "--reason", "a test"});
  EXPECT_EQ(answer["result"], "revoked");
  EXPECT_EQ(answer["token"], held["token"]);
  EXPECT_EQ(answer["owner_id"], held["owner_id"]);
  EXPECT_EQ(holder.Await(), 122);
  EXPECT_THAT(holder.error(), HasSubstr("unlocked by an operator"));
  EXPECT_EQ(next.AwaitOutput("previous"), "previous revoked");
  EXPECT_EQ(lockctl_.Read({"get", "unlocked"})["previous"], "revoked");
}

// The holder is suspended, so the lock would otherwise stay held.
TEST_F(Operators, UnlockNowWaitsForNobody) {
  Process holder = lockctl_.Hold("at-once");
  holder.Signal(SIGSTOP);
  EXPECT_EQ(lockctl_.Read({"unlock", "at-once", "--now"})["result"], "freed");
  EXPECT_EQ(lockctl_.Run({"lock", "at-once", "--try", "--", "true"}).exit_status, 0);
  holder.Signal(SIGCONT);
  EXPECT_EQ(holder.Await(), 122);
}

TEST_F(Operators, ASessionEndsWithAllThatItHolds) {
  Process holder = lockctl_.Hold("of-a-session");
  const std::string session = lockctl_.Read({"get", "of-a-session"})["session_id"];
  EXPECT_EQ(lockctl_.Read({"session", "end", session, "--now"})["result"], "ended");
  EXPECT_EQ(holder.Await(), 122);
  EXPECT_EQ(lockctl_.Read({"get", "of-a-session"})["status"], "free");
  EXPECT_EQ(lockctl_.Run({"session", "end", session}).exit_status, 1);
}

TEST_F(Operators, AFreeLockIsNotUnlocked) {
  const ProcessResult result = lockctl_.Run({"unlock", "never-held"});
  EXPECT_EQ(result.exit_status, 1);
  EXPECT_EQ(result.error, "lockctl: nothing was unlocked: never-held is free\n");
}

TEST(WatchOfThreeNodes, GoesOnWhenAnyOfThemDies) {
  Cluster cluster(3);
  cluster.StartAllAlike();
  const Lockctl lockctl(cluster);
  // A watch reports only later events. The state of this lock shows that the watch has started.
  const Process holder = lockctl.Hold("f/held");
  Process watch = lockctl.Start({"watch", "--prefix", "f/", "--json"});
  ASSERT_FALSE(FirstEvent(watch, "state", "f/held").empty());
  uint64_t last_index = 0;
  for (size_t node = 0; node < cluster.size(); ++node) {
    const std::string name = "f/" + std::to_string(node);
    cluster.Kill(node);
    EXPECT_EQ(lockctl.Run({"lock", name, "--", "true"}).exit_status, 0);
    const Json released = FirstEvent(watch, "released", name);
    ASSERT_FALSE(released.empty());
    EXPECT_GT(released["index"], last_index);
    last_index = released["index"];
    cluster.Start(node);
    cluster.WaitForLeader();
    cluster.WaitUntilAlike();
  }
}

}  // namespace
}  // namespace lockd::e2e
