#include "tools/lockctl/command.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/policy.h"
#include "protocol/base/text.h"
#include "protocol/limits.h"
#include "server/config/help_text.h"
#include "tools/cli/options.h"

namespace lockd::lockctl {

ReadOptions LeaseCallOptions(const Arguments& arguments, std::chrono::milliseconds timeout) {
  constexpr std::chrono::milliseconds kTimeoutMax = std::chrono::minutes(1);
  ReadOptions options = arguments.read;
  if (!arguments.has_timeout()) options.timeout = std::clamp(timeout, kDefaultTimeout, kTimeoutMax);
  return options;
}

std::string Command::Complete(const std::optional<std::vector<std::string>>& /*program*/) {
  return "";
}

void AddCommonFlags(CLI::App& app, Arguments* arguments, const std::string& json_help) {
  cli::AddClientFlags(app, &arguments->client);
  cli::AddText(app, "--env-file", "FILE",
               "read LOCKD_ENDPOINTS and other variables from FILE; flags override them",
               [arguments](const std::string& path) {
                 arguments->env_file = path;
                 return "";
               })
      ->group(kConnectionGroup);
  app.add_flag("--json", arguments->json, json_help);
  cli::AddDuration(app, "--timeout", &arguments->read.timeout, {1, kDayMs},
                   "how long to wait for a reply from the cluster (not for a lock); default 5s, "
                   "or up to 1m to renew or release a lease")
      ->group(kConnectionGroup);
}

void RequireSubcommand(CLI::App& app, const std::string& names) {
  // The callback does the check, because for a mistyped subcommand CLI11's own check would report a
  // missing subcommand instead of the unknown word.
  app.require_subcommand(0, 1);
  app.callback([&app, names] {
    if (!app.get_subcommands().empty()) return;
    throw CLI::ValidationError(app.get_name(), "a subcommand is required: " + names);
  });
}

std::string TakeName(const std::string& text, size_t bytes_min, std::string* name) {
  absl::StatusOr<std::string> parsed = UnescapeName(text);
  if (!parsed.ok()) return std::string(parsed.status().message());
  if (parsed->size() < bytes_min || parsed->size() > kLockNameBytesMax) {
    return absl::StrCat("is ", parsed->size(), " bytes long; allowed: ", bytes_min, "..",
                        kLockNameBytesMax);
  }
  *name = *std::move(parsed);
  return "";
}

std::string TakePrincipal(const std::string& text, std::string* principal) {
  absl::StatusOr<std::string> parsed = UnescapeName(text);
  if (!parsed.ok()) return std::string(parsed.status().message());
  if (parsed->empty() || parsed->size() > kPrincipalBytesMax) {
    return absl::StrCat("is ", parsed->size(), " bytes long; allowed: 1..", kPrincipalBytesMax);
  }
  *principal = *std::move(parsed);
  return "";
}

}  // namespace lockd::lockctl
