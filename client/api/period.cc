#include "client/api/period.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"

namespace lockd::internal {
namespace {

constexpr int kKeptPeriods = 3;

std::string PeriodKey(std::chrono::milliseconds start) {
  const std::time_t seconds = start.count() / 1000;
  std::tm utc{};
  gmtime_r(&seconds, &utc);
  std::array<char, 32> text{};
  std::string key(text.data(), std::strftime(text.data(), text.size(), "%FT%T", &utc));
  const int64_t rest = start.count() % 1000;
  if (rest != 0) absl::StrAppend(&key, ".", absl::Dec(rest, absl::kZeroPad3));
  return key + "Z";
}

}  // namespace

absl::StatusOr<Period> Period::Make(const std::string& name, std::chrono::milliseconds every,
                                    std::string key, std::chrono::milliseconds keep) {
  using std::chrono::milliseconds;
  constexpr milliseconds kLongest(kAtLeastMsMax);
  if ((every.count() == 0) == key.empty() || every.count() < 0 || every > kLongest) {
    return absl::InvalidArgumentError("set either every (1 ms to 31 days), or period and keep");
  }
  BootClock::time_point start = BootClock::now();
  if (key.empty()) {
    const auto now =
        std::chrono::floor<milliseconds>(std::chrono::system_clock::now().time_since_epoch());
    key = PeriodKey(now - now % every);
    start -= now % every;
    if (keep.count() == 0) keep = std::min(kKeptPeriods * every, kLongest);
  }
  const milliseconds least = std::max(every, milliseconds(1));
  if (keep < least || keep > kLongest) {
    return absl::InvalidArgumentError(absl::StrCat("keep must be from ",
                                                   FormatDurationMs(least.count()),
                                                   " to 31 days, not ", keep.count(), "ms"));
  }
  std::string marker = absl::StrCat(name, "/done/", key);
  if (name.empty() || marker.size() > kLockNameBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("the marker NAME/done/PERIOD needs a name, and may have at most ",
                     kLockNameBytesMax, " bytes; it has ", marker.size()));
  }
  return Period{std::move(key), std::move(marker), keep, start + keep};
}

std::string Period::WhyTooLate() const {
  if (BootClock::now() < deadline) return "";
  return absl::StrCat("the job did not run, because the marker ", EscapeName(marker),
                      " may have expired during the wait; keep it for longer than ",
                      FormatDurationMs(keep.count()));
}

}  // namespace lockd::internal
