#include "tools/lockctl/call.h"

#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "protocol/base/endpoints.h"
#include "protocol/base/printed_command.h"
#include "protocol/base/text.h"

namespace lockd::lockctl {

bool IsSameFailure(const absl::Status& a, const absl::Status& b) {
  const auto words_of = [](const absl::Status& status) -> std::set<std::string> {
    return absl::StrSplit(status.message(), absl::ByAnyChar(" ,;:"), absl::SkipEmpty());
  };
  return a.code() == b.code() && words_of(a) == words_of(b);
}

std::string ConnectionFlags(const Arguments& arguments) {
  std::string flags;
  const auto add = [&](const char* flag, const std::string& used, const std::string& inherited) {
    if (used != inherited) absl::StrAppend(&flags, " ", ForShell({flag, used}));
  };
  add("--env-file", arguments.env_file.value_or(""), "");
  const TlsOptions& tls = arguments.client.tls;
  const TlsOptions inherited_tls = TlsFrom();
  add("--endpoints", absl::StrJoin(arguments.client.endpoints, ","),
      absl::StrJoin(ParseEndpoints(EndpointsFrom("")).value_or(std::vector<std::string>()), ","));
  add("--authority", tls.authority, inherited_tls.authority);
  add("--certificate", tls.certificate, inherited_tls.certificate);
  add("--key", tls.key, inherited_tls.key);
  add("--token-file", tls.token_file, inherited_tls.token_file);
  return flags;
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
