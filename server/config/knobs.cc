#include "server/config/knobs.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "protocol/base/environment.h"
#include "protocol/base/nearest_name.h"

namespace lockd {
namespace {

// Parses a size such as "512", "64KiB", "16MiB" or "1GiB".
absl::StatusOr<uint64_t> ParseBytes(absl::string_view text) {
  const std::string shown = EscapeName(text);
  uint64_t unit = 1;
  for (const auto& [suffix, size] :
       {std::pair<absl::string_view, uint64_t>{"KiB", kKiB}, {"MiB", kMiB}, {"GiB", kGiB}}) {
    if (absl::EndsWith(text, suffix)) {
      unit = size;
      text.remove_suffix(suffix.size());
      break;
    }
  }
  uint64_t count = 0;
  if (!absl::SimpleAtoi(text, &count) || count > (uint64_t{1} << 62) / unit) {
    return absl::InvalidArgumentError(absl::StrCat(
        "\"", shown, "\" is not a size: write a whole number, alone or with KiB, MiB or GiB"));
  }
  return count * unit;
}

std::string FormatBytes(uint64_t bytes) {
  if (bytes != 0 && bytes % kGiB == 0) return absl::StrCat(bytes / kGiB, "GiB");
  if (bytes != 0 && bytes % kMiB == 0) return absl::StrCat(bytes / kMiB, "MiB");
  if (bytes != 0 && bytes % kKiB == 0) return absl::StrCat(bytes / kKiB, "KiB");
  return absl::StrCat(bytes);
}

template <typename T, typename Format>
std::string TakeWithin(absl::StatusOr<T> parsed, T min, T max, Format format, T* value) {
  const std::string range = absl::StrCat("allowed: ", format(min), "..", format(max));
  if (!parsed.ok()) return absl::StrCat(std::string(parsed.status().message()), "; ", range);
  if (*parsed < min || *parsed > max) {
    return absl::StrCat(format(*parsed), " is out of range; ", range);
  }
  *value = *parsed;
  return "";
}

std::string DidYouMean(absl::string_view nearest) {
  return nearest.empty() ? std::string("; see lockd --help")
                         : absl::StrCat("; did you mean ", nearest, "?");
}

// Treats an empty variable as unset, because Compose files often define empty variables.
const char* VariableOrNull(const std::string& name) {
  const char* const value = std::getenv(name.c_str());
  return value == nullptr || *value == '\0' ? nullptr : value;
}

std::string VariableFor(absl::string_view name) {
  return absl::StrCat("LOCKD_", absl::AsciiStrToUpper(absl::StrReplaceAll(name, {{"-", "_"}})));
}

// "LOCKD_NODEID" -> "nodeid"
std::string SettingOf(absl::string_view variable) {
  return absl::StrReplaceAll(absl::AsciiStrToLower(absl::StripPrefix(variable, "LOCKD_")),
                             {{"_", "-"}});
}

// Returns true for service discovery variables such as LOCKD_SERVICE_HOST, LOCKD_PORT=tcp://... and
// LOCKD_PORT_7420_TCP_ADDR. Kubernetes sets them if a service is named lockd, and Docker sets them
// for a link.
bool IsOfService(absl::string_view name, absl::string_view value) {
  return absl::StrContains(name, "_SERVICE_") || absl::StrContains(name, "_PORT_") ||
         absl::StrContains(value, "://");
}

}  // namespace

// ---- Declaring settings

void Knobs::Group(const std::string& heading) {
  app_->option_defaults()->group(heading);
}

void Knobs::Text(const std::string& name, const std::string& type, std::string* value,
                 const std::string& help, const std::string& synonym) {
  Add(
      name, type, help,
      [value](const std::string& text) {
        *value = text;
        return std::string();
      },
      [value] { return *value; }, synonym);
}

void Knobs::Address(const std::string& name, HostPort* value, const std::string& help) {
  Add(
      name, "HOST:PORT", help,
      [value](const std::string& text) {
        absl::StatusOr<HostPort> parsed = ParseHostPort(text);
        if (!parsed.ok()) return std::string(parsed.status().message());
        *value = *std::move(parsed);
        return std::string();
      },
      [value] { return value->host.empty() ? std::string() : value->ToString(); });
}

void Knobs::Duration(const std::string& name, int64_t* value, int64_t min_ms, int64_t max_ms,
                     const std::string& help) {
  Add(
      name, "DURATION",
      absl::StrCat(help, " (", FormatDurationMs(min_ms), "..", FormatDurationMs(max_ms), ")"),
      [=](const std::string& text) {
        return TakeWithin(ParseDurationMs(text), min_ms, max_ms, FormatDurationMs, value);
      },
      [value] { return FormatDurationMs(*value); });
}

void Knobs::Count(const std::string& name, uint64_t* value, uint64_t min, uint64_t max,
                  const std::string& help) {
  Add(
      name, "N", absl::StrCat(help, " (", min, "..", max, ")"),
      [=](const std::string& text) {
        uint64_t number = 0;
        absl::StatusOr<uint64_t> parsed = absl::InvalidArgumentError(
            absl::StrCat("\"", EscapeName(text), "\" is not a whole number"));
        if (absl::SimpleAtoi(text, &number)) parsed = number;
        return TakeWithin(
            std::move(parsed), min, max, [](uint64_t n) { return absl::StrCat(n); }, value);
      },
      [value] { return absl::StrCat(*value); });
}

void Knobs::Bytes(const std::string& name, uint64_t* value, uint64_t min, uint64_t max,
                  const std::string& help) {
  Add(
      name, "BYTES", absl::StrCat(help, " (", FormatBytes(min), "..", FormatBytes(max), ")"),
      [=](const std::string& text) {
        return TakeWithin(ParseBytes(text), min, max, FormatBytes, value);
      },
      [value] { return FormatBytes(*value); });
}

void Knobs::Choice(const std::string& name, std::string* value,
                   const std::vector<std::string>& choices, const std::string& help) {
  const std::string allowed = absl::StrJoin(choices, "|");
  Add(
      name, allowed, help,
      [=](const std::string& text) -> std::string {
        const std::string chosen = absl::AsciiStrToLower(text);
        if (std::find(choices.begin(), choices.end(), chosen) == choices.end()) {
          return absl::StrCat("\"", EscapeName(text), "\" is not one of ", allowed);
        }
        *value = chosen;
        return "";
      },
      [value] { return *value; });
}

void Knobs::Switch(const std::string& name, bool* value, const std::string& help) {
  const auto take = [value](const std::string& text) -> std::string {
    if (absl::SimpleAtob(text, value)) return "";
    return absl::StrCat("\"", EscapeName(text), "\" is not one of true|false");
  };
  Knob& knob = knobs_.emplace_back(
      Knob{.name = name, .variable = VariableFor(name), .take = take, .show = [value] {
             return *value ? "true" : "false";
           }});
  knob.option = app_->add_flag_function(
      absl::StrCat("--", name),
      [&knob](int64_t count) { knob.typed = count > 0 ? "true" : "false"; }, help);
}

void Knobs::Flag(const std::string& name, bool* value, const std::string& help) {
  app_->add_flag(absl::StrCat("--", name), *value, help);
  flags_.push_back(name);
}

void Knobs::File(const std::string& name, const std::string& help) {
  app_->add_option(absl::StrCat("--", name), file_path_, help)->type_name("FILE");
  flags_.push_back(name);
  file_flag_ = name;
}

void Knobs::Add(const std::string& name, const std::string& type, const std::string& help,
                std::function<std::string(const std::string&)> take,
                std::function<std::string()> show, const std::string& synonym) {
  const std::string shown_default = show();
  Knob& knob = knobs_.emplace_back(Knob{.name = name,
                                        .variable = VariableFor(name),
                                        .take = std::move(take),
                                        .show = std::move(show)});
  knob.option = app_->add_option_function<std::string>(
      absl::StrCat("--", name, synonym.empty() ? "" : ",--", synonym),
      [&knob](const std::string& text) { knob.typed = text; }, help);
  knob.option->type_name(type);
  if (!shown_default.empty()) knob.option->default_str(shown_default);
}

void Knobs::ShowVariables() {
  for (const Knob& knob : knobs_) knob.option->envname(knob.variable);
  app_->get_option(absl::StrCat("--", file_flag_))->envname(VariableFor(file_flag_));
}

// ---- Resolving values

absl::Status Knobs::Settle() {
  const absl::StatusOr<std::vector<FileSetting>> file = ReadFile();
  if (!file.ok()) return file.status();
  for (Knob& knob : knobs_) {
    if (absl::Status status = SettleOne(knob, *file); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<FileSetting>> Knobs::ReadFile() {
  WarnOfStrayVariables();
  if (app_->count(absl::StrCat("--", file_flag_)) == 0) {
    const char* const variable = VariableOrNull(VariableFor(file_flag_));
    if (variable == nullptr) return std::vector<FileSetting>();
    file_path_ = variable;
  }
  absl::StatusOr<std::vector<FileSetting>> file = LoadConfigFile(file_path_);
  if (!file.ok()) return file;
  if (file->empty()) {
    warnings_.push_back(absl::StrCat(
        file_path_, " contains no settings; using flags, variables and defaults only"));
  }
  for (auto setting = file->begin(); setting != file->end(); ++setting) {
    if (setting->name.empty()) {
      warnings_.push_back(absl::StrCat(setting->place, ": \"", EscapeName(setting->comment),
                                       "\" after the section is ignored; give it its own line"));
      continue;
    }
    const std::string written = EscapeName(setting->written);
    if (std::find(flags_.begin(), flags_.end(), setting->name) != flags_.end()) {
      return absl::InvalidArgumentError(absl::StrCat(
          setting->place, ": ", written, " cannot be set in a file: give it as --", setting->name));
    }
    if (Find(setting->name) == nullptr) {
      // A secret in base64 ends with = or ==, and so looks like a setting.
      const bool may_be_secret = setting->value.empty() || setting->value == "=";
      return absl::InvalidArgumentError(
          absl::StrCat(setting->place, ": unknown setting", may_be_secret ? "" : " " + written,
                       DidYouMean(NearestName(setting->name, Names()))));
    }
    const bool is_list = absl::EndsWith(Find(setting->name)->option->get_type_name(), ",...");
    const bool has_text = setting->comment.size() > 1;
    if (has_text && (is_list || absl::StrContains(setting->comment, '='))) {
      warnings_.push_back(absl::StrCat(
          setting->place, ": ", written, ": \"", EscapeName(setting->comment),
          "\" is ignored, because ; starts a comment; ",
          is_list ? "separate the entries with commas" : "give each setting its own line",
          ", or start the comment with #"));
    }
    const auto first = std::find_if(file->begin(), setting, [&setting](const FileSetting& other) {
      return other.name == setting->name;
    });
    if (first != setting && first->value != setting->value) {
      warnings_.push_back(absl::StrCat(setting->place, ": ", written, " is ignored: ", first->place,
                                       " already sets it"));
    }
  }
  return file;
}

absl::Status Knobs::SettleOne(Knob& knob, const std::vector<FileSetting>& file) {
  const auto line = std::find_if(file.begin(), file.end(), [&knob](const FileSetting& setting) {
    return setting.name == knob.name;
  });
  if (line != file.end()) knob.in_file = line->value;
  std::string text;
  if (knob.typed) {
    text = *knob.typed;
    knob.place = absl::StrCat("--", knob.name);
    knob.prefix = knob.place;
  } else if (const char* const variable = VariableOrNull(knob.variable)) {
    text = variable;
    knob.place = knob.variable;
    knob.prefix = knob.place;
    if (!knob.in_file.empty() && knob.in_file != text) {
      // Either value may be the key itself instead of its path.
      const auto shown = [&knob](const std::string& value) {
        return knob.name == "key" ? "..." : QuoteSetting(value);
      };
      warnings_.push_back(absl::StrCat(line->place, ": ", knob.name, " = ", shown(knob.in_file),
                                       " is overridden by the variable ", knob.variable, "=",
                                       shown(text)));
    }
  } else if (line != file.end() && !line->value.empty()) {
    text = line->value;
    knob.place = line->place;
    knob.prefix = absl::StrCat(line->place, ": ", knob.name);
    knob.is_quoted = line->is_quoted;
  } else {
    knob.is_left_empty = line != file.end();
    if (knob.is_left_empty && !knob.show().empty()) {
      warnings_.push_back(absl::StrCat(line->place, ": ", knob.name, " is empty, so the default ",
                                       knob.show(), " applies; give a value, or remove the line"));
    }
    return absl::OkStatus();
  }
  knob.is_left_empty = text.empty();
  const std::string wrong = knob.take(text);
  if (wrong.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(knob.prefix, ": ", wrong));
}

void Knobs::WarnOfStrayVariables() {
  std::vector<std::string> known = {VariableFor(file_flag_)};
  known.reserve(knobs_.size() + 1);
  for (const Knob& knob : knobs_) known.push_back(knob.variable);
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::pair<absl::string_view, absl::string_view> variable =
        absl::StrSplit(absl::string_view(*entry), absl::MaxSplits('=', 1));
    const auto& [name, value] = variable;
    if (!absl::StartsWith(name, "LOCKD_") || value.empty() || IsOfService(name, value)) continue;
    const bool is_known =
        std::find(known.begin(), known.end(), name) != known.end() ||
        std::find(kClientVariables.begin(), kClientVariables.end(), name) != kClientVariables.end();
    if (is_known) continue;
    const std::string nearest = NearestName(SettingOf(name), Names());
    warnings_.push_back(absl::StrCat("ignoring the unknown variable ", EscapeName(name),
                                     DidYouMean(nearest.empty() ? "" : VariableFor(nearest))));
  }
}

const Knobs::Knob* Knobs::Find(absl::string_view name) const {
  const auto found = std::find_if(knobs_.begin(), knobs_.end(),
                                  [name](const Knob& knob) { return knob.name == name; });
  return found == knobs_.end() ? nullptr : &*found;
}

std::vector<std::string> Knobs::Names() const {
  std::vector<std::string> names;
  names.reserve(knobs_.size());
  for (const Knob& knob : knobs_) names.push_back(knob.name);
  return names;
}

bool Knobs::IsGiven(const std::string& name) const {
  const Knob* const knob = Find(name);
  return knob != nullptr && !knob->place.empty();
}

bool Knobs::IsLeftEmpty(const std::string& name) const {
  const Knob* const knob = Find(name);
  return knob != nullptr && knob->is_left_empty;
}

bool Knobs::IsQuoted(const std::string& name) const {
  const Knob* const knob = Find(name);
  return knob != nullptr && knob->is_quoted;
}

std::vector<EffectiveSetting> Knobs::Effective() const {
  std::vector<EffectiveSetting> settings;
  settings.reserve(knobs_.size());
  for (const Knob& knob : knobs_) {
    settings.push_back({.name = knob.name,
                        .value = knob.show(),
                        .source = knob.place.empty() ? "default" : knob.place,
                        .in_file = knob.in_file});
  }
  return settings;
}

std::vector<std::string> Knobs::GivenAsFlags() const {
  std::vector<std::string> words;
  if (!file_path_.empty()) words = {absl::StrCat("--", file_flag_), file_path_};
  for (const Knob& knob : knobs_) {
    if (!knob.typed && knob.place != knob.variable) continue;
    const std::string flag = absl::StrCat("--", knob.name);
    const std::string value = knob.show();
    const bool is_switch = knob.option->get_expected_max() == 0;
    if (is_switch || absl::StartsWith(value, "-")) {
      words.push_back(absl::StrCat(flag, "=", value));
    } else {
      words.insert(words.end(), {flag, value});
    }
  }
  return words;
}

std::string Knobs::WithPlace(absl::string_view message) const {
  const std::pair<absl::string_view, absl::string_view> parts =
      absl::StrSplit(message, absl::MaxSplits(": ", 1));
  absl::string_view name = parts.first;
  const Knob* const knob = absl::ConsumePrefix(&name, "--") ? Find(name) : nullptr;
  if (knob == nullptr || knob->prefix.empty()) return std::string(message);
  return absl::StrCat(knob->prefix, ": ", parts.second);
}

std::string Knobs::UnknownFlag(const std::vector<std::string>& arguments) const {
  std::vector<std::string> names = Names();
  names.insert(names.end(), flags_.begin(), flags_.end());
  for (const std::string& argument : arguments) {
    absl::string_view name = argument;
    if (!absl::ConsumePrefix(&name, "--")) continue;
    name = name.substr(0, name.find('='));
    const std::string nearest = NearestName(name, names);
    if (!nearest.empty()) {
      return absl::StrCat("unknown flag --", EscapeName(name),
                          DidYouMean(absl::StrCat("--", nearest)));
    }
  }
  return "";
}

std::string WithVariables(absl::string_view error, const std::vector<EffectiveSetting>& settings) {
  const std::vector<absl::string_view> words = absl::StrSplit(error, absl::ByAnyChar(" ,:;()"));
  std::string message(error);
  for (const EffectiveSetting& setting : settings) {
    const std::string variable = VariableFor(setting.name);
    if (setting.source != variable || absl::StrContains(error, variable)) continue;
    const std::string flag = absl::StrCat("--", setting.name);
    const bool is_path_or_address = setting.value.find_first_of("/.:") != std::string::npos;
    if (std::ranges::count(words, flag) > 0 ||
        (is_path_or_address && absl::StrContains(absl::StrCat(" ", error), " " + setting.value))) {
      absl::StrAppend(&message, "; ", flag, " is set by the variable ", variable);
    }
  }
  return message;
}

}  // namespace lockd
