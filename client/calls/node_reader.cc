#include "client/calls/node_reader.h"

#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <functional>
#include <optional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "client/session/replies.h"
#include "protocol/base/text.h"
#include "protocol/client_messages.h"
#include "protocol/error_causes.h"
#include "protocol/frame.h"

namespace lockd::client {

namespace asio = boost::asio;
using asio::as_tuple;
using asio::use_awaitable;
using google::protobuf::MessageLite;

constexpr absl::string_view kRateQuotaName = "quota.requests_per_s";

namespace {

absl::Status OlderVersion(const std::string& address) {
  return absl::UnimplementedError(absl::StrCat(
      address,
      ": this node runs an older version of lockd that does not support the request; upgrade it"));
}

}  // namespace

NodeReader::NodeReader(const Loop& loop, const NodeReaderOptions& options)
    : NodeReader(std::make_shared<NodeLine>(loop, options), options) {
  owns_line_ = true;
}

NodeReader::NodeReader(std::shared_ptr<NodeLine> line, const ReplyTimes& times)
    : line_(std::move(line)),
      times_(times),
      deadline_(BootClock::now() + times.timeout),
      news_(line_->loop().strand) {}

asio::awaitable<absl::Status> NodeReader::Read(Opcode opcode, const MessageLite& request,
                                               MessageLite* reply) {
  const std::shared_ptr<NodeReader> keep_alive = shared_from_this();
  const absl::Cleanup leave = std::bind_front(&NodeLine::Leave, line_.get(), line_->Join(this));
  refusal_ = absl::OkStatus();
  timeouts_ = 0;
  is_repeated_ = false;
  retry_after_ = {};
  has_fallen_back_ = false;
  while (!is_cancelled_ && BootClock::now() < deadline_) {
    const Attempt attempt = co_await TryOnce(opcode, request, reply);
    if (attempt == Attempt::kAnswered) {
      if (generation_ == line_->generation()) line_->OnServed();
      co_return absl::OkStatus();
    }
    if (attempt == Attempt::kDeniedWithNewCredentials) {
      Reject();
      continue;
    }
    if (attempt == Attempt::kFinal || options().once || is_cancelled_ || line_->IsMisconfigured())
      break;
    if (BootClock::now() >= deadline_) break;  // Other readers may still wait on this connection.
    if (attempt == Attempt::kFailed) {
      is_repeated_ = true;
      line_->SearchAgain(generation_, hint_);
      continue;
    }
    if (BootClock::now() + retry_after_ >= deadline_) break;
    news_.expires_after(retry_after_);
    co_await news_.async_wait(as_tuple(use_awaitable));
  }
  CloseOwnLine();
  if (is_cancelled_) co_return absl::CancelledError("the call was cancelled");
  co_return refusal_.ok() ? Unreached() : refusal_;
}

asio::awaitable<absl::Status> NodeReader::Poll(pb::WatchRequest request, pb::WatchReply* reply) {
  const std::shared_ptr<NodeReader> keep_alive = shared_from_this();
  poll_ = &request;
  poll_ends_at_ = BootClock::now() + std::chrono::milliseconds(request.wait_ms());
  const absl::Status status = co_await Read(Opcode::kWatch, request, reply);
  poll_ = nullptr;
  co_return status;
}

std::chrono::milliseconds NodeReader::attempt_timeout() const {
  if (times_.expects_slow_reply) return times_.timeout;
  return std::chrono::milliseconds(options().attempt_timeout_ms);
}

void NodeReader::StartTimeout(BootClock::time_point from) {
  constexpr std::chrono::milliseconds kPromptTimeout{500};
  constexpr int kDoublingsMax = 6;
  BootClock::duration timeout = attempt_timeout();
  const std::optional<BootClock::duration> handshake = line_->loop().cluster->handshake();
  // A kept connection may be dead without a sign.
  if ((times_.expects_prompt_reply || line_->was_resumed()) && handshake.has_value()) {
    const int factor = 1 << std::min(timeouts_, kDoublingsMax);
    timeout = std::min<BootClock::duration>(timeout, kPromptTimeout * factor + *handshake);
  }
  timeout_from_ = from;
  ping_at_ = options().any_node ? BootClock::time_point::max() : from + timeout / 2;
  // A follower may have to dial the leader first.
  attempt_deadline_ = std::min(deadline_ + poll_wait_, from + (is_relayed() ? 2 : 1) * timeout);
}

std::string NodeReader::SourceOf(uint64_t term) const {
  // A node that led at its hello relays once it is replaced.
  return absl::StrCat(address_, " ", hello_.node, " ", options().any_node ? 0 : term);
}

void NodeReader::Cancel() {
  is_cancelled_ = true;
  CloseOwnLine();
  news_.cancel();
}

void NodeReader::CloseOwnLine() {
  if (owns_line_) line_->Close(line_->generation());
}

absl::Status NodeReader::Unreached() {
  EndpointErrors& errors = line_->errors();
  // Of one node, its address comes first: it stands beside others.
  if (options().once) {
    errors.NoteSilence(options().endpoints.front(), kNoAnswer);
    return absl::UnavailableError(errors.ToString());
  }
  if (line_->IsMisconfigured()) return absl::UnavailableError(errors.Because(kCannotConnect));
  line_->loop().cluster->OnUnreachable();
  return absl::UnavailableError(errors.Because(absl::StrCat(
      options().any_node ? "no node answered within " : "no leader was reached within ",
      FormatDurationMs(times_.timeout.count()))));
}

asio::awaitable<NodeReader::Attempt> NodeReader::TryOnce(Opcode opcode, const MessageLite& request,
                                                         MessageLite* reply) {
  bool is_connected = co_await Connect();
  if (!is_connected) co_return Attempt::kFinal;
  hint_ = is_relayed() ? hello_.leader_address : "";
  asked_at_ = BootClock::now();
  poll_wait_ = {};
  if (poll_ != nullptr) {
    poll_wait_ = std::max(std::chrono::ceil<std::chrono::milliseconds>(poll_ends_at_ - asked_at_),
                          poll_wait_);
    poll_->set_wait_ms(static_cast<uint32_t>(poll_wait_.count()));
  }
  frame_.reset();
  StartTimeout(asked_at_ + poll_wait_);
  const absl::Cleanup abandon =
      std::bind_front(&NodeLine::Abandon, line_.get(), line_->Send(this, opcode, request));
  const bool is_received = co_await Receive();
  deadline_ += std::min<BootClock::duration>(BootClock::now() - asked_at_, poll_wait_);
  if (!is_received) co_return Attempt::kFailed;
  const Frame frame = *std::exchange(frame_, std::nullopt);
  if (frame.header.opcode == Opcode::kReason) co_return OnReason(frame.payload);
  if ((frame.header.flags & kFlagError) != 0) co_return OnError(frame.payload);
  if (!reply->ParseFromString(frame.payload)) co_return Fail("sent a reply that cannot be parsed");
  // The cluster may have formed since the hello, and only another hello reveals its id.
  if (!options().once && cluster_id().is_zero()) {
    Reject();
    is_connected = co_await Connect();
    if (!is_connected) co_return Attempt::kFinal;
  }
  co_return Attempt::kAnswered;
}

NodeReader::Attempt NodeReader::OnError(absl::string_view payload) {
  pb::Error error;
  if (!error.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) {
    return Fail("sent an error that cannot be parsed");
  }
  if (is_repeated_ && error.cause() == pb::ERROR_CAUSE_ALREADY_CLOSED) return Attempt::kAnswered;
  Fail(error.message());
  switch (error.code()) {
    case pb::ERROR_CODE_INVALID_ARGUMENT:
      refusal_ = absl::InvalidArgumentError(error.message());
      return Attempt::kFinal;
    case pb::ERROR_CODE_PERMISSION_DENIED:
      refusal_ = absl::PermissionDeniedError(error.message());
      return FallsBack(error.message()) ? Attempt::kDeniedWithNewCredentials : Attempt::kFinal;
    case pb::ERROR_CODE_RESOURCE_EXHAUSTED:
      refusal_ = absl::ResourceExhaustedError(error.message());
      retry_after_ = std::chrono::milliseconds(RetryAfterMs(error.retry_after_ms()));
      if (error.limit_name() == kRateQuotaName) return Attempt::kThrottled;
      return error.limit_name().empty() ? Attempt::kFailed : Attempt::kFinal;
    case pb::ERROR_CODE_SESSION_ENDED:
      refusal_ = absl::NotFoundError(error.message());
      return Attempt::kFinal;
    case pb::ERROR_CODE_WRONG_SECRET:
      refusal_ = absl::UnauthenticatedError(error.message());
      return Attempt::kFinal;
    case pb::ERROR_CODE_NOT_ATTACHED:
    case pb::ERROR_CODE_STALE_EPOCH:
      refusal_ = absl::AbortedError(error.message());
      return Attempt::kFinal;
    default:
      if (options().any_node) return Attempt::kFailed;
      hint_ = error.leader().client_address();
      if (!hint_.empty()) line_->errors().NoteLeaderElsewhere(address_, hint_);
      return Attempt::kFailed;
  }
}

bool NodeReader::FallsBack(absl::string_view denial) {
  const std::shared_ptr<ClientTls>& tls = line_->loop().tls;
  if (tls == nullptr || std::exchange(has_fallen_back_, true)) return false;
  if (tls->HasNewerToken(credentials_)) return true;
  // A shared connection may be older than this reader's certificate.
  DialCredentials now{.address = address_};
  if (!owns_line_ && tls->Choose(&now).ok() && now.used != credentials_.used) return true;
  if (!tls->IsPrincipalUnproven(credentials_)) return false;
  tls->OnDenied(credentials_, denial);
  return true;
}

asio::awaitable<bool> NodeReader::Connect() {
  while (!line_->is_connected()) {
    if (is_cancelled_ || line_->IsMisconfigured()) co_return false;
    const BootClock::time_point wakeup = line_->Search();
    if (options().once && !line_->errors().empty() && !line_->IsAwaitingNode()) co_return false;
    if (BootClock::now() >= deadline_) {
      line_->NoteSilence();
      co_return false;
    }
    news_.expires_at(std::min(deadline_, wakeup));
    co_await news_.async_wait(as_tuple(use_awaitable));
  }
  generation_ = line_->generation();
  address_ = line_->address();
  hello_ = line_->hello();
  credentials_ = line_->credentials();
  co_return !is_cancelled_;
}

asio::awaitable<bool> NodeReader::Receive() {
  while (!frame_.has_value()) {
    if (is_cancelled_ || !line_->is_connected() || line_->generation() != generation_)
      co_return false;
    // The reply to a ping, or to another reader, shows that the node is only busy.
    const BootClock::time_point heard_at = line_->heard_at();
    if (heard_at > timeout_from_ && heard_at - asked_at_ - poll_wait_ < 2 * attempt_timeout())
      StartTimeout(heard_at);
    if (BootClock::now() >= attempt_deadline_) {
      ++timeouts_;
      // The call's deadline may cut off the last attempt of a throttled read.
      if (BootClock::now() < deadline_ || retry_after_.count() == 0) refusal_ = absl::OkStatus();
      line_->errors().NoteSilence(address_, kSlowNode);
      co_return false;
    }
    if (BootClock::now() >= ping_at_) {
      ping_at_ = BootClock::time_point::max();
      line_->SendPing();
    }
    news_.expires_at(std::min(attempt_deadline_, ping_at_));
    co_await news_.async_wait(as_tuple(use_awaitable));
  }
  co_return true;
}

NodeReader::Attempt NodeReader::Fail(absl::string_view why, Permanence permanence) {
  refusal_ = absl::OkStatus();
  line_->errors().Note(address_, why, permanence);
  return Attempt::kFailed;
}

NodeReader::Attempt NodeReader::OnReason(absl::string_view payload) {
  pb::Reason reason;
  if (!reason.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) reason.Clear();
  if (!IsUnknownOpcode(reason)) {
    return Fail(reason.message(), PermanenceOf(reason, /*is_before_hello=*/false));
  }
  Fail("runs an older version of lockd that does not support the request");
  // If a follower does not support the request, the leader still may.
  const bool tries_leader = is_relayed() && !std::exchange(has_tried_leader_, true);
  if (tries_leader || (hello_.leader.is_zero() && !options().any_node)) return Attempt::kFailed;
  refusal_ = OlderVersion(address_);
  return Attempt::kFinal;
}

void NodeReader::OnFrame(const FrameView& frame) {
  frame_ = {frame.header, std::string(frame.payload)};
  news_.cancel();
}

void NodeReader::OnChange(bool has_failed) {
  if (has_failed) refusal_ = absl::OkStatus();
  news_.cancel();
}

}  // namespace lockd::client
