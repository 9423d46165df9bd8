#include "tests/sim/checks/caller_ledger.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace lockd::sim {

void CallerLedger::Shares(SessionId session, uint64_t epochs) {
  uint64_t& most = own_epochs_[session];
  most = std::max(most, epochs);
}

std::string CallerLedger::Blocks(const state::LockView& hold, ConnectionEpoch epoch,
                                 int64_t back_ns, int64_t real_ns) {
  Seen& seen = holds_.try_emplace(hold.token, Seen{.first_ns = real_ns}).first->second;
  if (const auto died = died_ns_.find(hold.session); died != died_ns_.end()) {
    if (seen.first_ns <= died->second + kAbsentAfterNs) return "";
    return absl::StrCat("NoGrantToTheGone: session ", hold.session, " got ", hold.name, " ",
                        (seen.first_ns - died->second) / kNanosPerMilli,
                        " ms after its client died");
  }
  const auto shared = own_epochs_.find(hold.session);
  const bool may_be_reported = shared != own_epochs_.end() && epoch.value() > shared->second;
  if (may_be_reported || excused_owners_.contains(hold.owner_id)) seen.is_excused = true;
  if (seen.is_excused) return "";

  int64_t since_ns = std::max(seen.first_ns, back_ns);
  if (const auto known = known_ns_.find(hold.token); known != known_ns_.end()) {
    if (hold.state == state::HoldState::kClosed) return "";  // Its holder has asked for the delay.
    since_ns = std::max(since_ns, known->second);
  }
  if (real_ns - since_ns <= kUnheardNsMax) return "";
  return absl::StrCat("NoLockWithoutHolder: token ", hold.token, " of session ", hold.session, " (",
                      hold.owner_id, ") blocks ", hold.name,
                      ", and no caller has known of it since ", since_ns / kNanosPerMilli, " ms");
}

}  // namespace lockd::sim
