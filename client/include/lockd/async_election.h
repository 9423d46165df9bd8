// RunElection is the election of leader_election.h for coroutines.
//
//   asio::awaitable<void> Lead(const lockd::DistributedLock& lead) {
//     while (lead.held()) co_await Compact(lead.token());
//   }
//
//   const lockd::ElectionOptions options{.value = "10.0.0.1:8080"};
//   absl::Status ended = co_await lockd::RunElection(client, "reports/scheduler", options, Lead);
//
// It waits until this process is elected, and then runs `task`. If the leadership is lost, it
// cancels the task, waits for its end, and campaigns again. If that task fails,
// ElectionOptions::on_retry receives the text of its exception.
//
// If the task ends while it still leads, the election resigns, and returns OK or rethrows the
// task's exception. A cancellation of the election, or Client::Close, cancels the task, and then does
// the same. Asio's operation_aborted in a cancelled task is no failure. Other results are those of
// LeaderElection::Run. Client::Leader looks up the current leader.
//
// With g++ 12, store the options in a variable before the co_await, as above (session.h).
//
// Threading: the task and ElectionOptions::on_retry run on a strand of the caller's executor. The
// client must outlive the election.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_ASYNC_ELECTION_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_ASYNC_ELECTION_H_

#include <boost/asio/awaitable.hpp>
#include <functional>
#include <string>

#include "absl/status/status.h"

#include <lockd/client.h>
#include <lockd/distributed_lock.h>
#include <lockd/leader_election.h>

namespace lockd {

using LeaderTask = std::function<boost::asio::awaitable<void>(const DistributedLock& lead)>;

boost::asio::awaitable<absl::Status> RunElection(Client& client, std::string name,
                                                 ElectionOptions options, LeaderTask task);

}  // namespace lockd

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_ASYNC_ELECTION_H_
