#include "client/session/link/troubles.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace lockd::client {

std::string OtherVersion(uint32_t protocol_version) {
  return absl::StrCat("speaks protocol version ", protocol_version,
                      " only (this client is too old, or too new)");
}

void Troubles::Note(absl::string_view address, absl::string_view what) {
  std::erase_if(troubles_, [&](const auto& trouble) { return trouble.first == address; });
  if (troubles_.size() == kAddressesMax) troubles_.erase(troubles_.begin());
  troubles_.emplace_back(std::string(address), std::string(what.substr(0, kReasonBytesMax)));
}

void Troubles::NoteSilence(absl::string_view address, absl::string_view what) {
  const bool has_spoken = std::any_of(troubles_.begin(), troubles_.end(),
                                      [&](const auto& other) { return other.first == address; });
  if (!has_spoken) Note(address, what);
}

void Troubles::NoteLeaderElsewhere(absl::string_view address, absl::string_view leader_address) {
  Note(address, absl::StrCat("says that the leader is at ", leader_address));
}

std::string Troubles::ToString() const {
  std::string text;
  for (auto trouble = troubles_.begin(); trouble != troubles_.end(); ++trouble) {
    const auto is_same = [&](const auto& other) { return other.second == trouble->second; };
    if (std::any_of(troubles_.begin(), trouble, is_same)) continue;  // stands there already
    absl::StrAppend(&text, text.empty() ? "" : "; ", trouble->first);
    for (auto other = trouble + 1; other != troubles_.end(); ++other) {
      if (is_same(*other)) absl::StrAppend(&text, ", ", other->first);
    }
    absl::StrAppend(&text, ": ", trouble->second);
  }
  return text;
}

std::string Troubles::Because(absl::string_view what) const {
  return absl::StrCat(what, troubles_.empty() ? "" : ": ", ToString());
}

}  // namespace lockd::client
