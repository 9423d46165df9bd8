#include "tests/sim/programs/programs.h"

#include <chrono>
#include <optional>
#include <stop_token>

#include <lockd/boot_clock.h>
#include <lockd/leader_election.h>
#include <lockd/run_once.h>
#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "tests/sim/programs/lockers.h"
#include "tests/sim/programs/stage.h"

namespace lockd::sim {
namespace {

using namespace std::chrono_literals;

// A candidate in an election, from its campaign until it resigns.
//
//   LeadersHold     Each step starts with the lock held.
//   LeadersAreSeen  Observers read its token and its last proclaimed value, from any term.
//   CandidatesStay  After losing the lock, it is elected again.
class Candidate {
 public:
  explicit Candidate(Stage& stage)
      : stage_(stage),
        election_(stage.client, kName,
                  {.session = {.ttl = Stage::kTtl}, .on_retry = [&stage](const absl::Status&) {
                     ++stage.counts["campaign repeated"];
                     stage.Heal();
                   }}) {}

  void Run() {
    const absl::Status ended = election_.Run(
        stage_.UpTo(Stage::kTtl), [this](const DistributedLock& lead, const std::stop_token&) {
          Lead(lead);
          return --steps_left_ > 0;
        });
    LOCKD_CHECK(ended.ok() && steps_left_ == 0, "CandidatesStay: ", ended.ToString());
    LOCKD_CHECK(!election_.leads(), "LeadersHold: it leads after it has resigned");
  }

 private:
  static constexpr char kName[] = "primary";

  void Lead(const DistributedLock& lead) {
    LOCKD_CHECK(lead.held() && election_.leads(), "LeadersHold: a step without the lock");
    const auto leader = election_.Leader({.timeout = 1s});
    if (leader.ok() && lead.held() && lead.token() != unconfirmed_in_) {
      const HoldRecord seen = leader->value_or(HoldRecord());
      LOCKD_CHECK(seen.token == lead.token() && seen.value == value_, "LeadersAreSeen: \"",
                  seen.value, "\" for \"", value_, "\"");
      ++stage_.counts["leader seen"];
    }
    stage_.meanwhile();
    if (stage_.random.Chance(1, 4)) {
      stage_.cluster.TakeLock(kName);
      LOCKD_CHECK(!election_.leads(), "LeadersHold: two lead");
      stage_.cluster.GiveBack(kName);
    }
    value_ = absl::StrCat("step ", steps_left_);
    if (election_.Proclaim(value_) != SetValueStatus::kDone) unconfirmed_in_ = lead.token();
  }

  Stage& stage_;
  LeaderElection election_;
  int steps_left_ = 3;
  std::string value_;
  FencingToken unconfirmed_in_;  // a term in which the cluster may have another value
};

// A job that cron starts on many machines.
//
//   OncePerPeriod  The job does not start again within the period of a run that counts.
//   DoneIsTrue     With `until_done`, kAlreadyDone is returned only after a successful run.
class CronJob {
 public:
  CronJob(Stage& stage, bool until_done) : stage_(stage), until_done_(until_done) {}

  void Start() {
    constexpr auto kPeriod = 10s;
    // The cluster counts whole milliseconds.
    const BootClock::time_point period_end = BootClock::now() + kPeriod - 2ms;
    const auto job = [&](const DistributedLock&) {
      LOCKD_CHECK(BootClock::now() >= not_before_, "OncePerPeriod: it runs again");
      if (!until_done_) not_before_ = period_end;
      has_succeeded_ = false;
      stage_.meanwhile();
      if (stage_.random.Chance(1, 8)) LoseContact();
      const bool succeeds = stage_.random.Chance(2, 3);
      has_succeeded_ |= succeeds;
      return succeeds;
    };
    const RunOnceStatus status =
        RunOnce(stage_.client, "report", kPeriod, job,
                {.until_done = until_done_, .session = {.ttl = Stage::kTtl}})
            .status;
    if (status == RunOnceStatus::kDone) {
      not_before_ = period_end;
      ++stage_.counts["job done"];
    } else if (status == RunOnceStatus::kAlreadyDone) {
      LOCKD_CHECK(!until_done_ || has_succeeded_, "DoneIsTrue: the last run has failed");
      ++stage_.counts["job already done"];
    } else if (status == RunOnceStatus::kCutOff) {
      ++stage_.counts["job cut off"];
    }
  }

 private:
  // Disconnects until the session expires. Random faults rarely last that long within one job.
  void LoseContact() {
    stage_.cluster.SetUnreachable(true);
    stage_.cluster.Advance(Stage::kTtl);
    stage_.Heal();
  }

  Stage& stage_;
  const bool until_done_;
  BootClock::time_point not_before_;
  bool has_succeeded_ = false;
};

class ProgramRun {
 public:
  explicit ProgramRun(uint64_t seed) : stage_(seed) {
    stage_.meanwhile = [this] {
      ++depth_;
      for (uint64_t left = stage_.random.Below(8); left > 0; --left) Step();
      --depth_;
    };
  }

  ProgramCounts Play() {
    for (int step = 0; step < 120; ++step) Step();
    lockers_.Finish();
    return stage_.counts;
  }

 private:
  void Step() {
    const uint64_t choice = stage_.random.Below(50);
    if (choice == 0 && depth_ == 0) {
      Candidate(stage_).Run();
    } else if (choice < 4 && depth_ < 2) {
      job_.Start();
    } else if (choice < 10) {
      ChangeFaults();
    } else {
      lockers_.Step();
    }
    const auto check = [this] {
      lockers_.Check();
      return false;
    };
    stage_.cluster.AdvanceUntil(check,
                                stage_.UpTo(stage_.random.Chance(1, 20) ? Stage::kTtl : 20ms));
  }

  void ChangeFaults() {
    stage_.Heal();
    const uint64_t choice = stage_.random.Below(6);
    if (choice == 0) stage_.cluster.SetUnreachable(true);
    if (choice == 1) stage_.cluster.KillLeader();
    if (choice == 2) stage_.cluster.DelayAnswers(stage_.UpTo(300ms));
  }

  Stage stage_;
  Lockers lockers_{stage_};
  CronJob job_{stage_, stage_.random.Chance(1, 2)};
  int depth_ = 0;  // the number of programs that are inside `meanwhile`
};

}  // namespace

ProgramCounts RunPrograms(uint64_t seed) {
  return ProgramRun(seed).Play();
}

}  // namespace lockd::sim
