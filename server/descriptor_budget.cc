#include "server/descriptor_budget.h"

#include <algorithm>

#include "protocol/base/check.h"
#include "protocol/limits.h"

namespace lockd {
namespace {

constexpr uint64_t kClientLingeringMax = 64;
constexpr uint64_t kHttpConnectionsMax = 80;
constexpr uint64_t kApiSpareMax = 1'024;

}  // namespace

DescriptorBudget ShareDescriptors(uint64_t descriptors, uint64_t client_connections_wanted,
                                  bool has_http_port, uint64_t api_connections_wanted) {
  LOCKD_CHECK(descriptors >= kDescriptorsMin, descriptors, " descriptors");
  const uint64_t rest = descriptors - kOwnDescriptors;
  DescriptorBudget budget;
  budget.peer_links = std::min<uint64_t>(kMembersMax, rest / 8);
  budget.client_lingering = std::min(kClientLingeringMax, rest / 8);
  budget.http_connections = has_http_port ? std::min(kHttpConnectionsMax, rest / 8) : 0;
  budget.api_spare = api_connections_wanted > 0 ? std::min(kApiSpareMax, rest / 16) : 0;
  const uint64_t shared = rest - 3 * budget.peer_links - budget.client_lingering -
                          budget.http_connections - budget.api_spare;
  const uint64_t api_claim = std::min(api_connections_wanted, shared / 2);
  budget.client_connections = std::min(client_connections_wanted, shared - api_claim);
  budget.api_connections = std::min(api_connections_wanted, shared - budget.client_connections);
  budget.client_reserve = std::min(budget.client_connections,
                                   shared - budget.client_connections - budget.api_connections);
  return budget;
}

}  // namespace lockd
