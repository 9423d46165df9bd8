#include "client/api/period.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"

namespace lockd::internal {
namespace {

constexpr int kKeptPeriods = 3;
// Schedulers can fire early. A call this close to the next period, and in the last tenth of its
// own, belongs to the next one.
constexpr std::chrono::milliseconds kEarlyMax{500};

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

bool LooksLikeInterval(absl::string_view key) {
  for (const absl::string_view word : {"hourly", "daily", "nightly", "weekly", "monthly"}) {
    if (absl::StripPrefix(key, "@") == word) return true;
  }
  // Durations have no unit for weeks. A date such as 2030011507h is too long for an interval.
  const int64_t ms =
      ParseDurationMs(absl::StrReplaceAll(absl::AsciiStrToLower(key), {{"w", "d"}})).value_or(0);
  return ms > 0 && ms <= kAtLeastMsMax;
}

}  // namespace

absl::StatusOr<Period> Period::Make(const std::string& name, std::chrono::milliseconds every,
                                    std::string key, std::chrono::milliseconds keep,
                                    std::chrono::system_clock::time_point now) {
  using std::chrono::milliseconds;
  constexpr milliseconds kLongest(kAtLeastMsMax);
  if ((every.count() == 0) == key.empty() || every.count() < 0 || every > kLongest) {
    return absl::InvalidArgumentError("set either every (1 ms to 31 days), or period and keep");
  }
  milliseconds age(0);
  if (key.empty()) {
    const auto since_epoch = std::chrono::floor<milliseconds>(now.time_since_epoch());
    const milliseconds early = std::min(kEarlyMax, every / 10);
    age = (since_epoch + early) % every - early;
    key = PeriodKey(since_epoch - age);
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
  return Period{.key = key,
                .marker = std::move(marker),
                .failure_reserve = absl::StrCat(name, "/failed"),
                .failure_marker = absl::StrCat(name, "/failed/", key),
                .length = every.count() > 0 ? every : std::max(keep / kKeptPeriods, least),
                .starts_in = std::max(-age, milliseconds(0)),
                .keep = keep,
                .deadline = BootClock::now() - age + keep};
}

std::string Period::WhyTooLate() const {
  if (BootClock::now() < deadline) return "";
  return absl::StrCat("the job did not run, because the marker ", EscapeName(marker),
                      " may have expired during the wait; keep it for longer than ",
                      FormatDurationMs(keep.count()));
}

std::string Period::DoubtOfKey() const {
  const std::string subject = absl::StrCat("period key \"", EscapeName(key), "\" ");
  const bool is_unexpanded = key.find_first_of("$`%") != std::string::npos;
  if (is_unexpanded || LooksLikeInterval(key)) {
    return absl::StrCat(subject, "looks like an ",
                        is_unexpanded ? "unexpanded variable or format" : "interval",
                        "; the job runs only once for each key, so the key must change with each "
                        "period, such as the date");
  }
  for (const absl::string_view part : {"/done/", "/failed/"}) {
    if (absl::StrContains("/" + key, part)) {
      return absl::StrCat(subject, "has the part ", part.substr(1),
                          ", so lockctl jobs will show it under another job");
    }
  }
  return "";
}

}  // namespace lockd::internal
