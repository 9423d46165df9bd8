// Finds the acquire in an applied command, whether it stands alone or comes with an open.
#ifndef LOCKD_TESTS_SIM_CHECKS_APPLIED_ACQUIRE_H_
#define LOCKD_TESTS_SIM_CHECKS_APPLIED_ACQUIRE_H_

#include <optional>
#include <utility>
#include <variant>

#include "server/state/types.h"

namespace lockd::sim {

struct AppliedAcquire {
  std::pair<SessionId, Sequence> id;  // the session is zero if the refusal has discarded it
  const state::Acquire* request = nullptr;
  const state::AcquireResult* reply = nullptr;
};

// Returns nullopt unless the command has an acquire that got a reply.
inline std::optional<AppliedAcquire> AcquireIn(const state::Command& command,
                                               const state::CommandResult& result) {
  const auto* const acquire = std::get_if<state::Acquire>(&command);
  const auto* const reply = std::get_if<state::AcquireResult>(&result.value);
  if (acquire != nullptr && reply != nullptr) {
    return AppliedAcquire{{acquire->mutation.session, acquire->mutation.sequence}, acquire, reply};
  }
  const auto* const both = std::get_if<state::OpenAndAcquire>(&command);
  const auto* const opened = std::get_if<state::SessionResult>(&result.value);
  if (both == nullptr || opened == nullptr || opened->outcomes.empty()) return std::nullopt;
  return AppliedAcquire{
      {opened->session, state::kFirstSequence}, &both->acquire, &opened->outcomes.front().second};
}

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_CHECKS_APPLIED_ACQUIRE_H_
