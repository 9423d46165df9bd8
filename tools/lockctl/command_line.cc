#include "tools/lockctl/command_line.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "protocol/base/check.h"
#include "protocol/base/printed_command.h"
#include "protocol/lease.h"
#include "tools/cli/help.h"
#include "tools/cli/usage_errors.h"
#include "tools/lockctl/commands/election_command.h"
#include "tools/lockctl/commands/health_command.h"
#include "tools/lockctl/commands/jobs_command.h"
#include "tools/lockctl/commands/leader_command.h"
#include "tools/lockctl/commands/lock_command.h"
#include "tools/lockctl/commands/member_command.h"
#include "tools/lockctl/commands/once_command.h"
#include "tools/lockctl/commands/policy_command.h"
#include "tools/lockctl/commands/read_command.h"
#include "tools/lockctl/commands/settings_command.h"
#include "tools/lockctl/commands/shell_line.h"
#include "tools/lockctl/commands/token_floor_command.h"
#include "tools/lockctl/commands/top_command.h"
#include "tools/lockctl/commands/unlock_command.h"
#include "tools/lockctl/commands/usage_command.h"
#include "tools/lockctl/env_file.h"
#include "tools/lockctl/lease/lease_command.h"
#include "tools/lockctl/snapshot/snapshot_command.h"
#include "tools/lockctl/watch/watch_command.h"

namespace lockd::lockctl {
namespace {

constexpr char kAbout[] =
    "lockctl runs commands under distributed locks, and inspects and manages a lockd cluster.\n\n"
    "Run a command:\n"
    "  lockctl lock NAME -- CMD...   run CMD while holding a lock\n"
    "  lockctl once NAME -- CMD...   run CMD on one host in each period\n"
    "  lockctl elect NAME -- CMD...  run CMD while leading an election\n\n"
    "Hold a lock across several commands, with --lease-file FILE:\n"
    "  lockctl acquire NAME          take a lock as a lease, and print its token\n"
    "  lockctl renew                 extend the lease by its TTL\n"
    "  lockctl release               end the lease\n\n"
    "Inspect locks:\n"
    "  lockctl get NAME              show one lock\n"
    "  lockctl list [PREFIX]         list held and delayed locks\n"
    "  lockctl explain [NAME]        show the queue of a lock and what blocks it\n"
    "  lockctl jobs [NAME]           show how the scheduled jobs went\n"
    "  lockctl watch [NAME]          print lock events as they happen\n"
    "  lockctl observe NAME          follow the leader of an election\n"
    "  lockctl sessions              list the sessions of clients\n\n"
    "Inspect principals:\n"
    "  lockctl whoami                show your principal, rights and quotas\n"
    "  lockctl usage [PRINCIPAL]     show how much of each quota is in use\n\n"
    "Revoke locks:\n"
    "  lockctl unlock NAME           revoke a lock from its holder\n"
    "  lockctl session end ID        end a session and release its locks\n\n"
    "Monitor the cluster:\n"
    "  lockctl status                show the state of each node\n"
    "  lockctl health                check that a leader has a majority\n"
    "  lockctl top                   show nodes and contended locks, live\n\n"
    "Manage the cluster:\n"
    "  lockctl member ...            list, add, remove, promote or update members\n"
    "  lockctl snapshot save FILE    back up the state of the cluster\n"
    "  lockctl snapshot verify FILE  check a backup\n"
    "  lockctl settings get|set      show or change the limits of the cluster\n"
    "  lockctl policy get|set|check  show, change or test the access policy (ACL)\n"
    "  lockctl transfer-leadership   make another node the leader\n"
    "  lockctl raise-feature-level   finish an upgrade\n"
    "  lockctl token-floor           show a bound on the fencing tokens so far\n"
    "  lockctl raise-token-floor N   make all later fencing tokens greater than N\n\n"
    "For the help of a command, run `lockctl help COMMAND`. The manual is installed in "
    "share/doc/lockd, under /usr or /usr/local. Start with docs/lockctl.md.";
constexpr char kVersion[] = "lockctl " LOCKD_VERSION;
constexpr char kStatuses[] =
    "Exit status (`lock`, `once`, `elect` and the lease commands have their own):\n"
    "  0  success\n"
    "  1  not found, or a job is not done\n"
    "  2  usage error\n"
    "  3  the cluster is unavailable\n"
    "  4  the request was refused or denied, or the output could not be written\n\n"
    "In lock names, backslashes and bytes other than printable ASCII are written as \\xNN. A "
    "terminal shows UTF-8 unescaped, and arguments may use either form. With --json, the keys "
    "lock_id_text, owner_id_text and value_text have the original text.\n\n"
    "A duration has a unit: 500ms, 10s, 5m, 1h30m.";

template <typename Kind>
std::unique_ptr<Command> MakeCommand() {
  return std::make_unique<Kind>();
}

struct NamedCommand {
  const char* name;
  std::unique_ptr<Command> (*make)();
};
// In the order of the help.
constexpr auto kCommands = std::to_array<NamedCommand>({
    {"lock", MakeCommand<LockCommand>},
    {"once", MakeCommand<OnceCommand>},
    {"elect", MakeCommand<ElectCommand>},
    {"acquire", MakeCommand<AcquireCommand>},
    {"renew", MakeCommand<RenewCommand>},
    {"release", MakeCommand<ReleaseCommand>},
    {"observe", MakeCommand<ObserveCommand>},
    {"get", MakeCommand<GetCommand>},
    {"explain", MakeCommand<ExplainCommand>},
    {"list", MakeCommand<ListCommand>},
    {"jobs", MakeCommand<JobsCommand>},
    {"watch", MakeCommand<WatchCommand>},
    {"unlock", MakeCommand<UnlockCommand>},
    {"sessions", MakeCommand<SessionsCommand>},
    {"session", MakeCommand<SessionCommand>},
    {"whoami", MakeCommand<WhoAmICommand>},
    {"usage", MakeCommand<UsageCommand>},
    {"status", MakeCommand<StatusCommand>},
    {"top", MakeCommand<TopCommand>},
    {"health", MakeCommand<HealthCommand>},
    {"transfer-leadership", MakeCommand<TransferCommand>},
    {"raise-feature-level", MakeCommand<RaiseCommand>},
    {"token-floor", MakeCommand<TokenFloorCommand>},
    {"raise-token-floor", MakeCommand<RaiseTokenFloorCommand>},
    {"member", MakeCommand<MemberCommand>},
    {"settings", MakeCommand<SettingsCommand>},
    {"policy", MakeCommand<PolicyCommand>},
    {"snapshot", MakeCommand<SnapshotCommand>},
});

// Adds all commands to `app`, and returns them in that order. Declaring every flag would take
// longer than a lock, so a command that is not among `words` gets only its name, and is null.
std::vector<std::unique_ptr<Command>> AddCommands(CLI::App& app, Arguments* arguments,
                                                  const std::vector<absl::string_view>& words) {
  const auto has = [&](absl::string_view word) { return absl::c_linear_search(words, word); };
  const bool needs_all = has("completion") || has("manual");
  std::vector<std::unique_ptr<Command>> commands;
  for (const auto& [name, make] : kCommands) {
    const auto& command = commands.emplace_back(needs_all || has(name) ? make() : nullptr);
    const CLI::App& added = command ? command->AddTo(app, arguments) : *app.add_subcommand(name);
    LOCKD_CHECK(added.get_name() == name, "kCommands has another name for ", added.get_name());
  }
  return commands;
}

struct CommandWord {
  const char* const* at;      // the first word that is a command; the end: there is none
  const char* const* before;  // a word that stands where it should, and is none; the end: none does
};

// Neither is the value of a flag. What follows a flag that lockctl does not know may be one.
CommandWord FindCommand(const CLI::App& app, const char* const* word, const char* const* end) {
  std::vector<std::string> names = cli::CommandNames(app);
  names.insert(names.end(), {"help", "completion", "manual"});
  CommandWord found{.at = end, .before = end};
  for (bool may_be_value = false; word < end; ++word) {
    const std::string text = *word;
    const bool is_flag = text.starts_with('-');
    if (std::find(names.begin(), names.end(), text) != names.end()) {
      found.at = word;
      return found;
    }
    if (!is_flag && !may_be_value && found.before == end) found.before = word;
    const CLI::Option* const flag = is_flag ? app.get_option_no_throw(text) : nullptr;
    may_be_value = is_flag && flag == nullptr && text.find('=') == std::string::npos;
    if (flag != nullptr && flag->get_items_expected_min() > 0) ++word;
  }
  return found;
}

// Commands that users know from etcdctl and other tools. The first match counts.
struct ForeignCommand {
  absl::string_view words;
  absl::string_view advice;
};
constexpr char kUseRestore[] =
    "a backup is restored on a node's machine, with `lockd restore FILE`";
constexpr char kUseUnlock[] = "to take a lock from its holder, use `lockctl unlock NAME`";
constexpr auto kForeignCommands = std::to_array<ForeignCommand>({
    {"version", "use `lockctl --version`, or `lockctl status` for the versions of the nodes"},
    {"endpoint health", "use `lockctl health`"},
    {"endpoint", "use `lockctl status` or `lockctl health`"},
    {"alarm", "use `lockctl health`"},
    {"move-leader", "use `lockctl transfer-leadership`"},
    {"backup", "use `lockctl snapshot save FILE`"},
    {"snapshot status", "use `lockctl snapshot verify FILE`"},
    {"snapshot restore", kUseRestore},
    {"restore", kUseRestore},
    {"session list", "use `lockctl sessions`"},
    {"lease", "use `lockctl acquire`, `renew` or `release`, or `lockctl sessions` for a list"},
    {"ls", "use `lockctl list`"},
    {"run", "use `lockctl lock NAME -- CMD`"},
    {"del", kUseUnlock},
    {"delete", kUseUnlock},
});

// Returns a usage error if the words start with such a command. Otherwise returns an empty string.
std::string ExplainForeignCommand(const char* const* word, const char* const* end) {
  const std::string typed = absl::StrCat(absl::StrJoin(word, end, " "), " ");
  for (const auto& [words, advice] : kForeignCommands) {
    if (absl::StartsWith(typed, absl::StrCat(words, " "))) {
      return absl::StrCat("unknown command ", words, "; ", advice);
    }
  }
  return "";
}

// lockctl help [COMMAND...]
cli::Ending Help(const CLI::App& app, const char* const* word, const char* const* end) {
  const CLI::App* command = &app;
  std::string path;
  for (; word < end; ++word) {
    if (**word == '-') continue;
    const auto found =
        command->get_subcommands([&](const CLI::App* one) { return one->get_name() == *word; });
    if (found.empty()) return cli::Mistake(app, cli::NoSuchCommand(*command, *word));
    absl::StrAppend(&path, path.empty() ? "" : " ", command->get_name());
    command = found.front();
  }
  return {kExitOk, command->help(path)};
}

// For the build, which installs what they print, and for people who install by hand.
std::optional<cli::Ending> Made(const CLI::App& app, const std::vector<std::string>& words) {
  using Words = std::vector<std::string>;
  if (words == Words{"completion", "bash"}) return cli::Ending{kExitOk, cli::BashCompletion(app)};
  if (words == Words{"completion", "zsh"}) return cli::Ending{kExitOk, cli::ZshCompletion(app)};
  if (words == Words{"manual"}) return cli::Ending{kExitOk, cli::FullHelp(app)};
  if (words.front() != "completion") return std::nullopt;
  return cli::Mistake(app, "completion needs the name of a shell: bash, zsh");
}

// Returns true if a NAME follows the value of -c, and it is not the only NAME. Such a word is
// probably an argument of a command that lacks its quotes.
bool HasWordAfterShellLine(const CLI::App& command) {
  const CLI::Option* const name = command.get_option("NAME");
  const std::vector<CLI::Option*>& order = command.parse_order();
  const auto line = std::find(order.begin(), order.end(), command.get_option("--command"));
  return name->count() > 1 && std::find(line, order.end(), name) != order.end();
}

// If the command line has the form `lockctl lock NAME CMD`, which flock accepts, returns the same
// line with -- before the command. Otherwise returns an empty string.
std::string WithSeparator(const CLI::App& command, const char* const* argv,
                          const char* const* end) {
  const std::vector<std::string>& names = command.get_option("NAME")->results();
  if (names.size() < 2) return "";
  // In `lock a b -c LINE` both words are names. In `lock a sh -c LINE` the flag belongs to sh.
  const auto known_program = std::find_if(names.begin() + 1, names.end(), IsProgram);
  if (known_program == names.end() && command.count("--command") > 0) return "";
  const std::string& first_word = known_program == names.end() ? names[1] : *known_program;
  const char* const* const name = std::find(argv, end, names[0]);
  const char* const* const program = std::find(std::min(name + 1, end), end, first_word);
  std::vector<std::string> words(argv + 1, program);
  words.insert(words.begin(), "lockctl");
  words.emplace_back("--");
  words.insert(words.end(), program, end);
  return ForShell(words);
}

// Returns a usage error for a lease command that the parser would miss, or would report with a
// secret in it. Otherwise returns an empty string.
std::string CheckLeaseWords(const std::string& command, const char* const* word,
                            const char* const* end) {
  if (command != "acquire" && command != "renew" && command != "release") return "";
  for (; word < end; ++word) {
    if (absl::StrContains(*word, absl::StrCat(kLeasePrefix, "lockd")) ||
        ParseHandle(absl::StripPrefix(*word, "--lease-file="))) {
      return "pass the path of the lease file with --lease-file, and not its content, which is "
             "secret";
    }
    // The words of the command would be taken for lock names.
    if (command == "acquire" && std::string(*word) == "--") {
      return "acquire runs no command, so use lockctl lock NAME -- CMD; in a name, write a leading "
             "- as \\x2d";
    }
  }
  return "";
}

// Returns true after the parser has read `renew NAME` or `release NAME`.
bool IsLeaseNamed(const CLI::App& app, const std::string& command) {
  if (command != "renew" && command != "release") return false;
  const CLI::App& parsed = *app.get_subcommand(command);
  const std::vector<std::string> rest = parsed.remaining();
  return !rest.empty() && !rest.front().starts_with('-') && parsed.count("--lease-file") == 0;
}

}  // namespace

ParsedCommandLine ParseCommandLine(int argc, const char* const* argv) {
  Arguments arguments;
  const std::unique_ptr<CLI::App> parser = cli::NewProgram("lockctl", kAbout);
  CLI::App& app = *parser;
  app.footer(kStatuses);         // of each command, too, that sets no other
  app.require_subcommand(0, 1);  // none is asked about below, so that a word that is none is named
  AddCommonFlags(app, &arguments);
  const char* const* const end = argv + argc;
  std::vector<std::unique_ptr<Command>> commands = AddCommands(app, &arguments, {argv, end});
  std::vector<std::string> names = cli::CommandNames(app);
  cli::AddVersionFlag(app, kVersion);

  const auto [word, mistyped] = FindCommand(app, std::min(argv + 1, end), end);
  const std::string command_name = word == end ? "" : *word;
  const std::string foreign = ExplainForeignCommand(std::min(word, mistyped), end);
  if (!foreign.empty()) return cli::Mistake(app, foreign);
  // Else the parser would take the rest for another command: settings get, mistyped, for get.
  if (word != end && mistyped != end) {
    return cli::Mistake(app, cli::ExplainUnexpected(app, *mistyped));
  }
  if (command_name == "help") return Help(app, word + 1, end);
  if (word != end) {
    std::optional<cli::Ending> made = Made(app, {word, end});
    if (made.has_value()) return *std::move(made);
  }
  const std::string misuse = CheckLeaseWords(command_name, word, end);
  if (!misuse.empty()) return cli::Mistake(app, misuse);

  // What follows the first -- is the program's that `lock` runs, untouched; for other commands
  // these are words, never flags.
  const auto typed = std::find(names.begin(), names.end(), command_name);
  const bool runs_program =
      typed != names.end() && commands[static_cast<size_t>(typed - names.begin())]->runs_program();
  const char* const* const separator =
      std::find_if(argv, end, [](const char* one) { return std::string(one) == "--"; });
  std::optional<std::vector<std::string>> program;
  if (runs_program && separator != end) program.emplace(separator + 1, end);

  std::optional<cli::Ending> ending =
      cli::Parse(app, static_cast<int>((runs_program ? separator : end) - argv), argv, kVersion);
  if (runs_program && !program.has_value() &&
      (!ending.has_value() || ending->exit_status != kExitOk)) {
    const CLI::App& command = *app.get_subcommand(command_name);
    const std::string line = WithSeparator(command, argv, end);
    if (!line.empty()) {
      return cli::Mistake(app, absl::StrCat("write -- before the command: ", line));
    }
    if (HasWordAfterShellLine(command)) {
      return cli::Mistake(app, "-c takes one argument: put the whole command in quotes");
    }
  }
  if (ending.has_value() && !runs_program && separator != end && word < separator &&
      app.remaining_size(true) > 0) {
    return cli::Mistake(app, "only lock, once and elect take a command after --");
  }
  if (ending.has_value() && ending->exit_status != kExitOk && IsLeaseNamed(app, command_name)) {
    return cli::Mistake(
        app,
        absl::StrCat(command_name, " takes no NAME, but --lease-file FILE from `lockctl acquire`",
                     command_name == "release" ? absl::StrCat("; ", kUseUnlock) : ""));
  }
  if (ending.has_value()) return *std::move(ending);
  if (app.get_subcommands().empty()) {
    const std::string last = names.back();
    names.pop_back();
    return cli::Mistake(
        app, absl::StrCat("a subcommand is required: ", absl::StrJoin(names, ", "), " or ", last));
  }
  const absl::Status applied =
      arguments.env_file ? ApplyEnvFile(*arguments.env_file) : absl::OkStatus();
  if (!applied.ok()) return cli::Mistake(app, absl::StrCat("--env-file: ", applied.message()));
  ending = cli::CompleteClientOptions(app, &arguments.client);
  if (ending.has_value()) return *std::move(ending);

  const auto name =
      std::find(names.begin(), names.end(), app.get_subcommands().front()->get_name());
  std::unique_ptr<Command>& command = commands[static_cast<size_t>(name - names.begin())];
  const std::string wrong = command->Complete(program);
  if (!wrong.empty()) return cli::Mistake(app, wrong);
  return CommandLine{std::move(arguments), std::move(command)};
}

}  // namespace lockd::lockctl
