#include "server/state/apply/limit_checks.h"

#include "server/state/tables/accounts.h"

namespace lockd::state {
namespace {

const QuotaLimits& QuotaOfSession(const Tables& tables, const Session& session) {
  return session.account->LimitsUnder(*tables.cluster.policy(), *session.principal);
}

}  // namespace

LimitKind SessionLimit(const Tables& tables, const std::string& principal) {
  const SessionTable& sessions = tables.sessions;
  const uint64_t sessions_max = tables.cluster.settings().sessions_max;
  // An ended session stays in memory for a while to answer retries. So live and ended sessions
  // together are limited to twice `sessions_max`. Without this second limit, a client that opens
  // and closes sessions in a loop could use unbounded memory.
  const uint64_t live = sessions.live_count();
  if (live >= sessions_max || live + sessions.kept_count() >= 2 * sessions_max) {
    return LimitKind::kSessionsMax;
  }
  const auto known = sessions.accounts().find(principal);
  const Account fresh{};
  const Account& account = known == sessions.accounts().end() ? fresh : known->second;
  if (account.usage.sessions >= account.LimitsUnder(*tables.cluster.policy(), principal).sessions) {
    return LimitKind::kSessionsQuota;
  }
  return LimitKind::kNone;
}

LimitKind HoldLimit(const Tables& tables, SessionSlot slot, uint64_t names) {
  const Settings& settings = tables.cluster.settings();
  if (tables.locks.hold_count() + names > settings.locks_max) return LimitKind::kLocksMax;
  const Session& session = tables.sessions[slot];
  if (session.holds + names > settings.locks_per_session_max) {
    return LimitKind::kLocksPerSessionMax;
  }
  if (session.account->usage.holds + names > QuotaOfSession(tables, session).locks) {
    return LimitKind::kLocksQuota;
  }
  return LimitKind::kNone;
}

LimitKind WaitLimit(const Tables& tables, SessionSlot slot, uint64_t names) {
  const Settings& settings = tables.cluster.settings();
  const Session& session = tables.sessions[slot];
  const uint64_t in_cluster = tables.locks.waiting_names() + tables.sessions.outcome_count();
  if (in_cluster + names > settings.waiters_max) return LimitKind::kWaitersMax;
  if (session.waiting_names + session.outcomes.size() + names > settings.waiters_per_session_max) {
    return LimitKind::kWaitersPerSessionMax;
  }
  if (session.account->usage.waiting_names + names > QuotaOfSession(tables, session).waiters) {
    return LimitKind::kWaitersQuota;
  }
  return LimitKind::kNone;
}

}  // namespace lockd::state
