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

// A reader that has attached a session receives its pushes, and a spare further hellos. The replies
// have the same information.
bool IsPush(Opcode opcode) {
  return opcode == Opcode::kAcquireOutcome || opcode == Opcode::kSessionEnded ||
         opcode == Opcode::kHoldMarked || opcode == Opcode::kNotLeader || opcode == Opcode::kHello;
}

absl::Status OlderVersion(const std::string& address) {
  return absl::UnimplementedError(absl::StrCat(
      address,
      ": this node runs an older version of lockd that does not support the request; upgrade it"));
}

}  // namespace

NodeReader::NodeReader(const Loop& loop, NodeReaderOptions options)
    : options_(std::move(options)),
      loop_(loop),
      pool_(options_, options_.seed, actions_, troubles_),
      deadline_(BootClock::now() + options_.timeout),
      news_(loop.strand),
      decoder_(kClientFrameBytesMax) {}

NodeReader::~NodeReader() {
  Close();
}

asio::awaitable<absl::Status> NodeReader::Read(Opcode opcode, const MessageLite& request,
                                               MessageLite* reply) {
  const std::shared_ptr<NodeReader> keep_alive = shared_from_this();
  refusal_ = absl::OkStatus();
  troubles_.Clear();
  timeouts_ = 0;
  is_repeated_ = false;
  retry_after_ = {};
  has_fallen_back_ = false;
  while (!is_cancelled_ && BootClock::now() < deadline_) {
    const Attempt attempt = co_await TryOnce(opcode, request, reply);
    if (attempt == Attempt::kAnswered) {
      pool_.OnServed();
      if (!options_.any_node) loop_.cluster->set_first_endpoint(pool_.found_endpoint());
      if (loop_.tls != nullptr) loop_.tls->OnAccepted(credentials_);
      co_return absl::OkStatus();
    }
    if (attempt == Attempt::kDeniedWithNewCredentials) {
      Close();
      continue;
    }
    if (attempt == Attempt::kFinal || options_.once || is_cancelled_ || IsMisconfigured()) break;
    if (attempt == Attempt::kFailed) {
      is_repeated_ = true;
      SearchAgain(hint_);
      continue;
    }
    if (BootClock::now() + retry_after_ >= deadline_) break;
    news_.expires_after(retry_after_);
    co_await news_.async_wait(as_tuple(use_awaitable));
  }
  Close();
  if (is_cancelled_) co_return absl::CancelledError("the call was cancelled");
  co_return refusal_.ok() ? Unreached() : refusal_;
}

std::chrono::milliseconds NodeReader::attempt_timeout() const {
  if (options_.expects_slow_reply) return options_.timeout;
  return std::chrono::milliseconds(options_.attempt_timeout_ms);
}

void NodeReader::AwaitReply() {
  constexpr std::chrono::milliseconds kPromptTimeout{500};
  constexpr int kDoublingsMax = 6;
  BootClock::duration timeout = attempt_timeout();
  const std::optional<BootClock::duration> handshake = loop_.cluster->handshake();
  // A kept connection may be dead without a sign.
  const bool is_prompt =
      options_.expects_prompt_reply || (connection_ != nullptr && connection_->was_resumed());
  if (is_prompt && handshake.has_value()) {
    const int factor = 1 << std::min(timeouts_, kDoublingsMax);
    timeout = std::min<BootClock::duration>(timeout, kPromptTimeout * factor + *handshake);
  }
  const BootClock::time_point now = BootClock::now();
  ping_at_ = options_.any_node ? BootClock::time_point::max() : now + timeout / 2;
  attempt_deadline_ = std::min(deadline_, now + timeout);
  // A follower may have to dial the leader first.
  if (is_relayed()) attempt_deadline_ += std::min(timeout, deadline_ - attempt_deadline_);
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
  // A node that led at its hello relays once it is replaced.
  return absl::StrCat(address_, " ", hello_.node, " ", options_.any_node ? 0 : term);
}

void NodeReader::Cancel() {
  is_cancelled_ = true;
  Close();
  news_.cancel();
}

void NodeReader::KeepConnection() {
  // The hello of a node without a leader would make the next reader look elsewhere.
  if (options_.kept == nullptr || connection_ == nullptr) return;
  if (hello_.leader.is_zero() || hello_.is_repeated) return;
  options_.kept->Keep(std::exchange(connection_, nullptr), !options_.any_node);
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
    const bool is_connected = co_await Connect();
    if (!is_connected) co_return Attempt::kFinal;
  }
  if (is_relayed()) hint_ = hello_.leader_address;
  const uint32_t request_id = last_request_id_ = NextRequestId(last_request_id_);
  std::string bytes;
  AppendFrame(bytes, {.opcode = opcode, .group = GroupId(0), .request_id = request_id}, request);
  asked_at_ = BootClock::now();
  connection_->Send(bytes);
  AwaitReply();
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
    if (!is_connected) co_return Attempt::kFinal;
  }
  co_return Attempt::kAnswered;
}

NodeReader::Attempt NodeReader::OnError(absl::string_view payload) {
  pb::Error error;
  if (!error.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) {
    Fail("sent an error that cannot be parsed");
    return Attempt::kFailed;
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
      if (options_.any_node) return Attempt::kFailed;
      hint_ = error.leader().client_address();
      if (!hint_.empty()) troubles_.NoteLeaderElsewhere(address_, hint_);
      return Attempt::kFailed;
  }
}

bool NodeReader::FallsBack(absl::string_view denial) {
  if (loop_.tls == nullptr || std::exchange(has_fallen_back_, true)) return false;
  if (loop_.tls->HasNewerToken(credentials_)) return true;
  if (!loop_.tls->IsPrincipalUnproven(credentials_)) return false;
  loop_.tls->OnDenied(credentials_, denial);
  return true;
}

asio::awaitable<bool> NodeReader::Connect() {
  if (!std::exchange(is_searching_, true)) pool_.Start(BootClock::Read());
  pool_.set_cluster_id(cluster_id());
  const BootClock::duration handshake =
      loop_.cluster->handshake().value_or(BootClock::duration::zero());
  pool_.set_round_trip_ns(
      std::min(std::chrono::nanoseconds(handshake).count() / 3, kRoundTripNsMax));
  while (connection_ == nullptr && !is_cancelled_ && !IsMisconfigured()) {
    if (!is_searching_) SearchAgain("");  // The node that was found has closed the connection.
    pool_.OnTime(BootClock::Read());
    if (options_.once && !troubles_.empty() && !pool_.IsAwaitingNode()) break;
    if (BootClock::now() >= deadline_) {
      pool_.NoteSilence();
      break;
    }
    CarryOut();
    const LocalTime wakeup = pool_.NextWakeup();
    news_.expires_at(wakeup == kNeverLocal ? deadline_
                                           : std::min(deadline_, BootClock::ToTimePoint(wakeup)));
    co_await news_.async_wait(as_tuple(use_awaitable));
  }
  co_return connection_ != nullptr;
}

void NodeReader::OnFound(ConnectionPool::Found found) {
  connection_ = dials_.extract(found.link).mapped();
  credentials_ = connection_->credentials();
  address_ = std::move(found.address);
  hello_ = std::move(found.hello);
  decoder_ = std::move(found.decoder);
  is_searching_ = false;
  pool_.Stop();
  const ClusterId cluster = pool_.cluster_id();
  ClusterId& wanted = *options_.cluster_id;
  if (!options_.once) {
    loop_.cluster->OnReply(address_, cluster);
    if (!connection_->was_resumed())
      loop_.cluster->set_handshake(std::chrono::nanoseconds(found.handshake_ns));
    if (wanted.is_zero()) wanted = loop_.cluster->id();
  }
  if (wanted.is_zero()) wanted = cluster;
  // A concurrent call may have selected another cluster since the dial.
  if (!cluster.is_zero() && cluster != wanted) {
    Fail(WrongCluster(cluster, wanted));
    pool_.set_cluster_id(wanted);
    SearchAgain("");
  }
}

void NodeReader::SearchAgain(const std::string& hint) {
  if (options_.kept != nullptr) options_.kept->CloseAll();  // They probably lead to the same node.
  Close();
  is_searching_ = true;
  pool_.Search(BootClock::Read(), {.hint = hint == address_ ? "" : hint});
}

void NodeReader::CarryOut() {
  constexpr std::chrono::minutes kIdleMax{
      1};  // Firewalls forget connections that are idle for long.
  const LinkActions actions = std::exchange(actions_, {});
  for (const LinkId link : actions.close) dials_.extract(link).mapped()->Close();
  for (const Poll& poll : actions.poll) dials_.at(poll.link)->Send(poll.bytes);
  for (const Dial& dial : actions.dial) {
    std::shared_ptr<Connection>& connection = dials_[dial.link];
    if (options_.kept != nullptr) {
      connection = options_.kept->Take(dial.address, !options_.any_node, kIdleMax);
    }
    if (connection != nullptr) {
      connection->Resume(this, dial.link);
    } else {
      connection = std::make_shared<Connection>(loop_, this, dial.link);
      connection->Dial(dial.address);
    }
  }
}

asio::awaitable<bool> NodeReader::Receive(FrameView* frame) {
  for (;;) {
    const FrameDecoder::Result result = decoder_.Next(frame);
    if (result == FrameDecoder::Result::kError) {
      co_return Fail(decoder_.status().message());
    }
    if (result == FrameDecoder::Result::kFrame) {
      if (IsPush(frame->header.opcode)) continue;
      if (frame->header.opcode == Opcode::kPing) {
        if (BootClock::now() - asked_at_ < 2 * attempt_timeout()) AwaitReply();
        continue;
      }
      if (frame->header.opcode != Opcode::kReason) co_return true;
      co_return OnReason(frame->payload);
    }
    if (connection_ == nullptr) co_return false;
    if (BootClock::now() >= attempt_deadline_) {
      ++timeouts_;
      // The call's deadline may cut off the last attempt of a throttled read.
      if (BootClock::now() < deadline_ || retry_after_.count() == 0) refusal_ = absl::OkStatus();
      troubles_.NoteSilence(address_, kSlowNode);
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

bool NodeReader::OnReason(absl::string_view payload) {
  pb::Reason reason;
  if (!reason.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) reason.Clear();
  if (!IsUnknownOpcode(reason)) {
    return Fail(reason.message(), PermanenceOf(reason, /*is_before_hello=*/false));
  }
  Fail("runs an older version of lockd that does not support the request");
  // If a follower does not support the request, the leader still may.
  const bool tries_leader = is_relayed() && !std::exchange(has_tried_leader_, true);
  if (!tries_leader && (!hello_.leader.is_zero() || options_.any_node)) {
    refusal_ = OlderVersion(address_);
  }
  return false;
}

void NodeReader::Close() {
  if (connection_ != nullptr) std::exchange(connection_, nullptr)->Close();
  is_searching_ = false;
  pool_.Stop();
  CarryOut();
}

// ---- The connections

void NodeReader::OnConnected(Connection& connection) {
  connection.Send(pool_.OnConnected(BootClock::Read(), connection.link(),
                                    {.access_token = connection.access_token()}));
}

void NodeReader::OnHandshake(Connection& connection) {
  pool_.OnHandshake(BootClock::Read(), connection.link(), /*has_holds=*/false);
}

void NodeReader::OnBytes(Connection& connection, absl::string_view bytes) {
  news_.cancel();
  if (&connection == connection_.get()) return decoder_.Feed(bytes);
  std::optional<ConnectionPool::Found> found =
      pool_.OnBytes(BootClock::Read(), connection.link(), bytes);
  if (found) OnFound(*std::move(found));
  CarryOut();
}

void NodeReader::OnClosed(Connection& connection) {
  news_.cancel();
  refusal_ = absl::OkStatus();
  if (&connection == connection_.get()) {
    troubles_.Note(address_, connection.failure(), connection.failure_permanence());
    connection_ = nullptr;
    return;
  }
  const LinkId link = connection.link();
  pool_.OnClosed(BootClock::Read(), link, connection.failure(), connection.failure_permanence());
  dials_.erase(link);
}

}  // namespace lockd::client
