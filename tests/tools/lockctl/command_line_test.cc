// What a lockctl command line asks for, and what is said when it asks for nothing sensible.
#include "tools/lockctl/command_line.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "tools/lockctl/commands/election_command.h"
#include "tools/lockctl/commands/leader_command.h"
#include "tools/lockctl/commands/lock_command.h"
#include "tools/lockctl/commands/member_command.h"
#include "tools/lockctl/commands/read_command.h"
#include "tools/lockctl/commands/settings_command.h"
#include "tools/lockctl/commands/unlock_command.h"
#include "tools/lockctl/snapshot/snapshot_command.h"
#include "tools/lockctl/view/lock_view.h"
#include "tools/lockctl/watch/watch_command.h"

namespace lockd::lockctl {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

ParsedCommandLine ParseWords(std::vector<std::string> words) {
  words.insert(words.begin(), "lockctl");
  std::vector<const char*> argv;
  argv.reserve(words.size());
  for (const std::string& word : words) argv.push_back(word.c_str());
  return ParseCommandLine(static_cast<int>(argv.size()), argv.data());
}

CommandLine Parsed(const std::vector<std::string>& words) {
  ParsedCommandLine parsed = ParseWords(words);
  if (const auto* ending = std::get_if<cli::Ending>(&parsed)) {
    ADD_FAILURE() << ending->text;
    return {};
  }
  return std::get<CommandLine>(std::move(parsed));
}

// With what its flags have said.
template <typename Expected>
Expected ParsedCommand(const std::vector<std::string>& words) {
  const CommandLine line = Parsed(words);
  const auto* command = dynamic_cast<const Expected*>(line.command.get());
  EXPECT_NE(command, nullptr) << "another command";
  return command == nullptr ? Expected() : *command;
}

LockArguments ParsedLock(const std::vector<std::string>& words) {
  return ParsedCommand<LockCommand>(words).lock;
}

// "shared a", "2 of 3 permits b"
std::vector<std::string> ClaimsOf(const LockArguments& lock) {
  std::vector<std::string> claims;
  claims.reserve(lock.claims.size());
  for (const Claim& claim : lock.claims) {
    claims.push_back(ShownMode(claim.mode, claim.permits, claim.of) + " " + claim.name);
  }
  return claims;
}

cli::Ending EndingOf(const std::vector<std::string>& words) {
  ParsedCommandLine parsed = ParseWords(words);
  const auto* ending = std::get_if<cli::Ending>(&parsed);
  EXPECT_NE(ending, nullptr) << "was accepted";
  return ending == nullptr ? cli::Ending{-1, ""} : *ending;
}

class LockctlCommandLine : public ::testing::Test {
 protected:
  void SetUp() override { unsetenv("LOCKD_ENDPOINTS"); }
};

TEST_F(LockctlCommandLine, LockHasDefaults) {
  const LockArguments lock = ParsedLock({"lock", "resource1", "--", "true"});
  EXPECT_THAT(ClaimsOf(lock), ElementsAre("exclusive resource1"));
  EXPECT_EQ(lock.acquire.wait, kWaitWithoutLimit);
  EXPECT_EQ(lock.acquire.max_hold, 0s);
  EXPECT_EQ(lock.session.ttl, 10s);
  EXPECT_EQ(lock.session.grace, 10s);
  EXPECT_EQ(lock.pause, 0s);
  EXPECT_EQ(lock.kill_after, 0s);
  EXPECT_THAT(lock.command, ElementsAre("true"));
}

TEST_F(LockctlCommandLine, LockTakesAllItsOptionsBeforeOrAfterTheName) {
  for (const bool is_name_first : {true, false}) {
    std::vector<std::string> words = {"lock",    "--wait",       "5m",         "--ttl", "20s",
                                      "--grace", "0s",           "--max-hold", "1h",    "--owner",
                                      "me",      "--kill-after", "500ms"};
    words.insert(is_name_first ? words.begin() + 1 : words.end(), "n");
    words.insert(words.end(), {"--", "cmd"});
    const LockArguments lock = ParsedLock(words);
    EXPECT_THAT(ClaimsOf(lock), ElementsAre("exclusive n"));
    EXPECT_EQ(lock.acquire.wait, 5min);
    EXPECT_EQ(lock.acquire.max_hold, 1h);
    EXPECT_EQ(lock.session.ttl, 20s);
    EXPECT_EQ(lock.session.grace, 0s);
    EXPECT_EQ(lock.session.owner_id, "me");
    EXPECT_EQ(lock.kill_after, 500ms);
  }
}

TEST_F(LockctlCommandLine, TryIsAWaitOfNothing) {
  EXPECT_EQ(ParsedLock({"lock", "n", "--try", "--", "true"}).acquire.wait, kTry);
}

TEST_F(LockctlCommandLine, WhatFollowsTheDashesIsTheCommandsUntouched) {
  const LockArguments lock =
      ParsedLock({"lock", "n", "--", "cmd", "--ttl", "nonsense", "--", "--help"});
  EXPECT_THAT(lock.command, ElementsAre("cmd", "--ttl", "nonsense", "--", "--help"));
}

TEST_F(LockctlCommandLine, SeveralNamesAreOneRequest) {
  EXPECT_THAT(ClaimsOf(ParsedLock({"lock", "b", "a", "--", "true"})),
              ElementsAre("exclusive b", "exclusive a"));
  EXPECT_THAT(ClaimsOf(ParsedLock({"lock", "--also", "intent-shared:top", "b", "--also",
                                   "update:x:y", "--shared", "a", "--", "true"})),
              ElementsAre("shared b", "shared a", "intent-shared top", "update x:y"));
}

TEST_F(LockctlCommandLine, ALockHasAModeOrPermits) {
  const auto claims = [](std::vector<std::string> flags) {
    flags.insert(flags.begin(), {"lock", "a"});
    flags.insert(flags.end(), {"--", "true"});
    return ClaimsOf(ParsedLock(flags));
  };
  EXPECT_THAT(claims({"--mode", "shared"}), ElementsAre("shared a"));
  EXPECT_THAT(claims({"--mode", "shared", "--shared"}), ElementsAre("shared a"));
  EXPECT_THAT(claims({"--mode", "shared-intent-exclusive"}),
              ElementsAre("shared-intent-exclusive a"));
  EXPECT_THAT(claims({"--permits", "2", "--of", "3"}), ElementsAre("2 of 3 permits a"));
}

TEST_F(LockctlCommandLine, ACandidateHasAnExclusiveLockWithAValue) {
  const auto elect = [](const std::vector<std::string>& words) {
    return ParsedCommand<ElectCommand>(words).lock;
  };
  const LockArguments once = elect({"elect", "a", "--value", R"(C:\x)", "--", "serve", "--again"});
  EXPECT_THAT(ClaimsOf(once), ElementsAre("exclusive a"));
  EXPECT_EQ(once.value, R"(C:\x)");
  EXPECT_FALSE(once.again);
  EXPECT_THAT(once.command, ElementsAre("serve", "--again"));
  EXPECT_TRUE(elect({"elect", "a", "--again", "--", "serve"}).again);
}

TEST_F(LockctlCommandLine, ANameMayBeTheNameOfACommand) {
  EXPECT_EQ(ParsedLock({"lock", "status", "--", "true"}).claims.at(0).name, "status");
  EXPECT_EQ(ParsedCommand<GetCommand>({"get", "list"}).name, "list");
}

TEST_F(LockctlCommandLine, NamesAreUnescaped) {
  EXPECT_EQ(ParsedLock({"lock", R"(a\x00\x5c)", "--", "true"}).claims.at(0).name,
            std::string("a\0\\", 3));
  EXPECT_EQ(ParsedCommand<GetCommand>({"get", R"(\xff)"}).name, "\xff");
  EXPECT_EQ(ParsedCommand<ListCommand>({"list", R"(\x2d)"}).prefix, "-");
}

TEST_F(LockctlCommandLine, ANameInBracketsIsANameAndNoList) {
  EXPECT_THAT(ClaimsOf(ParsedLock({"lock", "[a]", "[b,c]", "--also", "shared:[d]", "--", "true"})),
              ElementsAre("exclusive [a]", "exclusive [b,c]", "shared [d]"));
  EXPECT_EQ(ParsedCommand<ElectCommand>({"elect", "[a]", "--", "true"}).lock.claims.at(0).name,
            "[a]");
  EXPECT_EQ(ParsedCommand<GetCommand>({"get", "[a,b]"}).name, "[a,b]");
  EXPECT_EQ(ParsedLock({"lock", "a", "--value", "[1,2]", "--", "true"}).value, "[1,2]");
}

TEST_F(LockctlCommandLine, AWatchIsOfOneLockOrOfThoseWithAPrefix) {
  const auto watch = [](const std::vector<std::string>& words) {
    return ParsedCommand<WatchCommand>(words).watch;
  };
  EXPECT_EQ(watch({"watch"}).name, "");
  EXPECT_EQ(watch({"watch", "a"}).name, "a");
  EXPECT_EQ(watch({"watch", "--prefix", R"(a\x2f)"}).prefix, "a/");
  EXPECT_EQ(watch({"watch", "--from", "17"}).after_index, 17u);
  EXPECT_EQ(ParsedCommand<ObserveCommand>({"observe", "a"}).name, "a");
}

TEST_F(LockctlCommandLine, AnOperatorEndsAHoldOrASession) {
  const auto unlock = ParsedCommand<UnlockCommand>({"unlock", "a"});
  EXPECT_EQ(unlock.name, "a");
  EXPECT_EQ(unlock.token, 0u);
  EXPECT_FALSE(unlock.unlock.now);
  const auto at_once = ParsedCommand<UnlockCommand>(
      {"unlock", "a", "--token", "7", "--now", "--reason", "it hangs"});
  EXPECT_EQ(at_once.token, 7u);
  EXPECT_TRUE(at_once.unlock.now);
  EXPECT_EQ(at_once.unlock.reason, "it hangs");
  const auto session = ParsedCommand<SessionCommand>({"session", "end", "9", "--now"});
  EXPECT_EQ(session.session_id, 9u);
  EXPECT_TRUE(session.end.now);
  EXPECT_THAT(EndingOf({"unlock", "--help"}).text, HasSubstr("RISK"));
}

TEST_F(LockctlCommandLine, ListsEverythingWithoutAPrefix) {
  EXPECT_EQ(ParsedCommand<ListCommand>({"list"}).prefix, "");
}

TEST_F(LockctlCommandLine, CommonFlagsStandBeforeOrAfterTheCommand) {
  const std::vector<std::string> flags = {"--endpoints", "a:1,b:2", "--json", "--timeout", "1s"};
  for (const bool is_before : {true, false}) {
    std::vector<std::string> words = {"sessions"};
    words.insert(is_before ? words.begin() : words.end(), flags.begin(), flags.end());
    const Arguments arguments = Parsed(words).arguments;
    EXPECT_THAT(arguments.client.endpoints, ElementsAre("a:1", "b:2"));
    EXPECT_TRUE(arguments.json);
    EXPECT_EQ(arguments.read.timeout, 1s);
  }
}

TEST_F(LockctlCommandLine, EndpointsComeFromTheFlagThenTheEnvironmentThenTheDefault) {
  const auto endpoints = [](const std::vector<std::string>& words) {
    return Parsed(words).arguments.client.endpoints;
  };
  EXPECT_THAT(endpoints({"status"}), ElementsAre("127.0.0.1:7420"));
  setenv("LOCKD_ENDPOINTS", "c:3", 1);
  EXPECT_THAT(endpoints({"status"}), ElementsAre("c:3"));
  EXPECT_THAT(endpoints({"status", "--endpoints", ""}), ElementsAre("c:3"));
  EXPECT_THAT(endpoints({"status", "--endpoints", "a:1"}), ElementsAre("a:1"));
  EXPECT_THAT(endpoints({"--endpoints", "b:2", "status", "--endpoints", "a:1"}),
              ElementsAre("a:1"));
  EXPECT_THAT(endpoints({"status", "--endpoint", "a:1"}), ElementsAre("a:1"));
  EXPECT_THAT(endpoints({"status", "--endpoints", "a:1,b:2", "--endpoints", "c:3"}),
              ElementsAre("a:1", "b:2", "c:3"));
  setenv("LOCKD_ENDPOINTS", "non sense", 1);
  EXPECT_THAT(EndingOf({"status"}).text, HasSubstr("LOCKD_ENDPOINTS: \"non sense\""));
  unsetenv("LOCKD_ENDPOINTS");
}

TEST_F(LockctlCommandLine, ATransferIsToANodeOrToWhomItSuits) {
  const auto to = [](const std::vector<std::string>& words) {
    return ParsedCommand<TransferCommand>(words).to_node_id;
  };
  EXPECT_EQ(to({"transfer-leadership"}), 0u);
  EXPECT_EQ(to({"transfer-leadership", "--to", "3"}), 3u);
  EXPECT_EQ(EndingOf({"transfer-leadership", "--to", "0"}).exit_status, 2);
  EXPECT_EQ(to({"transfer-leadership", "3"}), 3u);
}

TEST_F(LockctlCommandLine, WordsAfterTheDashesAreNeverFlags) {
  EXPECT_EQ(ParsedCommand<GetCommand>({"get", "--", "-name"}).name, "-name");
  EXPECT_EQ(ParsedCommand<GetCommand>({"get", "--json", "--", "--help"}).name, "--help");
  EXPECT_EQ(ParsedCommand<ListCommand>({"list", "--", "-"}).prefix, "-");
  EXPECT_EQ(ParsedCommand<SnapshotCommand>({"snapshot", "save", "--", "-f"}).file, "-f");
}

TEST_F(LockctlCommandLine, TheLastOfSeveralValuesCounts) {
  EXPECT_EQ(Parsed({"status", "--timeout", "1s", "--timeout", "1m30s"}).arguments.read.timeout,
            90s);
}

TEST_F(LockctlCommandLine, ALineForTheShellIsGivenToIt) {
  const auto command = [](const std::vector<std::string>& words) {
    std::vector<std::string> all = {"lock", "a", "--"};
    all.insert(all.end(), words.begin(), words.end());
    return ParsedLock(all).command;
  };
  EXPECT_THAT(command({"a | b"}), ElementsAre("/bin/sh", "-c", "a | b"));
  EXPECT_THAT(command({"./report.sh >log"}), ElementsAre("/bin/sh", "-c", "./report.sh >log"));
  EXPECT_THAT(command({"no-such-command"}), ElementsAre("no-such-command"));
  EXPECT_THAT(command({"echo", "a | b"}), ElementsAre("echo", "a | b"));
  // A program may have such a name.
  const std::string program = ::testing::TempDir() + "my program";
  std::ofstream(program) << "#!/bin/sh\n";
  EXPECT_THAT(command({program}), ElementsAre(program));
  std::filesystem::remove(program);
}

TEST_F(LockctlCommandLine, HelpIsACommandToo) {
  EXPECT_EQ(EndingOf({"help"}).text, EndingOf({"--help"}).text);
  EXPECT_EQ(EndingOf({"help"}).exit_status, 0);
  EXPECT_EQ(EndingOf({"help", "lock"}).text, EndingOf({"lock", "--help"}).text);
  EXPECT_EQ(EndingOf({"help", "member", "add"}).text, EndingOf({"member", "add", "--help"}).text);
  EXPECT_EQ(EndingOf({"help", "stauts"}).exit_status, 2);
  EXPECT_THAT(EndingOf({"help", "stauts"}).text, HasSubstr("did you mean status?"));
}

TEST_F(LockctlCommandLine, AChangeOfMembersSaysWhatIsToBeDoneToWhom) {
  const auto member = ParsedCommand<MemberCommand>;
  const MemberCommand add = member({"member", "add", "--peer", "node-d:7421"});
  EXPECT_EQ(add.action, MemberAction::kAdd);
  EXPECT_EQ(add.node_id, 0u);
  EXPECT_EQ(add.peer_address, "node-d:7421");
  EXPECT_EQ(member({"member", "add", "--node-id", "7", "--peer", "[::1]:1"}).node_id, 7u);
  EXPECT_EQ(member({"member", "add", "node-d:7421"}).peer_address, "node-d:7421");
  EXPECT_EQ(member({"member", "remove", "2"}).action, MemberAction::kRemove);
  EXPECT_EQ(member({"member", "remove", "2"}).node_id, 2u);
  EXPECT_EQ(member({"member", "promote", "4"}).action, MemberAction::kPromote);
  EXPECT_EQ(member({"member", "list"}).action, std::nullopt);
}

TEST_F(LockctlCommandLine, ASnapshotIsTakenOrSaved) {
  const auto snapshot = ParsedCommand<SnapshotCommand>;
  EXPECT_EQ(snapshot({"snapshot", "take"}).file, "");
  const SnapshotCommand plain = snapshot({"snapshot", "save", "a file"});
  EXPECT_EQ(plain.file, "a file");
  EXPECT_EQ(plain.existing, BackupFile::Existing::kRefused);
  EXPECT_EQ(snapshot({"snapshot", "save", "f", "--force"}).existing,
            BackupFile::Existing::kReplaced);
  EXPECT_TRUE(Parsed({"snapshot", "save", "f", "--json"}).arguments.json);
}

TEST_F(LockctlCommandLine, CommonFlagsStandAnywhereAroundMember) {
  for (const std::vector<std::string>& words :
       {std::vector<std::string>{"--json", "member", "list"},
        {"member", "--json", "list"},
        {"member", "list", "--json"}}) {
    EXPECT_TRUE(Parsed(words).arguments.json);
  }
}

TEST_F(LockctlCommandLine, HelpAndVersionGoToStdout) {
  EXPECT_THAT(EndingOf({"--help"}).text, HasSubstr("lockctl lock NAME -- CMD"));
  EXPECT_THAT(EndingOf({"lock", "--help"}).text, HasSubstr("LOCKD_TOKEN"));
  EXPECT_THAT(EndingOf({"get", "--help"}).text, HasSubstr("--stale"));
  EXPECT_THAT(EndingOf({"--help"}).text, HasSubstr("lockctl member"));
  EXPECT_THAT(EndingOf({"--help"}).text, HasSubstr("lockctl raise-feature-level"));
  EXPECT_THAT(EndingOf({"--help"}).text, HasSubstr("lockctl snapshot save FILE"));
  EXPECT_THAT(EndingOf({"snapshot", "--help"}).text, HasSubstr("lockctl snapshot take"));
  EXPECT_THAT(EndingOf({"snapshot", "save", "--help"}).text, HasSubstr("--force"));
  EXPECT_THAT(EndingOf({"member", "--help"}).text, HasSubstr("lockctl member add --peer"));
  EXPECT_THAT(EndingOf({"member", "add", "--help"}).text, HasSubstr("--node-id"));
  EXPECT_THAT(EndingOf({"--version"}).text, ::testing::StartsWith("lockctl "));
  EXPECT_EQ(EndingOf({"--help"}).exit_status, 0);
  EXPECT_EQ(EndingOf({"lock", "--help"}).exit_status, 0);
  EXPECT_EQ(EndingOf({"--version"}).exit_status, 0);
}

// Each names the option, what is wrong, and what is allowed, in one line.
TEST_F(LockctlCommandLine, MistakesAreExplainedInOneLine) {
  struct Row {
    std::vector<std::string> words;
    std::vector<std::string> said;
  };
  const std::vector<Row> rows = {
      {{}, {"lockctl: ", "subcommand", "lockctl --help"}},
      {{"frobnicate"}, {"frobnicate"}},
      {{"status", "--frobnicate"}, {"--frobnicate", "lockctl status --help"}},
      {{"get"}, {"NAME", "lockctl get --help"}},
      {{"get", R"(a\b)"}, {"NAME"}},
      {{"get", ""}, {"NAME", "1..1024"}},
      {{"get", "a", "--", "b"}, {"only lock, once and elect take a command"}},
      {{"lok", "a", "--", "true"}, {"lok", "did you mean lock"}},
      {{"lock", "--", "true"}, {"NAME"}},
      {{"lock", "a"}, {"no command", "--"}},
      {{"lock", "a", "--"}, {"no command"}},
      {{"lock", "a", "b", "a", "--", "true"}, {"NAME", "a was given twice", "each lock once"}},
      {{"lock", "a", "--also", "shared:a", "--", "true"}, {"a was given twice"}},
      {{"lock", "a", "--also", "b", "--", "true"}, {"--also", "\"b\"", "MODE:NAME", "update"}},
      {{"lock", "a", "--also", "x:b", "--", "true"},
       {"--also", "\"x\" is not a mode", "exclusive"}},
      {{"lock", "a", "--also", "shared:", "--", "true"}, {"--also", "1..1024"}},
      {{"lock", "a", "--mode", "permits", "--", "true"}, {"--mode", "--permits N --of M"}},
      {{"lock", "a", "--mode", "update", "--shared", "--", "true"},
       {"--shared", "--mode update", "only one"}},
      {{"lock", "a", "--permits", "2", "--", "true"}, {"--permits 2", "--of M", "2..1000000000"}},
      {{"lock", "a", "--of", "3", "--", "true"}, {"--of 3", "--permits N", "1..3"}},
      {{"lock", "a", "--permits", "4", "--of", "3", "--", "true"},
       {"--permits 4", "--of 3", "1..3"}},
      {{"lock", "a", "--permits", "1", "--of", "3", "--shared", "--", "true"},
       {"--permits", "--shared", "leave out"}},
      {{"lock", "a", "--at-least", "800h", "--", "true"},
       {"--at-least", "800h", "0s or 1ms..744h"}},
      {{"lock", "a", "--value", std::string(4'097, 'x'), "--", "true"}, {"--value", "0..4096"}},
      {{"elect", "a", "b", "--", "true"}, {"2 names", "elect for each name"}},
      {{"elect", "a", "./serve"}, {"write -- before the command: lockctl elect a -- ./serve"}},
      {{"elect", "a", "--shared", "--", "true"}, {"--shared"}},
      {{"elect", "a", "--again", "--lock-delay", "5s", "--", "true"}, {"--lock-delay", "--again"}},
      {{"observe"}, {"NAME"}},
      {{"watch", "a", "--prefix", "b"}, {"--prefix", "NAME"}},
      {{"watch", "a", "b"}, {"unexpected argument \"b\""}},
      {{"top", "--every", "1ms"}, {"--every", "100ms"}},
      {{"watch", "--from", "0"}, {"--from", "0", "1.."}},
      {{"unlock"}, {"NAME", "lockctl unlock --help"}},
      {{"unlock", "a", "--token", "x"}, {"--token", "\"x\"", "whole number"}},
      {{"unlock", "a", "--reason", std::string(257, 'x')}, {"--reason", "0..256"}},
      {{"session"}, {"session: a subcommand", "end", "lockctl session --help"}},
      {{"session", "end"}, {"ID", "lockctl session end --help"}},
      {{"session", "end", "me"}, {"ID", "\"me\"", "whole number"}},
      {{"lock", "nightly", "./report.sh"},
       {"write -- before the command: lockctl lock nightly -- ./report.sh"}},
      {{"lock", "a", "--try", "./report.sh", "--fast", "two words"},
       {"lockctl lock a --try -- ./report.sh --fast 'two words'"}},
      {{"stauts"}, {"unknown command stauts", "did you mean status?"}},
      {{"setings", "get"}, {"unknown command setings", "did you mean settings?"}},
      {{"--timeout", "1s", "--json", "setings", "get"}, {"did you mean settings?"}},
      {{"a:1", "status"}, {"a:1 looks like an address", "--endpoints HOST:PORT"}},
      {{"member", "delete"}, {"unknown command delete", "lockctl member --help"}},
      {{"version"}, {"unknown command version", "lockctl --version"}},
      {{"snapshot", "restore", "f"}, {"unknown command snapshot restore", "lockd restore FILE"}},
      {{"--endpoints", "a:1", "endpoint", "health"}, {"use `lockctl health`"}},
      {{"endpoint", "status"}, {"lockctl status"}},
      {{"session", "list"}, {"lockctl sessions"}},
      {{"release", "--json", "a"}, {"--lease-file FILE", "lockctl unlock NAME"}},
      {{"renew", "a"}, {"renew takes no NAME", "--lease-file FILE"}},
      {{"member", "ad"}, {"did you mean add?"}},
      {{"list", "--jsn"}, {"unknown flag --jsn", "did you mean --json?"}},
      {{"--wait", "5s", "lock", "a", "--", "true"}, {"write --wait after lock"}},
      {{"status", "--endpoints", "a:1", "b:2"}, {"b:2", "--endpoints HOST:PORT,HOST:PORT"}},
      {{"get", "two", "words"}, {"unexpected argument \"words\"", "quotes"}},
      {{"lock", "a", "--wait"}, {"--wait needs a value: DUR"}},
      {{"lock", std::string(1'025, 'x'), "--", "true"}, {"NAME", "1025", "1..1024"}},
      {{"lock", "a", "--try", "--wait", "1s", "--", "true"}, {"--try", "--wait"}},
      {{"lock", "a", "--ttl", "10", "--", "true"}, {"--ttl", "\"10\"", "1s..1h"}},
      {{"lock", "a", "--ttl", "999ms", "--", "true"}, {"--ttl", "999ms", "1s..1h"}},
      {{"lock", "a", "--ttl", "2h", "--", "true"}, {"--ttl", "2h", "1s..1h"}},
      {{"lock", "a", "--grace", "1s", "--", "true"}, {"--grace", "1s", "0s or 3s..1h"}},
      {{"lock", "a", "--wait", "soon", "--", "true"}, {"--wait", "\"soon\""}},
      {{"lock", "a", "--kill-after", "0s", "--", "true"}, {"--kill-after", "1ms"}},
      {{"lock", "a", "--owner", std::string(257, 'x'), "--", "true"}, {"--owner", "0..256"}},
      {{"member"},
       {"member: a subcommand", "add, remove, promote, update or list", "lockctl member --help"}},
      {{"member", "frobnicate"}, {"frobnicate"}},
      {{"member", "add"}, {"--peer", "lockctl member add --help"}},
      {{"member", "add", "--peer", "a"}, {"--peer", "\"a\"", "host:port"}},
      {{"member", "add", "--peer", "0.0.0.0:1"}, {"--peer", "0.0.0.0:1 cannot be dialled"}},
      {{"member", "add", "--peer", "a:0"}, {"--peer", "a:0 cannot be dialled"}},
      {{"member", "add", "--peer", "a:1", "--node-id", "0"}, {"--node-id", "0", "1..1000000"}},
      {{"member", "remove"}, {"NODE", "lockctl member remove --help"}},
      {{"member", "remove", "two"}, {"NODE", "two", "whole number"}},
      {{"member", "promote", "1000001"}, {"NODE", "1000001", "1..1000000"}},
      {{"member", "update", "3"}, {"--peer", "lockctl member update --help"}},
      {{"member", "update", "--peer", "a:1"}, {"NODE", "lockctl member update --help"}},
      {{"member", "update", "3", "--peer", "[::]:1"}, {"--peer", "cannot be dialled"}},
      {{"settings"}, {"settings: a subcommand", "get or set", "lockctl settings --help"}},
      {{"settings", "set"}, {"CHANGE", "lockctl settings set --help"}},
      {{"settings", "set", "locks_max"}, {"\"locks_max\" is not KEY=VALUE", "sessions_max=300000"}},
      {{"settings", "set", "=5"}, {"is not KEY=VALUE"}},
      {{"settings", "set", "locks_max=5", "waiters_max=-5"}, {"waiters_max", "\"-5\"", "whole"}},
      {{"settings", "get", "a", "b"}, {"b"}},
      {{"snapshot"}, {"snapshot: a subcommand", "save, verify or take", "lockctl snapshot --help"}},
      {{"snapshot", "frobnicate"}, {"frobnicate"}},
      {{"snapshot", "save"}, {"FILE", "lockctl snapshot save --help"}},
      {{"snapshot", "save", ""}, {"FILE", "empty"}},
      {{"snapshot", "save", "a", "b"}, {"b"}},
      {{"snapshot", "take", "a"}, {"a"}},
      {{"status", "--endpoints", "a:"}, {"--endpoints", "\"a:\"", "node-a:7420"}},
      {{"status", "--endpoints", "a:0"}, {"--endpoints", "port 0", "1..65535"}},
      {{"status", "--timeout", "0s"}, {"--timeout", "1ms"}},
  };
  for (const Row& row : rows) {
    SCOPED_TRACE(::testing::PrintToString(row.words));
    const cli::Ending ending = EndingOf(row.words);
    EXPECT_EQ(ending.exit_status, 2);
    EXPECT_THAT(ending.text, ::testing::EndsWith("\n"));
    EXPECT_EQ(std::count(ending.text.begin(), ending.text.end(), '\n'), 1) << ending.text;
    for (const std::string& said : row.said) EXPECT_THAT(ending.text, HasSubstr(said));
  }
}

TEST_F(LockctlCommandLine, AnUpdateNamesTheMemberAndItsAddress) {
  const auto member =
      ParsedCommand<MemberCommand>({"member", "update", "3", "--peer", "10.0.0.3:7421"});
  EXPECT_EQ(member.action, MemberAction::kUpdate);
  EXPECT_EQ(member.node_id, 3u);
  EXPECT_EQ(member.peer_address, "10.0.0.3:7421");
}

TEST_F(LockctlCommandLine, SettingsAreReadOrChangedTogether) {
  EXPECT_EQ(ParsedCommand<SettingsCommand>({"settings", "get"}).name, "");
  EXPECT_EQ(ParsedCommand<SettingsCommand>({"settings", "get", "locks_max"}).name, "locks_max");
  const std::vector<Setting> changes = {{"locks_max", 5}, {"sessions_max", 6}};
  EXPECT_EQ(
      ParsedCommand<SettingsCommand>({"settings", "set", "locks_max=5", "sessions_max=6"}).changes,
      changes);
  EXPECT_TRUE(Parsed({"settings", "set", "locks_max=5", "--json"}).arguments.json);
}

TEST_F(LockctlCommandLine, TheFeatureLevelIsRaisedWithoutFurtherWords) {
  ParsedCommand<RaiseCommand>({"raise-feature-level"});
  EXPECT_EQ(EndingOf({"raise-feature-level", "2"}).exit_status, 2);
}

}  // namespace
}  // namespace lockd::lockctl
