#include "server/node/clients/access/connection_quota.h"

#include <algorithm>
#include <string>

#include "protocol/lock.pb.h"

namespace lockd::node {
namespace {

// At most half of the allowed excess connections have a session, so a few steps for each new
// connection keep up with any number of them.
constexpr int kDisplacementStepsMax = 8;
constexpr int kReviewsPerTurnMax = 256;

}  // namespace

void ConnectionQuota::OnHello(ConnectionId id) {
  OnClosed(id);  // it may have been a standby
  if (!links_.IsOpen(id) || links_.CredentialsOf(id).is_in_process) return;
  Tenant& tenant = tenants_.Of(links_.CallerOf(id).principal());
  if (!links_.IsParked(id) && !links_.IsSpare(id)) {
    const Seat& seat = links_.IsDeclinedSpare(id) ? Add(id, tenant, Kind::kExcess)
                                                  : AddOrdinaryOrExcess(id, tenant);
    if (seat.kind == Kind::kExcess) DisplaceExcess(tenant);
  } else if (tenant.standbys < tenants_.LimitsOf(tenant).connections) {
    Add(id, tenant, Kind::kStandby);
  } else {
    Close(id, tenant);
  }
}

bool ConnectionQuota::HasRoomForSpare(ConnectionId id) {
  Tenant& tenant = tenants_.Of(links_.CallerOf(id).principal());
  return tenant.standbys < tenants_.LimitsOf(tenant).connections;
}

ConnectionQuota::Seat& ConnectionQuota::Add(ConnectionId id, Tenant& tenant, Kind kind) {
  Seat& seat = seats_[id] = {.tenant = &tenant, .kind = kind};
  if (kind == Kind::kExcess) {
    seat.excess_place = tenant.excess.insert(tenant.excess.end(), id);
    reviews_.push_back({id, std::nullopt});
  } else {
    ++(kind == Kind::kStandby ? tenant.standbys : tenant.connections);
  }
  tenants_.OnConnectionsChanged(tenant);
  return seat;
}

ConnectionQuota::Seat& ConnectionQuota::AddOrdinaryOrExcess(ConnectionId id, Tenant& tenant) {
  const bool has_room = tenant.connections < tenants_.LimitsOf(tenant).connections;
  return Add(id, tenant, has_room ? Kind::kOrdinary : Kind::kExcess);
}

void ConnectionQuota::OnClosed(ConnectionId id) {
  const auto found = seats_.extract(id);
  if (found.empty()) return;
  const Seat& seat = found.mapped();
  Tenant& tenant = *seat.tenant;
  if (seat.kind == Kind::kExcess) {
    tenant.excess.erase(seat.excess_place);
  } else {
    --(seat.kind == Kind::kStandby ? tenant.standbys : tenant.connections);
  }
  tenants_.OnConnectionsChanged(tenant);
}

ConnectionQuota::Standing ConnectionQuota::StandingOf(ConnectionId id) {
  const std::string& principal = links_.CallerOf(id).principal();
  const auto found = seats_.find(id);
  if (found == seats_.end()) return {tenants_.Of(principal), false};  // an in-process client
  Seat* seat = &found->second;
  if (seat->tenant->principal != principal) {  // a new policy has reassigned its access token
    OnClosed(id);
    seat = &AddOrdinaryOrExcess(id, tenants_.Of(principal));
  }
  return {*seat->tenant, !Promote(*seat) && !links_.HasSession(id)};
}

bool ConnectionQuota::Promote(Seat& seat) {
  Tenant& tenant = *seat.tenant;
  if (seat.kind == Kind::kExcess && tenant.connections < tenants_.LimitsOf(tenant).connections) {
    tenant.excess.erase(seat.excess_place);
    ++tenant.connections;
    seat.kind = Kind::kOrdinary;
  }
  return seat.kind == Kind::kOrdinary;
}

void ConnectionQuota::DisplaceExcess(Tenant& tenant) {
  const uint64_t sessions = tenants_.SessionsOf(tenant);
  const uint64_t quota = tenants_.LimitsOf(tenant).connections;
  const uint64_t room = quota - std::min(quota, tenant.connections);
  if (tenant.excess.size() <= room) return;
  const uint64_t allowed = room + 2 * sessions + kSpareExcess;
  for (int step = 0; step < kDisplacementStepsMax; ++step) {
    if (tenant.excess.size() <= allowed) return;
    const ConnectionId oldest = tenant.excess.front();
    // A follower does not learn when a relayed session ends or moves, so any number of connections
    // can seem to have one. They are spared only up to a bound.
    const bool spares_relayed = tenant.excess.size() <= 2 * allowed;
    if (links_.SessionCount(oldest) > 0 || (spares_relayed && links_.HasSession(oldest))) {
      tenant.excess.splice(tenant.excess.end(), tenant.excess, tenant.excess.begin());
    } else {
      Close(oldest, tenant);
    }
  }
}

void ConnectionQuota::Close(ConnectionId id, Tenant& tenant) {
  if (links_.IsOpen(id)) {
    // A client without its standby loses nothing but a faster failover.
    if (!links_.IsParked(id)) tenants_.OnRefused(tenant, Quota::kConnections);
    links_.Refuse(id, pb::ERROR_CODE_RESOURCE_EXHAUSTED,
                  tenants_.Describe(tenant, Quota::kConnections));
  }
  OnClosed(id);
}

void ConnectionQuota::OnTime(LocalTime now) {
  const LocalTime next = AddMs(now, hello_timeout_ms_);
  for (auto it = reviews_.rbegin(); it != reviews_.rend() && !it->at; ++it) it->at = next;
  for (int done = 0; done < kReviewsPerTurnMax && NextWakeup() <= now; ++done) {
    const ConnectionId id = reviews_.front().connection;
    reviews_.pop_front();
    const auto seat = seats_.find(id);
    if (seat == seats_.end() || Promote(seat->second)) continue;
    if (links_.HasSession(id) || links_.SessionCount(id) > 0) {
      reviews_.push_back({id, next});
    } else {
      Close(id, *seat->second.tenant);
    }
  }
}

LocalTime ConnectionQuota::NextWakeup() const {
  return reviews_.empty() ? kNeverLocal : reviews_.front().at.value_or(kNeverLocal);
}

}  // namespace lockd::node
