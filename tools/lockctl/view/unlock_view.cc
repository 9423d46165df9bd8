#include "tools/lockctl/view/unlock_view.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/check.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "protocol/view/json.h"
#include "protocol/view/text_keys.h"
#include "tools/lockctl/view/lock_view.h"
#include "tools/lockctl/view/render.h"

namespace lockd::lockctl {
namespace {

constexpr size_t kTokensShown = 5;
constexpr int64_t kLongRevocationMs = 15'000;  // beyond the default TTL

UnlockChoice NoHold(int exit_status, std::string refusal) {
  return {.refusal = std::move(refusal), .exit_status = exit_status};
}

std::string ShownToken(const HoldRecord& hold) {
  return absl::StrCat(hold.is_reserved ? "reserved" : absl::StrCat("token ", hold.token), " (",
                      ShownOwner(hold.owner_id, hold.session_id), ")");
}

// "token 7 (web-1), token 8 (web-2) and 3 more"
std::string ShownHolds(const LockRecord& lock) {
  const size_t shown = std::min(lock.holders.size(), kTokensShown);
  const auto end = lock.holders.begin() + static_cast<std::ptrdiff_t>(shown);
  const std::string tokens = absl::StrJoin(
      lock.holders.begin(), end, ", ",
      [](std::string* out, const HoldRecord& hold) { out->append(ShownToken(hold)); });
  return lock.holds > shown ? absl::StrCat(tokens, " and ", lock.holds - shown, " more") : tokens;
}

// Returns the message for a lock that is only reserved. A reservation cannot be revoked, because it
// has no token, and an unlock request without a token could revoke a holder that gets the lock in
// the meantime.
std::string OnlyReserved(const LockRecord& lock) {
  const std::string name = EscapeName(lock.lock_id);
  if (lock.holds == 1) {
    const SessionId session = lock.holders.front().session_id;
    return absl::StrCat(name, " is only reserved, by session ", session,
                        ", whose request is still waiting for another lock; to end that session: "
                        "lockctl session end ",
                        session);
  }
  std::string sessions;
  for (size_t i = 0; i < std::min(lock.holders.size(), kTokensShown); ++i) {
    absl::StrAppend(&sessions, i == 0 ? "" : ", ", lock.holders[i].session_id);
  }
  if (lock.holds > kTokensShown) absl::StrAppend(&sessions, ", ...");
  return absl::StrCat(
      name, " is only reserved, by ", lock.holds,
      " requests, which are still waiting for other locks; to end the session of one (", sessions,
      "): lockctl session end ID");
}

// Rounds up to whole seconds.
std::string ShownWithin(int64_t ms) {
  constexpr int64_t kSecondMs = 1'000;
  return FormatDurationMs((ms + kSecondMs - 1) / kSecondMs * kSecondMs);
}

// Describes the revoked hold, as in "was held by web-1 since ... with token 7".
std::string ShownPast(const Unlocked& unlocked, const cli::Screen& screen) {
  const HoldRecord& hold = unlocked.hold;
  if (hold.session_id.is_zero()) return absl::StrCat("was held with token ", unlocked.token);
  const std::string owner = ShownOwner(hold.owner_id, hold.session_id, screen);
  if (hold.is_closed) {
    return absl::StrCat("was delayed until ", ShownTime(hold.expiration_time), " by ", owner,
                        ", which no longer has it");
  }
  return absl::StrCat("was held by ", owner, " since ", ShownTime(hold.timestamp), " with token ",
                      hold.token);
}

}  // namespace

UnlockChoice ChooseHold(const LockRecord& lock, FencingToken token) {
  const std::string name = EscapeName(lock.lock_id);
  if (lock.holders.empty()) return NoHold(kExitNoSuch, absl::StrCat(name, " is free"));
  if (token.is_zero()) {
    const bool has_all = lock.holds == lock.holders.size();
    if (has_all && std::all_of(lock.holders.begin(), lock.holders.end(),
                               [](const HoldRecord& hold) { return hold.is_reserved; })) {
      return {
          .refusal = OnlyReserved(lock), .exit_status = kExitRefused, .ends_with_command = true};
    }
    if (lock.holds == 1) return {.hold = &lock.holders.front()};
    return NoHold(kExitRefused, absl::StrCat(name, " has ", lock.holds,
                                             " holds; name one with --token: ", ShownHolds(lock)));
  }
  const auto hold = std::find_if(lock.holders.begin(), lock.holders.end(),
                                 [token](const HoldRecord& one) { return one.token == token; });
  if (hold != lock.holders.end()) return {.hold = &*hold};
  if (lock.holds > lock.holders.size()) return {};
  return NoHold(kExitNoSuch, absl::StrCat(name, " is not held with token ", token, ", but with ",
                                          ShownHolds(lock)));
}

std::string Refusal(const Unlocked& refused) {
  switch (refused.record.status) {
    // If a reply is lost, the client retries and finds that the hold has already ended.
    case UnlockStatus::kNotHeld:
      return absl::StrCat(EscapeName(refused.lock_id), " is not held with token ", refused.token,
                          ", perhaps because this request has ended the hold");
    case UnlockStatus::kSeveral:
      return "nothing was unlocked: the lock has several holds now; name one with --token";
    case UnlockStatus::kTooMany:
      return "nothing was unlocked: this session has too many unconfirmed revocations; end the "
             "session instead (lockctl session end)";
    case UnlockStatus::kFreed:
    case UnlockStatus::kRevoked:
      break;
  }
  LOCKD_UNREACHABLE("refusal ", static_cast<int>(refused.record.status));
}

Json ToJson(const Unlocked& unlocked) {
  const HoldRecord& hold = unlocked.hold;
  const bool is_known = !hold.session_id.is_zero();
  const bool is_revoked = unlocked.record.status == UnlockStatus::kRevoked;
  return WithTextKeys(
      {{"lock_id", EscapeName(unlocked.lock_id)},
       {"result", is_revoked ? "revoked" : "freed"},
       {"token", TextOrNull(!unlocked.token.is_zero(), absl::StrCat(unlocked.token))},
       {"session_id", TextOrNull(is_known, absl::StrCat(hold.session_id))},
       {"owner_id", TextOrNull(is_known, EscapeName(hold.owner_id))},
       {"free_in_ms", unlocked.record.free_in_ms}});
}

std::string ToText(const Unlocked& unlocked, const cli::Screen& screen) {
  const std::string past =
      absl::StrCat(cli::Shown(unlocked.lock_id, screen), " ", ShownPast(unlocked, screen), "\n");
  const bool was_alone =
      !unlocked.hold.session_id.is_zero() && unlocked.hold.mode == LockMode::kExclusive;
  if (unlocked.record.status != UnlockStatus::kRevoked) {
    return past + (was_alone ? "The lock is now free, or has passed to the next waiter.\n"
                             : "This hold has ended. Any other holds of the lock remain.\n");
  }
  if (unlocked.hold.is_restored) {
    return absl::StrCat(past, "This hold is from before a restore, and ends in ",
                        ShownWithin(unlocked.record.free_in_ms),
                        ".\nIf its owner has certainly stopped, repeat this command with --now.\n");
  }
  const bool is_long = unlocked.record.free_in_ms > kLongRevocationMs;
  return absl::StrCat(
      past, was_alone ? "The lock is released" : "This hold ends",
      " when its owner confirms the loss, or in ", ShownWithin(unlocked.record.free_in_ms),
      " at the latest.\n",
      is_long ? "If the owner is certainly dead, repeat this command with --now.\n" : "");
}

Json ToJson(const EndedSession& ended) {
  const bool is_revoked = ended.record.status == EndSessionStatus::kRevoked;
  return {{"session_id", absl::StrCat(ended.session_id)},
          {"result", is_revoked ? "revoked" : "ended"},
          {"ends_in_ms", ended.record.ends_in_ms}};
}

std::string ToText(const EndedSession& ended) {
  if (ended.record.status != EndSessionStatus::kRevoked) {
    return absl::StrCat("session ", ended.session_id, " has ended, and its locks are released\n");
  }
  return absl::StrCat("session ", ended.session_id,
                      " is no longer renewed. It ends and loses its locks in ",
                      ShownWithin(ended.record.ends_in_ms), " at the latest.\n");
}

}  // namespace lockd::lockctl
