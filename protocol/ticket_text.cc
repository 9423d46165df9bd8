#include "protocol/ticket_text.h"

#include <algorithm>
#include <cstdint>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/bytes.h"
#include "protocol/base/crc32c.h"
#include "protocol/base/ids.h"
#include "protocol/limits.h"

namespace lockd {
namespace {

constexpr absl::string_view kTicketPrefix = "lockd1.";

using AcquireIds = google::protobuf::RepeatedField<uint64_t>;

// A ticket is untrusted input, so its fields are validated even if the checksum matches.
bool IsSane(const client::pb::SessionTicket& ticket) {
  const auto is_id = [](uint64_t value) { return value != 0 && value <= kIdMax; };
  const auto was_used = [&](uint64_t acquire) {
    return acquire != 0 && acquire <= ticket.sequence();
  };
  const auto were_used = [&](const AcquireIds& acquires) {
    return std::all_of(acquires.begin(), acquires.end(), was_used);
  };
  const bool has_sane_holds = std::all_of(
      ticket.holds().begin(), ticket.holds().end(), [&](const client::pb::TicketHold& hold) {
        return was_used(hold.request().mutation().sequence()) && is_id(hold.grant().token());
      });
  return has_sane_holds && were_used(ticket.released_acquire_ids()) &&
         were_used(ticket.ending_acquire_ids()) && is_id(ticket.session_id()) &&
         ticket.nonce().size() == kNonceBytes && ticket.ttl_ms() > 0 &&
         ticket.ttl_ms() <= kDurationMsMax && ticket.grace_ms() >= 0 &&
         ticket.grace_ms() <= kDurationMsMax && ticket.sequence() <= kIdMax;
}

}  // namespace

std::string TicketText(const client::pb::SessionTicket& ticket) {
  const std::string content = ticket.SerializeAsString();
  std::string bytes;
  AppendLittle(bytes, Crc32c(content));
  bytes += content;
  return absl::StrCat(kTicketPrefix, absl::WebSafeBase64Escape(bytes));
}

bool ReadTicketText(absl::string_view text, client::pb::SessionTicket* ticket) {
  std::string bytes;
  if (!absl::StartsWith(text, kTicketPrefix) ||
      !absl::WebSafeBase64Unescape(text.substr(kTicketPrefix.size()), &bytes)) {
    return false;
  }
  ByteReader reader(bytes);
  const uint32_t checksum = reader.U32();
  if (!reader.ok()) return false;
  const absl::string_view content = absl::string_view(bytes).substr(sizeof(checksum));
  return Crc32c(content) == checksum &&
         ticket->ParseFromArray(content.data(), static_cast<int>(content.size())) &&
         IsSane(*ticket);
}

}  // namespace lockd
