#include "server/state/invariants/invariants.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>

#include "absl/strings/str_cat.h"
#include "server/state/invariants/invariants_walk.h"
#include "server/state/lock_modes.h"
#include "server/state/members.h"

namespace lockd::state {
namespace {

// Each check returns what is wrong, empty when nothing is. The walks stop at the first thing that
// is.

// ---- Structure

std::string BetweenCommands(const LockDatabase& db) {
  return db.is_applying() ? "a command is in progress" : "";
}

std::string DeadlinesInOrder(const LockDatabase& db) {
  return db.deadlines().IsOrdered() ? "" : "the heap is broken";
}

std::string SessionIndexAgrees(const LockDatabase& db) {
  std::string wrong = ForEachSession(db, [&](SessionSlot slot, const Session& session) {
    if (db.sessions().Find(session.id) == slot) return std::string();
    return absl::StrCat("session ", session.id, " is not found");
  });
  if (wrong.empty() && db.sessions().id_count() != db.sessions().slab().live_count()) {
    wrong = absl::StrCat(db.sessions().id_count(), " ids");
  }
  return wrong;
}

std::string NonceIndexAgrees(const LockDatabase& db) {
  uint64_t named = 0;
  std::string wrong = ForEachSession(db, [&](SessionSlot slot, const Session& session) {
    const bool is_found = db.sessions().FindByNonce(absl::string_view(
                              session.nonce.data(), session.nonce.size())) == slot;
    if (is_found) ++named;
    if (is_found ? !session.ended : !session.IsLiveAt(db.time())) return std::string();
    return absl::StrCat("session ", session.id, is_found ? " has ended and is" : " is not",
                        " found by its nonce");
  });
  if (wrong.empty() && db.sessions().nonce_count() != named) {
    wrong = absl::StrCat(db.sessions().nonce_count(), " nonces for ", named);
  }
  return wrong;
}

std::string NameIndexAgrees(const LockDatabase& db) {
  std::string wrong = ForEachLock(db, [&](LockSlot id, const LockRecord& lock) {
    return db.locks().Find(lock.name.view()) == id ? "" : NameOf(lock) + " is not found";
  });
  if (wrong.empty() && db.locks().name_count() != db.locks().slab().live_count()) {
    wrong = absl::StrCat(db.locks().name_count(), " names");
  }
  return wrong;
}

std::string ListIndexesAgree(const LockDatabase& db) {
  const LockTable& locks = db.locks();
  const auto is_found = [](const FolderIndex& index, uint32_t slot, const LockRecord& lock) {
    const FolderKey key(lock.name.view());
    return index.KeyOf(slot) == key && index.Skip(slot, key) == slot;
  };
  const std::string wrong = ForEachLock(db, [&](LockSlot id, const LockRecord& lock) {
    return is_found(locks.lock_folders(), id.index(), lock) ? "" : NameOf(lock) + " is not listed";
  });
  return !wrong.empty() ? wrong : ForEachHold(db, [&](HoldSlot id, const HoldRecord& hold) {
    const bool is_listed = is_found(locks.hold_folders(), id.index(), locks[hold.lock]) &&
                           (!hold.is_closed() || locks.ever_closed().Has(hold.lock));
    return is_listed ? "" : NameOf(db, hold) + " has a hold that is not listed";
  });
}

// How many records a chain of this lock has; nothing when it is broken.
template <typename T>
std::optional<uint32_t> ChainLength(const Slab<T>& records, LockSlot lock, Slot<T> first) {
  uint32_t count = 0;
  Slot<T> last = kNoRecord;
  for (Slot<T> id = first; id != kNoRecord; id = records[id].next) {
    const bool is_link = records.Contains(id) && records[id].lock == lock &&
                         (id == first || records[id].previous == last);
    if (!is_link || ++count > records.live_count()) return std::nullopt;
    last = id;
  }
  if (first != kNoRecord && records[first].previous != last) return std::nullopt;
  return count;
}

std::string HoldsLinked(const LockDatabase& db) {
  const Slab<HoldRecord>& holds = db.locks().hold_slab();
  uint64_t linked = 0;
  std::string wrong = ForEachLock(db, [&](LockSlot id, const LockRecord& lock) {
    const std::optional<uint32_t> count = ChainLength(holds, id, lock.first_hold);
    linked += count.value_or(0);
    return count.has_value() ? "" : NameOf(lock) + " has broken holds";
  });
  if (wrong.empty() && linked != holds.live_count()) {
    wrong = absl::StrCat(linked, " of locks, ", holds.live_count(), " holds");
  }
  return wrong;
}

std::string HoldsInOrder(const LockDatabase& db) {
  return ForEachHold(db, [&](HoldSlot, const HoldRecord& hold) {
    const bool is_last = hold.next == kNoRecord;
    if (is_last || hold.first_token() < db.locks().hold(hold.next).first_token()) {
      return std::string();
    }
    return absl::StrCat(NameOf(db, hold), " at token ", hold.token);
  });
}

std::string QueueLinked(const LockDatabase& db) {
  return ForEachLock(db, [&](LockSlot id, const LockRecord& lock) {
    const std::optional<uint32_t> count =
        ChainLength(db.locks().waiter_slab(), id, lock.first_waiter);
    if (!count.has_value()) return NameOf(lock) + " has a broken queue";
    const uint32_t waiters = *count + (db.locks().ConversionAt(id) == kNoRecord ? 0 : 1);
    if (db.locks().contended().Has(id) != (waiters > 0)) {
      return absl::StrCat(NameOf(lock), " has ", waiters, " waiters, but the index disagrees");
    }
    if (waiters == lock.waiter_count) return std::string();
    return absl::StrCat(NameOf(lock), " counts ", lock.waiter_count, " waiters, has ", waiters);
  });
}

std::string WaiterInOneQueue(const LockDatabase& db) {
  // Chains that agree both ways hold nobody twice: it is enough to count.
  uint64_t queued = 0;
  (void)ForEachLock(db, [&](LockSlot, const LockRecord& lock) {
    queued += lock.waiter_count;
    return std::string();
  });
  if (queued == db.locks().waiter_count()) return "";
  return absl::StrCat(queued, " in queues, ", db.locks().waiter_count(), " waiters");
}

std::string QueueInOrder(const LockDatabase& db) {
  return ForEachLock(db, [&](LockSlot, const LockRecord& lock) {
    uint64_t position = 0;
    for (WaiterSlot id = lock.first_waiter; id != kNoRecord; id = db.locks().waiter(id).next) {
      if (db.locks().waiter(id).position <= position) {
        return absl::StrCat(NameOf(lock), " at position ", position);
      }
      position = db.locks().waiter(id).position;
    }
    return std::string();
  });
}

// ---- Locks and sessions

std::string FreeLockHasNoQueue(const LockDatabase& db) {
  return ForEachLock(db, [&](LockSlot, const LockRecord& lock) {
    if (lock.first_hold != kNoRecord) return std::string();
    WaiterSlot present = lock.first_waiter;
    while (present != kNoRecord && db.locks().waiter(present).is_absent) {
      present = db.locks().waiter(present).next;
    }
    const bool may_wait =
        present == kNoRecord
            ? lock.first_waiter != kNoRecord
            : db.tables().is_restore_delayed() ||
                  (db.feature_level() >= 3 && db.granter().IsInBacklog(db.locks().waiter(present)));
    if (may_wait) return std::string();
    return absl::StrCat(NameOf(lock), " is free and has ", lock.waiter_count, " waiters");
  });
}

std::string HoldsCompatible(const LockDatabase& db) {
  return ForEachLock(db, [&](LockSlot, const LockRecord& lock) {
    uint32_t modes = 0;  // of the holds so far
    for (HoldSlot id = lock.first_hold; id != kNoRecord; id = db.locks().hold(id).next) {
      const LockModeRow* const mode = FindLockMode(db.locks().hold(id).spec.mode);
      if (mode == nullptr) return NameOf(lock) + " has an unknown mode";
      if ((modes & ~mode->compatible_with) != 0) return NameOf(lock) + " has two owners";
      modes |= BitOf(mode->mode);
    }
    return std::string();
  });
}

// Is `ref` what the session lists under `acquire`?
bool Lists(const LockDatabase& db, SessionSlot slot, SessionId id, Sequence acquire,
           AcquireRef ref) {
  const Slab<Session>& sessions = db.sessions().slab();
  if (!sessions.Contains(slot) || sessions[slot].id != id) return false;
  const auto found = sessions[slot].acquires.find(acquire);
  return found != sessions[slot].acquires.end() && found->second == ref;
}

std::string OwnerKnowsHold(const LockDatabase& db) {
  uint64_t whole = 0;
  std::string wrong = ForEachHold(db, [&](HoldSlot id, const HoldRecord& hold) {
    if (hold.state() == HoldState::kClosed || hold.is_part()) return std::string();
    ++whole;
    if (Lists(db, hold.session_slot, hold.session, hold.acquire, AcquireRef::Holding(id))) {
      return std::string();
    }
    return absl::StrCat(NameOf(db, hold), " is not one of session ", hold.session);
  });
  // Every hold is listed by its session; as many as that are listed in all.
  uint64_t listed = 0;
  (void)ForEachSession(db, [&](SessionSlot, const Session& session) {
    for (const auto& [acquire, ref] : session.acquires) listed += ref.is_waiting() ? 0 : 1;
    return std::string();
  });
  if (wrong.empty() && listed != whole) wrong = absl::StrCat(listed, " listed, ", whole, " held");
  return wrong;
}

std::string WaiterKnowsAcquire(const LockDatabase& db) {
  std::string wrong = ForEachWaiter(db, [&](WaiterSlot id, const WaiterRecord& waiter) {
    if (Lists(db, waiter.session_slot, waiter.session, waiter.acquire, AcquireRef::Waiting(id))) {
      return std::string();
    }
    return absl::StrCat("the waiter at ", waiter.position, " is not one of session ",
                        waiter.session);
  });
  uint64_t listed = 0;
  (void)ForEachSession(db, [&](SessionSlot, const Session& session) {
    for (const auto& [acquire, ref] : session.acquires) listed += ref.is_waiting() ? 1 : 0;
    return std::string();
  });
  if (wrong.empty() && listed != db.locks().waiter_count()) {
    wrong = absl::StrCat(listed, " listed, ", db.locks().waiter_count(), " wait");
  }
  return wrong;
}

// Alive, or found by the next clean-up because its deadline is due.
bool IsAliveOrDue(const LockDatabase& db, SessionSlot slot) {
  const Session& session = db.sessions()[slot];
  return session.IsLiveAt(db.time()) ||
         (db.deadlines().IsArmed(session.deadline_handle) &&
          db.deadlines().Get(session.deadline_handle).time <= db.time());
}

// What it holds is freed after a lock-delay, which is as long as the longest TTL of all.
bool IsDelayed(const Session& session) {
  return session.ended && session.end_reason == SessionEndReason::kRefounded;
}

std::string OwnerSessionAlive(const LockDatabase& db) {
  return ForEachHold(db, [&](HoldSlot, const HoldRecord& hold) {
    if (hold.state() == HoldState::kClosed) return std::string();
    if (IsAliveOrDue(db, hold.session_slot)) return std::string();
    if (IsDelayed(db.sessions()[hold.session_slot])) return std::string();
    return absl::StrCat(NameOf(db, hold), " is held by session ", hold.session);
  });
}

std::string WaiterSessionAlive(const LockDatabase& db) {
  return ForEachWaiter(db, [&](WaiterSlot, const WaiterRecord& waiter) {
    if (IsAliveOrDue(db, waiter.session_slot)) return std::string();
    return absl::StrCat("session ", waiter.session, " waits at ", waiter.position);
  });
}

std::string AcquireHasOneState(const LockDatabase& db) {
  return ForEachWaiter(db, [&](WaiterSlot, const WaiterRecord& waiter) {
    const Session& session = db.sessions()[waiter.session_slot];
    if (!session.outcomes.contains(waiter.acquire)) return std::string();
    return absl::StrCat("acquire ", waiter.acquire, " of session ", session.id,
                        " waits and has an outcome");
  });
}

std::string SettledIsBare(const LockDatabase& db) {
  return ForEachSession(db, [](SessionSlot, const Session& session) {
    if (!session.settled) return std::string();
    if (session.ended && session.acquires.empty() && session.remembers()) return std::string();
    return absl::StrCat("session ", session.id, " has ", session.acquires.size(), " acquires");
  });
}

std::string GrantNotInTheFuture(const LockDatabase& db) {
  return ForEachHold(db, [&](HoldSlot, const HoldRecord& hold) {
    if (hold.granted_at <= db.time()) return std::string();
    return absl::StrCat(NameOf(db, hold), " was granted at ", hold.granted_at);
  });
}

std::string LeaseBounded(const LockDatabase& db) {
  return ForEachSession(db, [&](SessionSlot, const Session& session) {
    const int64_t ttl_ms = IsDelayed(session) ? kDurationMsMax : session.renewal_ms();
    const ClusterTime lease = db.time() + ServerDurationMs(ttl_ms);
    const ClusterTime grace = db.time() + ServerDurationMs(session.grace_ms);
    const bool is_bounded =
        session.deadline <= lease &&
        (session.grace_deadline == kNeverCluster || session.grace_deadline <= grace) &&
        session.kept_until <= db.time() + kEndedSessionKeptMs;
    if (is_bounded) return std::string();
    return absl::StrCat("session ", session.id, " lives until ", session.deadline);
  });
}

// ---- Numbers

// Session ids, positions and tokens, ascending.
std::vector<uint64_t> DrawnNumbers(const LockDatabase& db) {
  std::vector<uint64_t> drawn;
  (void)ForEachSession(db, [&](SessionSlot, const Session& session) {
    drawn.push_back(session.id.value());
    return std::string();
  });
  (void)ForEachHold(db, [&](HoldSlot, const HoldRecord& hold) {
    // The parts of a hold share its token; what is only reserved has numbers of its own.
    const bool is_own = !hold.is_part() || hold.state() == HoldState::kReserved;
    if (is_own) drawn.push_back(hold.token.value());
    if (hold.first_token() != hold.token) drawn.push_back(hold.first_token().value());
    return std::string();
  });
  (void)ForEachWaiter(db, [&](WaiterSlot, const WaiterRecord& waiter) {
    drawn.push_back(waiter.position);
    return std::string();
  });
  std::sort(drawn.begin(), drawn.end());
  return drawn;
}

std::string TokensUnique(const LockDatabase& db) {
  const std::vector<uint64_t> drawn = DrawnNumbers(db);
  const auto twice = std::adjacent_find(drawn.begin(), drawn.end());
  return twice == drawn.end() ? "" : absl::StrCat(*twice, " was drawn twice");
}

std::string TokensBelowCounter(const LockDatabase& db) {
  const std::vector<uint64_t> drawn = DrawnNumbers(db);
  if (drawn.empty() || (drawn.front() > 0 && drawn.back() <= db.last_number())) return "";
  return absl::StrCat(drawn.front(), " to ", drawn.back(), ", the counter is at ",
                      db.last_number());
}

std::string OpenIndexFromLevelFive(const LockDatabase& db) {
  const uint64_t count = db.tables().unanswered_opens;
  if (count == 0 || db.feature_level() >= 5) return "";
  return absl::StrCat(count, " unanswered opens at feature level ", db.feature_level());
}

std::string LongestTtlKnown(const LockDatabase& db) {
  const RestoreDelay& delay = db.tables().restore_delay;
  if (db.feature_level() < 7) return delay == RestoreDelay{} ? "" : "it is set below level 7";
  return ForEachSession(db, [&](SessionSlot, const Session& session) {
    if (session.ttl_ms <= delay.longest_ttl_ms) return std::string();
    return absl::StrCat("session ", session.id, " has a TTL above ", delay.longest_ttl_ms, " ms");
  });
}

std::string RepliesAboveX(const LockDatabase& db) {
  return ForEachSession(db, [](SessionSlot, const Session& session) {
    Sequence last = session.acknowledged_through;
    for (const Reply& reply : session.replies) {
      if (reply.sequence <= last) {
        return absl::StrCat("session ", session.id, " has a reply ", reply.sequence, " after ",
                            last);
      }
      last = reply.sequence;
    }
    return std::string();
  });
}

std::string RepliesBounded(const LockDatabase& db) {
  return ForEachSession(db, [](SessionSlot, const Session& session) {
    if (session.replies.empty()) return std::string();
    const Sequence last = (session.replies.end() - 1)->sequence;
    if (last - session.acknowledged_through <= kSequenceWindow) return std::string();
    return absl::StrCat("session ", session.id, " has a reply ", last, ", acknowledged ",
                        session.acknowledged_through);
  });
}

std::string OutcomesFinal(const LockDatabase& db) {
  return ForEachSession(db, [](SessionSlot, const Session& session) {
    for (const auto& [acquire, outcome] : session.outcomes) {
      if (outcome.result.kind == AcquireOutcomeKind::kQueued) {
        return absl::StrCat("acquire ", acquire, " of session ", session.id);
      }
    }
    return std::string();
  });
}

std::string CheckAccounts(const LockDatabase& db) {
  const SessionTable& sessions = db.sessions();
  std::map<absl::string_view, Usage> counted;
  std::map<absl::string_view, size_t> settled;
  for (const HoldSlot slot : db.locks().hold_slab().live_slots()) {
    const Sparse<std::string>& principal = db.locks().hold(slot).spec.more->delayed_by;
    if (!principal) continue;
    ++counted[*principal == kAnonymous ? absl::string_view() : *principal].delayed_names;
  }
  for (const SessionSlot slot : sessions.slab().live_slots()) {
    const Session& session = sessions[slot];
    Usage& usage = counted[*session.principal];
    ++usage.records;
    usage.sessions += session.ended ? 0 : 1;
    usage.holds += session.holds;
    usage.waiting_names += session.waiting_names;
    usage.outcomes += session.outcomes.size();
    for (const auto& [acquire, ref] : session.acquires) {
      const HoldSpec& spec = ref.is_waiting() ? db.locks().waiter(ref.waiter()).spec
                                              : db.locks().hold(ref.hold()).spec;
      usage.value_bytes += spec.more->value.size();
    }
    settled[*session.principal] += session.settled ? 1 : 0;
  }
  if (counted.size() != sessions.accounts().size()) return "principals and accounts differ";
  for (const auto& [principal, account] : sessions.accounts()) {
    if (account.usage != counted[principal] || account.settled.size() != settled[principal]) {
      return absl::StrCat("the account \"", principal, "\"");
    }
  }
  return "";
}

std::string CountersExact(const LockDatabase& db) {
  uint64_t ended = 0;
  uint64_t dependences = 0;
  uint64_t outcomes = 0;
  std::string wrong = ForEachSession(db, [&](SessionSlot, const Session& session) {
    if (session.ended) ++ended;
    outcomes += session.outcomes.size();
    uint64_t holds = 0;
    uint64_t waits = 0;
    uint64_t waiting_names = 0;
    for (const auto& [acquire, ref] : session.acquires) {
      HoldSlot part = ref.is_waiting() ? db.locks().waiter(ref.waiter()).reserved : ref.hold();
      if (ref.is_waiting()) {
        ++waits;
        waiting_names += db.locks().waiter(ref.waiter()).names();
        dependences += DependencesOf(db.locks().waiter(ref.waiter()));
      }
      for (; part != kNoRecord; part = db.locks().hold(part).next_part) ++holds;
    }
    if (holds == session.holds && waits == session.waits &&
        waiting_names == session.waiting_names) {
      return std::string();
    }
    return absl::StrCat("session ", session.id, " counts ", session.holds, " holds, has ", holds);
  });
  if (!wrong.empty()) return wrong;
  if (db.sessions().kept_count() != ended) {
    return absl::StrCat(db.sessions().kept_count(), " kept sessions counted, ", ended);
  }
  if (db.sessions().outcome_count() != outcomes) {
    return absl::StrCat(db.sessions().outcome_count(), " outcomes counted, ", outcomes);
  }
  if (db.waiters().dependences().size() != dependences) {
    return absl::StrCat(db.waiters().dependences().size(), " dependences known, ", dependences);
  }
  return CheckAccounts(db);
}

// What is wrong with a deadline that should be armed.
std::string CheckArmed(const LockDatabase& db, DeadlineHandle handle,
                       const DeadlineQueue::Entry& want) {
  if (!db.deadlines().IsArmed(handle)) return absl::StrCat("that of ", want.id, " is not");
  const DeadlineQueue::Entry is = db.deadlines().Get(handle);
  if (is.time == want.time && is.id == want.id && is.owner == want.owner) {
    return "";
  }
  return absl::StrCat("that of ", want.id, " is armed for ", is.time, " not ", want.time);
}

std::string DeadlinesArmed(const LockDatabase& db) {
  uint64_t armed = 0;
  std::string wrong = ForEachSession(db, [&](SessionSlot slot, const Session& session) {
    ++armed;
    return CheckArmed(db, session.deadline_handle,
                      {session.armed_deadline(), session.id.value(), slot});
  });
  if (!wrong.empty()) return wrong;
  wrong = ForEachHold(db, [&](HoldSlot id, const HoldRecord& hold) {
    if (hold.is_part() || hold.deadline() == kNeverCluster) return std::string();
    ++armed;
    return CheckArmed(db, hold.deadline_handle, {hold.deadline(), hold.first_token().value(), id});
  });
  if (!wrong.empty()) return wrong;
  wrong = ForEachWaiter(db, [&](WaiterSlot id, const WaiterRecord& waiter) {
    if (waiter.deadline == kNeverCluster) return std::string();
    ++armed;
    return CheckArmed(db, waiter.deadline_handle, {waiter.deadline, waiter.position, id});
  });
  if (wrong.empty() && armed != db.deadlines().size()) {
    wrong = absl::StrCat(db.deadlines().size(), " are armed for ", armed);
  }
  return wrong;
}

std::string NoDeadlineInThePast(const LockDatabase& db) {
  if (!db.cleaned_all()) return "";
  // After the clean-up commands may have ended sessions, whose end is due at once.
  std::string wrong = ForEachSession(db, [&](SessionSlot, const Session& session) {
    if (session.ended || session.IsLiveAt(db.time())) return std::string();
    return absl::StrCat("session ", session.id, " was due at ", session.effective_deadline());
  });
  if (!wrong.empty()) return wrong;
  wrong = ForEachWaiter(db, [&](WaiterSlot, const WaiterRecord& waiter) {
    if (waiter.deadline > db.time()) return std::string();
    return absl::StrCat("the wait at ", waiter.position, " was due at ", waiter.deadline);
  });
  if (!wrong.empty()) return wrong;
  return ForEachHold(db, [&](HoldSlot, const HoldRecord& hold) {
    if (hold.deadline() > db.time()) return std::string();
    return NameOf(db, hold) + " is held beyond its maximum";
  });
}

std::string MembersInOrder(const LockDatabase& db) {
  const std::vector<Member>& members = db.members();
  const auto disorder =
      std::adjacent_find(members.begin(), members.end(),
                         [](const Member& a, const Member& b) { return a.node_id >= b.node_id; });
  return disorder == members.end() ? "" : absl::StrCat("node ", disorder->node_id);
}

std::string MembersBounded(const LockDatabase& db) {
  const size_t count = db.members().size();
  return count <= kMembersMax ? "" : absl::StrCat("there are ", count);
}

std::string MembersHaveVoters(const LockDatabase& db) {
  return db.members().empty() || HaveVoters(db.members()) ? "" : "nobody could be elected";
}

std::string NodeIdsBelowLast(const LockDatabase& db) {
  if (db.members().empty()) return "";
  const NodeId highest = db.members().back().node_id;
  return highest <= db.last_node_id()
             ? ""
             : absl::StrCat("node ", highest, " is above ", db.last_node_id());
}

std::string DigestExact(const LockDatabase& db) {
  DigestSum recomputed;
  db.sessions().AddTo(&recomputed);
  db.locks().AddTo(&recomputed);
  db.hold_ends().AddTo(&recomputed);
  return recomputed.value() == db.tables().DigestOfRecords().value()
             ? ""
             : "the sum is not that of the records";
}

struct Invariant {
  absl::string_view name;
  std::string (*check)(const LockDatabase&);
};

// In order: a later check may rely on what an earlier one found in place.
constexpr std::array kInvariants = {
    Invariant{"BetweenCommands", BetweenCommands},
    Invariant{"DeadlinesInOrder", DeadlinesInOrder},
    Invariant{"SessionIndexAgrees", SessionIndexAgrees},
    Invariant{"NonceIndexAgrees", NonceIndexAgrees},
    Invariant{"NameIndexAgrees", NameIndexAgrees},
    Invariant{"HoldsLinked", HoldsLinked},
    Invariant{"HoldsInOrder", HoldsInOrder},
    Invariant{"ListIndexesAgree", ListIndexesAgree},
    Invariant{"QueueLinked", QueueLinked},
    Invariant{"WaiterInOneQueue", WaiterInOneQueue},
    Invariant{"QueueInOrder", QueueInOrder},
    Invariant{"FreeLockHasNoQueue", FreeLockHasNoQueue},
    Invariant{"HoldsCompatible", HoldsCompatible},
    Invariant{"OwnerKnowsHold", OwnerKnowsHold},
    Invariant{"PartsJoined", PartsJoined},
    Invariant{"ModesCounted", ModesCounted},
    Invariant{"SizesIndexed", SizesIndexed},
    Invariant{"ConversionJoined", ConversionJoined},
    Invariant{"NobodyForgotten", NobodyForgotten},
    Invariant{"WaiterKnowsAcquire", WaiterKnowsAcquire},
    Invariant{"OwnerSessionAlive", OwnerSessionAlive},
    Invariant{"WaiterSessionAlive", WaiterSessionAlive},
    Invariant{"AbsenceFollowsSession", AbsenceFollowsSession},
    Invariant{"AcquireHasOneState", AcquireHasOneState},
    Invariant{"SettledIsBare", SettledIsBare},
    Invariant{"WantedKnown", WantedKnown},
    Invariant{"RevokedKnown", RevokedKnown},
    Invariant{"HoldEndsInOrder", HoldEndsInOrder},
    Invariant{"GrantNotInTheFuture", GrantNotInTheFuture},
    Invariant{"LeaseBounded", LeaseBounded},
    Invariant{"TokensUnique", TokensUnique},
    Invariant{"TokensBelowCounter", TokensBelowCounter},
    Invariant{"OpenIndexFromLevelFive", OpenIndexFromLevelFive},
    Invariant{"LongestTtlKnown", LongestTtlKnown},
    Invariant{"RepliesAboveX", RepliesAboveX},
    Invariant{"RepliesBounded", RepliesBounded},
    Invariant{"OutcomesFinal", OutcomesFinal},
    Invariant{"CountersExact", CountersExact},
    Invariant{"DeadlinesArmed", DeadlinesArmed},
    Invariant{"NoDeadlineInThePast", NoDeadlineInThePast},
    Invariant{"MembersInOrder", MembersInOrder},
    Invariant{"MembersBounded", MembersBounded},
    Invariant{"MembersHaveVoters", MembersHaveVoters},
    Invariant{"NodeIdsBelowLast", NodeIdsBelowLast},
    Invariant{"DigestExact", DigestExact},
};

}  // namespace

std::string FirstBrokenInvariant(const LockDatabase& database) {
  for (const Invariant& invariant : kInvariants) {
    const std::string wrong = invariant.check(database);
    if (!wrong.empty()) return absl::StrCat(invariant.name, ": ", wrong);
  }
  return "";
}

std::vector<absl::string_view> InvariantNames() {
  std::vector<absl::string_view> names;
  names.reserve(kInvariants.size());
  for (const Invariant& invariant : kInvariants) names.push_back(invariant.name);
  return names;
}

}  // namespace lockd::state
