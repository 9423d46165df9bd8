// Tests parsing and formatting of policy files.
#include <string>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/config/policy_file.h"

namespace lockd {
namespace {

TEST(PolicyFile, IsReadAsEditorsSaveIt) {
  const Policy meant{.rules = {{{"a"}, {Verb::kLock}, {"b/"}}}};
  const std::string text =
      "# teams\r\n[[rule]]\r\nwho = 'a'\r\nmay = [\"lock\",]\r\nnames = [\"b/\"]";
  std::string utf16 = "\xFF\xFE";
  for (const char c : text) utf16 += {c, '\0'};
  for (const std::string& saved : {text, "\xEF\xBB\xBF" + text}) {
    EXPECT_EQ(ParsePolicy("p", saved).value_or(Policy{}), meant);
  }
  EXPECT_EQ(ParsePolicy("p", utf16).status().message(),
            "p:1: this line is not UTF-8 text; save the file as UTF-8");
}

TEST(PolicyFile, WhatIsPrintedReadsAsTheSame) {
  std::string all_bytes;
  for (int c = 0; c < 256; ++c) all_bytes += static_cast<char>(c);
  const Policy policy{
      .rules = {{{"a\"\\*"}, {Verb::kRead}, {all_bytes, ""}}, {{"b"}, {Verb::kPolicy}}},
      .quotas = {{{"*"}, {.sessions = 1, .waiters = 0}}},
      .tokens = {{"c", all_bytes.substr(0, kSha256Bytes)}}};
  EXPECT_EQ(ParsePolicy("p", FormatPolicy(policy)).value_or(Policy{}), policy);
}

TEST(PolicyFile, AMistakeIsRefusedWithItsLine) {
  const std::string rule = "[[rule]]\nwho = ['a']\nmay = ['policy']\n";
  const std::string token = "[[token]]\nwho = 'a'\nsha256 = '" + std::string(64, 'f') + "'\n";
  std::string deep;
  for (int i = 0; i < 100'000; ++i) deep += "a.";
  const std::vector<std::pair<std::string, std::string>> errors = {
      {"", "p: has no [[rule]]"},
      {rule + "names = [b]", "p:4: invalid TOML"},
      {rule + "[[ ", "p:4: invalid TOML"},
      {rule + "[[rules]]", "p:4: unknown key \"rules\""},
      {rule + "name = ['b']", "p:4: unknown key \"name\""},
      {rule + "names = [1]", "p:4: names must be a list of quoted strings"},
      {rule + "names = ['b/*']", "p:4: names are prefixes"},
      {"[[rule]]\nwho = ['a']\nmay = ['write']", "p:3: unknown verb \"write\""},
      {"[[rule]]\nwho = ['a']\nmay = ['lock']", "p:1: [[rule]]: lock needs names"},
      {"[[rule]]\nwho = ['*-a']\nmay = ['policy']", "p:1: [[rule]]: \"*-a\": * is allowed only"},
      {"[[rule]]\nmay = ['policy']", "p:1: [[rule]]: who is empty"},
      {rule + "[[quota]]\nwho = ['a']", "p:4: [[quota]]: no limit is set"},
      {rule + "[[quota]]\nwho = ['a']\nlocks = -1", "p:6: locks must be a whole number"},
      {rule + "[[token]]\nwho = 'a'\nsha256 = 'secret'", "p:4: [[token]]: sha256 must be"},
      {rule + token + token, "p: the token of a is listed twice"},
      {deep + "a = 1", "p: is not a valid policy"},
  };
  for (const auto& [text, why] : errors) {
    EXPECT_THAT(std::string(ParsePolicy("p", text).status().message()), ::testing::StartsWith(why));
  }
}

}  // namespace
}  // namespace lockd
