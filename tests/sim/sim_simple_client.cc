#include "tests/sim/sim_simple_client.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/frame.h"
#include "protocol/opcode.h"

namespace lockd::sim {
namespace {

constexpr Time kRetryPause = 100 * kMillis;
constexpr uint64_t kApartFromOthers = 0x6f6e652061736b73ULL;

template <typename Message>
Message Understand(const FrameView& frame) {
  Message message;
  LOCKD_CHECK(message.ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size())),
              "a simple client is sent what it cannot read, as ", OpcodeName(frame.header.opcode));
  return message;
}

client::AcquireStatus StatusOf(pb::AcquireResult result) {
  switch (result) {
    case pb::ACQUIRE_RESULT_GRANTED:
      return client::AcquireStatus::kGranted;
    case pb::ACQUIRE_RESULT_BUSY:
      return client::AcquireStatus::kBusy;
    case pb::ACQUIRE_RESULT_TIMED_OUT:
      return client::AcquireStatus::kTimedOut;
    case pb::ACQUIRE_RESULT_LIMIT:
      return client::AcquireStatus::kLimit;
    default:
      LOCKD_UNREACHABLE("OutcomesOnly: a simple client's acquire is answered with ",
                        static_cast<int>(result));
  }
}

}  // namespace

SimSimpleClient::SimSimpleClient(Scheduler* scheduler, SimNetwork* network, FaultBook* faults,
                                 Options options)
    : scheduler_(scheduler),
      network_(network),
      options_(std::move(options)),
      random_(options_.seed),
      clock_(scheduler, &random_, faults->Strikes(Fault::kClockOffset),
             faults->Strikes(Fault::kClockDrift) ? options_.swarm.clock_rate_ppm_max : 0) {
  network_->AddHost(options_.host, this);
}

void SimSimpleClient::Trace(const std::string& text) const {
  if (options_.trace) options_.trace(absl::StrCat("simple client ", options_.host, " ", text));
}

std::string SimSimpleClient::Describe() const {
  return absl::StrCat("simple client ", options_.host, is_up_ ? "" : " is down", " session ",
                      session_, " step ", static_cast<int>(step_), " ", lock_, " request ",
                      sequence_, is_attached_ ? " attached" : "", " at node ", node_);
}

Time SimSimpleClient::DrawUpTo(Time longest) {
  return static_cast<Time>(random_.Between(1, static_cast<uint64_t>(longest)));
}

void SimSimpleClient::InSession(Time delay, std::function<void()> action) {
  scheduler_->After(delay, [this, session = sessions_, action = std::move(action)] {
    if (session == sessions_) action();
  });
}

void SimSimpleClient::OnConnection(Time delay, std::function<void()> action) {
  scheduler_->After(delay, [this, link = link_, action = std::move(action)] {
    if (link == link_) action();
  });
}

// ---- Life and sessions

void SimSimpleClient::Start() {
  network_->SetUp(options_.host, true);
  is_up_ = true;
  node_ = random_.Below(options_.nodes);
  OpenSession(options_.swarm.simple_confirm_ms);
}

void SimSimpleClient::Crash() {
  if (!is_up_) return;
  Trace("crashes");
  options_.listener->OnSessionGivenUp(session_);
  is_up_ = false;
  ++sessions_;
  session_ = SessionId(0);
  link_ = LinkId(0);
  step_ = Step::kThinking;
  network_->SetUp(options_.host, false);
}

void SimSimpleClient::OpenSession(int64_t confirm_ms) {
  confirm_ms_ = confirm_ms;
  ++sessions_;
  nonce_.clear();
  AppendLittle(nonce_, random_.Next());
  AppendLittle(nonce_, random_.Next());
  session_ = SessionId(0);
  cluster_ = 0;
  sequence_ = 0;
  opens_ = 0;
  is_cold_ = false;
  step_ = Step::kThinking;
  Connect();
}

bool SimSimpleClient::BelievesInSession() const {
  return !session_.is_zero() && step_ != Step::kClosing && clock_.Now() < safe_until_;
}

std::vector<FencingToken> SimSimpleClient::BelievedHolds(const std::string& lock) const {
  if (step_ != Step::kHolding || lock != lock_ || !BelievesInSession()) return {};
  return {token_};
}

void SimSimpleClient::OnRenewed(const SentRequest& sent_request) {
  const int64_t ttl_ms = sent_request.ttl_ms;
  safe_until_ = std::max(safe_until_, sent_request.local + ttl_ms * kNanosPerMilli);
  options_.listener->OnLease(session_, sent_request.at, ttl_ms);
}

void SimSimpleClient::LoseSession(const std::string& why) {
  Trace(absl::StrCat("has lost session ", session_, ": ", why));
  if (step_ == Step::kAcquiring) {
    options_.listener->OnAcquireEnded(*this, lock_, client::OperationId(sequence_),
                                      client::AcquireStatus::kSessionLost, FencingToken(0));
  } else if (step_ == Step::kHolding) {
    ++counts_.losses;
    options_.listener->OnHoldLost(*this, lock_, token_);
  } else if (step_ == Step::kReleasing) {
    options_.listener->OnReleaseEnded(*this, lock_, token_, client::ReleaseStatus::kSessionLost);
  }
  options_.listener->OnSessionGivenUp(session_);
  EndSession();
}

void SimSimpleClient::EndSession() {
  Disconnect();
  if (is_finishing_) {
    is_finished_ = true;
    ++sessions_;
    session_ = SessionId(0);
  } else {
    OpenSession(options_.swarm.simple_confirm_ms);
  }
}

// ---- Connections

void SimSimpleClient::Connect() {
  Disconnect();
  if (!session_.is_zero() && clock_.Now() >= safe_until_) {
    LoseSession("no node has answered in time");
    return;
  }
  node_ = node_ % options_.nodes + 1;
  link_ = network_->Dial(options_.host, HostId(node_), false, ReplyTimeout());
}

void SimSimpleClient::Disconnect() {
  if (!link_.is_zero()) network_->Close(link_, options_.host);
  link_ = LinkId(0);
  is_attached_ = false;
  decoder_ = FrameDecoder(kClientFrameBytesMax);
  next_request_id_ = 0;
  sent_requests_.clear();
}

void SimSimpleClient::Retry(const std::string& why) {
  Trace(absl::StrCat("leaves node ", node_, ": ", why));
  Disconnect();
  InSession(kRetryPause, [this] { Connect(); });
}

void SimSimpleClient::Ask(Opcode opcode, const google::protobuf::MessageLite& request,
                          bool may_wait) {
  const uint32_t id = next_request_id_++;
  sent_requests_[id] = {.opcode = opcode,
                        .at = scheduler_->now(),
                        .local = clock_.Now(),
                        .ttl_ms = confirm_ms_ != 0 ? confirm_ms_ : options_.swarm.simple_ttl_ms};
  std::string bytes;
  AppendFrame(bytes, {.opcode = opcode, .flags = 0, .group = {}, .request_id = id}, request);
  network_->Send(link_, options_.host, std::move(bytes));
  if (may_wait) return;
  OnConnection(ReplyTimeout(), [this, id] {
    if (sent_requests_.contains(id)) Retry("it owes an answer");
  });
}

void SimSimpleClient::OnDialed(LinkId link) {
  if (link != link_) return;
  pb::ClientHello hello;
  hello.set_magic(kClientMagic);
  hello.set_version_min(kProtocolVersionMin);
  hello.set_version_max(kProtocolVersionMax);
  hello.set_features(kClientFeatureSimple);
  // Without a session, accept any cluster, because the previous one may have been lost.
  hello.set_cluster_id(session_.is_zero() ? 0 : cluster_);
  hello.set_client_name("simple");
  Ask(Opcode::kHello, hello);
}

void SimSimpleClient::OnDialFailed(LinkId link, bool /*refused*/) {
  OnLinkClosed(link);
}

void SimSimpleClient::OnAccepted(LinkId /*link*/, bool /*is_peer_port*/) {
  LOCKD_UNREACHABLE("nobody dials a simple client");
}

void SimSimpleClient::OnLinkClosed(LinkId link) {
  if (link == link_) Retry("the connection is gone");
}

void SimSimpleClient::OnBytes(LinkId link, std::string bytes) {
  if (link != link_) return;
  decoder_.Feed(bytes);
  FrameView frame;
  while (link == link_) {
    const FrameDecoder::Result result = decoder_.Next(&frame);
    if (result == FrameDecoder::Result::kNeedMore) return;
    if (result == FrameDecoder::Result::kFrame) {
      OnFrame(frame);
    } else {
      Retry("it sends garbage");
    }
  }
}

void SimSimpleClient::OnFrame(const FrameView& frame) {
  if (frame.header.opcode == Opcode::kReason) {
    const auto reason = Understand<pb::Reason>(frame);
    LOCKD_CHECK(
        reason.code() != pb::ERROR_CODE_PROTOCOL || options_.swarm.has(Fault::kBytesCorrupted),
        "RequestsAreLawful: simple client ", options_.host, ": ", reason.message());
    Retry(reason.message());
    return;
  }
  const auto found = sent_requests_.find(frame.header.request_id);
  LOCKD_CHECK(found != sent_requests_.end() && found->second.opcode == frame.header.opcode &&
                  (frame.header.flags & kFlagReply) != 0,
              "AnswersOnly: simple client ", options_.host, " has not asked for this ",
              OpcodeName(frame.header.opcode));
  const SentRequest sent_request = found->second;
  sent_requests_.erase(found);
  if ((frame.header.flags & kFlagError) != 0) {
    OnError(Understand<pb::Error>(frame));
  } else {
    OnReply(sent_request, frame);
  }
}

void SimSimpleClient::OnError(const pb::Error& error) {
  LOCKD_CHECK(error.code() != pb::ERROR_CODE_INVALID_ARGUMENT &&
                  error.code() != pb::ERROR_CODE_BAD_SEQUENCE,
              "RequestsAreLawful: simple client ", options_.host, ": ", error.message());
  if (error.code() != pb::ERROR_CODE_SESSION_ENDED) {
    Retry(error.message());
  } else if (step_ == Step::kClosing) {
    EndSession();  // the first close took effect
  } else {
    LoseSession(error.message());
  }
}

void SimSimpleClient::OnReply(const SentRequest& sent_request, const FrameView& frame) {
  switch (sent_request.opcode) {
    case Opcode::kHello:
      OnHello(Understand<pb::ServerHello>(frame));
      break;
    case Opcode::kOpenSession:
      OnOpened(sent_request, Understand<pb::OpenSessionReply>(frame));
      break;
    case Opcode::kAttachSession:
      OnRenewed(sent_request);
      OnAttached();
      break;
    case Opcode::kKeepAlive:
      OnRenewed(sent_request);
      break;
    case Opcode::kAcquire:
      OnAcquired(Understand<pb::AcquireReply>(frame));
      break;
    case Opcode::kRelease:
      OnReleased(Understand<pb::ReleaseReply>(frame));
      break;
    default:
      OnClosed(Understand<pb::CloseSessionReply>(frame));
  }
}

void SimSimpleClient::OnHello(const pb::ServerHello& hello) {
  if (hello.features() != kClientFeatureSimple || hello.cluster_id() == 0) {
    Retry("it belongs to no cluster yet");
    return;
  }
  if (is_cold_ && hello.cluster_id() != cluster_) return LoseSession("its cluster was replaced");
  cluster_ = hello.cluster_id();
  open_index_ = hello.open_index();
  if (session_.is_zero()) {
    SendOpen();
  } else {
    pb::AttachSessionRequest request;
    request.set_session_id(session_.value());
    request.set_nonce(nonce_);
    request.set_skips_confirmation(confirm_ms_ != 0);
    Ask(Opcode::kAttachSession, request);
  }
}

void SimSimpleClient::SendOpen() {
  pb::OpenSessionRequest request;
  request.set_nonce(nonce_);
  request.set_ttl_ms(options_.swarm.simple_ttl_ms);
  request.set_confirm_within_ms(confirm_ms_);
  request.set_owner_id(absl::StrCat("simple-", options_.host));
  request.set_follows_unanswered(is_cold_);
  if (opens_++ == 0 && open_index_ != 0 && !is_finishing_ && random_.Chance(19, 20) &&
      ChooseAcquire()) {
    is_cold_ = true;
    request.set_open_index(open_index_);
    *request.mutable_acquire() = AcquireRequest();
  }
  Ask(Opcode::kOpenSession, request);
}

void SimSimpleClient::OnOpened(const SentRequest& sent_request, const pb::OpenSessionReply& reply) {
  session_ = SessionId(reply.session_id());
  if (session_.is_zero() && !reply.has_acquire()) return SendOpen();  // It was outdated.
  if (session_.is_zero()) {
    OnAcquired(reply.acquire());
    return Disconnect();
  }
  safe_until_ = LocalTime(0);
  Trace(absl::StrCat("has session ", session_, " at node ", node_));
  OnRenewed(sent_request);
  if (reply.acquire().result() == pb::ACQUIRE_RESULT_GRANTED) {
    is_attached_ = true;
    KeepAliveSoon();
    return OnAcquired(reply.acquire());
  }
  if (is_cold_ && !reply.has_acquire() && !reply.found()) {
    // The first open may have got the lock in a session that has expired since.
    const client::OperationId acquire(sequence_);
    options_.listener->OnAcquireEnded(*this, lock_, acquire, client::AcquireStatus::kSessionLost,
                                      FencingToken(0));
    options_.listener->OnAcquireCalled(*this, lock_, acquire);
  }
  OnAttached();
  if (!is_cold_) Think();
}

void SimSimpleClient::OnAttached() {
  is_attached_ = true;
  KeepAliveSoon();
  SendRequest();
}

void SimSimpleClient::KeepAliveSoon() {
  OnConnection(ReplyTimeout() + DrawUpTo(ReplyTimeout()), [this] {
    pb::KeepAliveRequest request;
    request.set_session_id(session_.value());
    Ask(Opcode::kKeepAlive, request);
    KeepAliveSoon();
  });
}

// ---- The program

pb::Mutation SimSimpleClient::NewMutation() const {
  pb::Mutation mutation;
  mutation.set_session_id(session_.value());
  mutation.set_sequence(sequence_);
  mutation.set_acknowledged_through(sequence_ - 1);
  return mutation;
}

pb::AcquireRequest SimSimpleClient::AcquireRequest() const {
  pb::AcquireRequest request;
  request.set_name(lock_);
  request.set_mode(pb::LOCK_MODE_EXCLUSIVE);
  request.set_wait_ms(wait_ms_);
  return request;
}

void SimSimpleClient::SendRequest() {
  if (!is_attached_) return;
  if (step_ == Step::kAcquiring) {
    pb::AcquireRequest request = AcquireRequest();
    *request.mutable_mutation() = NewMutation();
    Ask(Opcode::kAcquire, request, /*may_wait=*/wait_ms_ != 0);
  } else if (step_ == Step::kReleasing && !is_cold_) {
    pb::ReleaseRequest request;
    *request.mutable_mutation() = NewMutation();
    request.set_name(lock_);
    request.set_token(token_.value());
    Ask(Opcode::kRelease, request);
  } else if (step_ == Step::kReleasing || step_ == Step::kClosing) {
    pb::CloseSessionRequest request;
    request.set_session_id(session_.value());
    if (is_cold_) request.set_nonce(nonce_);
    request.set_is_cut_off(!options_.swarm.begins_as_version_before() && session_.value() % 4 == 0);
    Ask(Opcode::kCloseSession, request);
  }
}

void SimSimpleClient::Think() {
  step_ = Step::kThinking;
  InSession(DrawUpTo(2 * options_.swarm.think_mean), [this] { BeginAcquire(); });
}

void SimSimpleClient::BeginAcquire() {
  if (session_.is_zero()) return EndSession();  // The refusal of a cold acquire has left none.
  if (is_finishing_ || is_cold_ || random_.Chance(1, 20)) {
    step_ = Step::kClosing;
    options_.listener->OnSessionGivenUp(session_);
    SendRequest();
  } else if (ChooseAcquire()) {
    SendRequest();
  } else {
    Think();
  }
}

bool SimSimpleClient::ChooseAcquire() {
  lock_ = absl::StrCat("lock-", random_.Below(options_.swarm.locks));
  wait_ms_ = -1;
  if (random_.Chance(1, 4)) wait_ms_ = 0;
  if (random_.Chance(1, 3)) wait_ms_ = static_cast<int64_t>(random_.Between(1, 2'000));
  if (options_.omitted_operations.Contains((*options_.operations)++)) return false;
  ++counts_.acquires;
  ++sequence_;
  step_ = Step::kAcquiring;
  Trace(absl::StrCat("acquires ", lock_, " as ", sequence_, " wait ", wait_ms_));
  options_.listener->OnAcquireCalled(*this, lock_, client::OperationId(sequence_));
  return true;
}

void SimSimpleClient::OnAcquired(const pb::AcquireReply& reply) {
  const client::AcquireStatus status = StatusOf(reply.result());
  token_ = FencingToken(reply.grant().token());
  Trace(absl::StrCat("acquire ", sequence_, " of ", lock_, ": ", ToString(status), " token ",
                     token_));
  options_.listener->OnAcquireEnded(*this, lock_, client::OperationId(sequence_), status, token_);
  if (status != client::AcquireStatus::kGranted) {
    Think();
    return;
  }
  ++counts_.grants;
  step_ = Step::kHolding;
  seen_.reset();
  if (BelievesInSession()) options_.listener->OnHoldBelieved(*this, lock_, token_);
  Work();
  if (std::exchange(confirm_ms_, 0) != 0) Connect();  // confirms at another node, as a lease may
}

void SimSimpleClient::Work() {
  InSession(DrawUpTo(options_.swarm.hold_mean), [this] {
    if (!BelievesInSession()) {
      LoseSession("its time is over");
      return;
    }
    options_.listener->OnHoldBelieved(*this, lock_, token_);
    if (!seen_.has_value()) {
      seen_ = options_.listener->Read(lock_, token_, true);
    } else if (options_.listener->Write(lock_, token_, *seen_, true)) {
      ++*seen_;
    }
    if (random_.Chance(1, 2)) {
      Work();
      return;
    }
    ++counts_.releases;
    ++sequence_;
    step_ = Step::kReleasing;
    Trace(absl::StrCat("releases ", lock_, " token ", token_));
    options_.listener->OnReleaseCalled(*this, lock_, token_);
    SendRequest();
  });
}

void SimSimpleClient::OnReleased(const pb::ReleaseReply& reply) {
  const bool is_released = reply.result() == pb::RELEASE_RESULT_RELEASED;
  if (!is_released) options_.listener->OnReleaseDenied(*this, lock_, token_);
  options_.listener->OnReleaseEnded(
      *this, lock_, token_,
      is_released ? client::ReleaseStatus::kReleased : client::ReleaseStatus::kNotHeld);
  Think();
}

void SimSimpleClient::OnClosed(const pb::CloseSessionReply& reply) {
  if (step_ == Step::kReleasing) {
    // Ending the session spends a clean-up budget of one unit, so a later entry frees the lock.
    const client::ReleaseStatus closed = options_.swarm.cleanup_holds_max > 1
                                             ? client::ReleaseStatus::kReleased
                                             : client::ReleaseStatus::kUnavailable;
    options_.listener->OnReleaseEnded(*this, lock_, token_,
                                      reply.was_lost() ? client::ReleaseStatus::kNotHeld : closed);
    options_.listener->OnSessionGivenUp(session_);
  }
  EndSession();
}

std::vector<std::unique_ptr<SimSimpleClient>> MakeSimpleClients(
    Scheduler* scheduler, SimNetwork* network, FaultBook* faults, uint64_t run_seed,
    const SimSimpleClient::Options& common) {
  Random random(run_seed ^ kApartFromOthers);
  std::vector<std::unique_ptr<SimSimpleClient>> clients;
  clients.reserve(common.swarm.simple_clients);
  for (uint64_t i = 0; i < common.swarm.simple_clients; ++i) {
    SimSimpleClient::Options options = common;
    options.host = HostId(common.host.value() + i);
    options.seed = random.Next();
    clients.push_back(
        std::make_unique<SimSimpleClient>(scheduler, network, faults, std::move(options)));
  }
  return clients;
}

}  // namespace lockd::sim
