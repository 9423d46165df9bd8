#include "tools/lockctl/commands/settings_command.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>
#include <utility>

#include <lockd/client.h>
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/nearest_name.h"
#include "protocol/base/text.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/view/render.h"

namespace lockd::lockctl {
namespace {

using SettingsOrStatus = absl::StatusOr<std::vector<Setting>>;

constexpr char kSettingsAbout[] =
    "Shows and changes the limits of a running cluster.\n\n"
    "  lockctl settings get                       show all settings\n"
    "  lockctl settings get sessions_max          show one setting\n"
    "  lockctl settings set sessions_max=300000   change a setting\n\n"
    "Lowering a limit does not affect existing locks or sessions. Times are in milliseconds.";
constexpr char kSettingsStatuses[] =
    "Exit status:\n"
    "  0  success\n"
    "  1  no such setting (get)\n"
    "  2  usage error\n"
    "  3  the cluster is unavailable; the change may have been made\n"
    "  4  refused, and nothing was changed; stderr has the allowed range";

// Parses KEY=VALUE and appends it to `changes`. Returns an error message, or an empty string on
// success.
std::string TakeChange(const std::string& text, std::vector<Setting>* changes) {
  const size_t equals = text.find('=');
  if (equals == 0 || equals == std::string::npos) {
    return absl::StrCat("\"", EscapeName(text), "\" is not KEY=VALUE, as in sessions_max=300000");
  }
  const std::string value = text.substr(equals + 1);
  Setting change{.name = text.substr(0, equals)};
  if (!absl::SimpleAtoi(value, &change.value)) {
    return absl::StrCat(EscapeName(change.name), ": \"", EscapeName(value),
                        "\" is not a whole number");
  }
  changes->push_back(std::move(change));
  return "";
}

int PrintOne(const Arguments& arguments, const std::vector<Setting>& settings,
             const std::string& name) {
  std::vector<std::string> names;
  names.reserve(settings.size());
  for (const Setting& setting : settings) {
    if (setting.name == name) {
      Print(arguments, SettingList{{setting}});
      return kExitOk;
    }
    names.push_back(setting.name);
  }
  const std::string nearest = NearestName(name, names);
  std::cerr << "lockctl: unknown setting " << EscapeName(name)
            << (nearest.empty() ? "; lockctl settings get lists all settings"
                                : absl::StrCat("; did you mean ", EscapeName(nearest), "?"))
            << '\n';
  return kExitNoSuch;
}

}  // namespace

CLI::App& SettingsCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("settings", kSettingsAbout);
  app.footer(kSettingsStatuses);
  RequireSubcommand(app, "get or set");
  CLI::App& get = *app.add_subcommand("get", "Shows the settings.");
  cli::AddText(get, "KEY", "TEXT", "name of the setting; default: all settings",
               [this](const std::string& text) {
                 name = text;
                 return "";
               });
  CLI::App& set = *app.add_subcommand(
      "set", "Changes one or more settings atomically, and shows all settings.");
  set.add_option_function<std::vector<std::string>>(
         "CHANGE",
         [this](const std::vector<std::string>& texts) {
           changes.clear();
           for (const std::string& text : texts) {
             const std::string wrong = TakeChange(text, &changes);
             if (!wrong.empty()) throw CLI::ValidationError("CHANGE", wrong);
           }
         },
         "one or more changes, each written as KEY=VALUE")
      ->type_name("KEY=VALUE")
      ->required();
  for (CLI::App* sub : {&app, &get, &set}) AddCommonFlags(*sub, arguments);
  return app;
}

int SettingsCommand::Run(const Arguments& arguments) const {
  const auto settings = Await<SettingsOrStatus>(arguments, [&](Client& client, auto done) {
    if (changes.empty()) {
      client.GetSettings(arguments.read, std::move(done));
    } else {
      client.ChangeSettings(changes, arguments.read, std::move(done));
    }
  });
  if (!settings.ok()) return Report(arguments, settings.status());
  if (!name.empty()) return PrintOne(arguments, *settings, name);
  Print(arguments, SettingList{*settings});
  return kExitOk;
}

}  // namespace lockd::lockctl
