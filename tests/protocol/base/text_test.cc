#include "protocol/base/text.h"

#include <gtest/gtest.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdio>
#include <string>
#include <thread>
#include <vector>

#include "protocol/base/endpoints.h"
#include "protocol/base/hex.h"
#include "protocol/base/text_file.h"
#include "tests/support/setting_cases.h"

namespace lockd {
namespace {

TEST(Duration, FollowsTheCommonGrammar) {
  for (const auto& [text, result] : testing::SettingCases({"duration"})) {
    const absl::StatusOr<int64_t> ms = ParseDurationMs(text);
    EXPECT_EQ(ms.ok() ? std::to_string(*ms) : "refused", result) << text;
  }
  EXPECT_EQ(*ParseDurationMs("9223372036854775807ms"), INT64_MAX);
  for (const char* text : {"10", " 10s", "10s ", "9223372036854775807ms1ms"}) {
    EXPECT_FALSE(ParseDurationMs(text).ok()) << text;
  }
}

TEST(Duration, IsShownInTheLargestExactUnit) {
  EXPECT_EQ(FormatDurationMs(0), "0ms");
  EXPECT_EQ(FormatDurationMs(1'500), "1500ms");
  EXPECT_EQ(FormatDurationMs(90'000), "90s");
  EXPECT_EQ(FormatDurationMs(120'000), "2m");
  EXPECT_EQ(FormatDurationMs(7'200'000), "2h");
  EXPECT_EQ(FormatDurationMs(86'400'000), "24h");
  for (const int64_t ms : {0, 1, 999, 1'000, 61'000, 3'600'000, 3'600'001}) {
    EXPECT_EQ(*ParseDurationMs(FormatDurationMs(ms)), ms);
  }
}

TEST(HostPort, IsReadAndShownAlike) {
  for (const char* text : {"127.0.0.1:7420", "node-a:0", "[::1]:65535"}) {
    ASSERT_TRUE(ParseHostPort(text).ok()) << text;
    EXPECT_EQ(ParseHostPort(text)->ToString(), text);
  }
  EXPECT_EQ(ParseHostPort("[::1]:1")->host, "::1");
  for (const char* text : {"", ":1", "host", "host:", "host:65536", "host:-1", "host:x", "::1:7420",
                           "[::1]", "[]:1"}) {
    EXPECT_FALSE(ParseHostPort(text).ok()) << text;
  }
}

TEST(HostPort, AWildcardOrPortZeroCannotBeDialled) {
  for (const char* text : {"127.0.0.1:1", "node-a:7420", "[::1]:65535"}) {
    EXPECT_TRUE(ParseHostPort(text)->is_dialable()) << text;
  }
  for (const char* text : {"127.0.0.1:0", "0.0.0.0:7420", "[::]:7420"}) {
    EXPECT_FALSE(ParseHostPort(text)->is_dialable()) << text;
  }
}

TEST(Endpoints, AListThatAReleasedClientCouldUseStaysValid) {
  EXPECT_EQ(*ParseEndpoints({"$A:1", "b:0", "c:+3"}),
            (std::vector<std::string>{"$A:1", "b:0", "c:3"}));
  EXPECT_EQ(*ParseEndpoints({"a:1, secret@b:2"}), std::vector<std::string>{"a:1"});
}

TEST(Name, EveryByteIsShownAndReadBack) {
  std::string all;
  for (int i = 0; i < 256; ++i) all.push_back(static_cast<char>(i));
  const std::string shown = EscapeName(all);
  for (const char c : shown) EXPECT_TRUE(c >= ' ' && c <= '~');
  EXPECT_EQ(*UnescapeName(shown), all);
  EXPECT_EQ(EscapeName(std::string("a b\\\n\0\xff", 7)), "a b\\x5c\\x0a\\x00\\xff");
}

TEST(Name, ABackslashThatStartsNoByteIsAnError) {
  EXPECT_EQ(*UnescapeName("\\x4A\\x4b"), "JK");
  for (const char* text : {"\\", "\\n", "\\x", "\\x1", "\\xg0", "\\x0g", "a\\\\b", "\\X41"}) {
    EXPECT_FALSE(UnescapeName(text).ok()) << text;
  }
}

TEST(LogValue, QuotesAllButOnePlainWord) {
  EXPECT_EQ(LogValue("job-17"), "job-17");
  EXPECT_EQ(LogValue("[::1]:7420"), "[::1]:7420");
  EXPECT_EQ(LogValue(""), R"("")");
  EXPECT_EQ(LogValue("j\" a=b\n\\"), R"("j\x22 a\x3db\x0a\x5c")");
}

TEST(Hex, DecodesOnlyPairsOfDigits) {
  EXPECT_EQ(BytesFromHex(""), "");
  EXPECT_EQ(BytesFromHex("00fF4a"), std::string("\0\xffJ", 3));
  for (const char* const bad : {"0", "abc", "0g", "g0", "-1", "+1", " 1", "0x"}) {
    EXPECT_EQ(BytesFromHex(bad), std::nullopt) << bad;
  }
}

// Newer versions of glibc also wait for all streams in exit().
TEST(ReadSmallFile, HoldsNoStreamWhileItWaits) {
  int ends[2];
  ASSERT_EQ(pipe(ends), 0);
  ASSERT_EQ(write(ends[1], "text", 4), 4);
  absl::StatusOr<std::string> text;
  std::thread reader([&] { text = ReadSmallFile("pipe", "/dev/fd/" + std::to_string(ends[0])); });
  for (int unread = 1; unread > 0 && ioctl(ends[0], FIONREAD, &unread) == 0;) {
    std::this_thread::yield();
  }
  EXPECT_EQ(std::fflush(nullptr), 0);
  close(ends[1]);
  reader.join();
  close(ends[0]);
  EXPECT_EQ(text.value_or(""), "text");
}

}  // namespace
}  // namespace lockd
