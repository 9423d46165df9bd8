#include "server/http/site.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <optional>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/client_messages.h"
#include "protocol/tls/token.h"
#include "protocol/view/event_json.h"
#include "protocol/view/job_json.h"
#include "protocol/view/json.h"
#include "protocol/view/lock_json.h"
#include "protocol/view/node_json.h"
#include "protocol/view/record_wire.h"
#include "server/http/lock_reads.h"
#include "server/http/metrics_text.h"
#include "server/http/page_files.h"
#include "server/http/replies.h"
#include "server/node/health/problems.h"

namespace lockd::http {
namespace {

namespace asio = boost::asio;

constexpr uint32_t kContendedShown = 20;
constexpr size_t kJobsShown = 20;

Response HealthResponse(bool is_serving, NodeId leader_id, const std::string& reason,
                        const std::vector<NodeProblem>& problems) {
  Json listed = Json::array();
  for (const NodeProblem& problem : problems) listed.push_back(ToJson(problem));
  return JsonResponse({{"serving", is_serving},
                       {"leader_id", TextOrNull(!leader_id.is_zero(), absl::StrCat(leader_id))},
                       {"reason", EscapeName(reason)},
                       {"problems", std::move(listed)}},
                      is_serving ? 200 : 503);
}

// A status request is refused only while the node waits to start (FailedPrecondition), or stops.
Response HealthWithoutStatus(const absl::Status& failure) {
  const ProblemId id = absl::IsDeadlineExceeded(failure)     ? ProblemId("unresponsive")
                       : absl::IsFailedPrecondition(failure) ? ProblemId("loading")
                                                             : ProblemId("stopping");
  const std::string reason(failure.message());
  return HealthResponse(false, NodeId{0}, reason, {{std::string(id.code()), reason, true}});
}

Json FollowersToJson(const node::Diagnostics& diagnostics) {
  Json followers = Json::array();
  for (const node::FollowerLag& follower : diagnostics.followers) {
    followers.push_back({{"node_id", absl::StrCat(follower.node_id)},
                         {"lag_entries", follower.entries},
                         {"connected", follower.is_connected}});
  }
  return followers;
}

// Returns the recently lost locks, newest first.
Json LostToJson(const node::Diagnostics& diagnostics) {
  Json lost = Json::array();
  for (auto event = diagnostics.last_lost.rbegin(); event != diagnostics.last_lost.rend();
       ++event) {
    pb::LockEvent copy;  // Records are made from the client's messages.
    const auto record =
        copy.ParseFromString(event->SerializeAsString()) ? ToRecord(copy) : std::nullopt;
    if (!record) continue;
    lost.push_back(ToJson(*record));
    lost.back()["timestamp"] = event->timestamp();
  }
  return lost;
}

Json LongestHoldsToJson(const node::Diagnostics& diagnostics) {
  Json holds = Json::array();
  for (const node::LongHold& hold : diagnostics.longest_holds) {
    holds.push_back({{"lock_id", EscapeName(hold.name)},
                     {"session_id", absl::StrCat(hold.session)},
                     {"owner_id", EscapeName(hold.owner_id)},
                     {"timestamp", hold.granted_wall.value()},
                     {"waiters", hold.waiters}});
  }
  return holds;
}

// Counts the jobs that the visitor may read, and lists the most urgent ones.
Json JobsToJson(const node::JobReport& report) {
  const int64_t now = report.now.value();
  std::vector<std::tuple<JobState, absl::string_view, const ScheduledJob*>> jobs;
  std::deque<ScheduledJob> without_locks;
  for (const ScheduledJob* markers : report.markers_readable) {
    ScheduledJob& job = without_locks.emplace_back(*markers);
    job.lock = {};
    jobs.emplace_back(job.StateAt(now), job.name, &job);
  }
  for (const ScheduledJob* job : report.readable)
    jobs.emplace_back(job->StateAt(now), job->name, job);
  std::sort(jobs.begin(), jobs.end());
  Json listed = Json::array();
  Json counts;
  for (const JobState state : kJobStates) counts[std::string(ToString(state))] = 0;
  for (const auto& [state, name, job] : jobs) {
    Json& count = counts[std::string(ToString(state))];
    count = count.get<int>() + 1;
    if (listed.size() < kJobsShown) listed.push_back(ToJson(*job, now));
  }
  return {{"listed", std::move(listed)},
          {"counts", std::move(counts)},
          {"is_complete", report.is_complete}};
}

// A node that cannot list its locks, for example while it loads them, still shows its status.
Json OverviewToJson(const NodeStatus& node, const node::Diagnostics& diagnostics,
                    const absl::StatusOr<pb::ListLocksReply>& listed) {
  Json contended = Json::array();
  if (listed.ok()) {
    const Age age = AgeOf(/*is_stale=*/true, listed->age_ms());
    for (const pb::LockRecord& lock : listed->locks()) {
      contended.push_back(ToJson(ToRecord(lock, listed->stamp(), age)));
    }
  }
  return {{"node", ToJson(node)},
          {"followers", FollowersToJson(diagnostics)},
          {"contended", std::move(contended)},
          {"contended_error", TextOrNull(!listed.ok(), EscapeName(listed.status().message()))},
          {"longest_holds", LongestHoldsToJson(diagnostics)},
          {"delayed_locks", std::min<uint64_t>(diagnostics.delayed_locks, node.locks)},
          {"jobs", JobsToJson(diagnostics.jobs)},
          {"lost", LostToJson(diagnostics)}};
}

// Probes use any host name, and these pages contain no secrets.
bool IsProbe(Page page) {
  return page == Page::kHealth || page == Page::kLive || page == Page::kMetrics;
}

// Returns an error response if the request is not addressed to this node (RFC 9112, section 3.2),
// or if it lacks TLS.
std::optional<Response> CheckVisit(const Visit& visit, Page page, const SiteOptions& options) {
  if (IsProbe(page)) return std::nullopt;
  std::optional<Response> refusal =
      options.hosts.CheckRequest(visit.target, visit.hosts, visit.requires_host);
  if (refusal || page == Page::kFile) return refusal;
  if (!visit.asker.is_encrypted && options.requires_tls) {
    return Refusal(403,
                   "this page needs TLS. To sign in, use https:// on this port. If the node has no "
                   "certificate, give it one, or set `tls = optional` on a trusted network");
  }
  return std::nullopt;
}

}  // namespace

asio::awaitable<Response> Site::Respond(Visit visit) {
  std::variant<Route, Response> found = FindRoute(visit.method, visit.target);
  if (auto* const response = std::get_if<Response>(&found)) co_return std::move(*response);
  node::Credentials& asker = visit.asker;
  const std::string token = TokenIn(visit.authorization);
  if (asker.is_encrypted && !token.empty()) asker.token_sha256 = tls::Sha256(token);
  const Route& route = std::get<Route>(found);
  if (std::optional<Response> refusal = CheckVisit(visit, route.page, options_)) {
    co_return *std::move(refusal);
  }
  if (asker.is_encrypted && options_.requires_certificate && !visit.has_certificate &&
      !IsProbe(route.page) && route.page != Page::kFile) {
    if (std::optional<Response> refusal = co_await CheckToken(&asker))
      co_return *std::move(refusal);
  }
  Response response = co_await Show(&asker, route);
  if (response.status != 403) co_return response;
  // A 401 makes the browser prompt for the access token, and prompt again after a wrong one. A
  // connection without TLS never gets a 401, because the browser would send the access token in
  // clear text.
  const bool is_signed_in = token.empty()
                                ? !asker.certificate_name.empty() || !asker.modern_name.empty()
                                : route.page != Page::kOverview;
  if (!asker.is_encrypted) {
    response.body += "To sign in, use https:// on this port.\n";
  } else if (!is_signed_in) {
    response.status = 401;
  }
  co_return response;
}

asio::awaitable<std::optional<Response>> Site::CheckToken(Asker asker) {
  pb::WhoAmIRequest request;
  request.set_stale(true);
  const QueryResult answer =
      co_await querier_.Query(*asker, Opcode::kWhoAmI, request.SerializeAsString());
  const absl::StatusOr<pb::WhoAmIReply> visitor = Parsed<pb::WhoAmIReply>(answer);
  if (!visitor.ok()) co_return Failure(visitor.status());
  if (visitor->has_policy() && visitor->authentication() == pb::AUTHENTICATION_TOKEN) {
    co_return std::nullopt;
  }
  co_return Refusal(
      visitor->has_policy() ? 401 : 403,
      "this page needs a client certificate, or an access token that the policy lists");
}

asio::awaitable<Response> Site::Show(Asker asker, Route route) {
  switch (route.page) {
    case Page::kHealth:
      co_return co_await Health(asker);
    case Page::kLive:
      co_return co_await Live(asker);
    case Page::kMetrics:
      co_return co_await Metrics(asker);
    case Page::kLocks:
      co_return co_await Locks(asker, route.text, route.cursor);
    case Page::kExplain:
      co_return co_await Explain(asker, route.text);
    case Page::kOverview:
      co_return co_await Overview(asker);
    case Page::kFolder:
      co_return co_await ui_data_.Folder(asker, route);
    case Page::kLock:
      co_return co_await ui_data_.Lock(asker, route.text);
    case Page::kSessions:
      co_return co_await ui_data_.Sessions(asker, route);
    case Page::kCharts:
      co_return co_await ui_data_.Charts(asker);
    case Page::kFile:
      co_return PageFile(route.text).value_or(Response());
  }
  co_return Refusal(404, "no such page");
}

asio::awaitable<Response> Site::Health(Asker asker) {
  const QueryResult answer = co_await querier_.Query(*asker, Opcode::kStatus, "");
  const absl::StatusOr<pb::StatusReply> status = Parsed<pb::StatusReply>(answer);
  if (!status.ok()) {
    co_return HealthWithoutStatus(status.status());
  }
  co_return HealthPage(*status);
}

Response HealthPage(const pb::StatusReply& status) {
  const absl::StatusOr<NodeStatus> node = ToRecord(status);
  if (!node.ok()) return Failure(node.status());
  const NodeHealth health = HealthOf(*node);
  return HealthResponse(health.is_serving, node->leader_id, health.verdict, node->problems);
}

// An error reply also proves that the node is alive: it is loading its state or shutting down.
asio::awaitable<Response> Site::Live(Asker asker) {
  const QueryResult answer = co_await querier_.Query(*asker, Opcode::kStatus, "");
  if (absl::IsDeadlineExceeded(answer.reply.status())) co_return Failure(answer.reply.status());
  co_return Response{.body = "alive\n"};
}

asio::awaitable<Response> Site::Metrics(Asker asker) {
  const QueryResult answer = co_await querier_.Query(*asker, Opcode::kStatus, "");
  const absl::StatusOr<pb::StatusReply> status = Parsed<pb::StatusReply>(answer);
  if (!status.ok()) co_return Failure(status.status());
  std::string text = MetricsText(*status, answer.diagnostics);
  if (options_.api_metrics != nullptr) text += ApiMetricsText(*options_.api_metrics);
  co_return Response{.content_type = "text/plain; version=0.0.4; charset=utf-8",
                     .body = std::move(text)};
}

asio::awaitable<Response> Site::Locks(Asker asker, std::string prefix, uint64_t cursor) {
  LockListing listing(std::move(prefix), cursor, options_.locks_max, /*is_stale=*/true);
  for (;;) {
    const pb::ListLocksRequest request = listing.NextRequest();
    const QueryResult answer =
        co_await querier_.Query(*asker, Opcode::kListLocks, request.SerializeAsString());
    const absl::StatusOr<pb::ListLocksReply> reply = Parsed<pb::ListLocksReply>(answer);
    if (!reply.ok()) co_return Failure(reply.status());
    if (listing.Add(*reply)) co_return listing.Finish("/locks");
  }
}

asio::awaitable<Response> Site::Explain(Asker asker, std::string name) {
  const pb::GetLockRequest request = ExplainRequest(name, /*is_stale=*/true);
  const QueryResult answer =
      co_await querier_.Query(*asker, Opcode::kGetLock, request.SerializeAsString());
  const absl::StatusOr<pb::GetLockReply> reply = Parsed<pb::GetLockReply>(answer);
  if (!reply.ok()) co_return Failure(reply.status());
  co_return ExplainResponse(*reply, /*is_stale=*/true);
}

asio::awaitable<Response> Site::Overview(Asker asker) {
  const QueryResult answer = co_await querier_.Query(*asker, Opcode::kStatus, "");
  const absl::StatusOr<pb::StatusReply> status = Parsed<pb::StatusReply>(answer);
  if (!status.ok()) co_return Failure(status.status());
  const absl::StatusOr<NodeStatus> node = ToRecord(*status);
  if (!node.ok()) co_return Failure(node.status());
  pb::ListLocksRequest request;
  request.set_most_contended(true);
  request.set_count_max(kContendedShown);
  request.set_stale(true);
  const QueryResult listed =
      co_await querier_.Query(*asker, Opcode::kListLocks, request.SerializeAsString());
  const absl::StatusOr<pb::ListLocksReply> contended = Parsed<pb::ListLocksReply>(listed);
  if (absl::IsPermissionDenied(contended.status())) co_return Failure(contended.status());
  co_return JsonResponse(OverviewToJson(*node, answer.diagnostics, contended));
}

}  // namespace lockd::http
