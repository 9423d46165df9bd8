#include "tools/cli/cluster_health.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <iterator>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include <lockd/client.h>
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/text.h"
#include "protocol/view/node_json.h"
#include "server/node/health/problems.h"

namespace lockd::cli {
namespace {

bool KnowsLeader(const NodeReport& report) {
  return report.status.ok() && !report.status->leader_id.is_zero();
}

// Returns why a voter counts as missing, or an empty string if it is up. A voter that knows no
// leader counts as missing only if the cluster has one.
std::string WhyMissing(const NodeReport& report, bool has_leader) {
  if (!report.status.ok()) return std::string(report.status.status().message());
  if (!has_leader) return "";
  if (!KnowsLeader(report)) return absl::StrCat(report.status->role, ", knows no leader");
  const std::vector<NodeProblem>& problems = report.status->problems;
  const auto cut_off = std::ranges::find(problems, std::string("no_leader"), &NodeProblem::code);
  return cut_off == problems.end() ? "" : cut_off->message;
}

// "node 3 (127.0.0.1:7440: Connection refused)"
std::string ShownMissing(const Health::Missing& missing) {
  std::string why = missing.why;
  if (!missing.address.empty() && !absl::StartsWith(why, missing.address)) {
    why = absl::StrCat(missing.address, ": ", why);
  }
  why = EscapeName(why);
  return missing.node_id.is_zero() ? why : absl::StrCat("node ", missing.node_id, " (", why, ")");
}

// Returns the addresses grouped by cluster, as in "a:1 | b:1, c:1", or an empty string if there is
// only one cluster. Ignores nodes that have not joined a cluster yet.
std::string SeveralClusters(const std::vector<NodeReport>& reports) {
  std::map<ClusterId, std::vector<std::string>> clusters;
  for (const NodeReport& report : reports) {
    if (!report.status.ok() || report.status->cluster_id.is_zero()) continue;
    clusters[report.status->cluster_id].push_back(report.address);
  }
  if (clusters.size() < 2) return "";
  return absl::StrJoin(clusters, " | ", [](std::string* out, const auto& cluster) {
    absl::StrAppend(out, absl::StrJoin(cluster.second, ", "));
  });
}

bool Is(const NodeProblem& problem, ProblemId id) {
  return problem.code == id.code();
}

bool IsOfCluster(const NodeProblem& problem) {
  return std::any_of(std::begin(kProblemKinds), std::end(kProblemKinds), [&](const auto& kind) {
    return kind.code == problem.code && kind.effect == ProblemEffect::kClusterDegraded;
  });
}

// Returns false if a problem keeps `leader` from granting any lock. A leader with a full disk
// still passes /health, because holders need it to renew and release their locks.
bool CanGrant(const NodeStatus& leader) {
  return std::none_of(leader.problems.begin(), leader.problems.end(), [](const NodeProblem& one) {
    return one.is_unusable || Is(one, "disk_full");
  });
}

bool AreAllDownMembersMissing(const NodeStatus& node, const Health& health) {
  return std::all_of(node.members.begin(), node.members.end(), [&](const MemberRecord& member) {
    return member.liveness != Liveness::kDown ||
           std::any_of(health.missing.begin(), health.missing.end(),
                       [&](const Health::Missing& one) { return one.node_id == member.node_id; });
  });
}

}  // namespace

std::vector<ReportedProblem> ProblemsOf(const std::vector<NodeReport>& reports) {
  const NodeStatus* const best = BestInformed(reports);
  std::vector<ReportedProblem> problems;
  for (const NodeReport& report : reports) {
    if (!report.status.ok()) continue;
    for (const NodeProblem& problem : report.status->problems) {
      if (IsOfCluster(problem) && &*report.status != best) continue;
      problems.push_back({report.status->node_id, problem});
    }
  }
  return problems;
}

const NodeStatus* BestInformed(const std::vector<NodeReport>& reports) {
  const NodeStatus* best = nullptr;
  const auto rank = [](const NodeStatus& node) {
    return std::tuple(node.role == "leader", node.term, node.applied_index);
  };
  for (const NodeReport& report : reports) {
    if (!report.status.ok()) continue;
    if (best == nullptr || rank(*best) < rank(*report.status)) best = &*report.status;
  }
  return best;
}

std::string Health::ToString() const {
  std::vector<std::string> shown;
  shown.reserve(missing.size());
  for (const Missing& one : missing) shown.push_back(ShownMissing(one));
  std::string line = absl::StrCat(is_healthy() ? "healthy: " : "NOT healthy: ", EscapeName(verdict),
                                  shown.empty() ? "" : "; missing: ", absl::StrJoin(shown, ", "));
  for (const ReportedProblem& one : problems) {
    if (one.is_in_verdict) continue;
    absl::StrAppend(&line, "; ", EscapeName(one.problem.code), " on node ", one.node_id, " (",
                    EscapeName(one.problem.message), ")");
  }
  for (const std::string& notice : notices) absl::StrAppend(&line, "; ", EscapeName(notice));
  return line;
}

Health HealthOf(const std::vector<NodeReport>& reports, const absl::Status& read) {
  Health health;
  health.problems = ProblemsOf(reports);
  const NodeStatus* const best = BestInformed(reports);
  if (best == nullptr) {
    health.verdict = "no node answers";
    for (const NodeReport& report : reports) {
      health.missing.push_back({report.node_id, report.address, WhyMissing(report, false)});
    }
    return health;
  }
  const std::string clusters = SeveralClusters(reports);
  if (!clusters.empty()) {
    health.verdict = absl::StrCat("these nodes belong to different clusters: ", clusters);
    return health;
  }
  if (const absl::Status one_cluster = CheckOneCluster(reports); !one_cluster.ok()) {
    health.verdict = std::string(one_cluster.message());
    return health;
  }
  if (best->members.empty()) {
    health.verdict = absl::StrCat("node ", best->node_id, " belongs to no cluster yet");
    return health;
  }
  const bool has_leader = best->role == "leader";
  size_t voters = 0;
  for (const MemberRecord& member : best->members) {
    if (member.role == MemberRole::kLearner) continue;
    ++voters;
    const auto report = std::find_if(reports.begin(), reports.end(), [&](const NodeReport& one) {
      return one.node_id == member.node_id;
    });
    std::string why = report == reports.end() ? "no answer" : WhyMissing(*report, has_leader);
    if (why.empty() && has_leader && member.liveness == Liveness::kDown)
      why = "the leader does not hear it";
    if (!why.empty()) health.missing.push_back({member.node_id, member.client_address, why});
  }
  const std::string count =
      absl::StrCat(", ", voters - health.missing.size(), " of ", voters, " voters are up");
  health.leader_id = best->leader_id;
  health.notices = best->notices;
  for (ReportedProblem& one : health.problems) {
    one.is_in_verdict = Is(one.problem, "member_down")
                            ? AreAllDownMembersMissing(*best, health)
                            : Is(one.problem, "no_leader") || Is(one.problem, "no_majority");
  }
  if (has_leader && !CanGrant(*best)) {
    health.verdict = absl::StrCat("node ", best->node_id, " leads, but cannot grant locks", count);
  } else if (has_leader) {
    health.is_serving = read.ok();
    health.verdict = absl::StrCat("node ", best->node_id, " leads",
                                  read.ok() ? "" : ", but no majority confirms it", count);
  } else if (best->leader_id.is_zero()) {
    health.verdict = absl::StrCat("no node leads", count);
  } else if (read.ok()) {
    health.is_serving = true;
    health.verdict =
        absl::StrCat("the leader answers through another node, ", voters - health.missing.size(),
                     " of ", voters, " voters are reachable from here");
  } else {
    health.verdict = absl::StrCat("node ", best->leader_id, " leads, but does not answer", count);
  }
  return health;
}

Health HealthOf(const NodeReport& node) {
  Health health;
  if (!node.status.ok()) {
    health.verdict = "no answer";
    health.missing.push_back({node.node_id, node.address, WhyMissing(node, false)});
    return health;
  }
  const NodeHealth known = HealthOf(*node.status);
  health.leader_id = node.status->leader_id;
  health.is_serving = known.is_serving;
  health.verdict = known.verdict;
  for (const NodeProblem& problem : node.status->problems) {
    const bool is_in_verdict = absl::StrContains(health.verdict, problem.message);
    health.problems.push_back({node.status->node_id, problem, is_in_verdict});
  }
  return health;
}

HealthCheck CheckHealth(const ClientOptions& client_options, const ReadOptions& options) {
  boost::asio::io_context context(1);
  Client client(context, client_options);
  absl::Status read = absl::UnavailableError("no leader answered");
  bool has_read = false;
  std::optional<std::vector<NodeReport>> reports;
  const auto stop_when_known = [&] {
    if (reports.has_value() &&
        (has_read || std::none_of(reports->begin(), reports->end(), KnowsLeader)))
      context.stop();
  };
  // Reads the settings, because a policy may deny reading a lock.
  const ReadOptions of_leader{.stale = false, .timeout = options.timeout};
  client.GetSettings(of_leader, [&](const absl::StatusOr<std::vector<Setting>>& settings) {
    read = settings.status();
    has_read = true;
    stop_when_known();
  });
  CollectStatus(client, options, [&](std::vector<NodeReport> collected) {
    reports = std::move(collected);
    stop_when_known();
  });
  context.run();
  Health health = HealthOf(*reports, read);
  return {*std::move(reports), std::move(health)};
}

}  // namespace lockd::cli
