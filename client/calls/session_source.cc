#include "client/calls/session_source.h"

#include <utility>

#include "client/calls/call.h"
#include "client/net/boot_timer.h"

namespace lockd::internal {

SessionOptions Inherit(SessionOptions options, const SessionOptions& of_client) {
  if (options.owner_id.empty()) options.owner_id = of_client.owner_id;
  if (options.cluster_id.is_zero()) options.cluster_id = of_client.cluster_id;
  const auto inherit = [&](auto... each) {
    ((options.*each = (options.*each).has_value() ? options.*each : of_client.*each), ...);
  };
  inherit(&SessionOptions::ttl, &SessionOptions::grace, &SessionOptions::operation_timeout,
          &SessionOptions::pending_operations_max, &SessionOptions::keep_alive_interval);
  return options;
}

SessionSource::SessionSource(std::shared_ptr<ClientShared> shared, SessionOptions options,
                             OpenTerms terms)
    : shared_(std::move(shared)),
      options_(Inherit(std::move(options), shared_->options.session)),
      terms_(std::move(terms)) {}

SessionSource::~SessionSource() {
  if (shared_->process.IsInherited() && shared_->loop.background != nullptr) return;
  cancel_open_.emit(boost::asio::cancellation_type::terminal);
  if (std::shared_ptr<SessionCore> session = session_.lock()) {
    session->KeepWhileUnused(kTry);
    SessionCore::OnUnowned(std::move(session));
  }
}

std::chrono::milliseconds SessionSource::operation_timeout() const {
  return client::Saturated(options_.operation_timeout.value_or(kDefaultTimeout));
}

std::shared_ptr<SessionCore> SessionSource::Find() const {
  std::shared_ptr<SessionCore> session = session_.lock();
  const bool has_ended = session == nullptr || session->validity()->process.IsInherited() ||
                         session->validity()->deadline.Get().is_zero();
  return has_ended ? nullptr : session;
}

void SessionSource::Open(ClusterId cluster, client::OpenKind kind,
                         SessionCore::BeforeOpen before_open, OnOpened done) {
  if (const auto waiting = waiting_.lock()) return waiting->push_back(std::move(done));
  auto waiting = std::make_shared<std::vector<OnOpened>>();
  waiting->push_back(std::move(done));
  waiting_ = waiting;
  SessionOptions options = options_;
  if (!cluster.is_zero()) options.cluster_id = cluster;
  const auto timeout_at = BootClock::now() + operation_timeout();
  OpenTerms terms = terms_;
  terms.is_own = true;
  terms.kind = kind;
  terms.before_open = std::move(before_open);
  open_ = OpenSession(shared_, std::move(options), std::move(terms), cancel_open_.slot(),
                      [weak = weak_from_this(), waiting = std::move(waiting),
                       timeout_at](const absl::StatusOr<Session>& session) {
                        const std::shared_ptr<SessionSource> self = weak.lock();
                        if (self == nullptr) return;
                        self->waiting_.reset();
                        const Opened opened{.session = self->Adopt(session),
                                            .has_timed_out = BootClock::now() >= timeout_at};
                        for (OnOpened& each : *waiting) each(opened);
                      });
}

absl::StatusOr<std::shared_ptr<SessionCore>> SessionSource::Adopt(
    const absl::StatusOr<Session>& opened) {
  if (!opened.ok()) return opened.status();
  const std::shared_ptr<SessionCore>& session = Internals::OwnerOf(*opened)->core();
  session->KeepWhileUnused(shared_->loop.background != nullptr ? kWaitWithoutLimit : kIdleMax);
  session_ = session;
  has_opened_ = true;
  return session;
}

std::string SessionSource::DescribeOpen() const {
  const std::shared_ptr<CallCancellation> open = open_.lock();
  return open == nullptr ? "" : open->DescribeOpen();
}

void SessionSource::Forget(SessionCore& session) {
  session.KeepWhileUnused(kTry);
  SessionCore::OnUnowned(session.shared_from_this());
  if (session_.lock().get() == &session) session_.reset();
}

std::shared_ptr<SessionSource> SourceFor(const Client& client, const SessionOptions& options) {
  const std::shared_ptr<ClientShared>& shared = Internals::SharedOf(client);
  const SessionOptions& own = shared->options.session;
  if (Inherit(options, own) == own) return Internals::SourceOf(client);
  return std::make_shared<SessionSource>(shared, options);
}

}  // namespace lockd::internal
