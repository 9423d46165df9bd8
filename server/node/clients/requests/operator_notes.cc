#include "server/node/clients/requests/operator_notes.h"

#include <algorithm>
#include <optional>
#include <string>
#include <variant>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/ids.h"
#include "protocol/base/text.h"
#include "server/state/command.h"
#include "server/state/lock_changes.h"

namespace lockd::node {
namespace {

bool IsOperators(const state::CommandResult& result) {
  return std::holds_alternative<state::UnlockResult>(result.value) ||
         std::holds_alternative<state::EndSessionResult>(result.value);
}

// The hold that an Unlock has ended.
struct Ended {
  SessionId session;
  FencingToken token;
  std::string owner_id;
};

bool IsMeant(const state::Unlock& command, FencingToken token) {
  return command.token.is_zero() || command.token == token;
}

std::optional<Ended> FindRevoked(const state::Unlock& command,
                                 const state::LockDatabase& database) {
  const state::LockView lock = database.GetLock(command.name);
  const auto is_it = [&command](const state::HoldView& hold) {
    return hold.is_revoked && IsMeant(command, hold.token);
  };
  if (is_it(lock)) return Ended{lock.session, lock.token, lock.owner_id};
  const auto other = std::find_if(lock.others.begin(), lock.others.end(), is_it);
  if (other == lock.others.end()) return std::nullopt;
  return Ended{other->session, other->token, other->owner_id};
}

std::optional<Ended> FindFreed(const state::Unlock& command, absl::string_view changes) {
  state::LockChange change;
  while (state::NextLockChange(&changes, &change)) {
    if (change.kind == state::LockChangeKind::kEnded && change.end == state::HoldEnd::kRevoked &&
        change.name == command.name && IsMeant(command, change.token)) {
      return Ended{change.session, change.token, std::string(change.owner_id)};
    }
  }
  return std::nullopt;
}

// Returns the owner id of a session. If the session is no longer in `database`, looks for it in the
// entry's `changes`. Returns "" if it is in neither.
std::string OwnerOf(SessionId session, const state::LockDatabase& database,
                    absl::string_view changes) {
  const state::SessionSlot slot = database.sessions().Find(session);
  if (slot != state::kNoRecord) return database.sessions()[slot].owner_id;
  state::LockChange change;
  while (state::NextLockChange(&changes, &change)) {
    if (change.session == session) return std::string(change.owner_id);
  }
  return {};
}

std::string Describe(SessionId session, absl::string_view owner_id) {
  return absl::StrCat("session ", session, owner_id.empty() ? "" : " of ",
                      owner_id.empty() ? "" : QuoteForLog(owner_id));
}

std::string ByAndWhy(absl::string_view by, absl::string_view reason) {
  return absl::StrCat("; by ", by.empty() ? "an unnamed operator" : QuoteForLog(by),
                      reason.empty() ? "" : ", because ",
                      reason.empty() ? "" : QuoteForLog(reason));
}

std::string In(ClusterTime then, const state::LockDatabase& database) {
  return FormatDurationMs(std::max<int64_t>(then - database.time(), 0));
}

void Note(const state::Unlock& command, const state::UnlockResult& result,
          const state::ApplyResult& applied, const state::LockDatabase& database, Outbox* outbox) {
  const bool is_revoked = result.kind == state::UnlockResult::Kind::kRevoked;
  if (!is_revoked && result.kind != state::UnlockResult::Kind::kFreed) return;
  if (command.name.empty()) {
    return outbox->Note("an operator ends the delay after the restore" +
                        ByAndWhy(command.by, command.reason));
  }
  const std::optional<Ended> ended =
      is_revoked ? FindRevoked(command, database) : FindFreed(command, applied.changes);
  outbox->Note(absl::StrCat(
      "an operator unlocks ", QuoteForLog(command.name),
      ended ? absl::StrCat(", held by ", Describe(ended->session, ended->owner_id), " with token ",
                           ended->token)
            : "",
      is_revoked ? absl::StrCat(": the lock is freed when that session confirms, at the latest in ",
                                In(result.free_at, database))
                 : ": freed immediately",
      ByAndWhy(command.by, command.reason)));
}

void Note(const state::EndSession& command, const state::EndSessionResult& result,
          const state::ApplyResult& applied, const state::LockDatabase& database, Outbox* outbox) {
  if (result.kind == state::EndSessionResult::Kind::kNoSuchSession) return;
  const bool is_revoked = result.kind == state::EndSessionResult::Kind::kRevoked;
  outbox->Note(absl::StrCat(
      "an operator ends ",
      Describe(command.session, OwnerOf(command.session, database, applied.changes)),
      is_revoked ? absl::StrCat(": it ends at the latest in ", In(result.free_at, database))
                 : ": ended immediately",
      ByAndWhy(command.by, command.reason)));
}

}  // namespace

void NoteOperators(absl::string_view payload, const state::ApplyResult& result,
                   const state::LockDatabase& database, Outbox* outbox) {
  if (std::none_of(result.results.begin(), result.results.end(), IsOperators)) return;
  const absl::StatusOr<state::Batch> batch = state::DecodeBatch(payload);
  LOCKD_CHECK(batch.ok(), "apply has read what cannot be read: ", batch.status().message());
  for (size_t i = 0; i < result.results.size(); ++i) {
    const auto& value = result.results[i].value;
    const state::Command& command = batch->commands[i];
    if (const auto* unlock = std::get_if<state::UnlockResult>(&value)) {
      Note(std::get<state::Unlock>(command), *unlock, result, database, outbox);
    } else if (const auto* end = std::get_if<state::EndSessionResult>(&value)) {
      Note(std::get<state::EndSession>(command), *end, result, database, outbox);
    }
  }
}

}  // namespace lockd::node
