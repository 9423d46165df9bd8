#include "tools/lockctl/env_file.h"

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "protocol/base/endpoints.h"
#include "protocol/base/environment.h"
#include "server/config/config_file.h"

namespace lockd::lockctl {
namespace {

// Only the Python client reads the last one.
constexpr const char* kReadByClients[] = {
    kEnvEndpoints, kEnvAuthority, kEnvCertificate,        kEnvKey,
    kEnvTokenFile, kEnvTraceId,   "LOCKD_CONNECT_TIMEOUT"};

// As in lockd.conf, `key` means LOCKD_KEY. But KEY is a variable of the job.
absl::StatusOr<std::string> VariableOf(const FileSetting& setting) {
  if (setting.name.empty()) return absl::InvalidArgumentError("give each variable its own line");
  if (setting.value.ends_with('\\') && !setting.is_quoted)
    return absl::InvalidArgumentError("a value cannot continue on the next line");
  const std::string written = absl::AsciiStrToUpper(setting.written);
  const bool has_prefix =
      absl::StartsWith(written, "LOCKD_") || absl::StartsWith(written, "LOCKD-");
  std::string variable =
      "LOCKD_" + absl::StrReplaceAll(absl::AsciiStrToUpper(setting.name), {{"-", "_"}});
  const bool is_known = std::ranges::count(kReadByClients, variable) > 0;
  if (is_known && (has_prefix || written != setting.written)) return variable;
  if (!has_prefix) return setting.written;
  return absl::InvalidArgumentError(absl::StrCat("no client reads ", setting.written,
                                                 "; the variables are ",
                                                 absl::StrJoin(kReadByClients, ", ")));
}

absl::Status CheckEndpointList(const std::string& list) {
  std::vector<std::string> endpoints = absl::StrSplit(list, ',', absl::SkipWhitespace());
  if (endpoints.empty()) return absl::InvalidArgumentError("LOCKD_ENDPOINTS names no endpoints");
  absl::Status status = SkipPasswords(&endpoints);
  for (std::string& endpoint : endpoints) {
    absl::StripAsciiWhitespace(&endpoint);
    if (endpoint.find_first_of(" \t") != std::string::npos)  // The rest may be another variable.
      return absl::InvalidArgumentError("separate endpoints with commas, and variables with lines");
    status.Update(ParseEndpoint(endpoint).status());
  }
  return status;
}

}  // namespace

absl::Status ApplyEnvFile(const std::string& path) {
  const absl::StatusOr<std::vector<FileSetting>> settings = LoadEnvironmentFile(path);
  if (!settings.ok()) return settings.status();
  bool has_endpoints = false;
  for (const FileSetting& setting : *settings) {
    const absl::StatusOr<std::string> variable = VariableOf(setting);
    const bool is_endpoints = variable.ok() && *variable == kEnvEndpoints;
    const absl::Status status = is_endpoints ? CheckEndpointList(setting.value) : variable.status();
    if (!status.ok())
      return absl::InvalidArgumentError(absl::StrCat(setting.place, ": ", status.message()));
    has_endpoints |= is_endpoints;
    if (setenv(variable->c_str(), setting.value.c_str(), 1) != 0)
      return absl::ErrnoToStatus(errno, setting.place);
  }
  if (has_endpoints) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(path, " names no endpoints; add a line such as LOCKD_ENDPOINTS=node1:7420"));
}

}  // namespace lockd::lockctl
