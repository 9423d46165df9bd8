#include "tools/lockctl/snapshot/snapshot_command.h"

#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <functional>
#include <iostream>
#include <memory>
#include <random>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "client/calls/client_shared.h"
#include "consensus/storage/data_directory.h"
#include "consensus/storage/posix_file_system.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/symbolic_links.h"
#include "protocol/base/text.h"
#include "server/recovery/backup_file.h"
#include "server/state/digest_text.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/snapshot/backup_rotation.h"
#include "tools/lockctl/snapshot/backup_stream.h"
#include "tools/lockctl/snapshot/snapshot_answer.h"
#include "tools/lockctl/view/render.h"

namespace lockd::lockctl {
namespace {

using std::chrono::steady_clock;

constexpr char kSnapshotAbout[] =
    "Takes a snapshot of the cluster's locks, sessions and members.\n\n"
    "  lockctl snapshot save FILE     save a verified backup in FILE\n"
    "  lockctl snapshot save - | ...  write it to stdout, and the summary to stderr\n"
    "  lockctl snapshot verify FILE   check a backup; needs no cluster\n"
    "  lockctl snapshot take          make a node write a snapshot to its own disk\n\n"
    "lockctl tries the endpoints in order until one succeeds. A snapshot from any node contains "
    "all changes made before the command. To keep the load off the leader, pass a follower to "
    "--endpoints.\n\n"
    "FILE contains the secrets of all sessions, so only its owner can read it. "
    "`lockd restore FILE` creates a new cluster from it.";
constexpr char kSnapshotStatuses[] =
    "Exit status:\n"
    "  0  success\n"
    "  2  usage error, or FILE exists\n"
    "  3  no node is reachable, there is no leader, or all nodes are behind\n"
    "  4  a node refused the request, or FILE could not be written\n\n"
    "A failed command leaves no new file, and does not change an existing FILE.";
constexpr char kVerifyStatuses[] =
    "Exit status:\n"
    "  0  the backup can be restored\n"
    "  1  FILE does not exist\n"
    "  2  usage error\n"
    "  4  FILE is damaged, unreadable, not a backup, or from a newer version";

// A snapshot that was dropped while it was read is taken anew so often.
constexpr int kRoundsMax = 3;

// What came of one node.
struct Attempt {
  absl::Status status;
  bool failed_here = false;  // not the node's fault: FILE cannot be written
  SnapshotAnswer answer;
};
Attempt FailedHere(absl::Status status) {
  return {.status = std::move(status), .failed_here = true, .answer = {}};
}

// INT, TERM and HUP wait while it lives, so that no half-written file is left behind; one that came
// ends lockctl when it goes.
class HeldSignals {
 public:
  HeldSignals() {
    sigset_t held;
    sigemptyset(&held);
    for (const int signal : kHeld) sigaddset(&held, signal);
    pthread_sigmask(SIG_BLOCK, &held, &before_);
  }
  ~HeldSignals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  HeldSignals(const HeldSignals&) = delete;
  HeldSignals& operator=(const HeldSignals&) = delete;

  [[nodiscard]] bool has_one() const {
    sigset_t pending;
    sigpending(&pending);
    return std::any_of(std::begin(kHeld), std::end(kHeld),
                       [&](int signal) { return sigismember(&pending, signal) == 1; });
  }

 private:
  static constexpr int kHeld[] = {SIGINT, SIGTERM, SIGHUP};
  sigset_t before_;
};

// Says on stderr now and then how far it is, if it takes long.
class Progress {
 public:
  explicit Progress(uint64_t bytes) : bytes_(bytes), next_(steady_clock::now() + pause_) {}

  void OnBytes(size_t more) {
    done_ += more;
    if (steady_clock::now() < next_) return;
    next_ = steady_clock::now() + pause_;
    std::cerr << "lockctl: " << done_ << " of " << bytes_ << " bytes\n";
  }

 private:
  const steady_clock::duration pause_ = std::chrono::seconds(isatty(STDERR_FILENO) == 1 ? 1 : 5);
  const uint64_t bytes_;
  uint64_t done_ = 0;
  steady_clock::time_point next_;
};

Attempt TakeFrom(const Arguments& arguments, const std::string& endpoint) {
  // A node that hangs is found out by a question that is answered at once.
  const auto node = Await<absl::StatusOr<NodeStatus>>(arguments, [&](Client& client, auto done) {
    client.GetStatus(endpoint, arguments.read, std::move(done));
  });
  if (!node.ok()) return {.status = node.status(), .answer = {}};
  SnapshotOptions options;
  options.stale = arguments.read.stale;
  options.timeout = arguments.read.timeout;
  options.take_timeout = std::max(options.take_timeout, arguments.timeout());
  auto taken = Await<absl::StatusOr<SnapshotRecord>>(arguments, [&](Client& client, auto done) {
    client.TakeSnapshot(endpoint, options, std::move(done));
  });
  if (!taken.ok()) return {.status = taken.status(), .answer = {}};
  return {.status = absl::OkStatus(),
          .answer = {.snapshot = *std::move(taken), .address = endpoint, .file = {}}};
}

// The incarnation of the node's directory is its secret, and no other file has the number.
storage::SnapshotHead HeadOf(const SnapshotRecord& snapshot) {
  std::random_device device;
  const uint64_t number = uint64_t{device()} << 32 | device();
  return {.file_number = number,
          .identity = {.node_id = snapshot.node_id,
                       .cluster_name = snapshot.cluster_name,
                       .incarnation = Incarnation(0),
                       .cluster_id = snapshot.cluster_id},
          .base = {.index = raft::Index(snapshot.index),
                   .term = raft::Term(snapshot.term),
                   .time = ClusterTime(snapshot.cluster_time_ms)}};
}

bool IsStdout(const std::string& file) {
  return file == "-" || file == "/dev/stdout" || file == "/dev/fd/1";
}

// Copies the snapshot that `attempt` has taken to a BackupFile or a StdoutBackup.
template <typename Backup>
Attempt Download(const Arguments& arguments, Attempt attempt, Backup& backup,
                 const HeldSignals* held) {
  const SnapshotRecord& snapshot = attempt.answer.snapshot;
  Progress progress(snapshot.bytes);
  absl::Status written;
  Client::SnapshotSink sink = [&](absl::string_view content) {
    if (held != nullptr && held->has_one()) return absl::CancelledError("ended by a signal");
    progress.OnBytes(content.size());
    return written = backup.Add(content);
  };
  bool is_saved = false;
  Client::SnapshotCommit commit = [&] {
    const absl::StatusOr<LoadedSnapshot> loaded = backup.Verify(NewerContent::kChecksumOnly);
    if (!loaded.ok()) return written = loaded.status();
    attempt.answer.is_checksum_only = loaded->database == nullptr;
    if (loaded->database != nullptr) {
      if (absl::Status same = CheckLoaded(*loaded->database, snapshot); !same.ok()) return same;
    }
    written = backup.Keep();
    is_saved = written.ok();
    return written;
  };
  attempt.status = Await<absl::Status>(arguments, [&](Client& client, auto done) {
    client.SaveSnapshot(attempt.answer.address, snapshot, std::move(sink), std::move(commit),
                        arguments.read, std::move(done));
  });
  if (!written.ok()) return FailedHere(written);
  if (!is_saved) return attempt;

  attempt.answer.file_bytes = storage::SnapshotFileBytes(snapshot.bytes);
  if (attempt.answer.is_checksum_only) {
    std::cerr << "lockctl: warning: only the backup's checksum was verified, because its format is "
                 "newer than this lockctl; upgrade lockctl\n";
  }
  if (const absl::Status confirmed = std::exchange(attempt.status, {}); !confirmed.ok()) {
    std::cerr << "lockctl: warning: the backup is saved, but the node's metrics may not count it: "
              << EscapeName(confirmed.message()) << '\n';
  }
  return attempt;
}

Attempt SaveFrom(const Arguments& arguments, const SnapshotCommand& save,
                 const std::string& endpoint) {
  Attempt attempt = TakeFrom(arguments, endpoint);
  if (!attempt.status.ok()) return attempt;
  const SnapshotRecord& snapshot = attempt.answer.snapshot;
  if (snapshot.cluster_name.size() > storage::kStoredNameBytesMax) {
    attempt.status = absl::InternalError("the node reported a cluster name that is too long");
    return attempt;
  }

  attempt.answer.file = save.file;
  if (IsStdout(save.file)) {
    StdoutBackup backup(HeadOf(snapshot));
    return Download(arguments, std::move(attempt), backup, /*held=*/nullptr);
  }
  const HeldSignals held;
  storage::PosixFileSystem file_system;
  const auto file =
      BackupFile::Create(&file_system, FollowLinks(save.file), save.existing, HeadOf(snapshot));
  if (!file.ok()) return FailedHere(file.status());
  return Download(arguments, std::move(attempt), **file, &held);
}

// A call to one node does not compare the clusters of the endpoints by itself.
absl::Status CheckOneCluster(const Arguments& arguments) {
  return Await<absl::Status>(arguments, [](Client& client, auto done) {
    const auto& shared = internal::Internals::SharedOf(client);
    shared->loop.Post([shared, done] { internal::WhenProbed(*shared, done); });
  });
}

// One endpoint after the other.
int RunAtAny(const Arguments& arguments, const char* failure,
             const std::function<Attempt(const std::string&)>& run) {
  if (const absl::Status one = CheckOneCluster(arguments); absl::IsFailedPrecondition(one))
    return Report(arguments, one);
  std::vector<std::string> problems;
  int exit_status = kExitUnavailable;
  for (const std::string& endpoint : arguments.client.endpoints) {
    const Attempt attempt = run(endpoint);
    if (attempt.status.ok()) {
      (IsStdout(attempt.answer.file) ? std::cerr : std::cout)
          << (arguments.json ? ToJson(attempt.answer).dump() + '\n' : ToText(attempt.answer));
      return kExitOk;
    }
    const std::string problem = EscapeName(attempt.status.message());
    if (attempt.failed_here) {
      std::cerr << "lockctl: " << failure << ": " << problem << '\n';
      return absl::IsAlreadyExists(attempt.status) ? kExitUsage : kExitRefused;
    }
    // An unreachable node's message begins with its address.
    const bool is_named = problem.starts_with(endpoint);
    problems.push_back(is_named ? problem : absl::StrCat(endpoint, ": ", problem));
    if (ReadExitStatus(attempt.status) == kExitRefused) exit_status = kExitRefused;
  }
  std::cerr << "lockctl: " << failure << ": " << absl::StrJoin(problems, "; ")
            << "; lockctl status shows the nodes"
            << (exit_status == kExitUnavailable && !arguments.read.stale
                    ? ", and --stale works without a leader"
                    : "")
            << '\n';
  return exit_status;
}

// What is wrong with FILE, before anything is asked of the cluster.
absl::Status CheckTarget(const SnapshotCommand& save) {
  if (IsStdout(save.file)) return StdoutBackup::CheckStdout();
  std::error_code ignored;
  if (std::filesystem::is_other(save.file, ignored)) {
    return absl::FailedPreconditionError(
        absl::StrCat(save.file, " is not a regular file; use - and redirect stdout to it"));
  }
  storage::PosixFileSystem file_system;
  return BackupFile::CheckPath(&file_system, FollowLinks(save.file), save.existing);
}

int TakeSnapshot(const Arguments& arguments) {
  return RunAtAny(arguments, "no snapshot was taken",
                  [&](const std::string& endpoint) { return TakeFrom(arguments, endpoint); });
}

int SaveSnapshot(const Arguments& arguments, const SnapshotCommand& save) {
  if (const absl::Status status = CheckTarget(save); !status.ok()) {
    std::cerr << "lockctl: FILE: " << EscapeName(status.message()) << '\n';
    return kExitUsage;
  }
  ::umask(S_IRWXG | S_IRWXO);  // the secrets of all sessions are in it
  // A file that grows beyond `ulimit -f` is a failed write and not the end.
  std::signal(SIGXFSZ, SIG_IGN);
  return RunAtAny(arguments, "no snapshot was saved", [&](const std::string& endpoint) {
    Attempt attempt;
    for (int round = 0; round < kRoundsMax; ++round) {
      attempt = SaveFrom(arguments, save, endpoint);
      if (attempt.failed_here || !absl::IsNotFound(attempt.status)) break;
    }
    return attempt;
  });
}

int SaveInRotation(const Arguments& arguments, SnapshotCommand save) {
  if (IsStdout(save.file)) {
    std::cerr << "lockctl: --keep needs a directory, and " << save.file << " is stdout\n";
    return kExitUsage;
  }
  const std::string directory = save.file;
  storage::PosixFileSystem file_system;
  // The parents are not created, so that a missing volume is noticed.
  if (absl::IsNotFound(file_system.IsDirectory(directory).status())) {
    const absl::Status created = storage::EnsureDirectory(&file_system, directory);
    if (!created.ok()) {
      std::cerr << "lockctl: --keep: " << EscapeName(created.message())
                << "; its parent must exist and be writable\n";
      return kExitUsage;
    }
  }
  const std::string name = BackupName(absl::Now());
  save.file = storage::JoinPath(directory, name);
  if (const int exit_status = SaveSnapshot(arguments, save); exit_status != kExitOk) {
    return exit_status;
  }
  const absl::Status removed = RemoveOldBackups(&file_system, directory, name, save.keep);
  if (removed.ok()) return kExitOk;
  std::cerr << "lockctl: the backup is saved, but older ones could not be removed: "
            << EscapeName(removed.message()) << '\n';
  return kExitRefused;
}

int VerifyBackup(const Arguments& arguments, const std::string& file) {
  const absl::StatusOr<LoadedSnapshot> backup = ReadBackup(file);
  const absl::Status status = backup.ok() ? CheckIsBackup(*backup, file) : backup.status();
  if (!status.ok()) {
    std::cerr << "lockctl: " << EscapeName(status.message()) << '\n';
    if (absl::IsInvalidArgument(status)) return kExitUsage;
    return absl::IsNotFound(status) ? kExitNoSuch : kExitRefused;
  }
  const auto& [head, id, database] = *backup;
  const SnapshotRecord snapshot{.index = id.base.index.value(),
                                .term = id.base.term.value(),
                                .cluster_time_ms = id.base.time.value(),
                                .bytes = id.bytes,
                                .checksum = id.checksum,
                                .locks = database->lock_count(),
                                .sessions = database->session_count(),
                                .digest = state::ToText(database->digest()),
                                .node_id = head.identity.node_id,
                                .cluster_id = database->cluster_id(),
                                .cluster_name = head.identity.cluster_name};
  Print(arguments, SnapshotAnswer{.snapshot = snapshot,
                                  .address = {},
                                  .file = file,
                                  .file_bytes = storage::SnapshotFileBytes(id.bytes)});
  return kExitOk;
}

}  // namespace

CLI::App& SnapshotCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("snapshot", kSnapshotAbout);
  app.footer(kSnapshotStatuses);
  RequireSubcommand(app, "save, verify or take");
  CLI::App& take = *app.add_subcommand("take", "Makes a node write a snapshot to its own disk.");
  CLI::App& save = *app.add_subcommand("save", "Saves a new snapshot in FILE, and verifies it.");
  CLI::App& verify = *app.add_subcommand("verify", "Checks a backup, without a cluster.");
  verify.footer(kVerifyStatuses)->callback([this] { is_verify = true; });
  const auto take_file = [this](const std::string& text) {
    file = text;
    return text.empty() ? "is empty; give the name of a file" : "";
  };
  cli::AddText(save, "FILE", "FILE", "file to create, - for stdout, or the directory for --keep",
               take_file)
      ->required();
  cli::AddText(verify, "FILE", "FILE", "backup to check, or - for stdin", take_file)->required();
  AddCommonFlags(verify, arguments);
  save.add_flag_callback(
      "--force", [this] { existing = BackupFile::Existing::kReplaced; },
      "replace an existing FILE once the new snapshot is verified");
  cli::AddCount(save, "--keep", &keep, 1, 100'000,
                "save under a timestamped name in the directory FILE, and keep only the newest N "
                "such backups of this cluster");
  for (CLI::App* sub : {&app, &take, &save}) {
    AddCommonFlags(*sub, arguments);
    sub->add_flag("--stale", arguments->read.stale,
                  "work without a leader, at the risk of missing the newest changes");
  }
  return app;
}

int SnapshotCommand::Run(const Arguments& arguments) const {
  if (is_verify) return VerifyBackup(arguments, file);
  if (keep > 0) return SaveInRotation(arguments, *this);
  return file.empty() ? TakeSnapshot(arguments) : SaveSnapshot(arguments, *this);
}

}  // namespace lockd::lockctl
