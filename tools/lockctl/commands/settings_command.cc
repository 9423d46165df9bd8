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
    "Shows and changes the limits that belong to the cluster, while it works.\n\n"
    "  lockctl settings get                       all of them\n"
    "  lockctl settings get sessions_max          one\n"
    "  lockctl settings set sessions_max=300000   several change together\n\n"
    "A limit below what there is ends nothing: it only refuses what is new. Times are in "
    "milliseconds.";
constexpr char kSettingsStatuses[] =
    "Exit status: 0 done; 1 get: no such setting; 2 usage; 3 cluster unavailable: the change may "
    "have been made; 4 refused, nothing was changed: stderr names the setting and the allowed "
    "range.";

// Returns what is wrong with the text, or nothing.
std::string TakeChange(const std::string& text, std::vector<Setting>* changes) {
  const size_t equals = text.find('=');
  if (equals == 0 || equals == std::string::npos) {
    return absl::StrCat("\"", EscapeName(text),
                        "\" is no change; write it as in sessions_max=300000");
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
  std::cerr << "lockctl: there is no setting " << EscapeName(name)
            << (nearest.empty() ? "; lockctl settings get shows all"
                                : absl::StrCat("; did you mean ", EscapeName(nearest), "?"))
            << '\n';
  return kExitNoSuch;
}

}  // namespace

CLI::App& SettingsCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("settings", kSettingsAbout);
  app.footer(kSettingsStatuses);
  RequireSubcommand(app, "get or set");
  CLI::App& get = *app.add_subcommand("get", "Shows the settings, as the leader has them.");
  cli::AddText(get, "KEY", "TEXT", "only this one", [this](const std::string& text) {
    name = text;
    return "";
  });
  CLI::App& set = *app.add_subcommand(
      "set", "Changes these settings together, and shows all as they are then.");
  set.add_option_function<std::vector<std::string>>(
         "CHANGE",
         [this](const std::vector<std::string>& texts) {
           changes.clear();
           for (const std::string& text : texts) {
             const std::string wrong = TakeChange(text, &changes);
             if (!wrong.empty()) throw CLI::ValidationError("CHANGE", wrong);
           }
         },
         "a setting and its new value")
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
