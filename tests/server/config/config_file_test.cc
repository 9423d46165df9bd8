// Tests that configuration files are parsed leniently, and that errors name the file, the line and
// the cause.
#include "server/config/config_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "server/config/config.h"

namespace lockd {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

// Returns the settings as "node-id=1|peers=...", or the error message.
std::string Read(const std::string& text) {
  const absl::StatusOr<std::vector<FileSetting>> settings = ParseConfigText("f", text);
  if (!settings.ok()) return std::string(settings.status().message());
  return absl::StrJoin(*settings, "|", [](std::string* out, const FileSetting& setting) {
    absl::StrAppend(out, setting.name, "=", setting.value);
  });
}

// ASCII only.
std::string Utf16(const std::string& text, bool is_big_endian) {
  std::string wide;
  for (const char c : text) {
    wide += is_big_endian ? std::string{'\0', c} : std::string{c, '\0'};
  }
  return wide;
}

TEST(ConfigText, ReadsWhatEditorsSave) {
  const std::string text = "# One of three.\nnode-id = 2\npeers = 1=a:1,2=b:1\n";
  const std::string expected = "node-id=2|peers=1=a:1,2=b:1";
  const std::string forms[] = {
      text,
      "\xEF\xBB\xBF" + text,
      absl::StrReplaceAll(text, {{"\n", "\r\n"}}),
      absl::StrReplaceAll(text, {{"\n", "\r"}}),
      text.substr(0, text.size() - 1),
      text + "\x20\t\n\n",
      "[lockd]\n" + text,
      "[DEFAULT] # all\n" + text,
  };
  for (const std::string& form : forms) EXPECT_EQ(Read(form), expected) << form;
}

TEST(ConfigText, RefusesOtherEncodingsAndNamesTheLine) {
  const std::string text = "node-id = 2\n";
  for (const std::string& form : {"\xFF\xFE" + Utf16(text, false), "\xFE\xFF" + Utf16(text, true),
                                  Utf16(text, false), Utf16(text, true)}) {
    EXPECT_EQ(Read(form), "f:1: this line is not UTF-8 text; save the file as UTF-8");
  }
  EXPECT_THAT(Read(text + "data-dir = caf\xE9"), StartsWith("f:2: this line is not UTF-8"));
  EXPECT_EQ(Read("n=é€🔒"), "n=é€🔒");
}

TEST(ConfigText, RefusesPastedSignsThatWouldChangeAValue) {
  for (const char* const line :
       {"data-dir = “/srv”", "data-dir = ‘/srv’", "data-dir = „/srv“", "peers = [”1=a:1”]",
        "data-dir = /srv\xC2\xA0", "data-dir =\xC2\xA0/srv", "data-dir\xC2\xA0= /srv",
        "\xC2\xA0# a comment", "\xEF\xBB\xBFnode-id = 1", "data-dir = /srv\xEF\xBB\xBF"}) {
    EXPECT_THAT(Read(absl::StrCat("\n", line)), StartsWith("f:2: this line has a curly quote"))
        << line;
  }
  EXPECT_EQ(Read("a = \"“x”\" # “\nb = bob’s"), "a=“x”|b=bob’s");
}

TEST(ConfigText, ReadsWhatPeopleType) {
  const struct {
    const char* text;
    const char* expected;
  } rows[] = {
      // Names.
      {"node_id=1", "node-id=1"},
      {"NODE-ID = 1", "node-id=1"},
      {"  --node-id = 1", "node-id=1"},
      {"LOCKD_NODE_ID=1", "node-id=1"},
      {"\"node-id\" = 1", "node-id=1"},
      // Values without quotes.
      {"peers = 1=a:1,2=b:1", "peers=1=a:1,2=b:1"},
      {"client-listen = [::1]:7420", "client-listen=[::1]:7420"},
      {"cluster-name = blue team", "cluster-name=blue team"},
      {"cluster-name = team#1", "cluster-name=team#1"},
      {"cluster-name = bob's", "cluster-name=bob's"},
      {"data-dir = /srv/a;b", "data-dir=/srv/a;b"},
      // With quotes.
      {"cluster-name = \"blue # team\"", "cluster-name=blue # team"},
      {"cluster-name = ' a '", "cluster-name= a "},
      {R"(cluster-name = "a \"b\"")", "cluster-name=a \"b\""},
      {R"(data-dir = 'a\')", R"(data-dir=a\)"},
      {"cluster-name = \"\"", "cluster-name="},
      // Comments.
      {"node-id = 1 # here", "node-id=1"},
      {"node-id = 1\t; here", "node-id=1"},
      {"cluster-name = \"a\"# here", "cluster-name=a"},
      {"join = # nothing", "join="},
      {"; all\n# of it", ""},
      {"", ""},
      // Lists.
      {"peers = \"1=a:1\", \"2=b:1\"", "peers=1=a:1,2=b:1"},
      {"peers = [\"1=a:1\", '2=b:1']", "peers=1=a:1,2=b:1"},
      {"peers = [ # all\n  \"1=a:1\",  # the first\n  2=[::1]:1,\n]\nnode-id = 1",
       "peers=1=a:1,2=[::1]:1|node-id=1"},
      {"node-id = [7]", "node-id=7"},
  };
  for (const auto& row : rows) EXPECT_EQ(Read(row.text), row.expected) << row.text;
}

TEST(ConfigText, NamesFileLineAndCause) {
  const struct {
    std::string text;
    const char* begin;
    const char* part;
  } rows[] = {
      {"# a\n\nnode-id", "f:3: ", "node-id = 1"},
      {"node-id: 1", "f:1: ", "NAME = VALUE"},
      {"peers: 1=a:1", "f:1: ", "NAME = VALUE"},
      {"= 1", "f:1: ", "NAME = VALUE"},
      {"\r\n[node 2]", "f:2: ", "unknown section [node 2]"},
      {"[", "f:1: ", "unknown section"},
      {"cluster-name = \"a", "f:1: ", "no closing quote"},
      {"cluster-name = \"a\" b", "f:1: ", "\"b\" is unexpected after the value"},
      {"peers = [\n1=a:1\n", "f:1: ", "no closing ]"},
      {"peers = [1=a:1] 2", "f:1: ", "\"2\" is unexpected after"},
      {std::string("node-id = 1\nab\0c", 16), "f:2: ", "not UTF-8 text"},
  };
  for (const auto& row : rows) {
    EXPECT_THAT(Read(row.text), StartsWith(row.begin)) << row.text;
    EXPECT_THAT(Read(row.text), HasSubstr(row.part)) << row.text;
  }
}

TEST(ConfigText, ReadsBackWhatItQuotes) {
  for (const std::string value :
       {"1", "[::1]:7420", "1=a:1,2=b:1", "blue # team", " a ", "a\"b", "a\\", "[a]", "é", "'a'"}) {
    EXPECT_EQ(Read("x = " + QuoteSetting(value) + "  # why"), "x=" + value);
  }
}

// ---- As settings of lockd

class ConfigFile : public ::testing::Test {
 protected:
  void SetUp() override {
    // Variables that control the test run would cause warnings.
    std::vector<std::string> names;
    for (char** variable = environ; *variable != nullptr; ++variable) {
      const std::string text = *variable;
      if (text.starts_with("LOCKD_")) names.push_back(text.substr(0, text.find('=')));
    }
    for (const std::string& name : names) ::unsetenv(name.c_str());
    path_ = std::filesystem::path(::testing::TempDir()) /
            ("lockd_config_" + std::to_string(::getpid()) + ".conf");
  }
  void TearDown() override { std::filesystem::remove(path_); }
  ParsedCommandLine Parse(const std::string& text, const std::vector<std::string>& flags = {}) {
    std::ofstream(path_) << text;
    const std::string path = path_.string();
    std::vector<const char*> argv = {"lockd", "--config", path.c_str()};
    for (const std::string& flag : flags) argv.push_back(flag.c_str());
    return ParseCommandLine(static_cast<int>(argv.size()), argv.data());
  }
  // Returns the error message, with the path replaced by "FILE".
  std::string ErrorOf(const std::string& text, const std::vector<std::string>& flags = {}) {
    const ParsedCommandLine parsed = Parse(text, flags);
    EXPECT_FALSE(parsed.run) << text;
    EXPECT_EQ(parsed.exit_status, 2) << text;
    return absl::StrReplaceAll(parsed.text, {{path_.string(), "FILE"}});
  }

  std::filesystem::path path_;
};

TEST_F(ConfigFile, SaysTheSameAsFlags) {
  const ParsedCommandLine parsed = Parse(
      "node-id = 2\npeers = 1=a:1, 2=[::1]:7421 ,3=c:1\nheartbeat = 100ms\nlog-level = INFO\n"
      "client-advertise = b:7420\n");
  ASSERT_TRUE(parsed.run) << parsed.text;
  EXPECT_EQ(parsed.config.node_id, NodeId(2));
  EXPECT_EQ(FormatPeers(parsed.config.peers), "1=a:1,2=[::1]:7421,3=c:1");
  EXPECT_EQ(parsed.config.heartbeat_ms, 100);
  EXPECT_EQ(parsed.config.log_level, "info");
  EXPECT_THAT(parsed.warnings, IsEmpty());
}

TEST_F(ConfigFile, MaySayHowToJoin) {
  const ParsedCommandLine parsed = Parse("node-id = 4\njoin = 10.0.0.1:7421\n");
  ASSERT_TRUE(parsed.run) << parsed.text;
  EXPECT_EQ(parsed.config.node_id, NodeId(4));
  ASSERT_TRUE(parsed.config.join.has_value());
  // It also conflicts with `peers` in the file.
  EXPECT_EQ(Parse("node-id = 1\npeers = \"1=a:1\"\n", {"--join", "b:1"}).exit_status, 2);
}

TEST_F(ConfigFile, LosesAgainstTheEnvironmentWhichLosesAgainstAFlag) {
  ::setenv("LOCKD_HEARTBEAT", "20ms", 1);
  ::setenv("LOCKD_RETRY_AFTER", "20ms", 1);
  const ParsedCommandLine parsed = Parse(
      "heartbeat = 10ms\nretry-after = 10ms\nhello-timeout = 10ms\n", {"--heartbeat", "30ms"});
  ::unsetenv("LOCKD_HEARTBEAT");
  ::unsetenv("LOCKD_RETRY_AFTER");
  ASSERT_TRUE(parsed.run) << parsed.text;
  EXPECT_EQ(parsed.config.heartbeat_ms, 30);
  EXPECT_EQ(parsed.config.retry_after_ms, 20);
  EXPECT_EQ(parsed.config.hello_timeout_ms, 10);
}

TEST_F(ConfigFile, IsNamedByAVariable) {
  std::ofstream(path_) << "heartbeat = 10ms\n";
  const char* const argv[] = {"lockd"};
  ::setenv("LOCKD_CONFIG", path_.c_str(), 1);
  const ParsedCommandLine parsed = ParseCommandLine(1, argv);
  ::setenv("LOCKD_CONFIG", "", 1);
  const ParsedCommandLine unset = ParseCommandLine(1, argv);
  ::unsetenv("LOCKD_CONFIG");
  ASSERT_TRUE(parsed.run) << parsed.text;
  EXPECT_EQ(parsed.config.heartbeat_ms, 10);
  ASSERT_TRUE(unset.run) << unset.text;
  EXPECT_EQ(unset.config.heartbeat_ms, 50);
}

TEST_F(ConfigFile, IsRefusedWithFileLineAndCause) {
  EXPECT_EQ(ErrorOf("\nhartbeat = 10ms\n"),
            "lockd: FILE:2: unknown setting hartbeat; did you mean heartbeat?");
  EXPECT_EQ(ErrorOf("NODEID = 1"), "lockd: FILE:1: unknown setting NODEID; did you mean node-id?");
  EXPECT_EQ(ErrorOf("colour = red"), "lockd: FILE:1: unknown setting colour; see lockd --help");
  EXPECT_THAT(ErrorOf("\n\nheartbeat = 10\n"), StartsWith("lockd: FILE:3: heartbeat: "));
  EXPECT_THAT(ErrorOf("node-id = 3\npeers = 1=a:1,2=b:1"),
              StartsWith("lockd: FILE:2: peers: does not include this node, 3"));
  // In a file, it would take effect at every start.
  EXPECT_THAT(ErrorOf("node-id = 4\njoin = 10.0.0.1:7421\nrejoin = true\n"),
              StartsWith("lockd: FILE:3: rejoin cannot be set in a file"));
}

TEST_F(ConfigFile, ErrorsQuoteNoSecret) {
  for (const char* const text :
       {"hunter2hunter2hunter2", "hunter2hunter2hunter2=", "hunter2hunter2hunter2==",
        "hunter2/hunter2+hunter2=", "join = me:hunter2@a:7421", "join = https://me:hunter2@a",
        "client-advertise = me:hunter2@a:7420", "peers = 1=me:hunter2@a:7421",
        "peers = me:hunter2@a:7421", "peers = 1=me:hunter2,hunter2@a:7421",
        "peers = '1=a:1' '2=me:hunter2hunter2hunter2hunter2hunter2hunter2@b:1'",
        "http-hosts = https://me:hunter2@a", "http-hosts = me:hunter2,x@a",
        "http-hosts = me:hunter2 x@a"}) {
    EXPECT_THAT(ErrorOf(text), StartsWith("lockd: FILE:1: ")) << text;
    EXPECT_THAT(ErrorOf(text), testing::Not(HasSubstr("hunter2")));
  }
  EXPECT_THAT(ErrorOf("", {"--peers", "1=a:1,", "2=me:hunter2@b:1"}), HasSubstr("2=me:***@b:1"));
  ::setenv("LOCKD_JOIN", "127.0.0.1:1", 1);
  const ParsedCommandLine overridden = Parse("node-id = 2\njoin = me:hunter2@a:1");
  ::unsetenv("LOCKD_JOIN");
  EXPECT_THAT(overridden.warnings, ElementsAre(HasSubstr("me:***@a:1")));
}

TEST_F(ConfigFile, SaysWhatIsHardlyMeant) {
  EXPECT_THAT(Parse("# node-id = 3\n").warnings, ElementsAre(HasSubstr("contains no settings")));
  // The first line wins.
  const ParsedCommandLine twice = Parse("node-id = 3\nheartbeat = 40ms\nnode-id = 4\n");
  ASSERT_TRUE(twice.run) << twice.text;
  EXPECT_EQ(twice.config.node_id, NodeId(3));
  EXPECT_THAT(twice.warnings, ElementsAre(HasSubstr(":3: node-id is ignored")));
}

TEST_F(ConfigFile, IsWhatACheckPrints) {
  ::setenv("LOCKD_HEARTBEAT", "40ms", 1);
  const ParsedCommandLine checked =
      Parse("\nnode-id = 2\ncluster-name = 'blue # team'\npeers = 1=a:1,2=[::1]:1\n",
            {"--retry-after", "7ms", "--check-config"});
  ::unsetenv("LOCKD_HEARTBEAT");
  EXPECT_FALSE(checked.run);
  EXPECT_EQ(checked.exit_status, 0);
  for (const std::string& line : {"node-id = 2 # " + path_.string() + ":2\n",
                                  "cluster-name = \"blue # team\" # " + path_.string() + ":3\n",
                                  std::string("heartbeat = 40ms # LOCKD_HEARTBEAT\n"),
                                  std::string("retry-after = 7ms # --retry-after\n"),
                                  std::string("client-advertise = 127.0.0.1:7420 # default\n"),
                                  std::string("join = # default\n")}) {
    std::string text = checked.text;
    while (absl::StrReplaceAll({{"  ", " "}}, &text) > 0) continue;
    EXPECT_THAT(text, HasSubstr(line));
  }
  const ParsedCommandLine again = Parse(checked.text, {"--check-config"});
  ASSERT_EQ(again.exit_status, 0) << again.text;
  ASSERT_EQ(again.settings.size(), checked.settings.size());
  for (size_t i = 0; i < again.settings.size(); ++i) {
    EXPECT_EQ(again.settings[i].value, checked.settings[i].value) << again.settings[i].name;
  }
  EXPECT_EQ(Parse("node-id = 0", {"--check-config"}).exit_status, 2);
}

}  // namespace
}  // namespace lockd
