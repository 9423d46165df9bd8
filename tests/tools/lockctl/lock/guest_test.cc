// Tests `lockctl lock` in shells, scripts, terminals and containers. The command must behave as it
// would without lockctl, and must never outlive the lock.
//
// One node serves all tests; each uses lock names of its own.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "tests/support/cluster.h"
#include "tests/support/process.h"
#include "tests/support/program_path.h"
#include "tests/support/terminal.h"

namespace lockd::e2e {
namespace {

using testing::AwaitEndOf;
using ::testing::HasSubstr;
using ::testing::Not;
using testing::ProcessOptions;
using testing::ProcessResult;
using testing::ProgramPath;
using testing::Terminal;
using testing::Words;

class Guest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    directory_ = std::make_unique<TempDirectory>();
    cluster_ = std::make_unique<Cluster>(1);
    cluster_->StartAll();
    cluster_->WaitForLeader();
  }
  static void TearDownTestSuite() {
    cluster_.reset();
    directory_.reset();
  }

  // $D is a directory for the files of the test.
  static Words Environment() {
    return {"LOCKD_ENDPOINTS=" + cluster_->endpoints(), "D=" + directory_->path().string()};
  }
  // Runs `lockctl lock NAME FLAGS -- sh -c SCRIPT` with a session that is long enough for a loaded
  // machine.
  static Words Lock(const std::string& name, const std::string& script, const Words& flags = {}) {
    Words words = {"lock", name, "--ttl", "120s", "--grace", "100s"};
    words.insert(words.end(), flags.begin(), flags.end());
    words.insert(words.end(), {"--", "/bin/sh", "-c", script});
    return words;
  }
  static Process Start(const Words& words, ProcessOptions options = {}) {
    options.environment = Environment();
    return Process::Start("lockctl", words, options);
  }
  static ProcessResult Run(const Words& words, ProcessOptions options = {}) {
    options.environment = Environment();
    return testing::RunProcess("lockctl", words, options);
  }
  // Starts a lockctl that holds the lock until the end of the test.
  static Process Hold(const std::string& name) {
    Process holder = Start(Lock(name, "echo up; exec sleep 3600", {"--owner", "the holder"}));
    holder.AwaitOutput("up");
    return holder;
  }
  // Returns the pid that a program has written to $D/pid.
  static pid_t ReadPid() {
    pid_t pid = 0;
    std::ifstream(directory_->path() / "pid") >> pid;
    EXPECT_GT(pid, 0);
    return pid;
  }

  static std::unique_ptr<TempDirectory> directory_;
  static std::unique_ptr<Cluster> cluster_;
};
std::unique_ptr<TempDirectory> Guest::directory_;
std::unique_ptr<Cluster> Guest::cluster_;

// ---- lockctl is killed

TEST_F(Guest, WhatAScriptHasStartedDiesWithLockctl) {
  Process holder = Start(Lock("killed", "sleep 3600 & echo $! >$D/pid; echo up; wait"));
  holder.AwaitOutput("up");
  const pid_t grandchild = ReadPid();
  holder.Signal(SIGKILL);
  EXPECT_TRUE(AwaitEndOf(grandchild));
}

TEST_F(Guest, AtATerminalWhatAScriptHasStartedDiesWithTheJob) {
  Terminal terminal(Environment());
  terminal.Type(
      "lockctl lock job --ttl 120s -- sh -c 'sleep 3600 & echo $! >$D/pid; echo up=$((1+1)); wait'"
      " &\n");
  ASSERT_TRUE(terminal.Await("up=2"));
  const pid_t grandchild = ReadPid();
  terminal.Type("kill -9 %1\n");
  EXPECT_TRUE(AwaitEndOf(grandchild));
}

// If the guard kept the connection open, the cluster would not notice lockctl's death. If it kept a
// pipe open, the reader would not see the end of the command's output.
TEST_F(Guest, TheGuardKeepsOnlyItsOwnDescriptorsOpen) {
  const ProcessResult result =
      Run(Lock("guard",
               "until [ \"$(echo $(ls /proc/$PPID/fd))\" = '0 1 2' ]; do sleep 0.05; done;"
               "readlink /proc/$PPID/fd/*"));
  EXPECT_EQ(result.exit_status, 0) << result.error;
  EXPECT_THAT(result.output, ::testing::StartsWith("pipe:"));
  EXPECT_THAT(result.output,
              ::testing::EndsWith("]\nanon_inode:[signalfd]\nanon_inode:[timerfd]\n"));
}

TEST_F(Guest, WhatACommandLeavesBehindLivesOn) {
  const ProcessResult result = Run(Lock("left", "sleep 3600 >&- 2>&- & echo $! >$D/pid"));
  EXPECT_EQ(result.exit_status, 0) << result.error;
  EXPECT_EQ(kill(ReadPid(), SIGTERM), 0);
}

// ---- Signals

// nohup ignores signals in this way, and so does a script that starts a job with `&`.
TEST_F(Guest, IgnoredSignalsStayIgnoredHereAndInTheCommand) {
  Process holder = Process::Start("/bin/sh",
                                  {"-c",
                                   "trap '' HUP INT; exec \"$0\" lock ignored --ttl 120s -- "
                                   "sh -c 'kill -HUP $$; kill -INT $$; trap \"exit 9\" TERM; "
                                   "(echo up; exec sleep 3600) & wait'",
                                   ProgramPath("lockctl")},
                                  {.environment = Environment()});
  holder.AwaitOutput("up");
  for (const int signal : {SIGHUP, SIGINT, SIGTERM}) holder.Signal(signal);
  EXPECT_EQ(holder.Await(), 9) << holder.error();
}

// These signals go only to the command, because by default most of them would kill the programs
// that it has started.
TEST_F(Guest, EverySignalIsPassedOn) {
  for (const int signal : {SIGUSR1, SIGUSR2, SIGALRM, SIGWINCH, SIGCONT, SIGPIPE, SIGABRT, SIGURG,
                           SIGIO, SIGPWR, SIGRTMIN, SIGRTMAX}) {
    SCOPED_TRACE(signal);
    Process holder =
        Start(Lock("passed", "trap 'kill $!; wait $!; [ $? = 143 ] && exit 9' " +
                                 std::to_string(signal) + "; sleep 3600 & echo up; wait"));
    holder.AwaitOutput("up");
    holder.Signal(signal);
    EXPECT_EQ(holder.Await(), 9) << holder.error();
  }
}

TEST_F(Guest, AWaitGoesOnWhenTheTerminalChangesItsSize) {
  Process holder = Hold("resized");
  Process waiter = Start(Lock("resized", "exit 9", {"--verbose"}));
  waiter.AwaitError("waiting for");
  for (const int signal : {SIGWINCH, SIGCONT, SIGURG}) waiter.Signal(signal);
  holder.Signal(SIGTERM);
  EXPECT_EQ(waiter.Await(), 9) << waiter.error();
}

TEST_F(Guest, ACommandOfAnotherUserIsSaidToGoOn) {
  if (geteuid() != 0) GTEST_SKIP() << "only root can start a process as another user";
  // Without this capability, root cannot signal the processes of other users.
  Process holder = Process::Start(
      "/usr/bin/setpriv",
      {"--bounding-set", "-kill", ProgramPath("lockctl"), "lock", "sudo", "--ttl", "120s", "--",
       "/usr/bin/setpriv", "--reuid", "65534", "/bin/sh", "-c", "echo up; read line; exit 9"},
      {.environment = Environment(), .has_input = true});
  holder.AwaitOutput("up");
  holder.Signal(SIGTERM);
  EXPECT_THAT(holder.AwaitError("cannot send TERM"), HasSubstr("run lockctl itself as that user"));
  holder.WriteLine("");
  EXPECT_EQ(holder.Await(), 9);
}

// When the lock is lost, lockctl can kill the script, but not a program that it runs with sudo.
TEST_F(Guest, AScriptsCommandOfAnotherUserIsSaidToGoOn) {
  if (geteuid() != 0) GTEST_SKIP() << "only root can start a process as another user";
  Process holder =
      Process::Start("/usr/bin/setpriv",
                     {"--bounding-set", "-kill", ProgramPath("lockctl"), "lock", "script",
                      "--max-hold", "6s", "--", "/bin/sh", "-c",
                      "trap '' TERM; setpriv --reuid 65534 sleep 3600 & echo $! >$D/pid; wait"},
                     {.environment = Environment()});
  EXPECT_EQ(holder.Await(), 122);
  EXPECT_THAT(holder.error(), HasSubstr("cannot kill what /bin/sh has started"));
  EXPECT_EQ(kill(ReadPid(), SIGKILL), 0);
}

// ---- At a terminal

size_t Count(const std::string& text, const std::string& part) {
  size_t count = 0;
  for (size_t at = text.find(part); at != std::string::npos; at = text.find(part, at + 1)) ++count;
  return count;
}

// Only the command receives Ctrl-C, but the shell that runs the loop must stop too.
TEST_F(Guest, AtATerminalCtrlCEndsALoopAroundLockctl) {
  const std::string loop =
      "for i in 1 2 3; do lockctl lock loop --ttl 120s -- sh -c \"echo up=\\$((1+1)); exec sleep "
      "3600\"; done";
  for (const std::string& line : {loop, "bash -c '" + loop + "'", "sh -c '" + loop + "'"}) {
    SCOPED_TRACE(line);
    Terminal terminal(Environment());
    terminal.Type(line + "\n");
    ASSERT_TRUE(terminal.Await("up=2"));
    terminal.Type(Terminal::kCtrlC);
    ASSERT_TRUE(terminal.Await("$ "));
    terminal.Type("echo status=$?.\n");
    EXPECT_TRUE(terminal.Await("status=130."));
    EXPECT_EQ(Count(terminal.screen(), "up=2"), 1U) << terminal.screen();
  }
}

TEST_F(Guest, AtATerminalCtrlCEndsALoopThatWaits) {
  Process holder = Hold("awaited");
  Terminal terminal(Environment());
  terminal.Type("bash -c 'for i in 1 2 3; do lockctl lock awaited -- true; done'\n");
  ASSERT_TRUE(terminal.Await("waiting for awaited"));
  terminal.Type(Terminal::kCtrlC);
  ASSERT_TRUE(terminal.Await("$ "));
  terminal.Type("echo status=$?.\n");
  EXPECT_TRUE(terminal.Await("status=130."));
}

TEST_F(Guest, AtATerminalAJobInTheBackgroundAsksForAPasswordAfterFg) {
  Terminal terminal(Environment());
  terminal.Type(
      "echo data | lockctl lock password --ttl 120s -- sh -c 'cat; stty -echo </dev/tty; "
      "read word </dev/tty; stty echo </dev/tty; echo word=$word' &\n");
  terminal.Type("until [[ $(jobs) == *Stop''ped* ]]; do sleep 0.05; done; echo is=$((1+1))\n");
  ASSERT_TRUE(terminal.Await("is=2"));
  terminal.Type("fg\nsecret\n");
  EXPECT_TRUE(terminal.Await("word=secret"));
}

// ---- Where it is started

// The first process of a container is the parent of all orphans in it.
TEST_F(Guest, OrphansAreReaped) {
  const ProcessResult result = Run(Lock("orphans",
                                        "orphan=$(sh -c 'sleep 0 >&- & echo $!');"
                                        "while kill -0 $orphan; do sleep 0.05; done"),
                                   {.adopts_orphans = true});
  EXPECT_EQ(result.exit_status, 0) << result.error;
}

TEST_F(Guest, TooFewOpenFilesAreAReasonAndNoAbort) {
  const ProcessResult result = Run(Lock("files", "true"), {.descriptors_max = 8});
  EXPECT_EQ(result.exit_status, 123);
  EXPECT_THAT(result.error, HasSubstr("ulimit -n is 8"));
}

// ---- Waiting

TEST_F(Guest, AWaitForTheLockAroundItIsSaidAtOnce) {
  Process holder = Start({"lock", "nested", "--ttl", "120s", "--", ProgramPath("lockctl"), "lock",
                          "nested", "--", "true"});
  EXPECT_THAT(holder.AwaitError("waiting for nested"), HasSubstr("an enclosing lockctl"));
  holder.Signal(SIGTERM);
  EXPECT_EQ(holder.Await(), 128 + SIGTERM);
}

TEST_F(Guest, WhoeverWaitsIsToldWhoHoldsTheLock) {
  Process holder = Hold("held");
  Process waiter = Start(Lock("held", "true", {"--verbose"}));
  const std::string next = waiter.AwaitError("waiting for held");
  EXPECT_THAT(next, HasSubstr("held by the holder since "));
  EXPECT_THAT(next, HasSubstr("next in the queue"));
  for (const Words& flags : {Words{"--try"}, Words{"--wait", "100ms"}}) {
    const ProcessResult result = Run(Lock("held", "true", flags));
    EXPECT_EQ(result.exit_status, 124);
    EXPECT_THAT(result.error, HasSubstr("held by the holder since "));
    EXPECT_THAT(result.error, HasSubstr("up to 1 request is ahead in the queue"));
    EXPECT_THAT(result.error, Not(HasSubstr("waiting for")));
  }
}

}  // namespace
}  // namespace lockd::e2e
