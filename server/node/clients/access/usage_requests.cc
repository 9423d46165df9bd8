#include "server/node/clients/access/usage_requests.h"

#include <array>
#include <cstddef>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "protocol/base/policy.h"

namespace lockd::node {
namespace {

// The prefixes of one verb in a reply. Those of all verbs fit into a frame.
constexpr size_t kPrefixBytesMax = 8 * 1'024;
constexpr size_t kPrefixOverheadBytes = 4;
// Estimates for the TurnBudget.
constexpr uint64_t kPrefixInstructions = 4'000;
constexpr uint64_t kUsageInstructions = 15'000;

pb::Authentication AuthenticationOf(const Caller& caller, const Credentials& credentials) {
  const bool has_token = !credentials.token_sha256.empty();
  if (caller.principal().empty()) {
    return has_token ? pb::AUTHENTICATION_UNKNOWN_TOKEN : pb::AUTHENTICATION_NONE;
  }
  return has_token ? pb::AUTHENTICATION_TOKEN : pb::AUTHENTICATION_CERTIFICATE;
}

void FillRight(const Rights& rights, Verb verb, pb::Right* right) {
  right->set_verb(std::string(NameOf(verb)));
  if (!IsForNames(verb)) return;
  const Rights::PrefixList list = rights.ListPrefixes(verb, kPrefixBytesMax / kPrefixOverheadBytes);
  size_t bytes = 0;
  for (const absl::string_view prefix : list.prefixes) {
    bytes += prefix.size() + kPrefixOverheadBytes;
    if (bytes > kPrefixBytesMax) break;
    right->add_names(std::string(prefix));
  }
  right->set_names_omitted(list.omitted + list.prefixes.size() -
                           static_cast<size_t>(right->names_size()));
}

}  // namespace

bool UsageRequests::CanAnswer(const RequestRef& request, bool is_stale) {
  if (is_stale ? !context_.is_loading : context_.is_serving) return true;
  links_.ReplyNotServing(request);
  return false;
}

void UsageRequests::On(const RequestRef& request, const pb::WhoAmIRequest& wire) {
  if (!CanAnswer(request, wire.stale())) return;
  const ConnectionQuota::Standing standing = connections_.StandingOf(request.connection);
  const Caller& caller = links_.CallerOf(request.connection);
  const Credentials& credentials = links_.CredentialsOf(request.connection);
  pb::WhoAmIReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_node_id(context_.options.node_id.value());
  reply.set_authentication(AuthenticationOf(caller, credentials));
  reply.set_is_encrypted(credentials.is_encrypted);
  reply.set_address(credentials.address);
  reply.set_has_policy(context_.database->has_policy());
  reply.set_may_read(caller.rights().Allow(Verb::kRead, wire.name()));
  if (standing.is_over_quota) {
    reply.set_limit_message(tenants_.Describe(standing.tenant, Quota::kConnections));
  }
  if (wire.name().empty()) {
    for (size_t i = 0; i < kVerbNames.size(); ++i) {
      const auto verb = static_cast<Verb>(i);
      if (caller.rights().AllowSome(verb)) FillRight(caller.rights(), verb, reply.add_rights());
    }
    for (const pb::Right& right : reply.rights()) {
      context_.budget.Spend(kPrefixInstructions * static_cast<uint64_t>(right.names_size()));
    }
    FillUsage(caller.principal(), reply.mutable_usage());
  }
  links_.Reply(request, reply);
}

void UsageRequests::On(const RequestRef& request, const pb::ListUsageRequest& wire) {
  if (!CanAnswer(request, wire.stale())) return;
  if (wire.principal().size() > kPrincipalBytesMax) {
    links_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT,
                      absl::StrCat("principal has ", wire.principal().size(),
                                   " bytes, must be in 0..", kPrincipalBytesMax));
    return;
  }
  const Caller& caller = links_.CallerOf(request.connection);
  pb::ListUsageReply reply;
  FillStamp(context_, reply.mutable_stamp());
  reply.set_node_id(context_.options.node_id.value());
  if (!wire.principal().empty()) {
    const std::string principal = wire.principal() == kAnonymous ? "" : wire.principal();
    const bool is_own = principal == caller.principal();
    if (!is_own && !gate_.Allows(request, {Need::Of::kCluster, Verb::kPolicy})) return;
    FillUsage(principal, reply.add_principals());
  } else if (!caller.rights().Allow(Verb::kPolicy)) {
    FillUsage(caller.principal(), reply.add_principals());
  } else {
    std::optional<std::string> next = FirstPrincipalFrom(wire.cursor());
    while (next && reply.principals_size() < kPrincipalsPerPage) {
      FillUsage(*next, reply.add_principals());
      next = FirstPrincipalFrom(*next + '\0');
    }
    reply.set_next_cursor(next.value_or(""));
  }
  links_.Reply(request, reply);
}

std::optional<std::string> UsageRequests::FirstPrincipalFrom(const std::string& from) const {
  std::optional<std::string> first;
  const auto look_in = [&](const auto& map) {
    const auto place = map.lower_bound(from);
    if (place != map.end() && (!first || place->first < *first)) first = place->first;
  };
  look_in(context_.database->accounts());
  look_in(tenants_.all());
  return first;
}

void UsageRequests::FillUsage(const std::string& principal, pb::PrincipalUsage* usage) {
  context_.budget.Spend(kUsageInstructions);
  // A query must not add the principal to later lists.
  Tenant unknown;
  unknown.principal = principal;
  Tenant& tenant = tenants_.all().contains(principal) ? tenants_.Of(principal) : unknown;
  const state::Usage held = context_.database->UsageOf(principal);
  const std::array<uint64_t, kQuotaKeys.size()> used = {held.sessions,
                                                        held.locks(),
                                                        held.waiting_names,
                                                        tenant.connections + tenant.excess.size(),
                                                        tenant.rate.PerSecond(context_.now),
                                                        held.value_bytes};
  const QuotaLimits& limits = tenants_.LimitsOf(tenant);
  usage->set_principal(std::string(tenant.name()));
  for (size_t i = 0; i < kQuotaKeys.size(); ++i) {
    pb::QuotaUsage& quota = *usage->add_quotas();
    quota.set_name(std::string(kQuotaKeys[i].name));
    quota.set_used(used[i]);
    quota.set_limit(limits.*kQuotaKeys[i].limit);
    quota.set_refusals(tenant.refusals[i].count);
  }
}

}  // namespace lockd::node
