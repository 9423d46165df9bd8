#include "tools/lockctl/lease/lease_command.h"

#include <CLI/CLI.hpp>
#include <chrono>
#include <iostream>
#include <utility>

#include <lockd/boot_clock.h>
#include <lockd/client.h>
#include "absl/strings/str_cat.h"
#include "client/calls/lease_calls.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/text.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/commands/doubtful_names.h"
#include "tools/lockctl/lease/acquire_run.h"
#include "tools/lockctl/lease/lease_file.h"
#include "tools/lockctl/lease/lease_view.h"
#include "tools/lockctl/lock/messages.h"

namespace lockd::lockctl {
namespace {

constexpr char kAcquireAbout[] =
    "Acquires a lock as a lease, prints its fencing token, and exits with the lock held. The lease "
    "ends --ttl after the last renewal, or when it is released.\n\n"
    "  lease=$(mktemp)      # each job needs its own file\n"
    "  lockctl acquire deploy --lease-file \"$lease\" --ttl 15m --wait 30m || exit\n"
    "  lockctl renew --lease-file \"$lease\" || exit      # another 15 minutes\n"
    "  lockctl release --lease-file \"$lease\"";
constexpr char kAcquireNotes[] =
    "The wait does not shorten the lease, because lockctl renews it just before it exits. Nothing "
    "stops your work when a lease ends, so give each step a time limit below --ttl, and pass the "
    "token to the protected resource. For a single command, `lockctl lock` is safer.\n\n"
    "FILE is a secret that can renew and release the lock on any machine. lockctl replaces an "
    "existing FILE only if it is empty, or has a lease that is damaged or no longer blocks the "
    "lock.\n\n"
    "Exit status:\n"
    "  0      the lock is held\n"
    "  2      usage error, or FILE cannot be written or has a live or revoked lease\n"
    "  4      the request was refused, or the token could not be printed\n"
    "  122    the lock was lost before lockctl exited\n"
    "  123    lockctl or the cluster failed\n"
    "  124    the lock was busy (--try, --wait); see --conflict-exit-code\n"
    "  125    a request for several names would deadlock\n"
    "  128+N  signal N ended lockctl, which withdrew the request";
constexpr char kRenewAbout[] =
    "Renews a lease from `lockctl acquire`. After a success, the lock is held for the lease's TTL, "
    "counted from the start of this command, unless --max-hold ends it earlier. A lease that has "
    "ended cannot be renewed.";
constexpr char kReleaseAbout[] =
    "Releases a lease from `lockctl acquire`, and removes FILE if it is a regular file. Success "
    "proves that the lock "
    "was held until now. If the cluster is unavailable, the file stays for another attempt.";
constexpr char kLeaseStatuses[] =
    "Exit status:\n"
    "  0    success\n"
    "  2    usage error, or FILE is unreadable, damaged or not a lease file\n"
    "  4    the lease belongs to another principal\n"
    "  122  the lease was lost or already released, or FILE does not exist\n"
    "  123  the cluster is unavailable, or is not that of the lease";

void AddLeaseFile(CLI::App& app, std::string* path, const std::string& help) {
  cli::AddText(app, "--lease-file", "FILE", help, [path](const std::string& text) -> std::string {
    if (text.empty() || text == "-") return "needs the path of a file";
    *path = text;
    return "";
  })->required();
}

CLI::App& AddLeaseUser(CLI::App& app, std::string* path, Arguments* arguments) {
  AddLeaseFile(app, path, "file with a lease from lockctl acquire or the HTTP API");
  AddCommonFlags(app, arguments, "print the lease as JSON, without its secret");
  app.footer(kLeaseStatuses);
  return app;
}

int ReportUnreadLease(const absl::Status& failure) {
  PrintMessage(EscapeName(failure.message()));
  return absl::IsNotFound(failure) ? kExitLockLost : kExitUsage;
}

}  // namespace

CLI::App& AcquireCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("acquire", kAcquireAbout);
  lock.session.grace = std::chrono::milliseconds(0);
  AddLeaseFile(app, &lease_file, "file to create for the lease; only its owner can read it");
  AddLockFlags(app, arguments);
  cli::AddText(app, "--grace", "DUR", "", [](const std::string& /*text*/) {
    return "a lease has no connection whose end could start a grace period; only --ttl limits how "
           "long a dead job blocks the lock";
  })->group("");
  app.footer(kAcquireNotes);
  return app;
}

std::string AcquireCommand::Complete(const std::optional<std::vector<std::string>>& /*program*/) {
  return CompleteClaims();
}

int AcquireCommand::Run(const Arguments& arguments) const {
  if (!arguments.json) WarnOfDoubtfulName(names, runs_program());
  return RunAcquire(arguments, lock, lease_file);
}

CLI::App& RenewCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  return AddLeaseUser(*lockctl.add_subcommand("renew", kRenewAbout), &lease_file, arguments);
}

int RenewCommand::Run(const Arguments& arguments) const {
  const absl::StatusOr<LeaseRecord> lease = ReadLeaseFile(lease_file);
  if (!lease.ok()) return ReportUnreadLease(lease.status());
  // A script may be working meanwhile, and needs time to stop before the lease ends.
  const ReadOptions options = LeaseCallOptions(arguments, lease->ttl / 10);
  const auto valid_until = Await<absl::StatusOr<BootClock::time_point>>(
      arguments,
      [&](Client& client, auto done) { RenewLease(client, *lease, options, std::move(done)); });
  if (!valid_until.ok()) return ReportLeaseFailure("renew", *lease, valid_until.status());
  WarnIfLeaseIsExposed(lease_file);
  if (arguments.json) std::cout << LeaseJson(*lease, *valid_until) << '\n';
  return kExitOk;
}

CLI::App& ReleaseCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  return AddLeaseUser(*lockctl.add_subcommand("release", kReleaseAbout), &lease_file, arguments);
}

int ReleaseCommand::Run(const Arguments& arguments) const {
  const absl::StatusOr<LeaseRecord> lease = ReadLeaseFile(lease_file);
  if (!lease.ok()) return ReportUnreadLease(lease.status());
  const auto released = Await<absl::Status>(arguments, [&](Client& client, auto done) {
    ReleaseLease(client, *lease, LeaseUse::kUsed, LeaseCallOptions(arguments, lease->ttl),
                 std::move(done));
  });
  if (released.ok() || absl::IsNotFound(released)) {
    const absl::Status removed = RemoveLeaseFile(lease_file, *lease);
    if (!removed.ok()) PrintMessage(absl::StrCat("warning: ", EscapeName(removed.message())));
  }
  if (!released.ok()) return ReportLeaseFailure("release", *lease, released);
  if (arguments.json) std::cout << LeaseJson(*lease, BootClock::now()) << '\n';
  return kExitOk;
}

}  // namespace lockd::lockctl
