#include "server/state/refounding.h"

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"

namespace lockd::state {
namespace {

constexpr int64_t k2024Ms = 1'704'067'200'000;  // 2024-01-01T00:00:00Z
constexpr int64_t kMinuteMs = 60'000;
constexpr int kMinuteBits = 37;
constexpr int kMillisecondBits = 21;
static_assert((kMinuteMs << kMillisecondBits) < (int64_t{1} << kMinuteBits));
// What the old cluster may have given since the backup, if the clock is wrong.
constexpr uint64_t kMargin = uint64_t{1'000} << kMillisecondBits;

}  // namespace

std::optional<uint64_t> NumbersFrom(uint64_t last, WallTime now) {
  const int64_t since_ms = now.value() - k2024Ms;
  if (since_ms < kMinuteMs) return std::nullopt;
  const auto minute = static_cast<uint64_t>(since_ms / kMinuteMs);
  const auto rest_ms = static_cast<uint64_t>(since_ms % kMinuteMs);
  if (minute >= uint64_t{1} << (63 - kMinuteBits)) return std::nullopt;
  const uint64_t from = (minute << kMinuteBits) + (rest_ms << kMillisecondBits);
  if (from < last + kMargin) return std::nullopt;
  return from;
}

std::string DescribeRestoreDelay(const RestoreDelay& delay, ClusterTime now) {
  const int64_t left_ms = delay.until - now;
  if (left_ms <= 0) return "the cluster granted no lock in the delay after a restore; try again";
  return absl::StrCat("the cluster was restored, and grants no lock for another ",
                      FormatDurationMs((left_ms + 999) / 1'000 * 1'000),
                      ", because clients of the old cluster may still be working; once they have "
                      "all stopped, run: lockctl unlock --now --through-token ",
                      delay.token);
}

}  // namespace lockd::state
