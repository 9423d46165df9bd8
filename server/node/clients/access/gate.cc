#include "server/node/clients/access/gate.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/relays.h"

namespace lockd::node {
namespace {

// Truncates the name, because requests are validated only after they have passed the gate.
std::string ShownName(const Need& need) {
  return std::string(need.name.substr(0, kLockNameBytesMax));
}

// Returns the text that follows "may not" in a denial.
std::string DeedOf(const Need& need, Opcode opcode) {
  const absl::string_view verb = NameOf(need.verb);
  const std::string name = absl::StrCat("\"", ShownName(need), "\"");
  const std::string beginning = need.name.empty() ? "" : absl::StrCat(" beginning with ", name);
  switch (need.of) {
    case Need::Of::kName:
      return absl::StrCat(verb, " ", name);
    case Need::Of::kSomeNames:
      return absl::StrCat(verb, " any name", beginning);
    case Need::Of::kAllNames:
      return absl::StrCat(verb, " all names", beginning);
    case Need::Of::kSession:
      return absl::StrCat("use session ", need.session, " of another principal");
    case Need::Of::kCluster:
      return absl::StrCat(OpcodeName(opcode), ", which needs the verb ", verb);
    case Need::Of::kAnyRule:
    case Need::Of::kNothing:
      break;
  }
  return absl::StrCat(verb, " anything");
}

// The right to claim the parents of a lock in a tree (<lockd/lock_tree.h>).
//
// A client that may lock "billing/42" also needs an intention on "billing". The policy need not
// name that parent. An intention blocks only a client that locks the parent as a whole, which the
// lock on the child is meant to block anyway.
//
// Returns true if `mode` is intent-shared or intent-exclusive, and `wire` also claims a name that
// begins with `name` and a slash. The longest name of such a chain is no parent, so if the caller
// may lock every name that is no parent, each parent is above a name that it may lock.
bool IsParentClaim(absl::string_view name, pb::LockMode mode, const pb::AcquireRequest& wire) {
  if (mode != pb::LOCK_MODE_INTENT_SHARED && mode != pb::LOCK_MODE_INTENT_EXCLUSIVE) return false;
  // The request is not validated yet, and the search is quadratic.
  if (static_cast<size_t>(wire.also_size()) >= kNamesMax) return false;
  const auto is_below = [name](absl::string_view other) {
    return other.size() > name.size() && other[name.size()] == '/' && absl::StartsWith(other, name);
  };
  return is_below(wire.name()) ||
         std::any_of(wire.also().begin(), wire.also().end(),
                     [&](const pb::Claim& claim) { return is_below(claim.name()); });
}

}  // namespace

std::optional<Need> Gate::Unmet(const RequestRef& request, const Need& need) const {
  const Caller& caller = links_.CallerOf(request.connection);
  bool is_met = true;
  switch (need.of) {
    case Need::Of::kNothing:
      break;
    case Need::Of::kAnyRule:
      is_met = !caller.rights().are_none();
      break;
    case Need::Of::kCluster:
    case Need::Of::kName:
    case Need::Of::kAllNames:
      is_met = caller.rights().Allow(need.verb, need.name);
      break;
    case Need::Of::kSomeNames:
      is_met = caller.rights().AllowSome(need.verb, need.name);
      break;
    case Need::Of::kSession: {
      if (links_.EpochOn(request.connection, need.session)) break;  // checked at open or attach
      const absl::string_view owner = context_.database->PrincipalOf(need.session);
      is_met = owner.empty() || owner == caller.principal();
      break;
    }
  }
  if (is_met) return std::nullopt;
  return need;
}

std::optional<Need> Gate::Examine(RequestRef* request, pb::AcquireRequest* wire) const {
  const Caller& caller = links_.CallerOf(request->connection);
  const state::LockDatabase& database = *context_.database;
  // A client that could name other principals' holds could fabricate deadlocks, and learn about
  // those holds from the reported cycles.
  auto& named = *wire->mutable_waited_for_by();
  const auto is_anothers = [&](const pb::AcquireName& hold) {
    const SessionId session{hold.session_id()};
    return database.PrincipalOf(session) != caller.principal() &&
           !links_.EpochOn(request->connection, session);
  };
  named.erase(std::remove_if(named.begin(), named.end(), is_anothers), named.end());
  if (named.empty()) wire->set_is_inherited(false);

  std::optional<Need> unmet;
  const auto look_at = [&](absl::string_view name, pb::LockMode mode) {
    if (!unmet && !IsParentClaim(name, mode, *wire)) {
      unmet = Unmet(*request, {Need::Of::kName, Verb::kLock, name});
    }
    if (!caller.rights().Allow(Verb::kRead, name)) request->hides_queue = true;
  };
  look_at(wire->name(), wire->mode());
  for (const pb::Claim& claim : wire->also()) look_at(claim.name(), claim.mode());
  if (!unmet) return std::nullopt;
  // A retry of a request that an earlier policy allowed must get its outcome, because the client
  // may hold the lock. The first attempt cannot still be in flight: the client attached its session
  // again before it retried, and that attach has already been applied.
  const pb::Mutation& mutation = wire->mutation();
  if (database.HasReply(SessionId{mutation.session_id()}, Sequence{mutation.sequence()})) {
    return std::nullopt;
  }
  return unmet;
}

std::optional<Need> Gate::Examine(RequestRef* request, pb::OpenSessionRequest* wire) const {
  if (!wire->has_acquire()) return std::nullopt;
  const std::optional<Need> unmet = Examine(request, wire->mutable_acquire());
  if (!unmet || !context_.database->HasSessionWith(wire->nonce())) return unmet;
  // The session may end before this open is applied, and the acquire would then be executed.
  wire->clear_acquire();
  return std::nullopt;
}

bool Gate::Record(const FrameView& frame, RequestRef* request,
                  const google::protobuf::Message& wire, absl::string_view trace_id,
                  const std::optional<Need>& unmet) {
  if (!context_.is_serving && IsForLeader(frame)) {
    // This node's policy may be older than the leader's. So instead of denying a request that needs
    // the leader, it replies that it is not serving, and the leader decides.
    if (unmet) links_.ReplyNotServing(*request);
    return !unmet;
  }
  links_.journal().OnRequestReceived(request, wire, WhoAsks(*request, trace_id),
                                     {.is_allowed = !unmet, .is_traced = !trace_id.empty()});
  if (unmet) Deny(*request, *unmet, trace_id);
  return !unmet;
}

bool Gate::Allows(const RequestRef& request, const Need& need) {
  // If the client has disconnected, the reply is dropped anyway.
  if (!links_.IsOpen(request.connection) || !Unmet(request, need)) return true;
  Deny(request, need, links_.TraceIdOf(request.connection));
  return false;
}

void Gate::Deny(const RequestRef& request, const Need& need, absl::string_view trace_id) {
  const std::string why = absl::StrCat(links_.CallerOf(request.connection).name(), " may not ",
                                       DeedOf(need, request.opcode));
  // After the denial of an open with an acquire, clients send that acquire separately. The two
  // requests count as one attempt.
  const std::string denied_open = std::exchange(links_.DeniedOpenOf(request.connection),
                                                request.opcode == Opcode::kOpenSession ? why : "");
  if (request.opcode != Opcode::kAcquire || why != denied_open) {
    context_.metrics.Add("requests_denied");
    Fields fields = WhoAsks(request, trace_id);
    fields.emplace_back("request", OpcodeName(request.opcode));
    fields.emplace_back("verb", NameOf(need.verb));
    if (!need.name.empty()) fields.emplace_back("name", ShownName(need));
    fields.emplace_back("reason", why);
    links_.journal().AuditDenial(links_.CallerOf(request.connection).name(), request.opcode,
                                 std::move(fields));
  }
  links_.ReplyError(request,
                    links_.KnowsDenials(request.connection) ? pb::ERROR_CODE_PERMISSION_DENIED
                                                            : pb::ERROR_CODE_INVALID_ARGUMENT,
                    absl::StrCat("permission denied: ", why));
}

Fields Gate::WhoAsks(const RequestRef& request, absl::string_view trace_id) const {
  Fields fields;
  fields.emplace_back("principal", links_.CallerOf(request.connection).name());
  fields.emplace_back("address", links_.CredentialsOf(request.connection).address);
  if (!trace_id.empty()) fields.emplace_back("trace_id", trace_id.substr(0, kTraceIdBytesMax));
  return fields;
}

}  // namespace lockd::node
