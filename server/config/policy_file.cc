#include "server/config/policy_file.h"

#include <toml++/toml.h>
#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "protocol/base/hex.h"
#include "protocol/base/text.h"
#include "protocol/base/text_file.h"

namespace lockd {
namespace {

// The TOML parser creates a nested table for each part of a dotted key, and frees the tables
// recursively. Limiting the number of dots in the file prevents a stack overflow.
constexpr int64_t kDotsMax = 16'384;

// Returns an upper bound of the dots in keys. Dots in comments and strings do not count, up to the
// first multi-line string.
int64_t CountKeyDots(absl::string_view text) {
  int64_t dots = 0;
  char inside = 0;  // the quote or # that has begun a string or a comment
  for (size_t i = 0; i < text.size(); ++i) {
    const char letter = text[i];
    if (inside == '"' && letter == '\\') {
      ++i;
    } else if (inside != 0) {
      if (letter == '\n' || (letter == inside && inside != '#')) inside = 0;
    } else if (text.substr(i, 3) == "\"\"\"" || text.substr(i, 3) == "'''") {
      return dots + std::count(text.begin() + i, text.end(), '.');
    } else if (letter == '"' || letter == '\'' || letter == '#') {
      inside = letter;
    } else if (letter == '.') {
      ++dots;
    }
  }
  return dots;
}

// Converts parsed TOML to a Policy. Continues after an error, and reports only the first one.
class PolicyReader {
 public:
  explicit PolicyReader(absl::string_view path) : path_(path) {}

  absl::StatusOr<Policy> Read(const toml::table& file) {
    Policy policy;
    AllowOnly(file, {"rule", "quota", "token"});
    ReadAll(file, "rule", &policy.rules);
    ReadAll(file, "quota", &policy.quotas);
    ReadAll(file, "token", &policy.tokens);
    if (!status_.ok()) return status_;
    return policy;
  }

 private:
  template <typename Table>
  void ReadAll(const toml::table& file, const char* kind, std::vector<Table>* tables) {
    const toml::node* const all = file.get(kind);
    if (all == nullptr || (all->is_array() && all->as_array()->empty())) return;
    if (!all->is_array_of_tables()) {
      return Complain(
          *all, absl::StrCat("each ", kind, " must begin with [[", kind, "]], in double brackets"));
    }
    for (const toml::node& one : *all->as_array()) {
      ReadOne(*one.as_table(), &tables->emplace_back());
      const absl::Status valid = Validate(tables->back());
      if (!valid.ok()) Complain(one, absl::StrCat("[[", kind, "]]: ", valid.message()));
    }
  }

  void ReadOne(const toml::table& table, Policy::Rule* rule) {
    AllowOnly(table, {"who", "may", "names"});
    rule->who = Texts(table, "who");
    rule->names = Texts(table, "names");
    for (const std::string& word : Texts(table, "may")) {
      const std::optional<Verb> verb = FindVerb(word);
      if (!verb) {
        return Complain(*table.get("may"),
                        absl::StrCat("unknown verb \"", EscapeName(word), "\"; valid verbs are ",
                                     absl::StrJoin(kVerbNames, ", ")));
      }
      rule->may.push_back(*verb);
    }
  }

  void ReadOne(const toml::table& table, Policy::Quota* quota) {
    std::vector<std::string> keys = {"who"};
    for (const QuotaKey& key : kQuotaKeys) keys.emplace_back(key.name);
    AllowOnly(table, keys);
    quota->who = Texts(table, "who");
    for (const auto& [key, limit] : kQuotaKeys) {
      const toml::node* const value = table.get(key);
      if (value == nullptr) continue;
      if (!value->is_integer() || value->as_integer()->get() < 0) {
        return Complain(*value,
                        absl::StrCat(key, " must be a whole number, 0 or more, without quotes"));
      }
      quota->limits.*limit = static_cast<uint64_t>(value->as_integer()->get());
    }
  }

  void ReadOne(const toml::table& table, Policy::Token* token) {
    AllowOnly(table, {"who", "sha256"});
    const std::vector<std::string> who = Texts(table, "who");
    const std::vector<std::string> hash = Texts(table, "sha256");
    if (who.size() != 1 || hash.size() != 1) {
      return Complain(table,
                      "[[token]] needs one who and one sha256; lockctl policy token prints them");
    }
    token->principal = who[0];
    if (hash[0].size() == 2 * kSha256Bytes) token->sha256 = BytesFromHex(hash[0]).value_or("");
  }

  // Returns the strings under `key`, which may hold a list or a single string.
  std::vector<std::string> Texts(const toml::table& table, const std::string& key) {
    const toml::node* const value = table.get(key);
    if (value == nullptr) return {};
    if (!value->is_array()) return {Text(*value, key)};
    std::vector<std::string> texts;
    for (const toml::node& one : *value->as_array()) texts.push_back(Text(one, key));
    return texts;
  }

  // Returns the string, with \xNN escapes decoded as on the command line.
  std::string Text(const toml::node& value, const std::string& key) {
    if (!value.is_string()) {
      Complain(value, absl::StrCat(key, " must be a list of quoted strings"));
      return "";
    }
    const std::string& written = value.as_string()->get();
    if (key == "names" && written.find('*') != std::string::npos) {
      Complain(value,
               "names are prefixes and need no *: \"billing/\", or \"\" for all. A * that is part "
               "of a name is written '\\x2a'");
    }
    absl::StatusOr<std::string> text = UnescapeName(written);
    if (!text.ok()) Complain(value, text.status().message());
    return std::move(text).value_or("");
  }

  void AllowOnly(const toml::table& table, const std::vector<std::string>& keys) {
    for (const auto& [key, value] : table) {
      const std::string name(key.str());
      if (std::find(keys.begin(), keys.end(), name) != keys.end()) continue;
      Complain(value, absl::StrCat("unknown key \"", EscapeName(name), "\"; valid keys here are ",
                                   absl::StrJoin(keys, ", ")));
    }
  }

  void Complain(const toml::node& where, absl::string_view what) {
    status_.Update(absl::InvalidArgumentError(
        absl::StrCat(path_, ":", where.source().begin.line, ": ", what)));
  }

  const absl::string_view path_;
  absl::Status status_;
};

std::string TomlText(absl::string_view text, absl::string_view star = "*") {
  return absl::StrCat(
      "\"", absl::StrReplaceAll(EscapeName(text), {{"\\", "\\\\"}, {"\"", "\\\""}, {"*", star}}),
      "\"");
}

std::string TomlList(absl::string_view key, const std::vector<std::string>& texts) {
  const auto quote = [key](std::string* out, const std::string& text) {
    *out += TomlText(text, key == "names" ? "\\\\x2a" : "*");
  };
  return texts.empty() ? "" : absl::StrCat(key, " = [", absl::StrJoin(texts, ", ", quote), "]\n");
}

}  // namespace

absl::StatusOr<Policy> ParsePolicy(absl::string_view path, absl::string_view bytes) {
  const auto wrong = [path](absl::string_view what) {
    return absl::InvalidArgumentError(absl::StrCat(path, ":", what));
  };
  const absl::StatusOr<std::string> text = Utf8Text(path, bytes);
  if (!text.ok()) return text.status();
  if (CountKeyDots(*text) > kDotsMax) {
    return wrong(absl::StrCat(" is not a valid policy: it has more than ", kDotsMax, " dots"));
  }
  toml::table file;
  try {
    file = toml::parse(*text);
  } catch (const toml::parse_error& error) {
    return wrong(
        absl::StrCat(error.source().begin.line, ": invalid TOML: ", EscapeName(error.what())));
  }
  absl::StatusOr<Policy> policy = PolicyReader(path).Read(file);
  if (!policy.ok()) return policy;
  if (policy->is_none())
    return wrong(" has no [[rule]]; to remove the policy, run lockctl policy remove");
  const absl::Status valid = Validate(*policy);
  if (!valid.ok()) return wrong(absl::StrCat(" ", valid.message()));
  return policy;
}

std::string FormatPolicy(const Policy& policy) {
  std::vector<std::string> tables;
  for (const Policy::Rule& rule : policy.rules) {
    std::vector<std::string> verbs;
    verbs.reserve(rule.may.size());
    for (const Verb verb : rule.may) verbs.emplace_back(NameOf(verb));
    tables.push_back(absl::StrCat("[[rule]]\n", TomlList("who", rule.who), TomlList("may", verbs),
                                  TomlList("names", rule.names)));
  }
  for (const Policy::Quota& quota : policy.quotas) {
    tables.push_back(absl::StrCat("[[quota]]\n", TomlList("who", quota.who)));
    for (const auto& [key, limit] : kQuotaKeys) {
      if (quota.limits.*limit == kNoQuota) continue;
      absl::StrAppend(&tables.back(), key, " = ", quota.limits.*limit, "\n");
    }
  }
  for (const Policy::Token& token : policy.tokens) {
    tables.push_back(absl::StrCat("[[token]]\nwho = ", TomlText(token.principal), "\nsha256 = \"",
                                  absl::BytesToHexString(token.sha256), "\"\n"));
  }
  return absl::StrJoin(tables, "\n");
}

}  // namespace lockd
