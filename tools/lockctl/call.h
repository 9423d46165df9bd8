// One call of a client, run to its end, and what is shown of it.
//
// Threading: runs everything on the calling thread.
#ifndef LOCKD_TOOLS_LOCKCTL_CALL_H_
#define LOCKD_TOOLS_LOCKCTL_CALL_H_

#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <iostream>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include <lockd/client.h>
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/calls/client_shared.h"
#include "protocol/base/check.h"
#include "protocol/base/exit_status.h"
#include "tools/cli/terminal.h"
#include "tools/lockctl/command.h"
#include "tools/lockctl/view/lock_view.h"
#include "tools/lockctl/view/render.h"

namespace lockd::lockctl {

// Starts one call and runs the loop until it has completed. `start(client, completion)`.
template <typename Result, typename Start>
Result Await(const Arguments& arguments, Start start) {
  boost::asio::io_context context(1);
  Client client(context, arguments.client);
  std::optional<Result> result;
  start(client, [&result](Result completed) { result.emplace(std::move(completed)); });
  context.run();
  LOCKD_CHECK(result.has_value(), "a call that never completes");
  return *std::move(result);
}

// To stdout.
template <typename Shown>
void Print(const Arguments& arguments, const Shown& shown) {
  if (arguments.json) {
    std::cout << ToJson(shown).dump() << '\n';
  } else {
    [[maybe_unused]] const cli::Screen screen = cli::ScreenOf(STDOUT_FILENO);
    if constexpr (requires { ToText(shown, screen); }) {
      std::cout << ToText(shown, screen);
    } else {
      std::cout << ToText(shown);
    }
  }
}

// Returns true if both statuses describe the same failure. A message lists the nodes in the order
// of the attempts, so the order of its words is ignored.
[[nodiscard]] bool IsSameFailure(const absl::Status& a, const absl::Status& b);
// Returns the flags that another lockctl command needs in this environment to reach the same
// cluster as the same principal, quoted for a shell and preceded by a space. May be empty.
[[nodiscard]] std::string ConnectionFlags(const Arguments& arguments);
// How a read that failed leaves: the cluster could not be reached, or refused.
[[nodiscard]] int ReadExitStatus(const absl::Status& status);
// Says on stderr why there is no result. Returns the exit status.
int Report(const Arguments& arguments, const absl::Status& failure);
// Prints the result, or why there is none. Returns the exit status of a read.
template <typename Result>
int Report(const Arguments& arguments, const absl::StatusOr<Result>& result) {
  if (!result.ok()) return Report(arguments, result.status());
  Print(arguments, *result);
  return kExitOk;
}

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_CALL_H_
