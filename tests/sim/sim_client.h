// SimClient: one client process: the shipping session machine, and a program that uses it.
//
// The program runs a few tasks. Each thinks, acquires one of the locks (trying, waiting for a time
// or for ever, with or without a maximum hold), works while it holds (it reads what the lock
// guards, and writes it changed), releases, and begins anew; now and then it cancels, and now and
// then a write leaves so late that the hold may be long gone. In some runs one task asks for locks
// of its own in all modes, for permits, and for several at once, and converts what it holds; the
// others give back early what somebody waits for. In some runs two more tasks nest their locks: one
// keeps its lock until the other has had another one, and gives way when that would never be.
// In some runs one task caches its lock, and the others publish values on theirs.
// When its session is lost the process gives it back and opens another one. It crashes, is paused
// and starts again, and now and then the next process goes on with the session of the last one.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_SIM_CLIENT_H_
#define LOCKD_TESTS_SIM_SIM_CLIENT_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/session/session_fsm.h"
#include "protocol/base/random.h"
#include "tests/sim/checks/hold_ledger.h"
#include "tests/sim/client_process.h"
#include "tests/sim/fault_book.h"
#include "tests/sim/scheduler.h"
#include "tests/sim/sim_clock.h"
#include "tests/sim/sim_network.h"
#include "tests/sim/swarm.h"

namespace lockd::sim {

class SimClient : public ClientProcess, public Host {
 public:
  enum class Spares : uint8_t { kNone, kAsWithTls, kStandbys };
  struct Options {
    HostId host;
    uint64_t seed = 0;
    Swarm swarm;
    client::UsedNumbers used_numbers = {};  // by each of its sessions
    std::vector<std::string> endpoints;
    Spares spares = Spares::kNone;
    ClientListener* listener = nullptr;
    const HoldLedger* holds = nullptr;  // null: this run does not follow the log
    Omissions omitted_operations;       // acquires of this run that are not made, for shrinking
    uint64_t* operations = nullptr;     // counts the acquires of the whole run
    std::function<void(const std::string&)> trace;  // may be empty
    // Gives back a lost session in the background, as the library's driver does. May be empty.
    std::function<void(SessionId, const std::string& nonce)> give_back{};
  };

  SimClient(Scheduler* scheduler, SimNetwork* network, FaultBook* faults, Options options);

  void Start() override;
  void Crash();
  // The process writes its session down and ends; the next one that starts goes on with it. False:
  // it cannot do that now.
  bool WriteTicket();
  void Pause();
  void Resume();
  void Finish() override;
  // While this is set, its dials connect, but get no answer, as if a handshake took for ever.
  void StallHandshakes(bool stalls) { stalls_handshakes_ = stalls; }

  [[nodiscard]] bool is_up() const override { return fsm_ != nullptr; }
  [[nodiscard]] Spares spares() const { return options_.spares; }
  [[nodiscard]] bool is_paused() const { return is_paused_; }
  [[nodiscard]] bool is_finished() const override { return is_finished_; }
  // Believes in a hold at this moment.
  [[nodiscard]] bool IsHolding() const;
  // The address of the node that it is attached to; empty without one.
  [[nodiscard]] std::string server_address() const;
  // What it has sent on its present or last connection, from the hello on.
  [[nodiscard]] const std::string& sent() const { return sent_; }
  [[nodiscard]] HostId host() const override { return options_.host; }
  [[nodiscard]] SessionId session_id() const override;
  [[nodiscard]] const std::string& nonce() const { return nonce_; }  // of the latest session
  [[nodiscard]] std::vector<FencingToken> BelievedHolds(const std::string& lock) const override;
  [[nodiscard]] std::vector<Claimed> BelievedClaims() const override;
  [[nodiscard]] bool BelievesInSession() const override;
  [[nodiscard]] std::string Describe() const override;
  [[nodiscard]] const Counts& counts() const override { return counts_; }

  void OnDialed(LinkId link) override;
  void OnDialFailed(LinkId link, bool refused) override;
  void OnAccepted(LinkId link, bool is_peer_port) override;
  void OnBytes(LinkId link, std::string bytes) override;
  void OnLinkClosed(LinkId link) override;

 private:
  struct Task {
    client::OperationId operation;
    std::string lock;           // of an exclusive hold on one lock, or ...
    std::vector<Claim> claims;  // ... what else it asks for
    FencingToken token;         // not zero: held, as far as the task knows
    FencingToken last_token;
    FencingToken fence_floor;
    std::string value;               // that it has asked with
    std::optional<uint64_t> seen;    // what it has read under this hold
    client::OperationId conversion;  // not zero: one of the hold is under way
    bool is_wanted = false;          // somebody waits for the hold: it is given back soon
    bool is_cached = false;          // the hold is kept until then
    bool is_busy = false;            // an acquire, a hold or a release is under way
    bool is_awaited = false;         // the process before had the hold, and it has not come yet
    bool has_maximum = false;        // the hold ends by itself after a time
    Sequence acquire;                // by which the server knows the hold
    // Of the outer of two nested locks: the inner one was asked for, and is not done yet.
    bool has_nested = false;
    bool awaits_inner = false;
  };

  struct Proclaimed {
    HoldLedger::Id hold;
    std::string value;
  };

  static constexpr size_t kCachingTask = 0;
  // Two tasks that nest their locks, in runs that have this.
  static constexpr size_t kOuterTask = 3;
  static constexpr size_t kInnerTask = 4;

  void InProcess(std::function<void()> action);
  void InProcessAfter(Time delay, std::function<void()> action);
  void OpenSession();
  [[nodiscard]] client::SessionConfig MakeConfig(int64_t ttl_ms, int64_t grace_ms) const;
  void StartMachine(client::SessionConfig config);
  // The process is gone.
  void End();
  void ScheduleTurn();
  void RunTurn();
  void CarryOut(client::SessionActions actions);
  void ConfirmRevocation(client::OperationId hold);
  void ArmTimer(LocalTime wakeup);
  void Think(size_t task);
  void BeginAcquire(size_t task);
  // One of the newer kinds of requests.
  void BeginClaim(size_t task);
  void Work(size_t task);
  // At its hold, in which it believes.
  void Look(const Task& task);
  void ReadOrWrite(Task& task);
  void MaybeWriteLate(const Task& task);
  void MaybeCancel(client::OperationId operation);
  void EndTask(size_t task);
  void OnAcquired(const client::AcquireDone& done);
  // sim_client_conversions.cc
  // False: this hold stays as it is for now.
  bool MaybeConvert(Task& task);
  void OnChanged(const client::HoldChanged& changed);
  void OnConverted(const client::ConvertDone& done);
  // sim_client_leads.cc
  void MaybeCacheOrCampaign(size_t task, AcquireOptions* options);
  void MaybeProclaim(const Task& task);
  void OnProclaimed(const client::SetValueDone& done);
  void CheckGrant(const Task& task, const client::Grant& grant) const;
  void CheckWanted() const;
  // sim_client_nests.cc
  void BeginNested(size_t task);
  // False: its work under the outer lock goes on.
  bool MaybeNest(Task& outer);
  void OnInnerEnded();
  // sim_client_tickets.cc
  void TakeOverSession();
  // A hold of the process before has come.
  void OnInherited(const client::AcquireDone& done);
  // The session is open: what has not come by now has ended on the way.
  void DropAwaited();
  void NoteLease();
  // The last keep-alive or attach that was answered was sent at this true time, or later.
  [[nodiscard]] Time RenewalSentAt() const {
    return clock_.TrueTimeOf(lease_deadline_ - options_.swarm.ttl_ms * kNanosPerMilli);
  }
  [[nodiscard]] HoldLedger::Id IdOf(const Task& task) const {
    return {fsm_->session_id(), task.acquire};
  }
  void OnSessionEnded();
  void MaybeClose();
  Task* TaskOf(client::OperationId operation, size_t* number);
  void Trace(const std::string& text) const;

  Scheduler* const scheduler_;
  SimNetwork* const network_;
  FaultBook* const faults_;
  const Options options_;
  Random random_;
  SimClock clock_;

  uint64_t life_ = 0;     // of the process
  uint64_t session_ = 0;  // counts the machines of all lives
  bool is_paused_ = false;
  bool stalls_handshakes_ = false;
  bool is_finishing_ = false;
  bool is_finished_ = false;
  bool is_closing_ = false;
  std::unique_ptr<client::SessionFsm> fsm_;
  std::map<client::LinkId, LinkId> links_;  // the machine's names to the network's
  std::map<LinkId, client::LinkId> fsm_links_;
  client::LinkId attach_link_;  // of the last open or attach
  std::string sent_;
  std::vector<Task> tasks_;
  std::map<client::OperationId, Proclaimed> proclaimed_;  // not answered yet
  std::string ticket_;  // of the process before; empty: it left none
  std::string nonce_;
  bool is_taken_over_ = false;  // the session, by such a ticket
  std::deque<std::function<void()>> waiting_;
  LocalTime lease_deadline_;  // as noted last
  bool is_turn_scheduled_ = false;
  Time timer_at_ = SimClock::kNever;
  Counts counts_;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_SIM_CLIENT_H_
