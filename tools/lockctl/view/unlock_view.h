// What lockctl says when an operator ends what is somebody else's.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_VIEW_UNLOCK_VIEW_H_
#define LOCKD_TOOLS_LOCKCTL_VIEW_UNLOCK_VIEW_H_

#include <string>

#include <nlohmann/json_fwd.hpp>

#include "protocol/base/ids.h"
#include "protocol/view/records.h"
#include "tools/cli/terminal.h"

namespace lockd::lockctl {

// Which hold of a lock an operator means.
struct UnlockChoice {
  const HoldRecord* hold = nullptr;  // null: there is none to end, or it is not known whose it is
  std::string refusal{};             // half a sentence that says why nothing is to be ended
  int exit_status = 0;               // of a refusal
};
// `token`: zero: the only one. Points into the record.
[[nodiscard]] UnlockChoice ChooseHold(const LockRecord& lock, FencingToken token);

// A hold that was ended, or was to be.
struct Unlocked {
  std::string lock_id;
  FencingToken token;
  HoldRecord hold;  // as it was; without a session when it is not known
  UnlockRecord record;
};
// Why the cluster has not ended it: a sentence without its end.
[[nodiscard]] std::string Refusal(const Unlocked& refused);

struct EndedSession {
  SessionId session_id;
  EndSessionRecord record;
};

// `result`: "freed", "revoked"
[[nodiscard]] nlohmann::ordered_json ToJson(const Unlocked& unlocked);
[[nodiscard]] std::string ToText(const Unlocked& unlocked, const cli::Screen& screen = {});
// `result`: "ended", "revoked"
[[nodiscard]] nlohmann::ordered_json ToJson(const EndedSession& ended);
[[nodiscard]] std::string ToText(const EndedSession& ended);

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_VIEW_UNLOCK_VIEW_H_
