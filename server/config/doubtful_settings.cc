#include "server/config/doubtful_settings.h"

#include <algorithm>
#include <initializer_list>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "protocol/base/endpoints.h"

namespace lockd {
namespace {

// Each function named DoubtOf... returns what is doubtful about a value, or "".

bool ContainsAny(absl::string_view text, absl::string_view characters) {
  return text.find_first_of(characters) != absl::string_view::npos;
}

// `is_quoted` means that the file has the value in quotes, which makes its punctuation deliberate.
absl::string_view DoubtOfText(absl::string_view text, bool is_quoted) {
  if (text.empty()) return "";
  if (text.front() == '~' || absl::StrContains(text, '$')) {
    return "is used literally, because lockd expands neither variables nor ~";
  }
  if (is_quoted) return "";
  if (absl::StripAsciiWhitespace(text) != text) return "includes the whitespace around it";
  if (ContainsAny(text.substr(0, 1), "\"'")) {
    return "includes its quotes, which lockd removes only in the configuration file";
  }
  if (text.back() == ';' || text.back() == ',') return "includes its last character";
  const bool has_more = ContainsAny(text, "#;=") || absl::StrContains(text, "//");
  if (absl::StartsWith(text, "--") || absl::StrContains(text, " --") ||
      (ContainsAny(text, " \t") && has_more)) {
    return "is one value, although it seems to include a comment or another setting";
  }
  return "";
}

// `what` is "prefix" or "name".
std::string DoubtOfLabel(absl::string_view label, absl::string_view what) {
  if (ContainsAny(label, " \t\n;")) {
    return absl::StrCat("is one ", what,
                        "; separate several with commas, or write a space as \\x20 and ; as \\x3b");
  }
  if (what == "name" && absl::EndsWith(label, "/")) return "is the name of one job, not a prefix";
  if (ContainsAny(label, "*?[]^\"'$")) {
    return "is matched literally, with no pattern, quotes or variable; if that is intended, write "
           "the special character as \\xNN";
  }
  return "";
}

// A common name may consist of several plain words, such as "Lock Service".
absl::string_view DoubtOfIdentity(absl::string_view identity, bool is_quoted) {
  const std::vector<absl::string_view> words =
      absl::StrSplit(identity, absl::ByAnyChar(" \t\n;"), absl::SkipEmpty());
  const auto is_name = [](absl::string_view word) { return ContainsAny(word, ".:-"); };
  if (words.size() > 1 && std::ranges::all_of(words, is_name)) {
    return "is one name; separate names with commas";
  }
  return DoubtOfText(identity, is_quoted);
}

absl::string_view DoubtOfAuditFile(absl::string_view path) {
  for (const char* const word :
       {"on", "off", "true", "false", "yes", "no", "none", "stdout", "stderr", "syslog"}) {
    if (absl::EqualsIgnoreCase(path, word)) {
      return "is the name of a file; write - for standard output, or remove the setting to turn "
             "the audit log off";
    }
  }
  return "";
}

absl::string_view DoubtOfHost(absl::string_view host) {
  return IsHost(host) ? "" : "is used as one host name, which probably cannot be resolved";
}

}  // namespace

void WarnOfDoubtfulSettings(const Config& config, const Typed& typed, const Knobs& knobs,
                            std::vector<std::string>* warnings) {
  const auto warn = [&](const char* name, absl::string_view problem) {
    if (!knobs.IsGiven(name)) return;
    warnings->push_back(knobs.WithPlace(absl::StrCat("--", name, ": ", problem)));
  };
  const auto report = [&](const char* name, absl::string_view value, absl::string_view doubt) {
    if (!doubt.empty()) warn(name, absl::StrCat("\"", EscapeName(value), "\" ", doubt));
  };

  // The other files and the listen addresses must exist, so a mistake in them stops the start.
  report("cluster-name", config.cluster_name,
         DoubtOfText(config.cluster_name, knobs.IsQuoted("cluster-name")));
  report("data-dir", config.data_dir, DoubtOfText(config.data_dir, knobs.IsQuoted("data-dir")));
  report("audit", config.audit, DoubtOfText(config.audit, knobs.IsQuoted("audit")));
  report("audit", config.audit, DoubtOfAuditFile(config.audit));
  const auto check_labels = [&](const char* name, absl::string_view list, const char* what) {
    for (absl::string_view label : absl::StrSplit(list, ',')) {
      label = absl::StripAsciiWhitespace(label);
      report(name, label, DoubtOfLabel(label, what));
    }
    if (!list.empty() && !config.http_listen) warn(name, "has no effect without --http-listen");
  };
  check_labels("metric-prefixes", typed.metric_prefixes, "prefix");
  check_labels("metric-jobs", typed.metric_jobs, "name");
  for (const std::string& name : config.node_identities) {
    report("node-identities", name, DoubtOfIdentity(name, knobs.IsQuoted("node-identities")));
  }
  report("client-advertise", config.client_advertise.host,
         DoubtOfHost(config.client_advertise.host));
  report("peer-advertise", config.peer_advertise.host, DoubtOfHost(config.peer_advertise.host));
  report("join", typed.join.host, DoubtOfHost(typed.join.host));
  for (const state::Member& peer : config.peers) {
    const std::string host = ParseHostPort(peer.peer_address).value_or(HostPort()).host;
    report("peers", host, DoubtOfHost(host));
  }

  if (config.certificate.empty()) {
    constexpr char kNoTls[] =
        "does not turn TLS on, which needs --certificate, --key and --authority";
    if (config.tls == "required") warn("tls", kNoTls);
    if (config.client_certificates == "required") warn("client-certificates", kNoTls);
  }
  if (!config.http_hosts.empty() && !config.http_listen && !config.api_listen) {
    warn("http-hosts", "has no effect without --http-listen or --api-listen");
  }
}

}  // namespace lockd
