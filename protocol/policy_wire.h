// Converts a policy to and from its Protocol Buffers message, in the node's or the client's copy.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_POLICY_WIRE_H_
#define LOCKD_PROTOCOL_POLICY_WIRE_H_

#include <cstdint>
#include <string>

#include "protocol/base/policy.h"

namespace lockd {

void FillPolicy(const Policy& policy, auto* wire) {
  for (const Policy::Rule& rule : policy.rules) {
    auto& added = *wire->add_rules();
    added.mutable_who()->Add(rule.who.begin(), rule.who.end());
    for (const Verb verb : rule.may) added.add_may(std::string(NameOf(verb)));
    added.mutable_names()->Add(rule.names.begin(), rule.names.end());
  }
  for (const Policy::Quota& quota : policy.quotas) {
    auto& added = *wire->add_quotas();
    added.mutable_who()->Add(quota.who.begin(), quota.who.end());
    added.set_sessions(quota.limits.sessions);
    added.set_locks(quota.limits.locks);
    added.set_waiters(quota.limits.waiters);
    const QuotaLimits& limits = quota.limits;
    if (limits.connections != kNoQuota) added.set_connections(limits.connections);
    if (limits.requests_per_s != kNoQuota) added.set_requests_per_s(limits.requests_per_s);
    if (limits.value_bytes != kNoQuota) added.set_value_bytes(limits.value_bytes);
  }
  for (const Policy::Token& token : policy.tokens) {
    auto& added = *wire->add_tokens();
    added.set_principal(token.principal);
    added.set_sha256(token.sha256);
  }
}

// Does not validate. An unknown verb becomes a value that Validate rejects.
[[nodiscard]] Policy PolicyOf(const auto& wire) {
  Policy policy;
  for (const auto& rule : wire.rules()) {
    Policy::Rule& added = policy.rules.emplace_back();
    added.who.assign(rule.who().begin(), rule.who().end());
    for (const std::string& verb : rule.may()) {
      added.may.push_back(FindVerb(verb).value_or(Verb{UINT8_MAX}));
    }
    added.names.assign(rule.names().begin(), rule.names().end());
  }
  for (const auto& quota : wire.quotas()) {
    QuotaLimits limits{quota.sessions(), quota.locks(), quota.waiters()};
    if (quota.has_connections()) limits.connections = quota.connections();
    if (quota.has_requests_per_s()) limits.requests_per_s = quota.requests_per_s();
    if (quota.has_value_bytes()) limits.value_bytes = quota.value_bytes();
    policy.quotas.push_back({{quota.who().begin(), quota.who().end()}, limits});
  }
  for (const auto& token : wire.tokens()) {
    policy.tokens.push_back({token.principal(), token.sha256()});
  }
  return policy;
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_POLICY_WIRE_H_
