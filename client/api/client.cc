#include <lockd/client.h>

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/calls/call.h"
#include "client/calls/client_shared.h"
#include "client/calls/lock_wait.h"
#include "client/calls/lost_sessions.h"
#include "client/calls/session_source.h"
#include "client/driver/session_core.h"
#include "client/driver/session_registry.h"
#include "client/net/boot_timer.h"
#include "client/net/client_tls.h"
#include "client/net/environment.h"
#include "client/session/link/endpoint_errors.h"
#include "protocol/base/check.h"
#include "protocol/base/endpoints.h"
#include "protocol/base/system.h"
#include "protocol/client_messages.h"
#include "protocol/limits.h"
#include "protocol/ticket_text.h"

namespace lockd {

namespace asio = boost::asio;
using internal::ClientShared;
using internal::Completion;
using internal::OnLoop;

namespace {

constexpr std::chrono::milliseconds kOff{0};

uint64_t RandomSeed() {
  if (client::Environment* world = client::Environment::Get(); world != nullptr) {
    return world->DrawSeed();
  }
  return sys::RandomNumber();
}

absl::Status CheckClientOptions(const ClientOptions& options) {
  if (options.client_name.size() > kClientNameBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("client_name must have at most ", kClientNameBytesMax, " bytes"));
  }
  if (options.trace_id.size() > kTraceIdBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("trace_id must have at most ", kTraceIdBytesMax, " bytes"));
  }
  if (options.connect_timeout.value_or(kDefaultTimeout).count() <= 0) {
    return absl::InvalidArgumentError("connect_timeout must be positive");
  }
  if (options.backoff_min.count() <= 0 || options.backoff_max < options.backoff_min) {
    return absl::InvalidArgumentError("backoff_min must be positive and at most backoff_max");
  }
  return absl::OkStatus();
}

// The cluster has bounds of its own, and says so; these are only what cannot be sent.
absl::Status CheckSessionOptions(const SessionOptions& options) {
  if (options.ttl.value_or(kDefaultTtl).count() <= 0 ||
      options.operation_timeout.value_or(kDefaultTimeout).count() <= 0) {
    return absl::InvalidArgumentError("ttl and operation_timeout must be positive");
  }
  if (options.grace.value_or(kOff).count() < 0) {
    return absl::InvalidArgumentError("grace must not be negative");
  }
  if (options.owner_id.size() > kOwnerIdBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("owner_id must have at most ", kOwnerIdBytesMax, " bytes"));
  }
  return absl::OkStatus();
}

client::SessionConfig MakeConfig(const ClientShared& shared, const SessionOptions& session) {
  const ClientOptions& options = shared.options;
  client::SessionConfig config;
  shared.Fill(&config);
  config.owner_id = session.owner_id.empty() ? internal::DefaultOwnerId() : session.owner_id;
  config.ttl_ms = client::Saturated(session.ttl.value_or(kDefaultTtl)).count();
  config.grace_ms = client::Saturated(session.grace.value_or(kOff)).count();
  config.keep_alive_ms = session.keep_alive_interval.value_or(kOff).count();
  config.operation_timeout_ms =
      client::Saturated(session.operation_timeout.value_or(kDefaultTimeout)).count();
  config.has_standbys = options.standby_connections;
  config.fails_fast = !shared.loop.cluster->was_reached();
  config.insists_on_cluster = !session.cluster_id.is_zero();
  config.pending_operations_max =
      session.pending_operations_max.value_or(config.pending_operations_max);
  return config;
}

std::shared_ptr<internal::SessionCore> NewCore(ClientShared& shared, client::SessionConfig config) {
  const uint64_t seed = shared.random.Next();
  if (shared.lost_sessions == nullptr) {
    shared.lost_sessions = std::make_shared<internal::LostSessions>(shared.loop, config, seed);
  }
  auto core = std::make_shared<internal::SessionCore>(shared.loop, std::move(config),
                                                      sys::RandomBytes(kNonceBytes), seed,
                                                      shared.waits, shared.lost_sessions);
  if (!shared.options.quiet) shared.waits->Add(core);
  internal::AddWeak(shared.sessions, core);
  asio::use_service<internal::SessionRegistry>(
      asio::query(shared.loop.strand, asio::execution::context))
      .Add(core);
  return core;
}

// For a call that is no coroutine: its cancellation lives until it completes.
template <typename Result>
Completion<Result> Keeping(std::shared_ptr<internal::CallCancellation> cancellation,
                           Completion<Result> done) {
  return [cancellation = std::move(cancellation), done = std::move(done)](Result result) mutable {
    done(std::move(result));
  };
}

}  // namespace

// ---- What calls share

namespace internal {

std::string DefaultOwnerId() {
  char host[256] = {};
  if (gethostname(host, sizeof(host) - 1) != 0) host[0] = '\0';
  return absl::StrCat(host, ":", getpid()).substr(0, kOwnerIdBytesMax);
}

std::shared_ptr<ClientShared> MakeClientShared(const asio::any_io_executor& executor,
                                               ClientOptions options,
                                               const std::shared_ptr<BackgroundLoop>& background) {
  if (options.endpoints == ClientOptions().endpoints) {
    ClientOptions environment = ClientOptions::FromEnvironment();
    options.endpoints = std::move(environment.endpoints);
    options.tls = TlsFrom(std::move(options.tls));
    if (options.trace_id.empty()) options.trace_id = std::move(environment.trace_id);
  }
  const absl::StatusOr<std::vector<std::string>> endpoints = ParseEndpoints(options.endpoints);
  if (endpoints.ok()) options.endpoints = *endpoints;
  absl::Status checked = endpoints.ok() ? CheckClientOptions(options) : endpoints.status();
  if (options.connect_timeout)
    options.connect_timeout = client::Saturated(*options.connect_timeout);
  options.backoff_min = client::Saturated(options.backoff_min);
  options.backoff_max = client::Saturated(options.backoff_max);
  std::shared_ptr<client::ClientTls> tls;
  if (checked.ok()) {
    absl::StatusOr<std::shared_ptr<client::ClientTls>> made = client::ClientTls::Make(options);
    checked = made.status();
    if (made.ok()) tls = *std::move(made);
  }
  return std::make_shared<ClientShared>(executor, std::move(options), std::move(tls),
                                        std::move(checked), background, RandomSeed());
}

void FinishHolds(const Session& session) {
  const std::shared_ptr<SessionCore>& core = Internals::OwnerOf(session)->core();
  if (core->validity()->process.IsInherited()) return;
  core->Submit(SessionCore::OtherCall{[](SessionCore& target) { target.OnHoldsFinished(); }});
}

void ClientShared::CloseAll(bool is_exit, absl::AnyInvocable<void()> done) {
  // Runs `done` when the last close lets go of it.
  struct Last {
    explicit Last(absl::AnyInvocable<void()> to_run) : run(std::move(to_run)) {}
    Last(const Last&) = delete;
    Last& operator=(const Last&) = delete;
    ~Last() { run(); }
    absl::AnyInvocable<void()> run;
  };
  has_ended = true;
  kept->CloseAll();
  if (lost_sessions != nullptr) lost_sessions->Stop();
  const auto last = std::make_shared<Last>(std::move(done));
  for (const std::weak_ptr<SessionCore>& weak : sessions) {
    const std::shared_ptr<SessionCore> core = weak.lock();
    if (core == nullptr) continue;
    if (is_exit) core->validity()->is_ended_by_program = true;
    core->Close([last](const absl::Status&) {});
  }
}

void ClientShared::AbandonAll() {
  for (const std::weak_ptr<SessionCore>& weak : std::exchange(sessions, {})) {
    if (const std::shared_ptr<SessionCore> core = weak.lock()) core->Abandon();
  }
  for (const std::weak_ptr<CallCancellation>& weak : std::exchange(calls, {})) {
    if (const std::shared_ptr<CallCancellation> call = weak.lock()) call->Request();
  }
}

}  // namespace internal

// ---- Client

Client::Client(std::shared_ptr<ClientShared> shared)
    : source_(std::make_shared<internal::SessionSource>(shared, shared->options.session)) {
  context_ = shared->loop.MakeCompletionContext();
  shared_ = std::move(shared);
}

Client::~Client() = default;
Client::Client(Client&&) noexcept = default;

// The members go in reverse order, because the context may own the io_context.
Client& Client::operator=(Client&& other) noexcept {
  source_ = std::move(other.source_);
  shared_ = std::move(other.shared_);
  context_ = std::move(other.context_);
  return *this;
}

const std::vector<std::string>& Client::endpoints() const {
  return shared()->options.endpoints;
}

const std::shared_ptr<ClientShared>& internal::ClientBase::shared() const {
  LOCKD_CHECK(shared_ != nullptr, "a call on a Client that was moved from");
  return shared_;
}

void internal::StartAcquire(const std::shared_ptr<ClientShared>& shared,
                            std::shared_ptr<SessionSource> source, LockRequest request,
                            asio::cancellation_slot slot, Completion<AcquireResult> done) {
  request.on_deadlock = OutsideStrand(shared->loop, std::move(request.on_deadlock));
  StartWait(
      std::move(source), std::move(request), {}, slot,
      [done = std::move(done)](WaitResult result) mutable { done(std::move(result).ToResult()); });
}

void internal::StartOpen(std::shared_ptr<ClientShared> shared, SessionOptions options,
                         asio::cancellation_slot slot, Completion<absl::StatusOr<Session>> done) {
  OpenSession(std::move(shared), std::move(options), {}, slot,
              [done = std::move(done)](absl::StatusOr<Session> opened) mutable {
                if (!opened.ok()) opened = client::WithoutPermanence(opened.status());
                done(std::move(opened));
              });
}

std::weak_ptr<internal::CallCancellation> internal::OpenSession(
    std::shared_ptr<ClientShared> shared, SessionOptions options, OpenTerms terms,
    asio::cancellation_slot slot, Completion<absl::StatusOr<Session>> done) {
  using Done = Completion<absl::StatusOr<Session>>;
  const auto cancellation = internal::CancellationBy(slot, shared->loop);
  OnLoop(std::move(shared), std::move(done),
         [options = std::move(options), terms = std::move(terms), cancellation](
             const std::shared_ptr<ClientShared>& on_loop, Done open_done) {
           const absl::Status checked = CheckSessionOptions(options);
           if (!checked.ok()) {
             open_done(checked);
             return;
           }
           client::SessionConfig config = MakeConfig(*on_loop, options);
           if (terms.confirm_within.count() != 0) {
             config.confirmed_ttl_ms = std::exchange(config.ttl_ms, terms.confirm_within.count());
           }
           config.linger_ms = terms.linger.count();
           config.open_kind = terms.kind;
           config.cluster_id = options.cluster_id.is_zero() ? on_loop->loop.cluster->IdForSession()
                                                            : options.cluster_id;
           const auto core = NewCore(*on_loop, std::move(config));
           if (terms.is_own) AddWeak(on_loop->own_sessions, core);
           AddWeak(on_loop->calls, cancellation);
           core->Open(Keeping(cancellation, std::move(open_done)), terms.before_open);
           cancellation->Attach(core);
         });
  return cancellation;
}

void internal::StartResume(std::shared_ptr<ClientShared> shared, std::string ticket,
                           asio::cancellation_slot slot,
                           Completion<absl::StatusOr<ResumedSession>> done) {
  using Done = Completion<absl::StatusOr<ResumedSession>>;
  const auto cancellation = internal::CancellationBy(slot, shared->loop);
  OnLoop(std::move(shared), std::move(done),
         [text = std::move(ticket), cancellation](const std::shared_ptr<ClientShared>& on_loop,
                                                  Done resume_done) {
           client::pb::SessionTicket read;
           if (!ReadTicketText(text, &read)) {
             resume_done(absl::InvalidArgumentError("the session ticket is invalid or truncated"));
             return;
           }
           const SessionOptions options{.owner_id = read.owner_id(),
                                        .ttl = std::chrono::milliseconds(read.ttl_ms()),
                                        .grace = std::chrono::milliseconds(read.grace_ms())};
           client::SessionConfig config = MakeConfig(*on_loop, options);
           config.cluster_id = ClusterId(read.cluster_id());
           const auto core = NewCore(*on_loop, std::move(config));
           AddWeak(on_loop->calls, cancellation);
           core->Resume(read, Keeping(cancellation, std::move(resume_done)));
           cancellation->Attach(core);
         });
}

}  // namespace lockd
