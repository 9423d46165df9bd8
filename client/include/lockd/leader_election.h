// LeaderElection elects one leader among several candidates, and lets any client look it up.
// async_election.h has the same election for coroutines.
//
//   lockd::BlockingClient client({.endpoints = {"node-a:7420", "node-b:7420", "node-c:7420"}});
//   lockd::LeaderElection election(client, "reports/scheduler", {.value = "10.0.0.1:8080"});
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
// An election is an ordinary lock with the given name, and the leader is its exclusive holder. Candidates
// are elected in order of arrival. `lockctl elect` and `lockctl observe` take part in the same
// election. It knows nothing about the candidates' data, so a replica that lags behind can win.
//
// Run checks the lock before each step (run_while_held.h), so a paused leader starts no step after
// its deadline. If the process is paused within a step, only the resource can reject its late
// writes, so send the fencing token with every write (fence_gate.h).
//
// An election uses the client's own session, unless it has other session options. After a loss, it
// can continue in a cluster that was restored from a backup. To prevent that, set
// SessionOptions::cluster_id.
//
// The client must outlive the election.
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
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

#include <lockd/blocking_client.h>
#include <lockd/distributed_lock.h>
#include <lockd/options.h>
#include <lockd/outcomes.h>
#include <lockd/records.h>
#include <lockd/time_to_wait.h>

namespace lockd {

struct ElectionOptions {
  // Published as HoldRecord::value while leading, such as an address. At most 4,096 bytes.
  std::string value{};
  SessionOptions session{};
  // The pause before the next campaign after a loss, or while the cluster is unreachable.
  std::chrono::milliseconds retry_pause{1'000};
  // Called before each `retry_pause` with the reason why the campaign ended, for example to log it
  // or to end the process.
  std::function<void(const absl::Status& why)> on_retry{};
};

class LeaderElection {
 public:
  // One step of the leader's work. `over` is stopped if the leadership is lost or Run is stopped; a
  // long step should then return. Returning false resigns.
  using Step = std::function<bool(const DistributedLock& lead, const std::stop_token& over)>;

  LeaderElection(BlockingClient& client, std::string name, ElectionOptions options = {});
  LeaderElection(const LeaderElection&) = delete;
  LeaderElection& operator=(const LeaderElection&) = delete;

  // Waits until this process is elected, and then calls `step` repeatedly, with `pause` between the
  // calls. After a loss of the lock or the session, it campaigns again.
  //
  // Returns OK, after resigning, if a step returns false or `stop` is requested. Returns
  // InvalidArgument, FailedPrecondition or PermissionDenied if the campaign can never succeed, as with
  // an untrusted CA, or with a client that was created before a fork or daemon(). If a
  // step throws, Run resigns and the exception propagates. If the cluster does not reply, resigning
  // takes up to the operation timeout. For a pause of another duration type, see time_to_wait.h.
  absl::Status Run(std::chrono::milliseconds pause, const Step& step,
                   const std::stop_token& stop = {});

  // Returns whether this process certainly leads at this moment. It does not use the network.
  [[nodiscard]] bool leads() const;
  // Replaces the published value, now and for later elections, and returns the result of SetValue.
  // If this process does not lead, returns kNotHeld, and the value applies from its next election.
  // If the value has more than 4,096 bytes, returns kLimit and changes nothing.
  SetValueStatus Proclaim(std::string value) { return ProclaimOrStop(std::move(value), {}); }
  SetValueStatus ProclaimOrStop(std::string value, const std::stop_token& stop);

  // Returns the hold of the current leader, or nullopt if there is no leader.
  [[nodiscard]] absl::StatusOr<std::optional<HoldRecord>> Leader(ReadOptions options = {}) const {
    return LeaderOrStop(options, {});
  }
  [[nodiscard]] absl::StatusOr<std::optional<HoldRecord>> LeaderOrStop(
      ReadOptions options, const std::stop_token& stop) const;

 private:
  // Lasts from the election to the resignation or loss.
  struct Term {
    BlockingSession session;
    DistributedLock lead;
  };

  absl::Status Lead(const std::shared_ptr<const Term>& term, const std::string& value,
                    std::chrono::milliseconds pause, const Step& step, const std::stop_token& stop);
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
  std::shared_ptr<const Term> term_;  // null while not elected
};

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_LEADER_ELECTION_H_
