#include "tests/sim/stored_log.h"

#include <string>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/limits.h"
#include "server/state/command.h"
#include "server/state/lock_database.h"

namespace lockd::sim {
namespace {

constexpr raft::Term kStoredTerm{1};

std::vector<raft::Entry> DrawStoredEntries(const state::Bootstrap& bootstrap, int64_t ttl_ms,
                                           Random* random) {
  state::LockDatabase database;
  std::vector<raft::Entry> entries;
  const auto append = [&](const state::Command& command) {
    state::BatchBuilder batch;
    batch.Add(command);
    entries.push_back({.term = kStoredTerm,
                       .index = raft::Index(entries.size() + 1),
                       .kind = raft::EntryKind::kCommand,
                       .time = {},
                       .payload = batch.Take(WallTime())});
    state::CommandResult result = database.Apply({}, entries.back().payload).results.at(0);
    LOCKD_CHECK(result.refusal == state::Refusal::kNone, "stored entry ", entries.size());
    return result;
  };
  append(bootstrap);
  for (char letter = 'a'; letter < 'g'; ++letter) {
    const auto session = std::get<state::SessionResult>(
        append(state::OpenSession{.nonce = std::string(kNonceBytes, letter),
                                  .ttl_ms = ttl_ms,
                                  .owner_id = "stored"})
            .value);
    append(state::Acquire{.mutation = {.session = session.session,
                                       .epoch = session.epoch,
                                       .sequence = Sequence(1),
                                       .acknowledged_through = {},
                                       .acknowledged_acquires = {}},
                          .name = absl::StrCat("stored/", random->Below(3)),
                          .spec = {},
                          .wait_ms = state::kWaitForever});
  }
  return entries;
}

}  // namespace

std::vector<raft::Entry> StoreOldLog(const std::vector<std::unique_ptr<SimNode>>& nodes,
                                     const Swarm& swarm, Random* random) {
  state::Bootstrap bootstrap{.cluster_id = ClusterId(random->Next() >> 1 | 1),
                             .feature_level = swarm.stored_level,
                             .settings = {.cleanup_holds_max = swarm.cleanup_holds_max},
                             .members = {}};
  for (uint64_t id = 1; id <= swarm.nodes; ++id) {
    bootstrap.members.push_back({.node_id = NodeId(id),
                                 .peer_address = absl::StrCat("node-", id, ":7421"),
                                 .client_address = absl::StrCat("node-", id, ":7420"),
                                 .incarnation = Incarnation(random->Next() >> 1 | 1)});
  }
  std::vector<raft::Entry> entries = DrawStoredEntries(bootstrap, swarm.ttl_ms, random);
  for (size_t i = 0; i < swarm.nodes; ++i) {
    std::vector<storage::LogWrite> writes(random->Between(1, entries.size()));
    for (size_t k = 0; k < writes.size(); ++k) writes[k].entries = {entries[k]};
    writes[0].hard_state = {.term = kStoredTerm, .voted_for = NodeId(1), .commit = raft::Index(1)};
    writes[0].cluster_id = bootstrap.cluster_id;
    nodes[i]->StoreInFormat2(bootstrap.members[i].incarnation, writes);
  }
  return entries;
}

}  // namespace lockd::sim
