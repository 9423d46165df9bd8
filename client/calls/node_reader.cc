#include "client/calls/node_reader.h"

#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/session/replies.h"
#include "client/session/request_encoder.h"
#include "protocol/base/text.h"
#include "protocol/error_causes.h"
#include "protocol/frame.h"
#include "protocol/lock.pb.h"

namespace lockd::client {

namespace asio = boost::asio;
using asio::as_tuple;
using asio::use_awaitable;
using google::protobuf::MessageLite;

constexpr absl::string_view kRateQuotaName = "quota.requests_per_s";

namespace {

// A reader that has attached a session receives these. Its replies have the same information.
bool IsSessionPush(Opcode opcode) {
  return opcode == Opcode::kAcquireOutcome || opcode == Opcode::kSessionEnded ||
         opcode == Opcode::kHoldMarked || opcode == Opcode::kNotLeader;
}

}  // namespace

absl::Status OlderVersion(const std::string& address) {
  return absl::UnimplementedError(absl::StrCat(
      address,
      ": this node runs an older version of lockd that does not support the request; upgrade it"));
}

std::string WrongCluster(ClusterId found, ClusterId wanted) {
  return absl::StrCat("this node belongs to cluster ", found, ", but the client expects ", wanted);
}

NodeReader::NodeReader(const Loop& loop, NodeReaderOptions options)
    : options_(std::move(options)),
      loop_(loop),
      finder_(options_.endpoints, options_.backoff_min.count(), options_.backoff_max.count(),
              options_.seed),
      deadline_(BootClock::now() + options_.timeout),
      news_(loop.strand),
      decoder_(kHelloFrameBytesMax) {
  if (options_.any_node) return;
  finder_.StartAt(loop_.cluster->first_endpoint());
  finder_.set_unreachable(loop_.cluster->unreachable_leader());
}

NodeReader::~NodeReader() {
  Close();
}

asio::awaitable<absl::Status> NodeReader::Read(Opcode opcode, const MessageLite& request,
                                               MessageLite* reply) {
  const std::shared_ptr<NodeReader> keep_alive = shared_from_this();
  refusal_ = absl::OkStatus();
  troubles_.Clear();
  timeouts_ = 0;
  retry_after_ = {};
  has_fallen_back_ = false;
  const std::string unreachable = finder_.unreachable();
  while (!is_cancelled_ && BootClock::now() < deadline_) {
    const Attempt attempt = co_await TryOnce(opcode, request, reply);
    if (attempt == Attempt::kAnswered) {
      finder_.OnAttached();
      if (!options_.any_node) loop_.cluster->set_first_endpoint(finder_.responsive_endpoint());
      if (finder_.unreachable() != unreachable) {
        loop_.cluster->set_unreachable_leader(finder_.unreachable());
      }
      if (loop_.tls != nullptr) loop_.tls->OnAccepted(credentials_);
      co_return absl::OkStatus();
    }
    if (attempt == Attempt::kDeniedWithNewCredentials) {
      Close();
      continue;
    }
    if (attempt == Attempt::kFinal || options_.once || is_cancelled_ || IsMisconfigured()) break;
    const bool is_throttled = attempt == Attempt::kThrottled;
    if (!is_throttled) Close();
    if (attempt == Attempt::kRedirected && finder_.OnHint(hint_)) continue;
    const std::chrono::nanoseconds pause =
        is_throttled ? retry_after_ : std::chrono::nanoseconds(finder_.OnFailureNs());
    if (BootClock::now() + pause >= deadline_) break;
    news_.expires_after(pause);
    co_await news_.async_wait(as_tuple(use_awaitable));
  }
  Close();
  if (is_cancelled_) co_return absl::CancelledError("the call was cancelled");
  co_return refusal_.ok() ? Unreached() : refusal_;
}

void NodeReader::BeginStep() {
  constexpr std::chrono::milliseconds kPromptTimeout{500};
  constexpr std::chrono::milliseconds kLearnedDialTimeout{250};
  constexpr std::chrono::milliseconds kLearnedHelloTimeout{1'000};
  constexpr int kDoublingsMax = 6;
  BootClock::duration timeout = options_.attempt_timeout;
  const std::optional<BootClock::duration> handshake = loop_.cluster->handshake();
  if (options_.expects_prompt_reply && handshake.has_value()) {
    const int factor = 1 << std::min(timeouts_, kDoublingsMax);
    timeout = std::min<BootClock::duration>(timeout, kPromptTimeout * factor + *handshake);
  }
  if (!is_greeted_ && finder_.is_learned()) {
    const std::chrono::milliseconds first =
        is_connected_ ? kLearnedHelloTimeout : kLearnedDialTimeout;
    timeout =
        std::min<BootClock::duration>(timeout, first * (1 << finder_.timeouts()) +
                                                   handshake.value_or(BootClock::duration::zero()));
  }
  const BootClock::time_point now = BootClock::now();
  const bool pings = is_greeted_ && !options_.any_node;
  ping_at_ = pings ? now + timeout / 2 : BootClock::time_point::max();
  attempt_deadline_ = std::min(deadline_, now + timeout);
  // A follower may have to dial the leader first.
  if (is_greeted_ && may_be_relayed_)
    attempt_deadline_ += std::min(timeout, deadline_ - attempt_deadline_);
}

// Without a session the reply is an error, but it shows that the leader is alive.
void NodeReader::SendPing() {
  ping_at_ = BootClock::time_point::max();
  last_request_id_ = NextRequestId(last_request_id_);
  std::string bytes;
  RequestEncoder().Ping(bytes, last_request_id_, SessionId{0}, ConnectionEpoch{0}, 0);
  connection_->Send(bytes);
}

std::string NodeReader::SourceOf(uint64_t term) const {
  return absl::StrCat(address_, " ", node_id_, " ", may_be_relayed_ ? term : 0);
}

void NodeReader::Cancel() {
  is_cancelled_ = true;
  Close();
  news_.cancel();
}

bool NodeReader::IsMisconfigured() const {
  return !loop_.cluster->was_reached() && troubles_.AreAllPermanent(options_.endpoints);
}

absl::Status NodeReader::Unreached() {
  // Of one node, its address comes first: it stands beside others.
  if (options_.once) {
    troubles_.NoteSilence(options_.endpoints.front(), kNoAnswer);
    return absl::UnavailableError(troubles_.ToString());
  }
  if (IsMisconfigured()) return absl::UnavailableError(troubles_.Because(kCannotConnect));
  loop_.cluster->OnUnreachable();
  return absl::UnavailableError(troubles_.Because(
      absl::StrCat(options_.any_node ? "no node answered within " : "no leader was reached within ",
                   FormatDurationMs(options_.timeout.count()))));
}

asio::awaitable<NodeReader::Attempt> NodeReader::TryOnce(Opcode opcode, const MessageLite& request,
                                                         MessageLite* reply) {
  hint_.clear();
  if (connection_ == nullptr) {
    address_ = finder_.Next();
    const bool is_connected = co_await Connect();
    if (!is_connected) co_return hint_.empty() ? Attempt::kFailed : Attempt::kRedirected;
  }
  const uint32_t request_id = last_request_id_ = NextRequestId(last_request_id_);
  std::string bytes;
  AppendFrame(bytes, {.opcode = opcode, .group = GroupId(0), .request_id = request_id}, request);
  asked_at_ = BootClock::now();
  connection_->Send(bytes);
  BeginStep();
  attempt_deadline_ += news_wait_;
  FrameView frame;
  const bool is_received = co_await Receive(&frame);
  deadline_ += std::min<BootClock::duration>(BootClock::now() - asked_at_, news_wait_);
  if (!is_received) co_return refusal_.ok() ? Attempt::kFailed : Attempt::kFinal;
  if (frame.header.opcode != opcode || frame.header.request_id != request_id ||
      (frame.header.flags & kFlagReply) == 0) {
    Fail("sent a reply that matches no request");
    co_return Attempt::kFailed;
  }
  if ((frame.header.flags & kFlagError) != 0) co_return OnError(frame.payload);
  if (!reply->ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size()))) {
    Fail("sent a reply that cannot be parsed");
    co_return Attempt::kFailed;
  }
  // The cluster may have formed since the hello, and only another hello reveals its id.
  if (!options_.once && cluster_id().is_zero()) {
    Close();
    const bool is_connected = co_await Connect();
    if (!is_connected) co_return Attempt::kFailed;
  }
  co_return Attempt::kAnswered;
}

NodeReader::Attempt NodeReader::OnError(absl::string_view payload) {
  pb::Error error;
  if (!error.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) {
    Fail("sent an error that cannot be parsed");
    return Attempt::kFailed;
  }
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
      if (options_.any_node) return Attempt::kFailed;
      hint_ = error.leader().client_address();
      if (hint_.empty()) return Attempt::kFailed;
      troubles_.NoteLeaderElsewhere(address_, hint_);
      return Attempt::kRedirected;
  }
}

bool NodeReader::FallsBack(absl::string_view denial) {
  if (loop_.tls == nullptr || !loop_.tls->IsPrincipalUnproven(credentials_)) return false;
  if (std::exchange(has_fallen_back_, true)) return false;
  loop_.tls->OnDenied(credentials_, denial);
  return true;
}

asio::awaitable<bool> NodeReader::Connect() {
  decoder_ = FrameDecoder(kHelloFrameBytesMax);
  is_connected_ = is_greeted_ = false;
  connection_ = std::make_shared<Connection>(loop_, this);
  const BootClock::time_point dialled_at = BootClock::now();
  BeginStep();
  connection_->Dial(address_);
  FrameView frame;
  const bool is_received = co_await Receive(&frame);
  if (!is_received) co_return false;
  pb::ServerHello hello;
  if (frame.header.opcode != Opcode::kHello ||
      !hello.ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size())) ||
      hello.magic() != kClientMagic) {
    co_return Fail(kNotLockd);
  }
  if (hello.version() < kProtocolVersionMin || hello.version() > kProtocolVersionMax) {
    co_return Fail(OtherVersion(hello.version()));
  }
  const ClusterId found(hello.cluster_id());
  ClusterId& wanted = *options_.cluster_id;
  if (!options_.once) {
    loop_.cluster->OnReply(address_, found);
    loop_.cluster->set_handshake(BootClock::now() - dialled_at);
    if (wanted.is_zero()) wanted = loop_.cluster->id();
  }
  if (wanted.is_zero()) wanted = found;
  if (!found.is_zero() && found != wanted) co_return Fail(WrongCluster(found, wanted));
  is_greeted_ = true;
  is_leader_ = hello.leader().node_id() != 0 && hello.leader().node_id() == hello.node_id();
  decoder_.set_frame_bytes_max(kClientFrameBytesMax);
  may_be_relayed_ = (hello.features() & kClientFeatureRelay) != 0;
  node_id_ = NodeId{hello.node_id()};
  if (options_.any_node || finder_.OnHello(hello) != LeaderFinder::Route::kRedirected)
    co_return true;
  hint_ = hello.leader().client_address();
  troubles_.NoteLeaderElsewhere(address_, hint_);
  co_return false;
}

asio::awaitable<bool> NodeReader::Receive(FrameView* frame) {
  for (;;) {
    const FrameDecoder::Result result = decoder_.Next(frame);
    if (result == FrameDecoder::Result::kError) {
      co_return Fail(is_greeted_ ? decoder_.status().message() : kNotLockd);
    }
    if (result == FrameDecoder::Result::kFrame) {
      if (IsSessionPush(frame->header.opcode)) continue;
      if (frame->header.opcode == Opcode::kPing) {
        if (BootClock::now() - asked_at_ < 2 * options_.attempt_timeout) BeginStep();
        continue;
      }
      if (frame->header.opcode != Opcode::kReason) co_return true;
      co_return OnReason(frame->payload);
    }
    if (connection_ == nullptr) co_return false;
    if (BootClock::now() >= attempt_deadline_) {
      ++timeouts_;
      if (!is_greeted_) finder_.OnDialTimeout();
      if (is_greeted_ && is_leader_ && !options_.any_node) finder_.OnLeaderSilent(node_id_);
      // The call's deadline may cut off the last attempt of a throttled read.
      if (BootClock::now() < deadline_ || retry_after_.count() == 0) refusal_ = absl::OkStatus();
      troubles_.NoteSilence(address_, !is_connected_ ? kNoAnswer
                                      : is_greeted_  ? kSlowNode
                                                     : kSilentProcess);
      co_return false;
    }
    if (BootClock::now() >= ping_at_) {
      SendPing();
      continue;
    }
    news_.expires_at(std::min(attempt_deadline_, ping_at_));
    co_await news_.async_wait(as_tuple(use_awaitable));
  }
}

// Always false, so that a caller can return it.
bool NodeReader::Fail(absl::string_view why, Permanence permanence) {
  refusal_ = absl::OkStatus();
  troubles_.Note(address_, why, permanence);
  return false;
}

// If a follower does not support the request, the leader still may.
bool NodeReader::OnReason(absl::string_view payload) {
  pb::Reason reason;
  if (!reason.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) reason.Clear();
  const bool is_older = is_greeted_ && IsUnknownOpcode(reason);
  if (!is_older) return Fail(reason.message(), PermanenceOf(reason, !is_greeted_));
  Fail("runs an older version of lockd that does not support the request");
  if (is_leader_ || may_be_relayed_ || options_.any_node || options_.once)
    refusal_ = OlderVersion(address_);
  return false;
}

void NodeReader::Close() {
  if (connection_ != nullptr) std::exchange(connection_, nullptr)->Close();
}

// ---- The connection

void NodeReader::OnConnected(Connection& connection) {
  is_connected_ = true;
  credentials_ = connection.credentials();
  BeginStep();
  std::string bytes;
  RequestEncoder().Hello(bytes, options_.greeting, options_.cluster_id->value(),
                         connection.access_token(), finder_.wants_relay());
  connection.Send(bytes);
}

void NodeReader::OnBytes(Connection&, absl::string_view bytes) {
  decoder_.Feed(bytes);
  news_.cancel();
}

void NodeReader::OnClosed(Connection& connection) {
  connection_ = nullptr;
  Fail(connection.failure(), connection.failure_permanence());
  news_.cancel();
}

}  // namespace lockd::client
