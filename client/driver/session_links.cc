#include "client/driver/session_links.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <lockd/boot_clock.h>
#include "client/net/kept_connections.h"
#include "client/session/link/timers.h"
#include "protocol/base/text.h"

namespace lockd::client {

namespace {

constexpr std::chrono::seconds kKeptIdleMax{1};
constexpr int64_t kReviewMs = 1'000;
constexpr uint64_t kCheckNs = kCredentialsCheckMs * kNanosPerMilli;

void CloseAll(std::vector<std::shared_ptr<Connection>>& connections) {
  for (const auto& connection : std::exchange(connections, {})) connection->Close();
}

}  // namespace

SessionLinks::SessionLinks(const Loop& loop, SessionFsm& session, Owner& owner, uint64_t seed)
    : loop_(loop),
      session_(session),
      owner_(owner),
      credentials_(loop.tls.get(), &session),
      random_(seed) {
  if (loop.tls == nullptr) return;
  review_at_ = LocalTime();
  const std::shared_ptr<KeptConnections> kept = loop.kept.lock();
  if (kept != nullptr) probed_ = std::exchange(kept->offered, {});
}

SessionLinks::~SessionLinks() {
  CloseAll(probed_);
  for (const auto& [link, entry] : entries_) {
    if (entry.connection != nullptr) entry.connection->Close();
  }
}

void SessionLinks::CarryOut(const SessionActions& actions) {
  for (const LinkId link : actions.close) Close(link);
  for (const Dial& dial : actions.dial) Enqueue(dial);
  for (const std::string& member : actions.members) {
    const absl::StatusOr<HostPort> address = ParseHostPort(member);
    if (address.ok() && Environment::Get() == nullptr) loop_.names->Prefetch(address->host);
  }
  for (const Poll& poll : actions.poll) {
    Entry& entry = entries_.at(poll.link);
    entry.is_attached = false;
    if (poll.link == send_link_) to_send_.clear();
    entry.connection->Send(poll.bytes);
  }
  if (review_at_ != kNeverLocal && session_.is_over()) {
    review_at_ = kNeverLocal;
    budget_.GiveBack();
    CloseAll(probed_);
  }
  if (std::exchange(send_link_, actions.send_link) != actions.send_link) to_send_.clear();
  to_send_ += actions.send;
}

void SessionLinks::Send() {
  if (to_send_.empty()) return;
  if (const auto found = entries_.find(send_link_); found != entries_.end()) {
    found->second.connection->Send(to_send_);
  }
  to_send_.clear();
  if (to_send_.capacity() > kRecycledBytesMax) to_send_.shrink_to_fit();
}

void SessionLinks::Close(LinkId link) {
  const auto closed = entries_.extract(link);
  if (closed.empty()) return;
  if (closed.mapped().connection != nullptr) closed.mapped().connection->Close();
  closed.mapped().turn = nullptr;
  loop_.dials->Schedule();
}

// ---- Dials

// After a failure or a node's answer, the next dial goes first, so that one session soon finds the
// leader for all. A dial beside an unanswered one goes last: if all dials are slow, more of them
// would not help.
void SessionLinks::Enqueue(const Dial& dial) {
  session_.pool().PutOff(dial.link);
  finds_ = loop_.leader->finds;
  const auto on_turn = [this, link = dial.link] { OnTurn(link); };
  const bool is_spare = !session_.pool().is_searching();
  const bool is_continuation =
      !is_spare && std::exchange(is_searching_, true) &&
      std::ranges::all_of(entries_, [](const auto& entry) { return entry.second.is_answered; });
  entries_[dial.link].turn = is_spare ? loop_.dials->AddSpare(dial.address, on_turn)
                                      : loop_.dials->Add(on_turn, is_continuation);
}

// If another session has found the leader meanwhile, this one need not look for it.
void SessionLinks::OnTurn(LinkId link) {
  const bool is_found = std::exchange(finds_, loop_.leader->finds) != loop_.leader->finds;
  const std::string leader = is_found ? loop_.leader->address : "";
  if (!process_.IsInherited()) {
    const std::string address = session_.pool().Begin(BootClock::Read(), link, leader);
    if (!address.empty()) {
      // Only a new session has the credentials of a kept connection. It takes that of the probe, but
      // no older one, which may be dead without a sign.
      const bool is_new = !was_answered_ && session_.session_id().is_zero();
      const std::shared_ptr<KeptConnections> kept = is_new ? loop_.kept.lock() : nullptr;
      std::shared_ptr<Connection>& connection = entries_.at(link).connection;
      if (kept != nullptr) connection = kept->Take(address, /*wants_relay=*/true, kKeptIdleMax);
      if (connection != nullptr) {
        connection->Resume(this, link);
      } else {
        connection = std::make_shared<Connection>(loop_, this, link);
        credentials_.BeforeDial(*connection);
        if (!session_.pool().is_searching()) connection->set_quiet();
        connection->Dial(address);
      }
    }
  }
  owner_.Flush(BootClock::Read());
}

// ---- Spares

void SessionLinks::ReviewSpares(LocalTime now) {
  review_at_ = AddMs(now, kReviewMs);
  ConnectionPool& pool = session_.pool();
  // A session that takes and releases locks all the time should not gain and lose spares with them.
  if (session_.hold_count() > 0) holder_until_ = AddMs(now, kHolderMemoryMs);
  if (!session_.config().has_standbys) {
    pool.set_budget(budget_.Ask(now, pool.spares_wanted(), now < holder_until_));
  }
  if (pool.budget() == 0) CloseAll(probed_);
  if (awaits_check_ && !loop_.tls->is_checking()) OnFilesChecked(now);
  if (now < check_credentials_at_) return;
  const bool is_first = check_credentials_at_ == LocalTime();
  check_credentials_at_ = now + static_cast<int64_t>(random_.Between(kCheckNs / 2, kCheckNs));
  awaits_check_ = !is_first;
  if (awaits_check_) loop_.tls->StartCheck();
}

void SessionLinks::OnFilesChecked(LocalTime now) {
  awaits_check_ = false;
  const CredentialSet newest = loop_.tls->Newest();
  if (std::exchange(newest_, newest) != newest) session_.pool().OnNewCredentials(now);
  // Unlike a certificate, an access token is checked at each request. Spares get it once it works.
  for (const auto& [link, entry] : entries_) {
    if (session_.IsAttachedOn(link) &&
        entry.connection->credentials().used[kTokenFile] != newest[kTokenFile])
      return session_.pool().ReplaceUsed(now, session_.server_address());
  }
  for (auto& [link, entry] : entries_) {
    if (!entry.is_answered || session_.Uses(link)) continue;
    if (newest == entry.connection->credentials().used) continue;
    if (std::exchange(entry.replaced_for, newest) != newest) return session_.pool().Replace(link);
  }
}

// Another session may need these spares, or the token may change. A holder pings often enough to
// notice that without a timer.
LocalTime SessionLinks::NextWakeup() const {
  if (review_at_ == kNeverLocal || session_.hold_count() > 0) return kNeverLocal;
  if (session_.pool().budget() > 0 && !session_.config().has_standbys) return review_at_;
  if (!loop_.tls->has_token()) return kNeverLocal;
  return awaits_check_ ? review_at_ : std::max(review_at_, check_credentials_at_);
}

// ---- Events

void SessionLinks::OnConnected(Connection& connection) {
  const LocalTime now = BootClock::Read();
  const std::string hello = session_.OnConnected(now - connection.replayed_ns(), connection.link(),
                                                 credentials_.IdentityOf(connection));
  if (!process_.IsInherited()) connection.Send(hello);
  owner_.Flush(now);
}

void SessionLinks::OnHandshake(Connection& connection) {
  session_.OnHandshake(BootClock::Read(), connection.link());
}

void SessionLinks::OnBytes(Connection& connection, absl::string_view bytes) {
  was_answered_ = true;
  const LinkId link = connection.link();
  Entry& entry = entries_.at(link);
  const LocalTime now = BootClock::Read();
  session_.OnBytes(now, link, bytes);
  if (entry.is_attached) return owner_.Flush(now);
  if (!std::exchange(entry.is_answered, true)) {
    entry.turn = nullptr;
    loop_.dials->Schedule();
  }
  if (!session_.Uses(link)) connection.ProbeWhileIdle();
  const bool is_attached = session_.IsAttachedOn(link);
  credentials_.Follow(connection, is_attached);
  if (is_attached) OnAttached(entry);
  owner_.Flush(BootClock::Read());
}

void SessionLinks::OnAttached(Entry& entry) {
  is_searching_ = false;
  if (session_.relayed_to().empty()) {
    *loop_.leader = {.address = session_.server_address(), .finds = loop_.leader->finds + 1};
  }
  loop_.cluster->set_first_endpoint(session_.pool().found_endpoint());
  loop_.cluster->OnReply(session_.server_address(), session_.attachment().cluster_id);
  entry.is_attached = true;
  if (newest_[kCaFile] == nullptr) newest_ = entry.connection->credentials().used;
  for (std::shared_ptr<Connection>& probed : std::exchange(probed_, {})) {
    const LinkId link = session_.pool().Adopt(BootClock::Read(), probed->address());
    probed->Resume(this, link);
    entries_[link].connection = std::move(probed);
  }
}

void SessionLinks::OnClosed(Connection& connection) {
  const LinkId link = connection.link();
  const LocalTime now = BootClock::Read();
  session_.OnDisconnected(now, link, connection.failure(), connection.failure_permanence());
  Close(link);
  owner_.Flush(now);
}

}  // namespace lockd::client
