#include "server/node/trunks/multiplexer.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/reach.h"
#include "protocol/frame.h"

namespace lockd::node {
namespace {

constexpr size_t kPartOverheadBytesMax = 40;
constexpr size_t kBatchBytesMax = Multiplexer::kFrameBytesMax - kFrameHeaderBytes - 16;

absl::Status Violation(RelayId id, absl::string_view what) {
  return absl::InvalidArgumentError(absl::StrCat("channel ", id, " of the trunk ", what));
}

}  // namespace

size_t Multiplexer::Channel::sendable() const {
  return std::min({waiting, kChannelWindowBytes - in_window, kSliceBytesMax});
}

// ---- Sending

void Multiplexer::Send(RelayId id, absl::string_view bytes) {
  const auto found = channels_.find(id);
  if (found == channels_.end() || found->second.is_closing) return;
  Channel& channel = found->second;
  channel.buffer.append(bytes.data(), bytes.size());
  channel.waiting += bytes.size();
  waiting_bytes_ += bytes.size();
  MarkChanged(id, channel);
  if (channel.in_window + channel.waiting > kChannelWindowBytes + waiting_bytes_max_) Drop(id);
  while (waiting_bytes_ > kFullChannelsMax * waiting_bytes_max_) Drop(FullestChannel());
}

size_t Multiplexer::WaitingBytesOf(RelayId id) const {
  const auto found = channels_.find(id);
  return found == channels_.end() ? 0 : found->second.waiting;
}

void Multiplexer::Drop(RelayId id) {
  if (!channels_.at(id).is_closing) dropped_.push_back(id);
  Erase(id);
}

RelayId Multiplexer::FullestChannel() const {
  std::pair<size_t, RelayId> fullest;
  for (const auto& [id, channel] : channels_) fullest = std::max(fullest, {channel.waiting, id});
  return fullest.second;
}

void Multiplexer::Close(RelayId id) {
  const auto found = channels_.find(id);
  if (found == channels_.end()) return;
  Channel& channel = found->second;
  channel.is_closing = true;
  channel.consumed = channel.uncredited;  // The other end may be closing too, and need the credit.
  channel.is_known ? MarkChanged(id, channel) : Erase(id);
}

void Multiplexer::Erase(RelayId id) {
  Channel& channel = channels_.at(id);
  if (channel.is_known) AddPart(id, channel, 0).set_closes(true);
  waiting_bytes_ -= channel.waiting;
  channels_.erase(id);
}

void Multiplexer::MarkChanged(RelayId id, Channel& channel) {
  if (!std::exchange(channel.is_changed, true)) changed_.push_back(id);
}

std::string Multiplexer::Flush() {
  for (const RelayId id : changed_) {
    const auto found = channels_.find(id);
    if (found == channels_.end()) continue;
    Channel& channel = found->second;
    channel.is_changed = false;
    const size_t prompt = channel.is_prompt() ? channel.waiting : 0;
    if (prompt > 0 || channel.consumed >= kCreditBytesMin) AddPart(id, channel, prompt);
    Advance(id, channel);
  }
  changed_.clear();
  SendBulk();
  if (batch_bytes_ > 0 || batch_.bulk_credit() > 0 || batch_.wants_reply() || owes_reply_) {
    EndBatch();
  }
  return std::exchange(frames_, {});
}

void Multiplexer::Advance(RelayId id, Channel& channel) {
  if (channel.is_closing && channel.waiting == 0) {
    Erase(id);
  } else if (channel.sendable() > 0 && !std::exchange(channel.awaits_turn, true)) {
    channel.served = std::max(channel.served, fair_share_ - kChannelWindowBytes);
    turns_.emplace(channel.served, id);
  }
}

void Multiplexer::SendBulk() {
  while (!turns_.empty() && bulk_in_transit_ < kTrunkWindowBytes) {
    const RelayId id = turns_.begin()->second;
    turns_.erase(turns_.begin());
    const auto found = channels_.find(id);
    if (found == channels_.end()) continue;
    Channel& channel = found->second;
    channel.awaits_turn = false;
    const size_t bytes = std::min(channel.sendable(), kTrunkWindowBytes - bulk_in_transit_);
    if (bytes == 0) continue;  // They have left as prompt bytes meanwhile.
    LOCKD_REACH(kTrunkCarriesBulk);
    AddPart(id, channel, bytes).set_is_bulk(true);
    bulk_in_transit_ += bytes;
    // It also advances while only channels that are behind send, or new ones could starve the busy.
    fair_share_ = std::max(channel.served, fair_share_ + bytes / (2 * turns_.size() + 2));
    channel.served += bytes;
    Advance(id, channel);
  }
}

pb::ChannelPart& Multiplexer::AddPart(RelayId id, Channel& channel, size_t bytes) {
  if (batch_bytes_ + kPartOverheadBytesMax + bytes > kBatchBytesMax) EndBatch();
  batch_bytes_ += kPartOverheadBytesMax + bytes;
  pb::ChannelPart& part = *batch_.add_parts();
  part.set_channel(id.value());
  part.set_opens(!std::exchange(channel.is_known, true));
  part.set_credit(channel.consumed);
  channel.uncredited -= std::exchange(channel.consumed, 0);
  std::string& buffer = channel.buffer;
  if (bytes == buffer.size()) {
    part.mutable_data()->swap(buffer);
  } else {
    part.set_data(buffer.data() + buffer.size() - channel.waiting, bytes);
  }
  channel.waiting -= bytes;
  channel.in_window += bytes;
  waiting_bytes_ -= bytes;
  // Copying only after half has been sent keeps the cost linear, and frees an idle channel's memory.
  if (2 * channel.waiting < buffer.size())
    buffer.substr(buffer.size() - channel.waiting).swap(buffer);
  return part;
}

void Multiplexer::EndBatch() {
  AppendFrame(frames_, {.opcode = Opcode::kTrunkBatch}, batch_);
  batch_ = {};  // Clear() would keep the memory of the largest batch.
  batch_bytes_ = 0;
  owes_reply_ = false;
}

// ---- Receiving

absl::StatusOr<std::vector<Multiplexer::Arrival>> Multiplexer::Receive(absl::string_view payload) {
  pb::TrunkBatch batch;
  if (!batch.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) {
    return absl::InvalidArgumentError("a malformed trunk-batch frame");
  }
  if (batch.bulk_credit() > bulk_in_transit_) {
    return absl::InvalidArgumentError("the trunk got credit for bytes that were not sent");
  }
  bulk_in_transit_ -= batch.bulk_credit();
  owes_reply_ |= batch.wants_reply();
  std::vector<Arrival> arrivals;
  arrivals.reserve(static_cast<size_t>(batch.parts_size()));
  for (pb::ChannelPart& part : *batch.mutable_parts()) {
    if (absl::Status status = ReceivePart(part, &arrivals); !status.ok()) return status;
  }
  return arrivals;
}

absl::Status Multiplexer::ReceivePart(pb::ChannelPart& part, std::vector<Arrival>* arrivals) {
  const RelayId id{part.channel()};
  // Bytes for a closed channel have used the trunk's window too.
  if (part.is_bulk()) batch_.set_bulk_credit(batch_.bulk_credit() + part.data().size());
  if (part.opens() && (end_ == End::kDialer || !channels_.emplace(id, Channel{}).second)) {
    return Violation(id, "cannot be opened");
  }
  const auto found = channels_.find(id);
  if (found == channels_.end()) return absl::OkStatus();  // The part has crossed this end's close.
  Channel& channel = found->second;
  channel.is_known |= part.opens();
  if (!channel.is_known) return Violation(id, "is not open");
  if (part.credit() > channel.in_window) return Violation(id, "got too much credit");
  channel.uncredited += part.data().size();
  if (channel.uncredited > kChannelWindowBytes) return Violation(id, "has exceeded its window");
  channel.in_window -= part.credit();
  const bool is_wanted = !channel.is_closing;
  if (!is_wanted) channel.consumed = channel.uncredited;
  if (part.closes()) {
    waiting_bytes_ -= channel.waiting;
    channels_.erase(found);
  } else if (channel.waiting > 0) {
    MarkChanged(id, channel);
  }
  if (is_wanted && (part.opens() || part.closes() || !part.data().empty())) {
    arrivals->push_back({id, part.opens(), std::move(*part.mutable_data()), part.closes()});
  }
  return absl::OkStatus();
}

void Multiplexer::Consume(RelayId id, size_t bytes) {
  const auto found = channels_.find(id);
  if (found == channels_.end() || found->second.is_closing) return;
  found->second.consumed += bytes;
  if (found->second.consumed >= kCreditBytesMin) MarkChanged(id, found->second);
}

}  // namespace lockd::node
