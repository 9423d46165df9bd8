#include "protocol/enum_wire.h"

#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "gtest/gtest.h"

namespace lockd {
namespace {

std::string AsProtoName(absl::string_view name) {
  return absl::AsciiStrToUpper(absl::StrReplaceAll(name, {{"-", "_"}}));
}

TEST(EnumWire, EachModeIsSentAsTheProtoValueOfTheSameName) {
  for (const LockModeRow& row : kLockModes) {
    EXPECT_EQ(client::pb::LockMode_Name(WireOf(row.mode)),
              "LOCK_MODE_" + AsProtoName(ToString(row.mode)));
    EXPECT_EQ(FromWire(WireOf(row.mode)), row.mode);
  }
}

TEST(EnumWire, EachEndReasonIsSentAsTheProtoValueOfTheSameName) {
  for (const HoldEndRow& row : kHoldEnds) {
    const absl::string_view name = row.end == HoldEnd::kReleased ? "unspecified" : row.name;
    EXPECT_EQ(client::pb::HoldEnd_Name(WireOf(row.end)), "HOLD_END_" + AsProtoName(name));
    EXPECT_EQ(FromWire(WireOf(row.end)), row.end);
  }
}

TEST(EnumWire, UnknownNumbersGetASafeSubstitute) {
  for (const int number : {-1, 0, client::pb::LockMode_MAX + 1, 256 + 1}) {
    EXPECT_EQ(FromWire(static_cast<client::pb::LockMode>(number)), LockMode::kExclusive) << number;
  }
  for (const int number : {-1, client::pb::HoldEnd_MAX + 1, 256 + 1}) {
    EXPECT_EQ(FromWire(static_cast<client::pb::HoldEnd>(number)), HoldEnd::kUnknown) << number;
  }
}

TEST(LockModeEncoding, KeepsEveryByteAndAcceptsOnlyTheProtoValues) {
  for (int number = 0; number < 256; ++number) {
    SCOPED_TRACE(number);
    const LockMode mode = DecodeLockMode(static_cast<uint8_t>(number));
    const bool is_valid = number != 0 && client::pb::LockMode_IsValid(number);
    EXPECT_EQ(EncodeLockMode(mode), number);
    EXPECT_EQ(FindLockMode(mode) != nullptr, is_valid);
    if (is_valid) continue;
    EXPECT_FALSE(AreCompatible(mode, LockMode::kIntentShared));
    EXPECT_FALSE(AreCompatible(LockMode::kIntentShared, mode));
    EXPECT_FALSE(IsDown(LockMode::kExclusive, mode));
    EXPECT_FALSE(IsDown(mode, LockMode::kIntentShared));
  }
}

}  // namespace
}  // namespace lockd
