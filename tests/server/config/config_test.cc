#include "server/config/config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include <cstdlib>
#include <string>
#include <vector>

namespace lockd {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;
using ::testing::UnorderedElementsAre;

ParsedCommandLine Parse(const std::vector<std::string>& flags) {
  std::vector<const char*> argv = {"lockd"};
  for (const std::string& flag : flags) argv.push_back(flag.c_str());
  return ParseCommandLine(static_cast<int>(argv.size()), argv.data());
}

TEST(Config, WithoutFlagsIsADurableSingleNodeOnLoopback) {
  const ParsedCommandLine parsed = Parse({});
  ASSERT_TRUE(parsed.run) << parsed.text;
  EXPECT_EQ(parsed.config.node_id, NodeId(1));
  EXPECT_EQ(parsed.config.data_dir, "./lockd-data");
  EXPECT_EQ(parsed.config.client_advertise.ToString(), "127.0.0.1:7420");
  EXPECT_EQ(parsed.config.peer_advertise.ToString(), "127.0.0.1:7421");
  EXPECT_EQ(FormatPeers(parsed.config.peers), "1=127.0.0.1:7421");
}

TEST(Config, PeersMayEndWithAComma) {
  EXPECT_EQ(FormatPeers(Parse({"--node-id", "1", "--peers", "1=a:1,2=b:1, "}).config.peers),
            "1=a:1,2=b:1");
  EXPECT_EQ(Parse({"--node-id", "1", "--peers", ","}).exit_status, 2);
}

TEST(Config, PeersComeOutAscending) {
  const ParsedCommandLine parsed = Parse({"--node-id", "2", "--peers", "3=c:1,1=a:1,2=[::1]:7421"});
  ASSERT_TRUE(parsed.run) << parsed.text;
  EXPECT_EQ(FormatPeers(parsed.config.peers), "1=a:1,2=[::1]:7421,3=c:1");
}

TEST(Config, AJoinerNeedsAMembersAddressAndItsOwnNumber) {
  const ParsedCommandLine parsed =
      Parse({"--node-id", "4", "--join", "10.0.0.1:7421", "--peer-listen", "10.0.0.4:7421"});
  ASSERT_TRUE(parsed.run) << parsed.text;
  ASSERT_TRUE(parsed.config.join.has_value());
  EXPECT_EQ(parsed.config.join->ToString(), "10.0.0.1:7421");
  EXPECT_TRUE(parsed.config.peers.empty());
  EXPECT_FALSE(Parse({}).config.join.has_value());
  EXPECT_FALSE(Parse({}).config.peers_given);
  EXPECT_FALSE(parsed.config.rejoin);
  EXPECT_TRUE(Parse({"--node-id", "4", "--join", "10.0.0.1:7421", "--rejoin"}).config.rejoin);
  EXPECT_TRUE(Parse({"--peers", "1=a:1"}).config.peers_given);
}

TEST(Config, ARestoreNamesItsBackup) {
  const ParsedCommandLine parsed =
      Parse({"restore", "monday", "--node-id", "2", "--data-dir", "d", "--peers", "1=a:1,2=b:1"});
  ASSERT_TRUE(parsed.run) << parsed.text;
  EXPECT_EQ(parsed.restore_file, "monday");
  EXPECT_EQ(parsed.config.node_id, NodeId(2));
  EXPECT_EQ(parsed.config.data_dir, "d");
  EXPECT_EQ(FormatPeers(parsed.config.peers), "1=a:1,2=b:1");
  EXPECT_FALSE(Parse({}).restore_file.has_value());
  EXPECT_EQ(Parse({"restore"}).exit_status, 2);
  const ParsedCommandLine joining = Parse({"restore", "monday", "--node-id", "4", "--join", "a:1"});
  EXPECT_EQ(joining.exit_status, 2);
  EXPECT_THAT(joining.text, HasSubstr("cannot be used with restore"));
  EXPECT_THAT(Parse({"restore", "--help"}).text, HasSubstr("the same file for every node"));
}

TEST(Config, ASalvageIsAskedForInSoManyWords) {
  const ParsedCommandLine parsed = Parse({"salvage", "d", "saved", "--accept-lost-grants"});
  ASSERT_TRUE(parsed.run) << parsed.text;
  EXPECT_EQ(parsed.salvage_directory, "d");
  EXPECT_EQ(parsed.salvage_file, "saved");
  EXPECT_FALSE(parsed.replaces_salvage_file);
  EXPECT_TRUE(
      Parse({"salvage", "d", "saved", "--accept-lost-grants", "--force"}).replaces_salvage_file);
  const ParsedCommandLine without = Parse({"salvage", "d", "saved"});
  EXPECT_EQ(without.exit_status, 2);
  EXPECT_THAT(without.text, HasSubstr("--accept-lost-grants"));
  EXPECT_EQ(Parse({"salvage", "d", "--accept-lost-grants"}).exit_status, 2);
  ::setenv("LOCKD_RETRY_AFTER", "20ms", 1);
  EXPECT_TRUE(Parse({"salvage", "d", "saved", "--accept-lost-grants"}).run);
  ::unsetenv("LOCKD_RETRY_AFTER");
}

TEST(Config, HelpAndVersionLeaveWithZero) {
  const ParsedCommandLine help = Parse({"--help"});
  EXPECT_FALSE(help.run);
  EXPECT_EQ(help.exit_status, 0);
  EXPECT_THAT(help.text,
              AllOf(HasSubstr("--node-id"), HasSubstr("Exit status"), HasSubstr("--sessions-max")));
  const ParsedCommandLine version = Parse({"--version"});
  EXPECT_EQ(version.exit_status, 0);
  EXPECT_THAT(version.text, HasSubstr(kVersion));
}

TEST(Config, HelpFitsEightyColumns) {
  const std::vector<std::string> commands[] = {
      {"--help"}, {"restore", "--help"}, {"salvage", "--help"}, {"certificates", "--help"}};
  for (const std::vector<std::string>& command : commands) {
    const ParsedCommandLine help = Parse(command);
    EXPECT_EQ(help.exit_status, 0) << help.text;
    std::istringstream lines(help.text);
    for (std::string line; std::getline(lines, line);) EXPECT_LE(line.size(), 80u) << line;
  }
}

TEST(Config, HelpListsCommonFlagsFirstWithDefaultsAndVariables) {
  const std::string help = Parse({"--help"}).text;
  size_t position = 0;
  for (const char* const part :
       {"\nCommands:\n", "\nCommon options:\n", "\n  --data-dir DIR", "LOCKD_DATA_DIR",
        "[default: ./lockd-data]", "\n  --log-level ", "\nTLS:\n", "\n  --authority, --cacert FILE",
        "\nStorage:\n", "\nExit status:\n"}) {
    position = help.find(part, position);
    ASSERT_NE(position, std::string::npos) << part << " is missing or out of order in\n" << help;
  }
}

TEST(Config, CacertAndCertAreSynonyms) {
  const ParsedCommandLine parsed = Parse({"--cacert", "ca.crt", "--cert=n.crt", "--key", "n.key"});
  ASSERT_TRUE(parsed.run) << parsed.text;
  EXPECT_EQ(parsed.config.authority, "ca.crt");
  EXPECT_EQ(parsed.config.certificate, "n.crt");
  const ParsedCommandLine twice =
      Parse({"--cacert", "a", "--authority", "b", "--cert", "n.crt", "--key", "n.key"});
  EXPECT_EQ(twice.exit_status, 2);
  EXPECT_THAT(twice.text, HasSubstr("--authority"));
}

struct BadFlags {
  std::vector<std::string> flags;
  std::vector<std::string> message;  // parts of it: the knob, the value, the bound
};

TEST(Config, EveryBadKnobIsOneLineThatNamesKnobValueAndBound) {
  const BadFlags rows[] = {
      {{"--node-id", "0"}, {"--node-id", "0 is out of range", "1..1000000"}},
      {{"--node-id", "one"}, {"--node-id", "not a whole number"}},
      {{"--cluster-name", ""}, {"--cluster-name", "1..64"}},
      {{"--cluster-name", std::string(65, 'x')}, {"--cluster-name", "65 bytes", "1..64"}},
      {{"--data-dir", ""}, {"--data-dir", "empty"}},
      {{"--client-listen", "localhost"}, {"--client-listen", "host:port"}},
      {{"--client-listen", "h:70000"}, {"--client-listen", "0 to 65535"}},
      {{"--client-listen", "0.0.0.0:7420"}, {"--client-advertise", "required", "0.0.0.0:7420"}},
      {{"--peer-listen", "[::]:7421"}, {"--peer-advertise", "required"}},
      {{"--peer-advertise", "0.0.0.0:1"}, {"--peer-advertise", "wildcard"}},
      {{"--peers", "1"}, {"--peers", "ID=HOST:PORT"}},
      {{"--peers", "0=a:1"}, {"--peers", "0=a:1"}},
      {{"--peers", "1=a:1,1=b:1"}, {"--peers", "node 1 is listed twice"}},
      {{"--peers", "2=a:1,3=b:1"}, {"--peers", "does not include this node, 1"}},
      {{"--peers", "1=a:1,2=a:2,3=a:3,4=a:4,5=a:5,6=a:6,7=a:7,8=a:8,9=a:9,10=a:10"},
       {"--peers", "1 to 9"}},
      {{"--join", "a:1"}, {"--join", "needs --node-id"}},
      {{"--join", "a", "--node-id", "4"}, {"--join", "host:port"}},
      {{"--join", "0.0.0.0:7421", "--node-id", "4"},
       {"--join", "0.0.0.0:7421", "not an address that can be dialled"}},
      {{"--join", "a:0", "--node-id", "4"}, {"--join", "a:0", "peer address of a member"}},
      {{"--join", "127.0.0.1:7421", "--node-id", "4"}, {"--join", "this node's own address"}},
      {{"--join", "a:1", "--node-id", "1", "--peers", "1=b:1"},
       {"--join", "cannot be combined with --peers"}},
      {{"--rejoin"}, {"--rejoin", "needs --join"}},
      {{"--rejoin", "--peers", "1=b:1"}, {"--rejoin", "needs --join"}},
      {{"--rejoin", "--join", "a:1"}, {"--join", "needs --node-id"}},
      {{"--tls", "never"}, {"--tls", "required|optional"}},
      {{"--certificate", "n.crt", "--key", "n.key"}, {"--authority", "is missing"}},
      {{"--authority", "a.crt"}, {"--certificate", "is missing"}},
      {{"--heartbeat", "1ms"}, {"--heartbeat", "1ms is out of range", "5ms..1m"}},
      {{"--heartbeat", "soon"}, {"--heartbeat", "soon", "5ms..1m"}},
      {{"--election-timeout-min", "100ms"}, {"--election-timeout-min", "100ms", "150ms"}},
      {{"--election-timeout-max", "310ms"}, {"--election-timeout-max", "310ms", "400ms"}},
      {{"--api-listen", "7423"}, {"--api-listen"}},
      {{"--api-connections-max", "0"}, {"--api-connections-max", "1..1000000"}},
      {{"--api-request-timeout", "1ms"}, {"--api-request-timeout", "100ms..1h"}},
      {{"--client-connections-max", "0"}, {"--client-connections-max", "1..1000000"}},
      {{"--output-bytes-max", "1KiB"},
       {"--output-bytes-max", "1KiB is out of range", "64KiB..1GiB"}},
      {{"--hello-timeout", "0s"}, {"--hello-timeout", "10ms..10m"}},
      {{"--requests-in-flight-max", "-1"}, {"--requests-in-flight-max", "not a whole number"}},
      {{"--pending-bytes-max", "much"}, {"--pending-bytes-max", "not a size"}},
      {{"--uncommitted-bytes-max", "1"}, {"--uncommitted-bytes-max", "1MiB..4GiB"}},
      {{"--retry-after", "2h"}, {"--retry-after", "1ms..1m"}},
      {{"--segment-bytes", "100000"}, {"--segment-bytes", "multiple of 512"}},
      {{"--tail-bytes-max", "0"}, {"--tail-bytes-max", "1MiB..16GiB"}},
      {{"--disk-reserve", "2000GiB"}, {"--disk-reserve", "out of range", "0..1024GiB"}},
      {{"--snapshot-log-bytes", "1KiB"},
       {"--snapshot-log-bytes", "out of range", "64KiB..1024GiB"}},
      {{"--snapshot-bytes-per-s", "0"}, {"--snapshot-bytes-per-s", "out of range", "1MiB..64GiB"}},
      {{"--sessions-max", "0"}, {"--sessions-max", "1..10000000"}},
      {{"--locks-max", "x"}, {"--locks-max", "not a whole number"}},
      {{"--waiters-max", "0"}, {"--waiters-max", "out of range"}},
      {{"--locks-per-session-max", "0"}, {"--locks-per-session-max", "out of range"}},
      {{"--waiters-per-session-max", "0"}, {"--waiters-per-session-max", "out of range"}},
      {{"--log-format", "xml"}, {"--log-format", "xml", "text|json"}},
      {{"--log-level", "loud"}, {"--log-level", "debug|info|warning|error"}},
      {{"--no-such-flag"}, {"--no-such-flag"}},
      {{"--config", "/nonexistent/lockd.conf"}, {"/nonexistent/lockd.conf"}},
  };
  for (const BadFlags& row : rows) {
    const ParsedCommandLine parsed = Parse(row.flags);
    EXPECT_FALSE(parsed.run) << row.flags[0];
    EXPECT_EQ(parsed.exit_status, 2) << row.flags[0];
    EXPECT_EQ(parsed.text.find('\n'), std::string::npos) << parsed.text;
    for (const std::string& part : row.message) EXPECT_THAT(parsed.text, HasSubstr(part));
  }
}

TEST(Config, BoundsThemselvesAreAllowed) {
  EXPECT_TRUE(Parse({"--heartbeat", "5ms", "--election-timeout-min", "20ms"}).run);
  EXPECT_TRUE(
      Parse({"--heartbeat", "60s", "--election-timeout-min", "3m", "--election-timeout-max", "10m"})
          .run);
  EXPECT_TRUE(Parse({"--output-bytes-max", "64KiB"}).run);
}

TEST(Config, AnUnknownFlagIsToldWithTheNearestOne) {
  EXPECT_THAT(Parse({"--node_id", "1"}).text,
              HasSubstr("unknown flag --node_id; did you mean --node-id?"));
}

class Variables : public ::testing::Test {
 protected:
  ~Variables() override {
    for (const std::string& name : set_) ::unsetenv(name.c_str());
  }
  void Set(const std::string& name, const std::string& value) {
    ::setenv(name.c_str(), value.c_str(), 1);
    set_.push_back(name);
  }
  // Warnings about these, whatever else this process was started with.
  std::vector<std::string> Warnings() {
    std::vector<std::string> own;
    for (const std::string& warning : Parse({}).warnings) {
      for (const std::string& name : set_) {
        if (warning.find(name + ";") != std::string::npos) own.push_back(warning);
      }
    }
    return own;
  }

 private:
  std::vector<std::string> set_;
};

// Compose files make such.
TEST_F(Variables, EmptyOnesAreNotSet) {
  for (const char* const name : {"LOCKD_JOIN", "LOCKD_PEERS", "LOCKD_NODE_ID", "LOCKD_NODEID"}) {
    Set(name, "");
  }
  const ParsedCommandLine parsed = Parse({});
  ASSERT_TRUE(parsed.run) << parsed.text;
  EXPECT_FALSE(parsed.config.join.has_value());
  EXPECT_EQ(parsed.config.node_id, NodeId(1));
  EXPECT_THAT(Warnings(), IsEmpty());
}

TEST_F(Variables, UnknownOnesAreToldWithTheNearestSetting) {
  Set("LOCKD_NODEID", "3");
  Set("LOCKD_COLOUR", "red");
  EXPECT_THAT(Warnings(),
              UnorderedElementsAre(
                  "ignoring the unknown variable LOCKD_NODEID; did you mean LOCKD_NODE_ID?",
                  "ignoring the unknown variable LOCKD_COLOUR; see lockd --help"));
}

TEST_F(Variables, ThoseOfOtherProgramsAreNoMistake) {
  for (const char* const name : {"LOCKD_ENDPOINTS", "LOCKD_LOCK", "LOCKD_TOKEN", "LOCKD_SESSION"}) {
    Set(name, "x");
  }
  // Of a Kubernetes service with the name lockd.
  Set("LOCKD_SERVICE_HOST", "10.0.0.1");
  Set("LOCKD_PORT", "tcp://10.0.0.1:7420");
  Set("LOCKD_PORT_7420_TCP_PROTO", "tcp");
  EXPECT_THAT(Warnings(), IsEmpty());
}

TEST_F(Variables, AreNamedWhenTheyAreWrong) {
  Set("LOCKD_HEARTBEAT", "soon");
  EXPECT_THAT(Parse({}).text, StartsWith("lockd: LOCKD_HEARTBEAT: "));
  Set("LOCKD_HEARTBEAT", "50ms");
  Set("LOCKD_PEERS", "2=a:1");
  EXPECT_THAT(Parse({}).text, StartsWith("lockd: LOCKD_PEERS: does not include this node"));
}

}  // namespace
}  // namespace lockd
