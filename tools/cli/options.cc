#include "tools/cli/options.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "protocol/base/endpoints.h"
#include "protocol/base/environment.h"
#include "protocol/base/text.h"
#include "server/config/help_text.h"
#include "tools/cli/usage_errors.h"

namespace lockd::cli {
namespace {

// "lockctl lock", "lockctl member add": the part of the command line whose help explains the
// mistake.
std::string CommandOf(const CLI::App& app) {
  std::string command = app.get_name();
  for (const CLI::App* subcommand : app.get_subcommands()) {
    absl::StrAppend(&command, " ", CommandOf(*subcommand));
  }
  return command;
}

// CLI11 reads the value "[a,b]" of an option with several values as two. So every word that begins
// with a bracket gets a letter before it, which goes again when the word has been taken.
std::vector<std::string> MarkedWords(int argc, const char* const* argv) {
  std::vector<std::string> words(argv + 1, argv + argc);
  for (std::string& word : words) {
    if (word == "--") break;  // what follows is no option's
    if (!word.empty() && (word.front() == '[' || word.front() == kLiteral)) {
      word.insert(word.begin(), kLiteral);
    }
  }
  std::reverse(words.begin(), words.end());  // as CLI11 wants them
  return words;
}

void TakeMarksAway(CLI::App& app) {
  for (CLI::Option* const option : app.get_options()) {
    option->transform(AsTyped);
  }
  for (CLI::App* const subcommand : app.get_subcommands([](CLI::App*) { return true; })) {
    TakeMarksAway(*subcommand);
  }
}

absl::StatusOr<int64_t> ParseDuration(const std::string& text, const DurationRange& range) {
  double seconds = 0;
  if (!absl::SimpleAtod(text, &seconds) || !std::isfinite(seconds)) return ParseDurationMs(text);
  if (seconds == 0) return 0;  // Zero needs no unit.
  if (!range.seconds_allowed) return ParseDurationMs(text);
  // Values outside the range stay outside it, and tiny values do not become zero.
  const double ms = seconds < 0 ? -1 : std::max(std::round(seconds * 1'000), 1.0);
  return static_cast<int64_t>(std::min(ms, static_cast<double>(range.max_ms + 1)));
}

}  // namespace

void AddVersionFlag(CLI::App& app, absl::string_view version) {
  app.set_version_flag("--version", std::string(version))
      ->description("print the version and exit");
}

std::optional<Ending> Parse(CLI::App& app, int argc, const char* const* argv,
                            absl::string_view version) {
  AddVersionFlag(app, version);
  try {
    TakeMarksAway(app);
    app.parse(MarkedWords(argc, argv));
  } catch (const CLI::CallForHelp&) {
    return Ending{kExitOk, app.help()};
  } catch (const CLI::CallForVersion&) {
    return Ending{kExitOk, absl::StrCat(version, "\n")};
  } catch (const CLI::ExtrasError&) {
    return Mistake(app, ExplainUnexpected(app));
  } catch (const CLI::ArgumentMismatch& error) {
    // "--wait: 1 required DUR missing"
    return Mistake(app, absl::StrReplaceAll(error.what(), {{": 1 required ", " needs a value: "},
                                                           {" missing", ""}}));
  } catch (const CLI::Error& error) {
    return Mistake(app, error.what());
  }
  return std::nullopt;
}

Ending Mistake(const CLI::App& app, absl::string_view message) {
  return {kExitUsage,
          absl::StrCat(app.get_name(), ": ", message, " (see ", CommandOf(app), " --help)\n")};
}

int Leave(const Ending& ending) {
  (ending.exit_status == kExitOk ? std::cout : std::cerr) << ending.text;
  return ending.exit_status;
}

CLI::Option* AddText(CLI::App& app, const std::string& name, const std::string& type,
                     const std::string& help, std::function<std::string(const std::string&)> take) {
  return app
      .add_option_function<std::string>(
          name,
          [label = name.substr(0, name.find(',')),
           take = std::move(take)](const std::string& text) {
            const std::string wrong = take(text);
            if (!wrong.empty()) throw CLI::ValidationError(label, wrong);
          },
          help)
      ->type_name(type)
      ->take_last();  // as in most programs: an alias in a shell may have given a flag already
}

std::string DurationRange::ToString() const {
  return absl::StrCat(zero_allowed ? "0s or " : "", FormatDurationMs(min_ms), "..",
                      FormatDurationMs(max_ms));
}

std::string TakeDuration(const std::string& text, const DurationRange& range,
                         std::chrono::milliseconds* value) {
  const absl::StatusOr<int64_t> parsed = ParseDuration(text, range);
  if (!parsed.ok()) return absl::StrCat(parsed.status().message(), "; allowed: ", range.ToString());
  const bool is_zero_meant = range.zero_allowed && *parsed == 0;
  if (!is_zero_meant && (*parsed < range.min_ms || *parsed > range.max_ms)) {
    return absl::StrCat(text, " is out of range; allowed: ", range.ToString());
  }
  *value = std::chrono::milliseconds(*parsed);
  return "";
}

CLI::Option* AddDuration(CLI::App& app, const std::string& name, std::chrono::milliseconds* value,
                         const DurationRange& range, const std::string& help) {
  return AddText(
      app, name, "DUR", absl::StrCat(help, " (", range.ToString(), ")"),
      [value, range](const std::string& text) { return TakeDuration(text, range, value); });
}

CLI::Option* AddDuration(CLI::App& app, const std::string& name,
                         std::optional<std::chrono::milliseconds>* value,
                         const DurationRange& range, const std::string& help) {
  return AddText(app, name, "DUR", absl::StrCat(help, " (", range.ToString(), ")"),
                 [value, range](const std::string& text) {
                   return TakeDuration(text, range, &value->emplace());
                 });
}

CLI::Option* AddCount(CLI::App& app, const std::string& name, uint64_t* value, uint64_t min,
                      uint64_t max, const std::string& help) {
  const std::string allowed = absl::StrCat(min, "..", max);
  const bool is_id = max >= UINT64_MAX >> 1;  // The help omits a range that no user can reach.
  return AddText(app, name, "N", is_id ? help : absl::StrCat(help, " (", allowed, ")"),
                 [=](const std::string& text) -> std::string {
                   uint64_t number = 0;
                   if (!absl::SimpleAtoi(text, &number)) {
                     return absl::StrCat("\"", EscapeName(text),
                                         "\" is not a whole number; allowed: ", allowed);
                   }
                   if (number < min || number > max) {
                     return absl::StrCat(text, " is out of range; allowed: ", allowed);
                   }
                   *value = number;
                   return "";
                 });
}

void AddClientFlags(CLI::App& app, ClientOptions* options) {
  options->endpoints.clear();
  // Given several times, all of them count: they come joined by line ends.
  const auto take = [options](const std::string& lists) {
    const std::string list = absl::StrReplaceAll(lists, {{"\n", ","}});
    options->endpoints.clear();
    if (list.find_first_not_of(", \t") != std::string::npos)
      options->endpoints = EndpointsFrom(list);
    return "";
  };
  AddText(app, "--endpoints", "HOST:PORT,...",
          absl::StrCat("client addresses of one or more nodes; default: LOCKD_ENDPOINTS, or ",
                       kDefaultEndpoint),
          take)
      ->join()
      ->group(kConnectionGroup);
  const auto add_file = [&app](const std::string& name, std::string* file,
                               const std::string& help) {
    AddText(app, name, "FILE", help, [file](const std::string& text) {
      *file = text;
      return "";
    })->group(kSecurityGroup);
  };
  add_file("--authority,--cacert", &options->tls.authority,
           "CA certificates (PEM) that verify the nodes, which turns TLS on; default: "
           "LOCKD_AUTHORITY, or no TLS");
  add_file("--certificate,--cert", &options->tls.certificate,
           "client certificate (PEM); default: LOCKD_CERTIFICATE");
  add_file("--key", &options->tls.key,
           "private key (PEM) of the client certificate; default: LOCKD_KEY");
  add_file("--token-file", &options->tls.token_file,
           "file with an access token, as an alternative to a client certificate; default: "
           "LOCKD_TOKEN_FILE");
  AddText(app, "--trace-id", "TEXT",
          "make the nodes log each request and its reply with this id; default: LOCKD_TRACE_ID",
          [options](const std::string& text) {
            options->trace_id = text;
            return "";
          })
      ->group(kConnectionGroup);
  app.add_flag("--standby", options->standby_connections,
               "keep the session connected to all nodes, so that a failover needs no handshake")
      ->group(kConnectionGroup);
  // Many type it so. A command can have a flag of that name itself.
  if (app.get_option_no_throw("--endpoint") == nullptr) {
    AddText(app, "--endpoint", "HOST:PORT", "", take)->join()->group("");
  }
}

std::optional<Ending> CompleteClientOptions(const CLI::App& app, ClientOptions* options) {
  options->quiet = true;  // The programs report losses and long waits themselves.
  options->client_name = app.get_name();
  const char* const source = options->endpoints.empty() ? kEnvEndpoints : "--endpoints";
  if (options->endpoints.empty()) options->endpoints = EndpointsFrom("");
  options->tls = TlsFrom(options->tls);
  const char* const trace_id = std::getenv(kEnvTraceId);
  if (options->trace_id.empty() && trace_id != nullptr) options->trace_id = trace_id;
  const absl::Status checked = SkipPasswords(&options->endpoints);
  if (!checked.ok()) return Mistake(app, absl::StrCat(source, ": ", checked.message()));
  for (std::string& endpoint : options->endpoints) {
    const absl::StatusOr<HostPort> parsed = ParseEndpoint(endpoint);
    if (!parsed.ok()) {
      return Mistake(app, absl::StrCat(source, ": ", parsed.status().message()));
    }
    if (parsed->port == 0) {
      return Mistake(app, absl::StrCat(source, ": ", endpoint, " has port 0; allowed: 1..65535"));
    }
    endpoint = parsed->ToString();
  }
  return std::nullopt;
}

}  // namespace lockd::cli
