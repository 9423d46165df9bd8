#include "tools/lockctl/view/render.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "protocol/base/check.h"
#include "protocol/base/printed_command.h"
#include "protocol/base/text.h"
#include "protocol/metrics.h"
#include "protocol/view/json.h"
#include "protocol/view/text_keys.h"
#include "tools/lockctl/view/start_line.h"
#include "tools/lockctl/view/table.h"

namespace lockd::lockctl {
namespace {

template <typename Id>
std::string Text(Id id) {
  return absl::StrCat(id);
}

std::string ShownBytes(uint64_t bytes) {
  constexpr uint64_t kMib = 1024 * 1024;
  return absl::StrCat((bytes + kMib / 2) / kMib, " MiB");
}

uint64_t ValueOf(const NodeStatus& node, absl::string_view name) {
  const auto metric = std::find_if(node.metrics.begin(), node.metrics.end(),
                                   [name](const NodeMetric& one) { return one.name == name; });
  return metric == node.metrics.end() ? 0 : metric->value;
}

std::string ShownMetric(const Metric& metric, uint64_t value) {
  switch (metric.unit) {
    case MetricUnit::kBytes:
      return ShownBytes(value);
    case MetricUnit::kIndex:
      return value == 0 ? "none" : Text(value);
    default:
      return Text(value);
  }
}

const char* ResultName(TransferStatus status) {
  switch (status) {
    case TransferStatus::kTransferred:
      return "transferred";
    case TransferStatus::kNoSuchMember:
      return "no_such_member";
    case TransferStatus::kNotVoter:
      return "not_voter";
    case TransferStatus::kNobody:
      return "nobody";
    case TransferStatus::kBusy:
      return "busy";
    case TransferStatus::kTimedOut:
      return "timed_out";
    case TransferStatus::kAnotherLeads:
      return "another_leads";
  }
  LOCKD_UNREACHABLE("result ", static_cast<int>(status));
}

const char* ResultName(ChangeMembersStatus status) {
  switch (status) {
    case ChangeMembersStatus::kDone:
      return "done";
    case ChangeMembersStatus::kNoSuchMember:
      return "no_such_member";
    case ChangeMembersStatus::kLastVoter:
      return "last_voter";
    case ChangeMembersStatus::kNotJoined:
      return "not_joined";
    case ChangeMembersStatus::kIdUsed:
      return "id_used";
    case ChangeMembersStatus::kAddressUsed:
      return "address_used";
    case ChangeMembersStatus::kTooMany:
      return "too_many";
  }
  LOCKD_UNREACHABLE("result ", static_cast<int>(status));
}

const char* ShownRole(MemberRole role) {
  switch (role) {
    case MemberRole::kVoter:
      return "a voter";
    case MemberRole::kLearner:
      return "a learner";
    case MemberRole::kIncoming:
      return "an incoming voter";
    case MemberRole::kOutgoing:
      return "an outgoing voter";
  }
  LOCKD_UNREACHABLE("role ", static_cast<int>(role));
}

// The member that a change was about. Null: it is none (any more).
const MemberRecord* MemberOf(const ChangeMembersRecord& record) {
  for (const MemberRecord& member : record.members) {
    if (member.node_id == record.node_id) return &member;
  }
  return nullptr;
}

std::string OwnerOf(const std::string& peer_address, const ChangeMembersRecord& record) {
  for (const MemberRecord& member : record.members) {
    if (member.peer_address == peer_address) return absl::StrCat("node ", member.node_id);
  }
  return "another node";
}

// The line that starts what was added; empty when nothing was, or when it has run before.
std::vector<std::string> LineToRun(const MemberAnswer& answer) {
  const MemberRecord* const member = MemberOf(answer.record);
  const bool has_to_start = answer.change.action == MemberAction::kAdd &&
                            answer.record.status == ChangeMembersStatus::kDone &&
                            member != nullptr && !member->was_seen;
  if (!has_to_start) return {};
  std::vector<std::string> words =
      StartLine(*member, answer.record.members, answer.record.cluster_name);
  words.insert(words.end(), answer.tls_flags.begin(), answer.tls_flags.end());
  // The cluster has accepted this client without TLS, and so must the new node.
  if (answer.tls_flags.empty() &&
      !ParseHostPort(member->peer_address).value_or(HostPort()).is_loopback()) {
    words.insert(words.end(), {"--tls", "optional"});
  }
  return words;
}

}  // namespace

// ---- JSON

Json ToJson(const SessionRecord& session) {
  Json json = {{"session_id", Text(session.session_id)},
               {"owner_id", EscapeName(session.owner_id)},
               {"ttl_ms", session.ttl_ms},
               {"grace_ms", session.grace_ms},
               {"remaining_ms", session.remaining_ms},
               {"holds", session.holds},
               {"waiters", session.waiters},
               {"epoch", session.epoch},
               {"principal", TextOrNull(!session.principal.empty(), EscapeName(session.principal))},
               {"address", TextOrNull(!session.address.empty(), EscapeName(session.address))},
               {"tls", session.tls.has_value() ? Json(*session.tls) : Json(nullptr)}};
  if (session.age.is_stale) {
    json["applied_index"] = session.applied_index;
    json["age_ms"] = NumberOrNull(session.age.ms);
  }
  return WithTextKeys(std::move(json));
}

Json ToJson(const cli::NodeReport& report) {
  const bool is_known = !report.node_id.is_zero();
  if (!report.status.ok()) {
    return {{"node_id", TextOrNull(is_known, Text(report.node_id))},
            {"client_address", TextOrNull(!report.address.empty(), EscapeName(report.address))},
            {"error", EscapeName(report.status.status().message())}};
  }
  return ToJson(*report.status);
}

Json ToJson(const cli::Health& health) {
  const bool has_leader = !health.leader_id.is_zero();
  Json missing = Json::array();
  for (const cli::Health::Missing& one : health.missing) {
    missing.push_back(
        {{"node_id", TextOrNull(!one.node_id.is_zero(), Text(one.node_id))},
         {"client_address", TextOrNull(!one.address.empty(), EscapeName(one.address))},
         {"error", EscapeName(one.why)}});
  }
  Json problems = Json::array();
  for (const cli::ReportedProblem& one : health.problems) {
    problems.push_back(ToJson(one.problem));
    problems.back()["node_id"] = Text(one.node_id);
  }
  Json notices = Json::array();
  for (const std::string& notice : health.notices) notices.push_back(EscapeName(notice));
  return {{"serving", health.is_serving},
          {"leader_id", TextOrNull(has_leader, Text(health.leader_id))},
          {"reason", EscapeName(health.verdict)},
          {"missing", std::move(missing)},
          {"problems", std::move(problems)},
          {"notices", std::move(notices)}};
}

Json ToJson(const TransferRecord& transfer) {
  const bool is_known = !transfer.leader_id.is_zero();
  return {{"result", ResultName(transfer.status)},
          {"leader_id", TextOrNull(is_known, Text(transfer.leader_id))}};
}

Json ToJson(const FeatureLevelRecord& level) {
  return {
      {"feature_level", level.feature_level},
      {"held_back_by", TextOrNull(!level.held_back_by.empty(), EscapeName(level.held_back_by))}};
}

Json ToJson(const MemberAnswer& answer) {
  const ChangeMembersRecord& record = answer.record;
  Json start = nullptr;
  for (const std::string& word : LineToRun(answer)) start.push_back(EscapeName(word));
  return {{"result", ResultName(record.status)},
          {"node_id", TextOrNull(!record.node_id.is_zero(), Text(record.node_id))},
          {"cluster_name", EscapeName(record.cluster_name)},
          {"members", ToJson(record.members)},
          {"start", std::move(start)}};
}

Json ToJson(const MemberList& list) {
  Json members = ToJson(list.told_by.members);
  for (size_t i = 0; i < members.size(); ++i) {
    members[i]["leads"] = list.told_by.members[i].node_id == list.told_by.leader_id;
  }
  return members;
}

Json ToJson(const SettingList& list) {
  Json json = Json::object();
  for (const Setting& setting : list.settings) json[EscapeName(setting.name)] = setting.value;
  return json;
}

template <typename Record>
Json ToJson(const std::vector<Record>& records) {
  Json array = Json::array();
  for (const Record& record : records) array.push_back(ToJson(record));
  return array;
}
template Json ToJson(const std::vector<cli::NodeReport>& records);
template Json ToJson(const std::vector<MemberRecord>& records);

// ---- Text

std::string ShownTime(int64_t wall_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(wall_ms),
                          absl::UTCTimeZone());
}

std::string ShownSource(uint64_t applied_index, const Age& age) {
  return absl::StrCat(
      "entry ", applied_index, ", ",
      age.ms ? absl::StrCat(FormatDurationMs(*age.ms), " after the last contact with the leader")
             : "no contact with the leader yet");
}

std::string ToText(const std::vector<cli::NodeReport>& reports, const cli::Screen& screen) {
  std::vector<std::string> head = {"NODE", "ADDRESS", "ROLE", "LEADER"};
  for (const Metric& metric : kMetrics) {
    if (!metric.column.empty()) head.emplace_back(metric.column);
  }
  head.emplace_back("VERSION");
  Table table(std::move(head), screen);
  std::string alarms;
  for (const cli::NodeReport& report : reports) {
    const std::string node_id = report.node_id.is_zero() ? "?" : Text(report.node_id);
    const std::string address = report.address.empty() ? "?" : EscapeName(report.address);
    if (!report.status.ok()) {
      // Mostly it begins with the address, which has its own column.
      absl::string_view why = report.status.status().message();
      if (!report.address.empty()) absl::ConsumePrefix(&why, absl::StrCat(report.address, ": "));
      table.Add({node_id, address, absl::StrCat("no answer: ", EscapeName(why))});
      continue;
    }
    const NodeStatus& node = *report.status;
    std::vector<std::string> row = {node_id, address, EscapeName(node.role),
                                    node.leader_id.is_zero() ? "none" : Text(node.leader_id)};
    for (const Metric& metric : kMetrics) {
      if (!metric.column.empty()) row.push_back(ShownMetric(metric, ValueOf(node, metric.name)));
    }
    row.push_back(EscapeName(node.version));
    table.Add(std::move(row));
    for (const std::string& notice : node.notices) {
      absl::StrAppend(&alarms, EscapeName(notice), "\n");
    }
    const uint64_t digest_alarms = ValueOf(node, "digest_alarms");
    if (digest_alarms == 0) continue;
    absl::StrAppend(&alarms, "node ", node_id, " found ", digest_alarms,
                    " times that the states of the nodes DIFFER; its log has the values\n");
  }
  for (const cli::ReportedProblem& one : cli::ProblemsOf(reports)) {
    absl::StrAppend(&alarms, EscapeName(one.problem.code), " on node ", one.node_id, ": ",
                    EscapeName(one.problem.message), "\n");
  }
  return table.Take() + cli::Folded(alarms, screen);
}

std::string ToText(const cli::Health& health) {
  return absl::StrCat(health.ToString(), "\n");
}

std::string ToText(const TransferRecord& transfer) {
  if (transfer.leader_id.is_zero()) return "no node leads now\n";
  return absl::StrCat("node ", transfer.leader_id, " leads\n");
}

std::string ToText(const FeatureLevelRecord& level) {
  return absl::StrCat("the cluster is at feature level ", level.feature_level, "\n");
}

std::string ToText(const MemberAnswer& answer) {
  const ChangeMembersRecord& record = answer.record;
  if (record.status != ChangeMembersStatus::kDone) return "";
  if (answer.change.action == MemberAction::kRemove) {
    return absl::StrCat("node ", record.node_id,
                        " has been removed; if its lockd is running, it exits with status 17\n");
  }
  const MemberRecord* const member = MemberOf(record);
  if (answer.change.action == MemberAction::kUpdate) {
    return absl::StrCat("the other nodes look for node ", record.node_id, " at ",
                        EscapeName(answer.change.peer_address), " now\n");
  }
  std::string text =
      absl::StrCat("node ", record.node_id, " is ",
                   member == nullptr ? "a member" : ShownRole(member->role), " of the cluster\n");
  const std::vector<std::string> line = LineToRun(answer);
  if (line.empty()) return text;
  absl::StrAppend(
      &text,
      "It becomes a voter when it has caught up with the log. Start it with\n\n"
      "  ",
      ForShell(line),
      "\n\n"
      "You can change --client-listen, the address for clients, and --data-dir, which\n"
      "must be empty or new. To reuse a removed node's directory, set --data-dir to it\n"
      "and add --rejoin. Add the other settings that your nodes use.\n",
      answer.tls_flags.empty()
          ? ""
          : "The TLS files must exist on the new node's machine, and the certificate must\n"
            "cover its host. A node without --crl accepts revoked certificates.\n");
  return text;
}

std::string ToText(const MemberList& list, const cli::Screen& screen) {
  const NodeStatus& node = list.told_by;
  if (node.members.empty()) {
    return absl::StrCat("node ", node.node_id, " belongs to no cluster yet\n");
  }
  Table table({"NODE", "ROLE", "PEER ADDRESS", "CLIENT ADDRESS", "SEEN"}, screen);
  for (const MemberRecord& member : node.members) {
    const bool leads = member.node_id == node.leader_id;
    table.Add({Text(member.node_id), absl::StrCat(RoleName(member.role), leads ? ", leads" : ""),
               EscapeName(member.peer_address),
               member.client_address.empty() ? "?" : EscapeName(member.client_address),
               member.was_seen ? "yes" : "not yet"});
  }
  return absl::StrCat(table.Take(), node.node_id == node.leader_id
                                        ? ""
                                        : absl::StrCat("no leader replied; this list is from node ",
                                                       node.node_id, "\n"));
}

std::string ToText(const SettingList& list) {
  std::string text;
  for (const Setting& setting : list.settings) {
    absl::StrAppend(&text, EscapeName(setting.name), "=", setting.value, "\n");
  }
  return text;
}

std::string Explanation(TransferStatus status) {
  switch (status) {
    case TransferStatus::kTransferred:
      return "it was";
    case TransferStatus::kNoSuchMember:
      return "the cluster has no such node (lockctl status lists them)";
    case TransferStatus::kNotVoter:
      return "that node is a learner, which cannot lead";
    case TransferStatus::kNobody:
      return "the leader has had no recent contact with another node that clients can reach";
    case TransferStatus::kBusy:
      return "another leadership transfer is in progress; try again";
    case TransferStatus::kTimedOut:
      return "the node did not take over in time: it is too far behind, or cannot be reached";
    case TransferStatus::kAnotherLeads:
      return "another node won the election; try again";
  }
  LOCKD_UNREACHABLE("result ", static_cast<int>(status));
}

std::string Explanation(const MemberAnswer& answer) {
  const ChangeMembersRecord& record = answer.record;
  switch (record.status) {
    case ChangeMembersStatus::kDone:
      return "they were";
    case ChangeMembersStatus::kNoSuchMember:
      return absl::StrCat("the cluster has no node ", answer.change.node_id,
                          ", or it was removed (lockctl member list)");
    case ChangeMembersStatus::kLastVoter:
      return absl::StrCat("node ", answer.change.node_id,
                          " is the only voter; add another node and wait until it is a voter");
    case ChangeMembersStatus::kNotJoined:
      return absl::StrCat("node ", answer.change.node_id,
                          " has not come up yet; start it (lockctl member add with its --peer "
                          "prints the command again)");
    case ChangeMembersStatus::kIdUsed:
      return absl::StrCat("node id ", answer.change.node_id,
                          " was used before, and ids are never reused; choose a higher one, or "
                          "leave out --node-id");
    case ChangeMembersStatus::kAddressUsed:
      return absl::StrCat(EscapeName(answer.change.peer_address), " is the peer address of ",
                          OwnerOf(answer.change.peer_address, record),
                          answer.change.action == MemberAction::kUpdate
                              ? "; give another address, or update that node's address first"
                              : "; leave out --node-id to refer to that node, remove it first, or "
                                "give another address");
    case ChangeMembersStatus::kTooMany:
      return absl::StrCat("the cluster has ", record.members.size(),
                          " members, which is the maximum; remove one first");
  }
  LOCKD_UNREACHABLE("result ", static_cast<int>(record.status));
}

}  // namespace lockd::lockctl
