#include "client/api/period.h"

#include <algorithm>
#include <array>
#include <ctime>
#include <initializer_list>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/driver/validity.h"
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

// Removes the digits at the start of `text`, and returns their number.
size_t ConsumeDigits(absl::string_view* text) {
  const size_t count = std::min(text->find_first_not_of("0123456789"), text->size());
  text->remove_prefix(count);
  return count;
}

// All clients have this rule. A time such as 2030011507h has too many digits for an interval.
bool LooksLikeInterval(const std::string& key) {
  const std::string lower = absl::AsciiStrToLower(key);
  for (const absl::string_view word : {"hourly", "daily", "nightly", "weekly", "monthly"}) {
    if (absl::StripPrefix(lower, "@") == word) return true;
  }
  absl::string_view rest = lower;
  const auto consume_any = [&rest](std::initializer_list<absl::string_view> units) {
    return std::ranges::any_of(
        units, [&rest](absl::string_view unit) { return absl::ConsumePrefix(&rest, unit); });
  };
  while (!rest.empty()) {
    const size_t digits = ConsumeDigits(&rest);
    if (digits == 0 || (consume_any({"."}) && ConsumeDigits(&rest) == 0)) return false;
    const bool is_duration =
        consume_any({"ms", "s"}) ? digits <= 9 : consume_any({"m", "h", "d", "w"}) && digits <= 5;
    if (!is_duration) return false;
  }
  return !key.empty();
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
  const bool is_interval = LooksLikeInterval(key);
  if (is_interval || key.find_first_of("$`%") != std::string::npos) {
    return absl::InvalidArgumentError(absl::StrCat(
        "period key \"", EscapeName(key), "\" looks like ",
        is_interval ? "an interval" : "an unexpanded variable or format (it has $, ` or %)",
        "; the job runs only once for each key, so pass one that changes with each period, such "
        "as the date, or use the option \"every\""));
  }
  milliseconds age(0);
  std::optional<milliseconds> start;
  if (key.empty()) {
    const auto since_epoch = std::chrono::floor<milliseconds>(now.time_since_epoch());
    const milliseconds early = std::min(kEarlyMax, every / 10);
    age = (since_epoch + early) % every - early;
    start = since_epoch - age;
    key = PeriodKey(*start);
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
                .deadline = BootClock::now() - age + keep,
                .start = start};
}

std::string Period::WhyTooLate() const {
  if (BootClock::now() < deadline) return "";
  return absl::StrCat("the job did not run, because the marker ", EscapeName(marker),
                      " may have expired during the wait; keep it for longer than ",
                      FormatDurationMs(keep.count()));
}

std::vector<Period::RecentMarker> Period::RecentMarkers(const DistributedLock& probe) const {
  const std::chrono::milliseconds cluster(StateOf(probe)->leader_time.value());
  if (!start.has_value() || cluster.count() == 0) return {};
  const std::chrono::milliseconds current = cluster - cluster % length;
  if (cluster - *start < keep && *start - (current + length) < keep) return {};
  const auto lag = std::chrono::round<std::chrono::seconds>(
      cluster - std::chrono::system_clock::now().time_since_epoch());
  std::vector<RecentMarker> markers;
  for (const std::chrono::milliseconds recent : {current, current - length}) {
    const std::string name = absl::StrCat(absl::StripSuffix(marker, key), PeriodKey(recent));
    markers.push_back({name, absl::StrCat("the job did not run, because this host's clock is ",
                                          std::chrono::abs(lag).count(), " s ",
                                          lag.count() < 0 ? "ahead of" : "behind",
                                          " the cluster's, by which the job has just run (",
                                          EscapeName(name), "); synchronize the clocks")});
  }
  return markers;
}

std::string Period::DoubtOfKey() const {
  for (const absl::string_view part : {"/done/", "/failed/"}) {
    if (absl::StrContains("/" + key, part)) {
      return absl::StrCat("period key \"", EscapeName(key), "\" has the part ", part.substr(1),
                          ", so lockctl jobs will show it under another job");
    }
  }
  return "";
}

}  // namespace lockd::internal
