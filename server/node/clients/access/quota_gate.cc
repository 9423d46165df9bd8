#include "server/node/clients/access/quota_gate.h"

#include <algorithm>
#include <string>

#include "protocol/base/ids.h"
#include "server/node/clients/relays.h"

namespace lockd::node {
namespace {

// A request sees the time of the previous loop iteration. While a bucket is refilling, the node
// wakes up this often, so that an idle node does not refuse a request because its time is old.
constexpr int64_t kRefillStepMs = 20;

}  // namespace

bool QuotaGate::AdmitsNewWork(const FrameView& frame, const RequestRef& request,
                              const pb::Mutation* mutation) {
  if (!context_.is_serving && IsForLeader(frame)) return true;  // it is only redirected
  const ConnectionQuota::Standing standing = connections_.StandingOf(request.connection);
  const std::optional<Refusal> refusal = Charge(standing);
  if (!refusal) return true;
  if (mutation != nullptr) {
    // A retry must get its stored result, because the client may hold the lock. The first attempt
    // cannot still be in flight, for the reason that Gate::Examine gives.
    const SessionId session{mutation->session_id()};
    const bool is_own = links_.EpochOn(request.connection, session).has_value() ||
                        context_.database->PrincipalOf(session) == standing.tenant.principal;
    if (is_own && context_.database->HasReply(session, Sequence{mutation->sequence()})) return true;
  }
  Refuse(request, mutation, standing.tenant, *refusal);
  return false;
}

std::optional<QuotaGate::Refusal> QuotaGate::Charge(const ConnectionQuota::Standing& standing) {
  if (standing.is_over_quota) return Refusal{Quota::kConnections, context_.options.retry_after_ms};
  Tenant& tenant = standing.tenant;
  const int64_t wait_ms = tenant.rate.Take(context_.now, tenants_.LimitsOf(tenant).requests_per_s);
  refilling_until_ = std::max(refilling_until_, tenant.rate.full_at());
  if (wait_ms == 0) return std::nullopt;
  return Refusal{Quota::kRequests, wait_ms + kRefillStepMs};
}

void QuotaGate::Refuse(const RequestRef& request, const pb::Mutation* mutation, Tenant& tenant,
                       const Refusal& refusal) {
  tenants_.OnRefused(tenant, refusal.quota);
  const std::string name = LimitNameOf(refusal.quota);
  const std::string message = tenants_.Describe(tenant, refusal.quota);
  const auto retry_after_ms = static_cast<uint32_t>(refusal.retry_after_ms);
  // On a connection without the session, an earlier attempt may still take effect, so the refusal
  // must not be final.
  if (mutation == nullptr ||
      !links_.EpochOn(request.connection, SessionId{mutation->session_id()})) {
    links_.ReplyError(request, pb::ERROR_CODE_RESOURCE_EXHAUSTED, message, retry_after_ms, name);
    return;
  }
  commands_.SubmitAcknowledgements(request.connection, *mutation);
  if (request.opcode == Opcode::kAcquire) {
    pb::AcquireReply reply;
    FillStamp(context_, reply.mutable_stamp());
    reply.set_result(pb::ACQUIRE_RESULT_LIMIT);
    reply.set_limit_name(name);
    reply.set_limit_message(message);
    reply.set_retry_after_ms(retry_after_ms);
    links_.Reply(request, reply);
  } else {
    pb::SetValueReply reply;
    FillStamp(context_, reply.mutable_stamp());
    reply.set_result(pb::SET_VALUE_RESULT_LIMIT);
    reply.set_limit_message(message);
    links_.Reply(request, reply);
  }
}

LocalTime QuotaGate::NextWakeup() const {
  return context_.now < refilling_until_ ? AddMs(context_.now, kRefillStepMs) : kNeverLocal;
}

}  // namespace lockd::node
