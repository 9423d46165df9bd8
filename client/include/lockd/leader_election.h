// LeaderElection: of all processes that want to lead, one does, and everybody can read which.
//
//   lockd::BlockingClient client({.endpoints = {"node-a:7420", "node-b:7420", "node-c:7420"}});
//   lockd::LeaderElection election(client, "db/primary", {.value = "10.0.0.1:5432"});
//
//   std::jthread candidate([&](const std::stop_token& stop) {
//     const auto step = [&](const lockd::DistributedLock& lead, const std::stop_token& over) {
//       storage.Write(next, lead.token());
//       return true;                                                // false: resigns
//     };
//     absl::Status ended = election.Run(1s, step, stop);            // leads whenever it is elected
//   });
//
//   // In any process, whether it is a candidate or not:
//   absl::StatusOr<std::optional<lockd::HoldRecord>> leader = election.Leader();
//   if (leader.ok() && leader->has_value()) Connect((*leader)->value);
//
// An election is a lock with this name, and the leader is who holds it. `lockctl elect` and
// `lockctl observe` take part in the same one. Candidates are elected in the order in which they
// came.
//
// A leader that was paused takes no step after its deadline: Run looks at the lock right before
// each (run_while_held.h). If the pause came within a step, only the resource can refuse what the
// step writes after it: send the token with every write (fence_gate.h).
//
// A value needs a cluster at feature level 2 (lock_mode.h). The client must outlive the election.
//
// Threading: any, but one Run at a time.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_LEADER_ELECTION_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_LEADER_ELECTION_H_

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

#include <lockd/blocking_client.h>
#include <lockd/distributed_lock.h>
#include <lockd/options.h>
#include <lockd/outcomes.h>
#include <lockd/records.h>

namespace lockd {

struct ElectionOptions {
  // What others read of the leader (HoldRecord::value), such as its address. At most 4,096 bytes.
  std::string value{};
  SessionOptions session{};
  // Pause before the next campaign after a loss, or while the cluster cannot be reached.
  std::chrono::milliseconds retry_pause{1'000};
  // Called before this pause, with the reason. For logs, or to end a process that must not go on
  // after a loss.
  std::function<void(const absl::Status& why)> on_retry{};
};

class LeaderElection {
 public:
  // Part of the work of the leader. `over`: a stop is requested when the leadership is lost, or
  // when the candidate is to stop. A step that takes long is to end then. false: resigns.
  using Step = std::function<bool(const DistributedLock& lead, const std::stop_token& over)>;

  LeaderElection(BlockingClient& client, std::string name, ElectionOptions options = {});
  LeaderElection(const LeaderElection&) = delete;
  LeaderElection& operator=(const LeaderElection&) = delete;

  // Waits until this process is elected, and then calls `step` again and again, each time `pause`
  // after the end of the last one. After a loss, also of the whole session, it is a candidate
  // again. OK: a step has returned false, or `stop` was requested; somebody else can lead now.
  // InvalidArgument and FailedPrecondition: this can never succeed, and the message says why.
  // An exception of a step makes it resign, and goes on to the caller. When the cluster does not
  // answer, a stop takes up to the operation timeout.
  absl::Status Run(std::chrono::milliseconds pause, const Step& step,
                   const std::stop_token& stop = {});

  // Whether this process certainly leads at this moment. Needs no network.
  [[nodiscard]] bool leads() const;
  // Replaces the value, now and for later terms. kNotHeld: this process does not lead now, and has
  // the value when it is elected.
  SetValueStatus Proclaim(std::string value, const std::stop_token& stop = {});

  // Who leads now, as the cluster knows it. Nullopt: nobody.
  [[nodiscard]] absl::StatusOr<std::optional<HoldRecord>> Leader(
      ReadOptions options = {}, const std::stop_token& stop = {}) const;

 private:
  // From the election to the resignation or loss. Each has a session of its own, so that the loss
  // of the session is not a case of its own.
  struct Term {
    BlockingSession session;
    DistributedLock lead;
  };

  absl::Status Campaign(const BlockingSession& session, std::chrono::milliseconds pause,
                        const Step& step, const std::stop_token& stop);
  void Begin(const std::shared_ptr<const Term>& term, const std::string& value);
  void set_term(std::shared_ptr<const Term> term);
  [[nodiscard]] std::shared_ptr<const Term> term() const;

  BlockingClient& client_;
  const std::string name_;
  const ElectionOptions options_;

  // Held while a value is sent, so that the cluster and `value_` have the same last one. Taken
  // before term_mutex_.
  std::mutex value_mutex_;
  std::string value_;
  mutable std::mutex term_mutex_;
  std::shared_ptr<const Term> term_;  // null: not elected
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_LEADER_ELECTION_H_
