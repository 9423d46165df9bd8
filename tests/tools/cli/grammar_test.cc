// Runs the cases of durations and endpoints that all programs share, through the command lines of
// lockctl and lockbench.
#include <gtest/gtest.h>

#include <cstdint>
#include <cstdlib>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/str_join.h"
#include "tests/support/setting_cases.h"
#include "tools/lockbench/command_line.h"
#include "tools/lockctl/command_line.h"
#include "tools/lockctl/commands/lock_command.h"

namespace lockd::cli {
namespace {

auto ParseLockctl(const char* flag, const std::string& text) {
  const char* const words[] = {"lockctl", "lock", "a", flag, text.c_str(), "--", "true"};
  return lockctl::ParseCommandLine(7, words);
}

auto ParseLockbench(const char* flag, const std::string& text) {
  const char* const words[] = {"lockbench", flag, text.c_str()};
  return lockbench::ParseCommandLine(3, words);
}

std::string LockctlEndpoints(const char* flag, const std::string& text) {
  const auto parsed = ParseLockctl(flag, text);
  const auto* line = std::get_if<lockctl::CommandLine>(&parsed);
  return line == nullptr ? "refused" : absl::StrJoin(line->arguments.client.endpoints, ",");
}

TEST(CommonGrammar, OfEndpoints) {
  for (auto [text, result] : testing::SettingCases({"endpoints", "addresses"})) {
    SCOPED_TRACE(text);
    // A flag or variable without entries means the default.
    if (text.find_first_not_of(", ") == std::string::npos) result = kDefaultEndpoint;
    setenv("LOCKD_ENDPOINTS", text.c_str(), 1);
    EXPECT_EQ(LockctlEndpoints("--wait", "1s"), result);
    unsetenv("LOCKD_ENDPOINTS");
    EXPECT_EQ(LockctlEndpoints("--endpoints", text), result);
    const auto parsed = ParseLockbench("--endpoints", text);
    const auto* arguments = std::get_if<lockbench::Arguments>(&parsed);
    EXPECT_EQ(arguments ? absl::StrJoin(arguments->client.endpoints, ",") : "refused", result);
  }
}

TEST(CommonGrammar, RefusesAPortWithoutAHost) {
  for (const auto& [text, result] : testing::SettingCases({"ports"})) {
    EXPECT_EQ(LockctlEndpoints("--endpoints", text), "refused") << text;
  }
}

TEST(CommonGrammar, OfDurationsInLockctl) {
  for (const auto& [text, result] : testing::SettingCases({"duration", "seconds"})) {
    const auto parsed = ParseLockctl("--wait", text);
    std::string ms = "refused";
    if (const auto* line = std::get_if<lockctl::CommandLine>(&parsed)) {
      const auto& command = dynamic_cast<const lockctl::LockCommand&>(*line->command);
      ms = std::to_string(command.lock.acquire.wait.count());
    }
    EXPECT_EQ(ms, result) << text;
  }
  for (const auto& [text, result] : testing::SettingCases({"seconds"})) {
    EXPECT_TRUE(std::holds_alternative<Ending>(ParseLockctl("--max-hold", text))) << text;
  }
}

TEST(CommonGrammar, OfDurationsInLockbench) {
  for (const auto& [text, result] : testing::SettingCases({"duration"})) {
    SCOPED_TRACE(text);
    const auto parsed = ParseLockbench("--warmup", text);
    if (const auto* arguments = std::get_if<lockbench::Arguments>(&parsed)) {
      EXPECT_EQ(std::to_string(arguments->warmup.count()), result);
    } else if (result != "refused") {
      EXPECT_GT(std::stoll(result), 600'000);
      EXPECT_NE(std::get<Ending>(parsed).text.find("out of range"), std::string::npos);
    }
  }
}

}  // namespace
}  // namespace lockd::cli
