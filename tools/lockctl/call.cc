#include "tools/lockctl/call.h"

#include <set>
#include <string>

#include "absl/strings/str_split.h"
#include "protocol/base/text.h"

namespace lockd::lockctl {

bool IsSameFailure(const absl::Status& a, const absl::Status& b) {
  const auto words_of = [](const absl::Status& status) -> std::set<std::string> {
    return absl::StrSplit(status.message(), absl::ByAnyChar(" ,;:"), absl::SkipEmpty());
  };
  return a.code() == b.code() && words_of(a) == words_of(b);
}

int ReadExitStatus(const absl::Status& status) {
  if (status.ok()) return kExitOk;
  const bool is_reached = !absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status);
  return is_reached ? kExitRefused : kExitUnavailable;
}

int Report(const Arguments& /*arguments*/, const absl::Status& failure) {
  const bool is_down = ReadExitStatus(failure) == kExitUnavailable;
  std::cerr << "lockctl: " << (is_down ? "" : "refused: ") << EscapeName(failure.message()) << '\n';
  return ReadExitStatus(failure);
}

}  // namespace lockd::lockctl
