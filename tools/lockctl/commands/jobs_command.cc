#include "tools/lockctl/commands/jobs_command.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <iostream>
#include <optional>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/time/clock.h"
#include "client/calls/lock_pages.h"
#include "protocol/base/exit_status.h"
#include "protocol/limits.h"
#include "protocol/view/job_json.h"
#include "protocol/view/jobs.h"
#include "protocol/view/lock_json.h"
#include "tools/cli/options.h"
#include "tools/lockctl/call.h"
#include "tools/lockctl/commands/doubtful_names.h"
#include "tools/lockctl/view/render.h"
#include "tools/lockctl/view/table.h"

namespace lockd::lockctl {
namespace {

constexpr char kJobsAbout[] =
    "Shows how the jobs of `once` went. A job has failed if its last run did, is lost if that run "
    "died or lost its lock, and is missing if it has no success by its deadline. Otherwise it is "
    "running or done.\n\n"
    "  lockctl jobs                      show all jobs that have a marker\n"
    "  lockctl jobs billing/             show the jobs below a prefix\n"
    "  lockctl jobs report --within 26h  check one job, even if it has no marker\n\n"
    "The exit status is 0 if all listed jobs are done or running, and 1 if one is not, or if none "
    "is listed.";

// Keeps the markers from the pages of a list.
class MarkerReader final : public PageTaker<LockRecord> {
 public:
  // `name` is that of the command.
  explicit MarkerReader(const std::string& name)
      : only_(name.ends_with('/') ? "" : name), prefix_(only_.empty() ? name : name + "/") {
    Reset();
  }

  [[nodiscard]] const std::string& prefix() const { return prefix_; }

  absl::Status Add(std::vector<LockRecord> page) override {
    for (const LockRecord& lock : page) {
      const HoldRecord hold = FirstHold(lock);
      if (!hold.is_closed || hold.is_lock_delay || hold.mode != LockMode::kExclusive) continue;
      const std::optional<MarkerName> name = ParseMarkerName(lock.lock_id);
      // A prefix such as NAME/done/ has only a part of the markers of a job.
      if (!name || name->job.size() + 1 < prefix_.size()) continue;
      table_->Add(*name, {hold.token, hold.timestamp, hold.expiration_time, hold.owner_id},
                  lock.job);
    }
    return absl::OkStatus();
  }

  absl::Status StartOver() override {
    Reset();
    return absl::OkStatus();
  }

  // Returns the jobs, sorted by name.
  [[nodiscard]] std::vector<const ScheduledJob*> Sorted() const {
    std::vector<const ScheduledJob*> jobs;
    for (const ScheduledJob& job : table_->jobs()) jobs.push_back(&job);
    std::sort(jobs.begin(), jobs.end(), [](auto* a, auto* b) { return a->name < b->name; });
    return jobs;
  }

 private:
  void Reset() {
    table_.emplace(only_.empty() ? SIZE_MAX : 0);
    if (!only_.empty()) table_->Expect(only_);
  }

  const std::string only_;  // If not empty, the result is this one job.
  const std::string prefix_;
  std::optional<JobTable> table_;
};

struct JobList {
  std::vector<const ScheduledJob*> jobs;
  int64_t now = 0;
  int64_t within_ms = 0;

  [[nodiscard]] Json AsJson() const {
    Json list = Json::array();
    for (const ScheduledJob* job : jobs) list.push_back(lockd::ToJson(*job, now, within_ms));
    return list;
  }

  [[nodiscard]] std::string AsText(const cli::Screen& screen) const {
    if (jobs.empty()) return "no job has a marker\n";
    const auto time_of = [](const std::optional<ScheduledJob::Run>& run) {
      return run ? ShownTime(run->marker.timestamp) : "-";
    };
    const auto text_of = [&screen](const std::string& text) {
      return text.empty() ? "-" : cli::Shown(text, screen);
    };
    Table table({"JOB", "STATE", "PERIOD", "LAST SUCCESS", "LAST FAILURE", "DEADLINE", "OWNER"},
                screen, {6, 2, 0}, {5, 4});
    for (const ScheduledJob* job : jobs) {
      const JobState state = job->StateAt(now, within_ms);
      const auto& last = state == JobState::kFailed ? job->last_failure : job->last_success;
      const std::optional<int64_t> deadline = job->Deadline(within_ms);
      std::string period = last ? last->key : "";
      std::string owner = last ? last->marker.owner_id : "";
      // No marker describes these runs.
      if (state == JobState::kRunning || state == JobState::kLost) period = owner = "";
      if (state == JobState::kRunning) owner = job->lock.holder->owner_id;
      table.Add({cli::Shown(job->name, screen), std::string(ToString(state)), text_of(period),
                 time_of(job->last_success), time_of(job->last_failure),
                 deadline ? ShownTime(*deadline) : "-", text_of(owner)});
    }
    const std::string rows = table.Take();
    return rows + table.Footnote();
  }

  [[nodiscard]] bool AreWell() const {
    return !jobs.empty() && std::all_of(jobs.begin(), jobs.end(), [this](const ScheduledJob* job) {
      return job->StateAt(now, within_ms) >= JobState::kRunning;
    });
  }
};

}  // namespace

CLI::App& JobsCommand::AddTo(CLI::App& lockctl, Arguments* arguments) {
  CLI::App& app = *lockctl.add_subcommand("jobs", kJobsAbout);
  cli::AddText(app, "NAME", "TEXT", "name of a job, or a prefix that ends with /",
               [this](const std::string& text) { return TakeName(text, 1, &name); });
  cli::AddDuration(app, "--within", &within, {1, kAtLeastMsMax},
                   "time from a success to the deadline of the next one; default: 1.1 periods, "
                   "if the job keeps its markers for three");
  AddCommonFlags(app, arguments);
  return app;
}

int JobsCommand::Run(const Arguments& arguments) const {
  MarkerReader reader(name);
  const auto status = Await<absl::Status>(arguments, [&](Client& client, auto done) {
    ReadMarkerPages(client, reader.prefix(), &reader, arguments.read, std::move(done));
  });
  if (!status.ok()) return Report(arguments, status);
  const JobList list{reader.Sorted(), absl::ToUnixMillis(absl::Now()), within.count()};
  std::cout << (arguments.json ? list.AsJson().dump() + "\n"
                               : list.AsText(cli::ScreenOf(STDOUT_FILENO)));
  if (reader.is_filtered()) std::cerr << "lockctl: this shows only what the policy lets you read\n";
  const auto has_run = [](const ScheduledJob* job) {
    return job->last_success || job->last_failure;
  };
  if (list.jobs.empty()) ExplainEmptyList(arguments, name);
  if (std::ranges::none_of(list.jobs, has_run)) WarnOfPattern(arguments, name);
  return list.AreWell() ? kExitOk : kExitNoSuch;
}

}  // namespace lockd::lockctl
