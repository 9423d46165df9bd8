#include "tools/lockbench/bench.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "protocol/base/check.h"
#include "protocol/base/exit_status.h"
#include "protocol/base/system.h"
#include "protocol/base/text.h"
#include "tools/cli/cluster_status.h"
#include "tools/lockbench/descriptors.h"
#include "tools/lockbench/load/cycle_load.h"
#include "tools/lockbench/load/held_locks.h"
#include "tools/lockbench/load/idle_load.h"
#include "tools/lockbench/load/programs.h"
#include "tools/lockbench/load/thread_load.h"
#include "tools/lockbench/measure/meter.h"
#include "tools/lockbench/measure/node_poll.h"
#include "tools/lockbench/process_info.h"
#include "tools/lockbench/report.h"
#include "tools/lockbench/server_cost.h"
#include "tools/lockbench/verdict.h"

namespace lockd::lockbench {
namespace {

namespace asio = boost::asio;
using Clock = std::chrono::steady_clock;
using std::chrono::milliseconds;
using std::chrono::seconds;

// What the end may cost beyond the time asked for.
constexpr milliseconds kLookTimeout{5'000};
constexpr milliseconds kCloseTimeout{2'000};

// Measures the worst delay of lockbench's own event loop, using a timer. Replies suffer the same
// delay, which would otherwise look like latency of the cluster.
class LoopLag {
 public:
  // `on_timer` is called each time that the timer fires.
  LoopLag(asio::io_context& context, std::function<void()> on_timer)
      : timer_(context), on_timer_(std::move(on_timer)) {}

  void Start() {
    timer_.expires_after(kPeriod);
    timer_.async_wait([this](const boost::system::error_code& error) {
      if (error) return;
      Look();
      Start();
      on_timer_();
    });
  }

  // Reports the lags since Start.
  void Stop(Measurement* measurement) {
    Look();
    timer_.cancel();
    measurement->client_lag = longest_;
    measurement->client_stalled = stalled_;
  }

 private:
  static constexpr milliseconds kPeriod{20};

  void Look() {
    const Clock::duration lag = Clock::now() - timer_.expiry();
    longest_ = std::max(longest_, lag);
    if (lag > kPeriod) stalled_ += lag;
  }

  asio::steady_timer timer_;
  const std::function<void()> on_timer_;
  std::chrono::nanoseconds longest_{0};
  std::chrono::nanoseconds stalled_{0};
};

// Prints status lines to stderr during a run. On a terminal, each line overwrites the previous one.
// With --timeline, the measurement prints one table row per interval instead.
class Progress {
 public:
  Progress(const Arguments& arguments, Meter& meter)
      : arguments_(arguments), meter_(meter), is_terminal_(isatty(STDERR_FILENO) == 1) {}

  void ShowHeld(uint64_t acquired) {
    ShowLine(absl::StrFormat("%d of %d locks are held", acquired, arguments_.held));
  }

  void Begin(Clock::time_point now) {
    began_ = now;
    last_shown_ = now;
    cycles_shown_ = meter_.cycles();
    EndLine();
    if (arguments_.timeline) TableStream() << IntervalHeading() << std::flush;
  }

  // Prints the rate and the latencies since the last call or, with --timeline, the intervals that
  // have ended since.
  void Show(Clock::time_point now) {
    const LatencySummary recent = meter_.TakeRecent();
    if (arguments_.timeline) {
      ShowIntervals(now);
      return;
    }
    const std::chrono::duration<double> since_last = now - std::exchange(last_shown_, now);
    const std::chrono::duration<double> since_begin = now - began_;
    const uint64_t cycles = meter_.cycles() - std::exchange(cycles_shown_, meter_.cycles());
    const std::string latencies = recent.count > 0
                                      ? absl::StrCat("p50 ", FormatLatency(recent.p50_us), ", p99 ",
                                                     FormatLatency(recent.p99_us), ", ")
                                      : "";
    ShowLine(absl::StrFormat("%4.0f s of %d: %.0f cycles/s, %s%d errors", since_begin.count(),
                             arguments_.seconds, static_cast<double>(cycles) / since_last.count(),
                             latencies, meter_.errors()));
  }

  // Call this after the meter has ended its measurement.
  void End(Clock::time_point now) {
    EndLine();
    if (arguments_.timeline) ShowIntervals(now);
  }

 private:
  // The timeline table is part of the text report. With --json, stdout is reserved for the JSON.
  [[nodiscard]] std::ostream& TableStream() const {
    return arguments_.json ? std::cerr : std::cout;
  }

  void ShowLine(const std::string& line) {
    std::cerr << (is_terminal_ ? absl::StrFormat("\r%-79s", line) : line + "\n") << std::flush;
    is_line_open_ = is_terminal_;
  }

  void EndLine() {
    if (std::exchange(is_line_open_, false)) std::cerr << '\n';
  }

  void ShowIntervals(Clock::time_point now) {
    const std::vector<Interval>& intervals = meter_.IntervalsAt(now);
    std::string rows;
    while (intervals_shown_ < intervals.size()) rows += ToText(intervals[intervals_shown_++]);
    TableStream() << rows << std::flush;
  }

  const Arguments& arguments_;
  Meter& meter_;
  const bool is_terminal_;
  bool is_line_open_ = false;
  Clock::time_point began_;
  Clock::time_point last_shown_;
  uint64_t cycles_shown_ = 0;
  size_t intervals_shown_ = 0;
};

// Phases, each begun by the end of the one before, or by Ctrl-C:
//
//   Open ─► Hold ─► WarmUp ─► Measure ──(ticks)──► EndMeasurement ─► Close ─► report
//
// The load goes on until the second look at the nodes has been taken, so that it sees them at work.
// A read shows whether the cluster still serves. It waits until then, so that the load cannot delay it.
class Bench {
 public:
  explicit Bench(const Arguments& arguments);

  int Run();

 private:
  enum class Phase : uint8_t {
    kOpening,
    kHolding,
    kWarmingUp,
    kMeasuring,
    kEnding,
    kClosing,
    kDone
  };

  void WaitForSignal();
  void OnSignal();
  // True: there is nothing more to do.
  bool Failed(const absl::Status& status);
  void OnOpened(const absl::Status& status);
  void ShowHeld();
  void OnHeld(const absl::Status& status);
  void BeginMeasurement();
  void Tick();
  void SampleShortfall();
  void TakeSnapshots();
  void OnSnapshot(const absl::StatusOr<SnapshotRecord>& snapshot);
  void EndMeasurement();
  void ReadAtEnd();
  void CloseIfEnded();
  void Abort();
  void Exit() { context_.stop(); }
  void Report();
  [[nodiscard]] int Judge();
  // Steps of `timer_`; replaces the one before.
  void At(Clock::time_point time, void (Bench::*step)());

  const Arguments& arguments_;
  asio::io_context context_{1};
  Client client_;
  Opener opener_;
  asio::signal_set signals_;
  asio::steady_timer timer_;
  const std::string held_prefix_;
  HeldLocks held_;
  Meter meter_;
  Progress progress_;
  LoopLag loop_lag_;
  std::optional<NodePoll> node_poll_;
  std::unique_ptr<Load> load_;

  Phase phase_ = Phase::kOpening;
  Clock::time_point measured_from_;
  int64_t cpu_ns_from_ = 0;
  ClusterLook before_;
  Measurement measurement_;
  Clock::time_point snapshots_from_;
  size_t snapshots_due_ = 0;
  int ending_steps_ = 2;  // the look at the nodes, and the final read
  bool has_taken_snapshots_ = false;
  int exit_status_ = kExitUnavailable;
};

// Names of this run only. Without --prefix, they are short enough for the string's own buffer.
std::string MakePrefix(const Arguments& arguments) {
  return absl::StrFormat("%sb%04x/", arguments.prefix, sys::RandomNumber() & 0xffff);
}

Bench::Bench(const Arguments& arguments)
    : arguments_(arguments),
      client_(context_, arguments.client),
      opener_(client_, arguments.client.session),
      signals_(context_, SIGINT, SIGTERM),
      timer_(context_),
      held_prefix_(MakePrefix(arguments) + "held/"),
      held_(opener_, arguments.held, held_prefix_),
      meter_(arguments),
      progress_(arguments, meter_),
      loop_lag_(context_, [this] { SampleShortfall(); }) {
  const std::string prefix = IsOneCall(arguments.workload) ? held_prefix_ : MakePrefix(arguments);
  if (arguments.workload == Workload::kIdle) {
    load_ = std::make_unique<IdleLoad>(context_, opener_, arguments.connections, meter_, prefix);
  } else if (arguments.threads > 0) {
    load_ = std::make_unique<ThreadLoad>(context_, arguments, meter_, prefix, sys::RandomNumber());
  } else {
    load_ = std::make_unique<CycleLoad>(context_, opener_, arguments, meter_, prefix,
                                        sys::RandomNumber());
  }
}

int Bench::Run() {
  WaitForSignal();
  load_->Open([this](const absl::Status& status) { OnOpened(status); });
  context_.run();
  return exit_status_;
}

void Bench::At(Clock::time_point time, void (Bench::*step)()) {
  timer_.expires_at(time);
  timer_.async_wait([this, step](const boost::system::error_code& error) {
    if (!error) (this->*step)();
  });
}

// ---- Signals

void Bench::WaitForSignal() {
  signals_.async_wait([this](const boost::system::error_code& error, int) {
    if (error) return;
    WaitForSignal();
    OnSignal();
  });
}

void Bench::OnSignal() {
  switch (phase_) {
    case Phase::kOpening:
    case Phase::kHolding:
      std::cerr << "lockbench: interrupted before the load started\n";
      Abort();
      return;
    case Phase::kWarmingUp:
      BeginMeasurement();
      [[fallthrough]];
    case Phase::kMeasuring:
      measurement_.was_interrupted = true;
      EndMeasurement();
      return;
    case Phase::kEnding:
    case Phase::kClosing:
      measurement_.was_interrupted = true;
      Report();  // again: no more waiting for the cluster
      return;
    case Phase::kDone:
      return;
  }
}

// ---- Phases

bool Bench::Failed(const absl::Status& status) {
  if (status.ok()) return false;
  if (absl::IsPermissionDenied(status)) exit_status_ = kExitRefused;
  std::cerr << "lockbench: " << EscapeName(status.message()) << " (endpoints "
            << absl::StrJoin(arguments_.client.endpoints, ",") << ")\n";
  return true;
}

// Gives back the locks that the preparation has taken, and exits without a report.
void Bench::Abort() {
  phase_ = Phase::kDone;
  At(Clock::now() + kCloseTimeout, &Bench::Exit);
  load_->Stop([this] { held_.Close([this] { Exit(); }); });
}

void Bench::OnOpened(const absl::Status& status) {
  if (phase_ == Phase::kDone) return;
  if (Failed(status)) return Abort();
  phase_ = Phase::kHolding;
  At(Clock::now() + seconds(1), &Bench::ShowHeld);
  held_.Acquire([this](const absl::Status& held) { OnHeld(held); });
}

void Bench::ShowHeld() {
  if (phase_ != Phase::kHolding) return;
  progress_.ShowHeld(held_.acquired());
  At(Clock::now() + seconds(1), &Bench::ShowHeld);
}

void Bench::OnHeld(const absl::Status& status) {
  if (phase_ == Phase::kDone) return;
  if (Failed(status)) return Abort();
  phase_ = Phase::kWarmingUp;
  load_->Start();
  At(Clock::now() + arguments_.warmup, &Bench::BeginMeasurement);
}

void Bench::BeginMeasurement() {
  if (phase_ != Phase::kWarmingUp) return;  // a signal was faster
  phase_ = Phase::kMeasuring;
  cli::CollectStatus(client_, {.stale = true, .timeout = kLookTimeout},
                     [this](std::vector<cli::NodeReport> nodes) {
                       before_ = {std::move(nodes), meter_.cycles(), Clock::now()};
                     });
  cpu_ns_from_ = ProcessCpuNs();
  measured_from_ = Clock::now();
  meter_.Begin(measured_from_);
  progress_.Begin(measured_from_);
  load_->RestartSchedule(measured_from_);
  loop_lag_.Start();
  if (arguments_.timeline) {
    node_poll_.emplace(arguments_.client, [this](const NodeEvent& event) {
      asio::post(context_, [this, event] { meter_.Note(Clock::now(), event); });
    });
  }
  At(measured_from_ + seconds(1), &Bench::Tick);
}

void Bench::Tick() {
  if (phase_ != Phase::kMeasuring) return;  // a signal was faster
  const Clock::time_point now = Clock::now();
  progress_.Show(now);
  const Clock::time_point end = measured_from_ + seconds(arguments_.seconds);
  if (arguments_.snapshot && !has_taken_snapshots_ && !before_.nodes.empty() &&
      now - measured_from_ >= seconds(arguments_.seconds) / 2) {
    TakeSnapshots();
  }
  const bool is_futile = !meter_.denial().ok() && meter_.grants() == 0;
  if (is_futile || (now >= end && snapshots_due_ == 0)) {
    EndMeasurement();
    return;
  }
  if (now >= end) meter_.Prolong(seconds(1));  // for the snapshots
  At(measured_from_ + std::chrono::floor<seconds>(now - measured_from_) + seconds(1), &Bench::Tick);
}

// Covers the last tenth of the measurement, but no more than a failover takes.
void Bench::SampleShortfall() {
  const milliseconds length = seconds(arguments_.seconds);
  const Clock::time_point now = Clock::now();
  if (phase_ != Phase::kMeasuring) return;
  if (now < measured_from_ + length - std::min(length / 10, milliseconds(2'000))) return;
  const uint64_t due = load_->CyclesDueBy(now);
  measurement_.least_shortfall =
      std::min(measurement_.least_shortfall, due - std::min(due, meter_.grants()));
}

void Bench::TakeSnapshots() {
  has_taken_snapshots_ = true;
  measurement_.snapshot.emplace();
  snapshots_from_ = Clock::now();
  meter_.set_is_in_snapshot(true);
  snapshots_due_ = before_.nodes.size();
  for (const cli::NodeReport& node : before_.nodes) {
    client_.TakeSnapshot(
        node.address, {.stale = true},
        [this](const absl::StatusOr<SnapshotRecord>& snapshot) { OnSnapshot(snapshot); });
  }
}

void Bench::OnSnapshot(const absl::StatusOr<SnapshotRecord>& snapshot) {
  if (phase_ != Phase::kMeasuring || snapshots_due_ == 0) return;
  if (!snapshot.ok()) {
    std::cerr << "lockbench: no snapshot: " << EscapeName(snapshot.status().message()) << '\n';
    snapshots_due_ = 0;
    meter_.set_is_in_snapshot(false);
    measurement_.snapshot.reset();
    return;
  }
  measurement_.snapshot->bytes = std::max(measurement_.snapshot->bytes, snapshot->bytes);
  if (--snapshots_due_ > 0) return;
  meter_.set_is_in_snapshot(false);
  measurement_.snapshot->elapsed_s =
      std::chrono::duration<double>(Clock::now() - snapshots_from_).count();
}

void Bench::EndMeasurement() {
  phase_ = Phase::kEnding;
  timer_.cancel();
  const Clock::time_point now = Clock::now();
  load_->CountOpenWork(now, &measurement_);
  held_.CountLosses(now, meter_);
  meter_.End(now);
  node_poll_.reset();
  loop_lag_.Stop(&measurement_);
  measurement_.elapsed_s = std::chrono::duration<double>(now - measured_from_).count();
  measurement_.client_cpu_s = static_cast<double>(ProcessCpuNs() - cpu_ns_from_) / 1e9;
  progress_.End(now);
  if (arguments_.snapshot && (!has_taken_snapshots_ || snapshots_due_ > 0)) {
    std::cerr << "lockbench: no snapshot: the measurement ended before the nodes finished their "
                 "snapshots\n";
    measurement_.snapshot.reset();
  }
  cli::CollectStatus(client_, {.stale = true, .timeout = kLookTimeout},
                     [this](std::vector<cli::NodeReport> nodes) {
                       measurement_.server = ComputeServerCost(
                           before_, {std::move(nodes), meter_.cycles(), Clock::now()});
                       CloseIfEnded();
                     });
  ReadAtEnd();
}

void Bench::ReadAtEnd() {
  const auto done = [this](const absl::Status& status) {
    // A policy may deny the read, which is a reply too.
    if (!absl::IsPermissionDenied(status)) measurement_.final_read = status;
    CloseIfEnded();
  };
  if (arguments_.api.empty()) {
    client_.GetLock(held_prefix_, {.timeout = kLookTimeout},
                    [done](const absl::StatusOr<LockRecord>& lock) { done(lock.status()); });
    return;
  }
  absl::Status status;
  for (const HostPort& address : arguments_.api) {
    status = NewHttpProgram(address, arguments_.ttl)->Read(held_prefix_);
    if (!absl::IsUnavailable(status)) break;
  }
  done(status);
}

void Bench::CloseIfEnded() {
  if (--ending_steps_ > 0) return;
  phase_ = Phase::kClosing;
  measurement_.lost_sessions = load_->CountLostSessions();
  At(Clock::now() + (measurement_.final_read.ok() ? kCloseTimeout : milliseconds(0)),
     &Bench::Report);
  load_->Stop([this] { held_.Close([this] { Report(); }); });
}

void Bench::Report() {
  if (phase_ == Phase::kDone) return;
  phase_ = Phase::kDone;
  context_.stop();
  meter_.Summarize(&measurement_);
  if (arguments_.json) {
    std::cout << ToJson(arguments_, measurement_).dump() << '\n';
    if (arguments_.rate > 0 && LimitOfRate(arguments_, measurement_) != Limit::kNone) {
      std::cerr << "lockbench: " << RateVerdict(arguments_, measurement_);
    }
    if (!FailedChecks(arguments_, measurement_).empty()) {
      std::cerr << "lockbench: " << CheckVerdict(arguments_, measurement_);
    }
  } else {
    std::cout << ToText(arguments_, measurement_) << std::flush;
  }
  const int exit_status = Judge();
  exit_status_ = FailedChecks(arguments_, measurement_).empty() ? exit_status : kExitTestFailed;
}

// Returns the exit status without --check, and explains a failure.
int Bench::Judge() {
  const bool is_idle = arguments_.workload == Workload::kIdle;
  if (measurement_.two_owners > 0) {
    std::cerr << "lockbench: a lock had two owners at once, " << measurement_.two_owners
              << " times; unless an operator ended its holds with --now, this is a bug in lockd\n";
    return kExitTestFailed;
  }
  if (!measurement_.final_read.ok()) {
    std::cerr << "lockbench: the cluster was unavailable at the end: "
              << EscapeName(measurement_.final_read.message()) << '\n';
    return kExitUnavailable;
  }
  if (is_idle ? measurement_.errors == 0 : measurement_.release.count > 0) return kExitOk;
  if (Failed(meter_.denial())) return kExitRefused;
  std::cerr << "lockbench: " << (is_idle ? "idle holders lost their locks" : "no cycle completed")
            << "; check the cluster with lockctl status\n";
  return kExitUnavailable;
}

}  // namespace

int RunBench(const Arguments& arguments) {
  rlimit descriptors{};
  if (getrlimit(RLIMIT_NOFILE, &descriptors) == 0) {
    const std::string missing = CheckDescriptors(arguments, descriptors.rlim_cur);
    if (!missing.empty()) {
      std::cerr << "lockbench: " << missing << '\n';
      return kExitUsage;
    }
  }
  Bench bench(arguments);
  try {
    return bench.Run();
  } catch (const std::system_error& error) {
    LOCKD_CHECK(error.code() == std::errc::resource_unavailable_try_again, error.what());
    std::cerr << "lockbench: cannot start another thread; use fewer, or raise ulimit -u and -v\n";
    std::_Exit(kExitUsage);  // Closing the sessions would need a thread too, so they expire.
  }
}

}  // namespace lockd::lockbench
