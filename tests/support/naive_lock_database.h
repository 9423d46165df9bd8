// NaiveLockDatabase: the oracle of server/state. The same rules as LockDatabase, written down from
// docs/internals/state.md alone, with ordered maps, full scans and no index, no slab and no
// incremental count: slow and easy to believe. It shares only types.h, with the table of modes, and
// ValidateCommand with what it checks.
//
// Same inputs, same results, events and reads; a difference is a bug in one of the two, or in the
// rules.
#ifndef LOCKD_TESTS_SUPPORT_NAIVE_LOCK_DATABASE_H_
#define LOCKD_TESTS_SUPPORT_NAIVE_LOCK_DATABASE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/time.h"
#include "server/state/command.h"
#include "server/state/types.h"

namespace lockd::state {

class NaiveLockDatabase {
 public:
  // `batch` is null for a no-op entry, which only moves time.
  ApplyResult Apply(ClusterTime time, const Batch* batch);

  // Makes of it what a cluster that is restored begins with.
  void PrepareRefounding();

  // -- reads --
  [[nodiscard]] LockView GetLock(const std::string& name) const;
  [[nodiscard]] std::vector<WaiterView> GetQueue(const std::string& name, size_t count_max) const;
  [[nodiscard]] std::vector<LockView> Locks(const std::string& prefix) const;  // held, by name
  [[nodiscard]] std::vector<SessionView> Sessions() const;                     // by id
  [[nodiscard]] bool SessionIsLive(SessionId session) const;
  [[nodiscard]] bool SessionHasEnded(SessionId session) const;
  [[nodiscard]] int64_t SessionGraceMs(SessionId session) const;
  [[nodiscard]] std::vector<Sequence> RevokedAcquires(SessionId session) const;
  [[nodiscard]] std::vector<Sequence> WantedAcquires(SessionId session, size_t count_max) const;
  [[nodiscard]] uint64_t session_count() const;
  [[nodiscard]] uint64_t lock_count() const;    // names
  [[nodiscard]] uint64_t waiter_count() const;  // names
  [[nodiscard]] ClusterTime NextDeadline() const;
  [[nodiscard]] bool HasBacklog() const;
  // Whether some request waits for itself.
  [[nodiscard]] bool HasCycle() const;
  [[nodiscard]] ClusterId cluster_id() const { return cluster_id_; }
  [[nodiscard]] uint32_t feature_level() const { return feature_level_; }
  [[nodiscard]] const Settings& settings() const { return settings_; }
  [[nodiscard]] const std::vector<Member>& members() const { return members_; }
  [[nodiscard]] NodeId last_node_id() const { return last_node_id_; }

 private:
  using Reply =
      std::variant<AcquireResult, ReleaseResult, CancelResult, ReconcileResult, SetValueResult>;

  struct Session {
    SessionId id;
    std::string nonce;
    std::string principal;
    std::string owner_id;
    int64_t ttl_ms = 0;
    int64_t grace_ms = 0;
    std::optional<int64_t> unconfirmed_ms;
    ConnectionEpoch epoch;
    ClusterTime ttl_deadline;
    std::optional<ClusterTime> grace_deadline;
    // Once its end has begun: the place of the end in the order of clean-up, and until when its
    // replies are kept.
    std::optional<ClusterTime> end_deadline;
    SessionEndReason end_reason = SessionEndReason::kClosed;
    ClusterTime kept_until;
    bool end_is_done = false;  // clean-up has removed all its acquires, or found none left
    bool is_revoked = false;   // by an operator: it is not renewed any more
    bool is_absent = false;
    std::optional<Sequence> sweep_from;

    std::set<Sequence> revoked_acquires;  // its owner has not confirmed it yet

    Sequence acknowledged_through;
    std::map<Sequence, Reply> replies;
    std::map<Sequence, AcquireResult> outcomes;

    [[nodiscard]] SessionEndReason ReasonOfExpiry() const {
      if (is_revoked) return SessionEndReason::kRevoked;
      return grace_deadline == Deadline() ? SessionEndReason::kDisconnected
                                          : SessionEndReason::kExpired;
    }
    [[nodiscard]] ClusterTime Deadline() const {
      return grace_deadline ? std::min(ttl_deadline, *grace_deadline) : ttl_deadline;
    }
  };
  // An acquire from its command until nothing of it is left: it waits, holds, and may then keep its
  // names closed for a time. One that converts a hold waits beside it, and then gives it its id.
  using RequestId = std::pair<SessionId, Sequence>;
  struct Request {
    enum class State { kWaits, kHolds, kIsClosed } state = State::kWaits;
    SessionId session;
    Sequence acquire;
    std::vector<Claim> claims;  // ascending by name
    int64_t max_hold_ms = 0;
    int64_t at_least_ms = 0;
    int64_t lock_delay_ms = 0;
    std::string value;
    bool wants_notice = false;
    Sequence converts;  // zero: it becomes a hold of its own
    std::vector<AcquireName> waited_for_by;
    bool is_inherited = false;

    // Its first names: reserved while it waits, all of them later.
    struct Taken {
      uint64_t number = 0;  // as long as it is only reserved
      WallTime since;
    };
    std::vector<Taken> taken;

    // kWaits: at the first name that it has not taken.
    uint64_t position = 0;
    uint64_t first_position = 0;
    bool is_absent = false;
    std::optional<ClusterTime> wait_deadline;
    std::optional<ClusterTime> came;  // to this name, if the feature level is one that notes it

    // kHolds, kIsClosed.
    Grant grant;                               // its fence floor is that of the grant
    FencingToken first_token;                  // converting may have given it a later one
    std::optional<ClusterTime> hold_deadline;  // maximum hold, as the server counts it, or revoked
    bool is_wanted = false;
    bool is_revoked = false;
    ClusterTime closed_until;
    std::optional<std::string> delayed_by;  // the principal whose quota it counts towards
    std::string delayed_owner;

    [[nodiscard]] bool awaits_mark() const {
      return state == State::kHolds && wants_notice && !is_wanted;
    }
    [[nodiscard]] bool waits() const { return state == State::kWaits; }
    [[nodiscard]] const Claim& next() const { return claims.at(taken.size()); }
    [[nodiscard]] uint64_t names_missing() const { return claims.size() - taken.size(); }
    [[nodiscard]] bool is_conversion() const { return waits() && !converts.is_zero(); }
    // What it has taken of this name; nullptr: nothing.
    [[nodiscard]] const Claim* ClaimTaken(const std::string& name) const;
  };
  // How the last writer's hold of a name has ended.
  struct PastEnd {
    uint64_t number = 0;  // in the order in which they were remembered
    HoldEnd end = HoldEnd::kReleased;
    ClusterTime when;
    bool was_exclusive = true;
  };
  // Something with a deadline. Ids are unique over all kinds.
  struct Due {
    ClusterTime deadline;
    uint64_t id = 0;
    enum class Kind { kSession, kKeptSession, kRequest } kind = Kind::kSession;
    RequestId request;  // kRequest
    // NOLINTNEXTLINE(modernize-use-nullptr): the 0 is the compiler's.
    auto operator<=>(const Due&) const = default;
  };

  [[nodiscard]] std::vector<Due> AllDeadlines() const;
  void CleanUp();
  void CleanUp(Request& request, uint64_t& budget);
  void BeginEnd(Session& session, SessionEndReason reason, ClusterTime deadline, uint64_t& budget);
  void ContinueEnd(Session& session, uint64_t& budget);

  [[nodiscard]] bool IsLive(const Session& session) const;
  [[nodiscard]] bool CanBeRenewed(const Session& session) const {
    return IsLive(session) && !session.is_revoked;
  }
  [[nodiscard]] Session* Find(SessionId session);
  [[nodiscard]] Refusal CheckConnection(SessionId session, ConnectionEpoch epoch) const;
  [[nodiscard]] ClusterTime After(int64_t client_ms) const {
    return time_ + ServerDurationMs(client_ms);
  }
  void Renew(Session& session) {
    session.ttl_deadline = After(session.unconfirmed_ms.value_or(session.ttl_ms));
  }
  static void Forget(Session& session, const std::vector<Sequence>& acquires);
  SessionResult Attach(Session& session);

  CommandResult Do(const OpenSession& command);
  CommandResult Do(const OpenAndAcquire& command);
  CommandResult Do(const AttachSession& command);
  CommandResult Do(const TakeOverSession& command);
  CommandResult Do(const KeepAlives& command);
  CommandResult Do(const CloseSession& command);
  CommandResult CloseByNonce(const CloseSession& command, SessionEndReason reason);
  CommandResult Do(const AbandonSession& command);
  CommandResult Do(const Disconnect& command);
  CommandResult Do(const MarkAbsent& command);
  CommandResult Do(const EndSession& command);
  CommandResult Do(const Unlock& command);
  CommandResult Do(const Bootstrap& command);
  CommandResult Do(const RegisterMember& command);
  CommandResult Do(const SetSettings& command);
  CommandResult Do(const SetPolicy& command);
  CommandResult Do(const StagePolicy& command);
  CommandResult Do(const CommitPolicy& command);
  void EvictEndedSession();
  // What the principal's sessions have together, and what they may have.
  [[nodiscard]] QuotaLimits UsedBy(const std::string& principal) const;
  [[nodiscard]] QuotaLimits AllowedTo(const std::string& principal) const;
  CommandResult Do(const SetFeatureLevel& command);
  CommandResult Do(const RaiseTokenFloor& command);
  CommandResult Do(const ChangeMembers& command);
  CommandResult Do(const Refound& command);
  template <typename C>
  CommandResult Do(const C& mutating);

  AcquireResult Execute(Session& session, const Acquire& command);
  ReleaseResult Execute(Session& session, const Release& command);
  CancelResult Execute(Session& session, const Cancel& command);
  ReconcileResult Execute(Session& session, const Reconcile& command);
  SetValueResult Execute(Session& session, const SetValue& command);

  [[nodiscard]] static AcquireResult Outcome(AcquireOutcomeKind kind,
                                             LimitKind limit = LimitKind::kNone);
  [[nodiscard]] static AcquireResult Granted(const Grant& grant);

  // Whether so many more names, or bytes, are too many.
  [[nodiscard]] LimitKind HoldLimit(SessionId session, uint64_t names) const;
  [[nodiscard]] LimitKind QueueLimit(SessionId session, uint64_t names) const;
  [[nodiscard]] LimitKind ValueLimit(SessionId session, uint64_t more, uint64_t less) const;

  // Whether a request that waits at this position, or comes now, can take a name.
  [[nodiscard]] bool CanTake(SessionId session, const Claim& claim, uint64_t position) const;
  [[nodiscard]] bool FitsHolds(SessionId session, const Claim& claim, const Request* except) const;
  // How many of its names it can take now, one after the other.
  [[nodiscard]] uint64_t CountTakeable(const Request& request) const;
  [[nodiscard]] bool CanGoOn(const Request& request) const;
  // Takes so many names, and then is granted or waits at the next one.
  void Take(Request& request, uint64_t names);
  [[nodiscard]] FencingToken FenceFloor(const Request& request) const;
  [[nodiscard]] Grant GrantOf(const Request& hold) const;  // as of now

  void SetAbsent(Session& session, bool is_absent);
  void SetAbsent(Request& request, bool is_absent);
  void Sweep(Session& session);
  void ContinueSweeps();

  // The conversion that waits at a name; nullptr: none.
  [[nodiscard]] const Request* ConversionAt(const std::string& name) const;
  AcquireResult Convert(Session& session, const Acquire& command);
  // Gives a hold the id and the mode of what converts it.
  Request& ConvertHold(const Request& hold, Sequence acquire, LockMode mode);
  // Of one that has waited.
  Request& FinishConversion(const Request& conversion);
  // `hold` is not what somebody wanted to convert any more.
  void EndConversionOf(const Request& hold);

  // Whether the owner of this hold waits for the request, as far as that says so.
  [[nodiscard]] static bool SaysWhoWaits(const Request& request, const Request& hold);
  // The waiting requests that this one waits for.
  [[nodiscard]] std::vector<const Request*> WaitedForBy(const Request& request,
                                                        const Request& start) const;
  [[nodiscard]] bool WaitsForItself(const Request& request) const;

  [[nodiscard]] bool IsInTheWay(const Request& hold, SessionId session, const Claim& claim) const;
  [[nodiscard]] bool IsWaitedForAt(const Request& hold, const std::string& name) const;
  [[nodiscard]] bool IsDueForMark(const Request& hold) const;
  // False: there is none.
  bool MarkFirst(const std::function<bool(const Request&, const std::string&)>& is_wanted_at);
  void MarkForTry(SessionId session, const Claim& claim, const Request* converted);
  void MarkForWaiters();
  void RememberEnd(const Request& hold, HoldEnd end, bool is_unused);
  void ForgetOldEnds();
  [[nodiscard]] HoldEnd PreviousEnd(const std::vector<Claim>& claims) const;

  void EndHold(const Request& request, HoldEnd end, bool is_unused = false);
  // Nothing is left of it: who waits for its names may have them.
  void Remove(const Request& request);
  void HandOn();
  // Returns the number of names that the request took.
  uint64_t LookAt(Request& request);
  void LookAtWithinBudget(Request& request);
  [[nodiscard]] AcquireResult TimedOut(const Request& request) const;
  [[nodiscard]] bool IsRestoring() const { return time_ < restore_until_; }
  void NoteTtls();
  // The outcome of one that has waited.
  void Tell(const Request& request, const AcquireResult& outcome);
  void Finish(const Request& request, const AcquireResult& outcome);
  // Ends a waiting acquire of a live session before its time.
  AcquireResult CancelWaiter(const Request& request);
  // Waiting or holding; nullptr: none.
  [[nodiscard]] Request* FindRequest(SessionId session, Sequence acquire);
  [[nodiscard]] const Request* FindHold(SessionId session, const Release& command) const;
  [[nodiscard]] bool IsDead(const std::optional<ClusterTime>& deadline) const {
    return deadline && *deadline <= time_;
  }
  [[nodiscard]] HoldView ViewOf(const std::string& name, const Request& request) const;
  [[nodiscard]] std::string OwnerOf(SessionId session) const;
  [[nodiscard]] uint64_t NamesOf(SessionId session) const;         // held or reserved
  [[nodiscard]] uint64_t NamesMissingOf(SessionId session) const;  // waited for
  [[nodiscard]] std::set<Sequence> AcquiresOf(SessionId session) const;

  ClusterTime time_;
  WallTime wall_time_;
  uint64_t counter_ = 0;
  uint64_t open_index_ = 1;
  int64_t longest_ttl_ms_ = 0;  // of the sessions that existed at feature level 7
  ClusterTime restore_until_;
  uint64_t restore_token_ = 0;
  ClusterId cluster_id_;
  uint32_t feature_level_ = 1;
  Settings settings_;
  Policy policy_;
  uint64_t upload_in_force_ = 0;
  uint64_t upload_staged_ = 0;
  std::vector<Policy> staged_;
  std::set<uint64_t> used_overrides_;  // streams have few
  std::vector<Member> members_;
  NodeId last_node_id_;

  std::map<SessionId, Session> sessions_;
  std::map<RequestId, Request> requests_;
  std::map<std::string, PastEnd> past_ends_;  // by name
  uint64_t past_ends_count_ = 0;
  ClusterTime past_ends_unknown_until_;  // one that is forgotten ended less than an hour before
  std::set<std::string> fresh_;          // within one command or one step of clean-up
  uint64_t hand_on_budget_ = 0;          // of the entry
  uint64_t mark_budget_ = 0;
  uint64_t sweep_budget_ = 0;
  std::vector<Event> events_;
};

}  // namespace lockd::state

#endif  // LOCKD_TESTS_SUPPORT_NAIVE_LOCK_DATABASE_H_
