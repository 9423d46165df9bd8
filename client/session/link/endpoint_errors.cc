#include "client/session/link/endpoint_errors.h"

#include <algorithm>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "protocol/client_messages.h"

namespace lockd::client {

constexpr char kPermanentPayload[] = "lockd.permanent";

absl::Status MisconfiguredError(absl::string_view message) {
  absl::Status status = absl::UnavailableError(message);
  status.SetPayload(kPermanentPayload, absl::Cord("true"));
  return status;
}

bool IsTransient(const absl::Status& status) {
  return absl::IsUnavailable(status) && !status.GetPayload(kPermanentPayload).has_value();
}

absl::Status WithoutPermanence(absl::Status status) {
  status.ErasePayload(kPermanentPayload);
  return status;
}

std::string OtherVersion(uint32_t protocol_version) {
  return absl::StrCat("supports protocol version ", protocol_version,
                      " only (this client is too old or too new for it)");
}

std::string WrongCluster(ClusterId found, ClusterId wanted) {
  return absl::StrCat("this node belongs to cluster ", found, ", but the client expects ", wanted);
}

Permanence PermanenceOf(const pb::Reason& reason, bool is_before_hello) {
  if (reason.code() == pb::ERROR_CODE_WRONG_CLUSTER) return Permanence::kOtherCluster;
  return is_before_hello && reason.code() == pb::ERROR_CODE_PROTOCOL ? Permanence::kPermanent
                                                                     : Permanence::kTransient;
}

void EndpointErrors::Note(absl::string_view address, absl::string_view what,
                          Permanence permanence) {
  std::erase_if(errors_, [&](const auto& entry) { return entry.address == address; });
  if (errors_.size() == kAddressesMax) errors_.erase(errors_.begin());
  errors_.push_back(
      {std::string(address), std::string(what.substr(0, kReasonBytesMax)), permanence});
}

void EndpointErrors::NoteSilence(absl::string_view address, absl::string_view what) {
  const bool has_spoken = std::any_of(errors_.begin(), errors_.end(),
                                      [&](const auto& other) { return other.address == address; });
  if (!has_spoken) Note(address, what);
}

void EndpointErrors::NoteLeaderElsewhere(absl::string_view address,
                                         absl::string_view leader_address) {
  Note(address, absl::StrCat("redirects to the leader at ", leader_address));
}

bool EndpointErrors::AreAllPermanent(const std::vector<std::string>& addresses,
                                     Permanence kind) const {
  return std::all_of(addresses.begin(), addresses.end(), [&](const std::string& address) {
    return std::any_of(errors_.begin(), errors_.end(), [&](const Entry& entry) {
      return entry.address == address && entry.permanence == kind;
    });
  });
}

std::string EndpointErrors::ToString() const {
  std::string text;
  for (auto entry = errors_.begin(); entry != errors_.end(); ++entry) {
    const auto is_same = [&](const auto& other) { return other.what == entry->what; };
    if (std::any_of(errors_.begin(), entry, is_same)) continue;  // already listed
    absl::StrAppend(&text, text.empty() ? "" : "; ", entry->address);
    for (auto other = entry + 1; other != errors_.end(); ++other) {
      if (is_same(*other)) absl::StrAppend(&text, ", ", other->address);
    }
    absl::StrAppend(&text, entry->what == kUnsupportedNode ? " " : ": ", entry->what);
  }
  return text;
}

std::string EndpointErrors::Because(absl::string_view what) const {
  return absl::StrCat(what, errors_.empty() ? "" : ": ", ToString());
}

}  // namespace lockd::client
