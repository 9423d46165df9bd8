#include "server/state/apply/exactly_once.h"

#include <algorithm>
#include <type_traits>
#include <variant>

#include "protocol/base/reach.h"

namespace lockd::state {
namespace {

// Returns the stored reply for a retry on a session that is no longer live, or nullopt if there is
// none. For an acquire, only a final outcome counts.
template <typename Result>
std::optional<ReplyValue> ReplyAfterEnd(const Session& session, Sequence sequence) {
  if constexpr (std::is_same_v<Result, AcquireResult>) {
    return FinalOutcome(session, sequence);
  } else {
    const ReplyValue* reply = session.replies.Find(sequence);
    if (reply == nullptr || !std::holds_alternative<Result>(*reply)) return std::nullopt;
    return *reply;
  }
}

// `Result` is the type of the mutation's reply.
template <typename Result>
Admission AdmitMutation(const Tables& tables, const Mutation& mutation) {
  Admission admission;
  const auto refuse = [&admission](Refusal refusal) {
    admission.refusal = refusal;
    return admission;
  };
  admission.session = tables.sessions.Find(mutation.session);
  if (admission.session == kNoRecord) return refuse(Refusal::kSessionEnded);
  const Session& session = tables.sessions[admission.session];
  if (!session.IsLiveAt(tables.time)) {
    // The client can still learn the result of an earlier request, but cannot change anything.
    admission.acknowledged_through = session.acknowledged_through;
    admission.repeat = ReplyAfterEnd<Result>(session, mutation.sequence);
    if (!admission.repeat.has_value()) return refuse(Refusal::kSessionEnded);
    LOCKD_REACH(kEndedSessionTellsOutcome);
    return admission;
  }
  if (mutation.epoch != session.epoch) {
    LOCKD_REACH(kStaleEpochRefused);
    return refuse(Refusal::kStaleEpoch);
  }
  const Sequence through = std::max(session.acknowledged_through, mutation.acknowledged_through);
  if (mutation.sequence <= through) LOCKD_REACH(kSequenceBelowWindowRefused);
  if (mutation.sequence <= through || mutation.sequence - through > kSequenceWindow) {
    return refuse(Refusal::kBadSequence);
  }
  admission.acknowledged_through = through;
  if (const ReplyValue* reply = session.replies.Find(mutation.sequence)) {
    if (!std::holds_alternative<Result>(*reply)) return refuse(Refusal::kBadSequence);
    LOCKD_REACH(kRetryAnsweredFromReplyWindow);
    admission.repeat = *reply;
  }
  return admission;
}

}  // namespace

Admission Admit(const Tables& tables, const Acquire& command) {
  return AdmitMutation<AcquireResult>(tables, command.mutation);
}

Admission Admit(const Tables& tables, const Release& command) {
  return AdmitMutation<ReleaseResult>(tables, command.mutation);
}

Admission Admit(const Tables& tables, const SetValue& command) {
  return AdmitMutation<SetValueResult>(tables, command.mutation);
}

Admission Admit(const Tables& tables, const Cancel& command) {
  Admission admission = AdmitMutation<CancelResult>(tables, command.mutation);
  const bool will_execute = admission.refusal == Refusal::kNone && !admission.repeat.has_value();
  if (will_execute && command.acquire > admission.acknowledged_through) {
    // If the acquire has not arrived yet, the Cancel stores a reply under the acquire's sequence
    // number. That number must fit the window, and must not belong to another kind of mutation.
    const ReplyValue* target = tables.sessions[admission.session].replies.Find(command.acquire);
    if (target != nullptr && !std::holds_alternative<AcquireResult>(*target)) {
      admission.refusal = Refusal::kInvalid;
    } else if (command.acquire - admission.acknowledged_through > kSequenceWindow) {
      admission.refusal = Refusal::kBadSequence;
    }
  }
  return admission;
}

Admission Admit(const Tables& tables, const Reconcile& command) {
  return AdmitMutation<ReconcileResult>(tables, command.mutation);
}

void Acknowledge(Tables& tables, const Admission& admission, const Mutation& mutation) {
  if (!tables.IsLive(admission.session)) return;
  tables.sessions.AcknowledgeThrough(admission.session, admission.acknowledged_through);
  if (mutation.acknowledged_acquires.empty()) return;  // the common case
  tables.sessions.AcknowledgeOutcomes(admission.session, mutation.acknowledged_acquires);
}

std::optional<AcquireResult> FinalOutcome(const Session& session, Sequence acquire) {
  const auto outcome = session.outcomes.find(acquire);
  if (outcome != session.outcomes.end()) return outcome->second.result;
  const ReplyValue* reply = session.replies.Find(acquire);
  const AcquireResult* result = reply == nullptr ? nullptr : std::get_if<AcquireResult>(reply);
  if (result == nullptr || result->kind == AcquireOutcomeKind::kQueued) return std::nullopt;
  return *result;
}

}  // namespace lockd::state
