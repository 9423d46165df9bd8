#include "server/node/clients/access/tenants.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace lockd::node {
namespace {

constexpr absl::string_view kQuotaPrefix = "quota.";

}  // namespace

std::string LimitNameOf(Quota quota) {
  return absl::StrCat(kQuotaPrefix, KeyOf(quota).name);
}

std::optional<Quota> FindQuota(absl::string_view limit_name) {
  if (!absl::ConsumePrefix(&limit_name, kQuotaPrefix)) return std::nullopt;
  for (size_t i = 0; i < kQuotaKeys.size(); ++i) {
    if (kQuotaKeys[i].name == limit_name) return static_cast<Quota>(i);
  }
  return std::nullopt;
}

Tenant& Tenants::Of(absl::string_view principal) {
  const auto [place, is_new] = tenants_.try_emplace(std::string(principal));
  Tenant& tenant = place->second;
  if (is_new) {
    tenant.principal = place->first;
    OnConnectionsChanged(tenant);
  }
  return tenant;
}

void Tenants::OnConnectionsChanged(Tenant& tenant) {
  if (tenant.idle_place) idle_.erase(*std::exchange(tenant.idle_place, std::nullopt));
  if (tenant.connections > 0 || tenant.standbys > 0 || !tenant.excess.empty()) return;
  tenant.idle_place = idle_.insert(idle_.end(), &tenant);
  if (idle_.size() <= kIdleMax) return;
  tenants_.erase(tenants_.find(idle_.front()->principal));
  idle_.pop_front();
}

const QuotaLimits& Tenants::LimitsOf(Tenant& tenant) const {
  const std::shared_ptr<const state::PolicyRecord>& policy = context_.database->policy();
  if (tenant.limits_from.owner_before(policy) || policy.owner_before(tenant.limits_from)) {
    tenant.limits = context_.database->QuotaOf(tenant.principal);
    tenant.limits_from = policy;
  }
  return tenant.limits;
}

std::string Tenants::Describe(Tenant& tenant, Quota quota) const {
  const uint64_t limit = LimitsOf(tenant).*KeyOf(quota).limit;
  const bool is_local = quota == Quota::kConnections || quota == Quota::kRequests;
  // A stored result can be older than the policy that has removed the quota.
  return absl::StrCat(tenant.name(), " has reached its ", LimitNameOf(quota),
                      limit == kNoQuota ? "" : absl::StrCat(" of ", limit),
                      is_local ? absl::StrCat(" on node ", context_.options.node_id) : "",
                      " (see lockctl usage)");
}

void Tenants::OnRefused(Tenant& tenant, Quota quota) {
  context_.metrics.Add("quota_refusals");
  Tenant::Refusals& refusals = tenant.refusals[static_cast<size_t>(quota)];
  ++refusals.count;
  if (context_.now < refusals.audit_at) return;
  refusals.audit_at = AddMs(context_.now, kAuditPauseMs);
  const uint64_t unreported = refusals.count - std::exchange(refusals.audited, refusals.count);
  journal_.Audit("quota", {{"principal", std::string(tenant.name())},
                           {"quota", std::string(KeyOf(quota).name)},
                           {"limit", absl::StrCat(LimitsOf(tenant).*KeyOf(quota).limit)},
                           {"refusals", absl::StrCat(unreported)}});
}

}  // namespace lockd::node
