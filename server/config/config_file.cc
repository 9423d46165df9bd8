#include "server/config/config_file.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "protocol/base/text.h"
#include "protocol/base/text_file.h"

namespace lockd {
namespace {

// ---- Lexical helpers

absl::string_view Trimmed(absl::string_view text) {
  return absl::StripAsciiWhitespace(text);
}

bool BeginsQuote(absl::string_view text) {
  return absl::StartsWith(text, "\"") || absl::StartsWith(text, "'");
}

bool BeginsComment(char c) {
  return c == '#' || c == ';';
}

// Returns the canonical form of a setting's name, or "" if `written` is not a valid name.
std::string NameOf(absl::string_view written) {
  for (const char quote : {'"', '\''}) {
    const std::string mark(1, quote);
    if (written.size() > 1 && absl::StartsWith(written, mark) && absl::EndsWith(written, mark)) {
      written = written.substr(1, written.size() - 2);
    }
  }
  while (absl::ConsumePrefix(&written, "-")) continue;
  const bool is_name = std::all_of(written.begin(), written.end(), [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || absl::StrContains("-_.", c);
  });
  if (!is_name) return "";
  const std::string name = absl::StrReplaceAll(absl::AsciiStrToLower(written), {{"_", "-"}});
  return std::string(absl::StripPrefix(name, "lockd-"));
}

// Returns true if `text` starts a list. An IPv6 address such as "[::1]:7420" does not.
bool BeginsList(absl::string_view text) {
  if (!absl::StartsWith(text, "[")) return false;
  const size_t end = text.find(']');
  return end == absl::string_view::npos || text.substr(end, 2) != "]:" ||
         text.substr(0, end).find_first_of("='\", \t") != absl::string_view::npos;
}

// Returns true for a comment such as "; 2=b:7421".
bool LooksLikeNextPeer(absl::string_view comment) {
  if (!absl::ConsumePrefix(&comment, ";")) return false;
  const std::pair<absl::string_view, absl::string_view> peer =
      absl::StrSplit(comment.substr(0, comment.find_first_of(",;#")), absl::MaxSplits('=', 1));
  uint64_t id = 0;
  return absl::SimpleAtoi(peer.first, &id) && ParseHostPort(Trimmed(peer.second)).ok();
}

class ConfigReader {
 public:
  ConfigReader(absl::string_view path, absl::string_view text, bool is_environment)
      : path_(path), is_environment_(is_environment), lines_(absl::StrSplit(text, '\n')) {}

  absl::StatusOr<std::vector<FileSetting>> Read() {
    std::vector<FileSetting> settings;
    for (; line_ < lines_.size(); ++line_) {
      rest_ = lines_[line_];
      begin_ = line_;
      if (IsAtEnd()) continue;
      if (rest_.front() == '[') {
        if (absl::Status status = ReadSection(&settings); !status.ok()) return status;
        continue;
      }
      absl::StatusOr<FileSetting> setting = ReadSetting();
      if (!setting.ok()) return setting.status();
      settings.push_back(*std::move(setting));
    }
    return settings;
  }

 private:
  // Skips whitespace, and returns true if the rest of the line is empty or a comment.
  bool IsAtEnd() {
    rest_ = Trimmed(rest_);
    return rest_.empty() || BeginsComment(rest_.front());
  }
  // Remembers the rest of the line if it starts with ; and follows other text.
  void NoteComment() {
    if (absl::StartsWith(rest_, ";") && rest_ != Trimmed(lines_[line_])) comment_ = Trimmed(rest_);
  }
  [[nodiscard]] std::string Place() const { return absl::StrCat(path_, ":", begin_ + 1); }
  [[nodiscard]] absl::Status Wrong(absl::string_view what) const {
    return absl::InvalidArgumentError(absl::StrCat(Place(), ": ", what));
  }

  [[nodiscard]] std::string ShownRest() const {
    const bool may_be_secret = is_environment_ || absl::StrContains(rest_, '@');
    return may_be_secret ? "the text" : absl::StrCat("\"", EscapeName(rest_.substr(0, 40)), "\"");
  }

  absl::Status ReadSection(std::vector<FileSetting>* settings) {
    const absl::string_view line = TakeBare(/*is_in_list=*/false);
    const std::string name = absl::AsciiStrToLower(Trimmed(line.substr(1, line.find(']') - 1)));
    if (name == "lockd" || name == "default") {
      const std::pair<absl::string_view, absl::string_view> parts =
          absl::StrSplit(line, absl::MaxSplits(']', 1));
      if (!parts.second.empty() && !BeginsComment(parts.second.front())) {
        FileSetting& ignored = settings->emplace_back();
        ignored.place = Place();
        ignored.comment = std::string(Trimmed(parts.second));
      }
      return absl::OkStatus();
    }
    return Wrong(absl::StrCat(
        "unknown section [", EscapeName(name),
        "]; remove this line, because the file configures one node and has no sections"));
  }

  absl::StatusOr<FileSetting> ReadSetting() {
    if (is_environment_ && !absl::ConsumePrefix(&rest_, "export "))
      absl::ConsumePrefix(&rest_, "export\t");
    const size_t equals = rest_.find('=');
    const absl::string_view written = Trimmed(rest_.substr(0, equals));
    FileSetting setting{
        .name = NameOf(written), .written = std::string(written), .value = {}, .place = Place()};
    if (absl::Status status = CheckUnquoted(written); !status.ok()) return status;
    if (equals == absl::string_view::npos || setting.name.empty()) {
      // The line is not quoted, because the file may be a token file that was given by mistake.
      return Wrong(absl::StrCat("this line is not NAME = VALUE, such as ",
                                is_environment_ ? "LOCKD_ENDPOINTS=node1:7420" : "node-id = 1"));
    }
    rest_.remove_prefix(equals + 1);
    setting.is_quoted = BeginsQuote(Trimmed(rest_));
    comment_ = "";
    // The value of a job's variable may start with [ or #.
    const bool is_literal = is_environment_ && setting.name != "endpoints" && !setting.is_quoted;
    absl::StatusOr<std::string> value = is_literal ? ReadBare(false) : ReadValue();
    if (!value.ok()) return value.status();
    NoteComment();
    setting.comment = std::string(comment_);
    setting.value = *std::move(value);
    const bool is_one_peer =
        setting.name == "peers" && std::count(setting.value.begin(), setting.value.end(), '=') == 1;
    if (is_one_peer && LooksLikeNextPeer(rest_)) {
      return Wrong(
          "peers: ; starts a comment, so this node would form a cluster alone; separate "
          "the nodes with commas, or start the comment with #");
    }
    return setting;
  }

  absl::StatusOr<std::string> ReadValue() {
    if (IsAtEnd()) return "";
    const bool is_bracketed = BeginsList(rest_);
    if (!is_bracketed && !BeginsQuote(rest_)) return ReadBare(false);
    if (is_bracketed) rest_.remove_prefix(1);
    return ReadList(is_bracketed);
  }

  // Reads a list and joins its items with commas. A single quoted string counts as a list of one.
  absl::StatusOr<std::string> ReadList(bool is_bracketed) {
    std::vector<std::string> items;
    bool is_separated = true;
    for (;;) {
      if (IsAtEnd()) {
        if (!is_bracketed) break;
        NoteComment();
        if (++line_ == lines_.size()) return Wrong("the list has no closing ]");
        rest_ = lines_[line_];
        is_separated = true;
        continue;
      }
      if (absl::ConsumePrefix(&rest_, ",")) {
        is_separated = true;
        continue;
      }
      if (is_bracketed && absl::ConsumePrefix(&rest_, "]")) {
        if (IsAtEnd()) break;
        is_separated = false;
      }
      if (!is_separated) {
        return Wrong(absl::StrCat(
            ShownRest(),
            " is unexpected after the value; quote the whole value, or start a comment with #"));
      }
      absl::StatusOr<std::string> item =
          BeginsQuote(rest_) ? TakeQuoted() : ReadBare(/*is_in_list=*/true);
      if (!item.ok()) return item.status();
      items.push_back(*std::move(item));
      is_separated = false;
    }
    return absl::StrJoin(items, ",");
  }

  // Taken literally, text that was pasted from a web page could name another directory or cluster.
  [[nodiscard]] absl::Status CheckUnquoted(absl::string_view text) const {
    constexpr absl::string_view kNoBreakSpace = "\xC2\xA0";
    const auto begins = [text](absl::string_view sign) { return absl::StartsWith(text, sign); };
    constexpr absl::string_view kSigns[] = {"“", "”", "„", "‘", "’", kNoBreakSpace, kByteOrderMark};
    if (std::ranges::none_of(kSigns, begins) && !absl::EndsWith(text, kNoBreakSpace) &&
        !absl::EndsWith(text, kByteOrderMark)) {
      return absl::OkStatus();
    }
    return Wrong(
        "this line has a curly quote, a no-break space or a byte order mark; type it again with "
        "plain quotes and spaces");
  }

  absl::StatusOr<std::string> ReadBare(bool is_in_list) {
    const absl::string_view value = TakeBare(is_in_list);
    if (absl::Status status = CheckUnquoted(value); !status.ok()) return status;
    return std::string(value);
  }

  // Consumes an unquoted value. The value ends at a comment that follows whitespace or, inside a
  // list, at the next comma or the closing bracket.
  absl::string_view TakeBare(bool is_in_list) {
    size_t end = 0;
    int depth = 0;  // tracks the brackets of an IPv6 address inside a list
    for (; end < rest_.size(); ++end) {
      const char c = rest_[end];
      if (end > 0 && BeginsComment(c) &&
          absl::ascii_isspace(static_cast<unsigned char>(rest_[end - 1])))
        break;
      if (!is_in_list) continue;
      if (c == '[') ++depth;
      if (c == ',' || (c == ']' && --depth < 0)) break;
    }
    const absl::string_view taken = Trimmed(rest_.substr(0, end));
    rest_.remove_prefix(end);
    return taken;
  }

  // Consumes a quoted string, in which \" stands for a quote.
  absl::StatusOr<std::string> TakeQuoted() {
    const absl::string_view quote = rest_.substr(0, 1);
    rest_.remove_prefix(1);
    size_t end = rest_.find(quote);
    while (end != absl::string_view::npos && end > 0 && rest_[end - 1] == '\\') {
      end = rest_.find(quote, end + 1);
    }
    if (end == absl::string_view::npos) end = rest_.rfind(quote);  // "a\"
    if (end == absl::string_view::npos) return Wrong("the value has no closing quote");
    const absl::string_view inside = rest_.substr(0, end);
    rest_.remove_prefix(end + 1);
    return absl::StrReplaceAll(inside, {{absl::StrCat("\\", quote), quote}});
  }

  const absl::string_view path_;
  const bool is_environment_;
  const std::vector<absl::string_view> lines_;
  size_t line_ = 0;
  size_t begin_ = 0;  // the first line of the current setting, which may span several lines
  absl::string_view rest_;
  absl::string_view comment_;  // see FileSetting::comment
};

absl::StatusOr<std::vector<FileSetting>> ParseSettings(absl::string_view path,
                                                       absl::string_view text,
                                                       bool is_environment) {
  const absl::StatusOr<std::string> plain = Utf8Text(path, text);
  if (!plain.ok()) return plain.status();
  return ConfigReader(path, *plain, is_environment).Read();
}

}  // namespace

absl::StatusOr<std::vector<FileSetting>> ParseConfigText(absl::string_view path,
                                                         absl::string_view text) {
  return ParseSettings(path, text, /*is_environment=*/false);
}

absl::StatusOr<std::vector<FileSetting>> LoadEnvironmentFile(const std::string& path) {
  const absl::StatusOr<std::string> text = ReadSmallFile("environment file", path);
  if (!text.ok()) return text.status();
  return ParseSettings(path, *text, /*is_environment=*/true);
}

absl::StatusOr<std::vector<FileSetting>> LoadConfigFile(const std::string& path) {
  const absl::StatusOr<std::string> text = ReadSmallFile("configuration file", path);
  if (!text.ok()) return text.status();
  return ParseConfigText(path, *text);
}

std::string QuoteSetting(absl::string_view value) {
  const bool is_plain = std::all_of(value.begin(), value.end(), [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           absl::StrContains("-_.:/=,[]+@%~", c);
  });
  if (is_plain && !BeginsList(value)) return std::string(value);
  const bool is_printable = std::none_of(value.begin(), value.end(), [](char c) {
    return absl::ascii_iscntrl(static_cast<unsigned char>(c));
  });
  if (!is_printable) return absl::StrCat("\"", EscapeName(value), "\"");  // display only
  return absl::StrCat("\"", absl::StrReplaceAll(value, {{"\"", "\\\""}}), "\"");
}

}  // namespace lockd
