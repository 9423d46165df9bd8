#include "tools/lockbench/load/thread_load.h"

#include <algorithm>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/post.hpp>
#include <system_error>
#include <utility>

#include <lockd/lockable.h>
#include "client/calls/client_shared.h"
#include "tools/lockbench/load/key_chooser.h"
#include "tools/lockbench/load/sessions.h"
#include "tools/lockbench/measure/key_ledger.h"

namespace lockd::lockbench {
namespace {

constexpr std::chrono::milliseconds kReportEvery{5};
constexpr std::chrono::milliseconds kCollectEvery{10};
constexpr std::chrono::milliseconds kCheckHoldEvery{100};

template <typename Lock>
absl::Status TryToLock(Lock& lock) {
  try {
    if constexpr (requires { lock.Acquire(); }) {
      return lock.Acquire();
    } else {
      lock.lock();
      return absl::OkStatus();
    }
  } catch (const std::system_error& error) {
    const bool is_denied = error.code() == std::errc::permission_denied;
    return {is_denied ? absl::StatusCode::kPermissionDenied : absl::StatusCode::kUnavailable,
            error.what()};
  }
}

}  // namespace

// One cycle of --acquire.
class ThreadLoad::Acquired {
 public:
  Acquired(ThreadLoad& load, std::string name) : load_(load), name_(std::move(name)) {}

  absl::Status Acquire() {
    result_ = load_.client_.Acquire(name_, {}, load_.stop_acquires_.get_token());
    if (result_ && result_.lock.id().session_id != load_.first_own_session_) {
      load_.has_lost_own_session_ = true;
    }
    return result_.ToStatus();
  }
  // NOLINTNEXTLINE(readability-identifier-naming): as in a mutex
  [[nodiscard]] bool held() const { return result_.lock.held(); }
  void unlock() { result_.lock.Reset(); }  // NOLINT(readability-identifier-naming): as in a mutex

 private:
  ThreadLoad& load_;
  const std::string name_;
  AcquireResult result_;
};

// One cycle of a Program.
class ThreadLoad::ProgramCycle {
 public:
  ProgramCycle(Workload workload, Program& program, std::string name, Sections& sections)
      : workload_(workload), program_(program), name_(std::move(name)), sections_(sections) {}

  absl::Status Acquire() {
    if (workload_ == Workload::kRead) return program_.Read(name_);
    absl::Status status = program_.Acquire(name_);
    if (workload_ != Workload::kTry) return status;
    if (!status.ok()) return absl::IsAlreadyExists(status) ? absl::OkStatus() : status;
    program_.Release().IgnoreError();
    return absl::AbortedError("a try was granted, so the lock's holder has lost it");
  }
  // NOLINTNEXTLINE(readability-identifier-naming): as in a mutex
  [[nodiscard]] bool held() { return was_held_ = program_.IsHeld(); }
  void unlock() {  // NOLINT(readability-identifier-naming): as in a mutex
    if (IsOneCall(workload_)) return;
    absl::Status status = program_.Release();
    if (absl::IsAborted(status)) {
      if (was_held_) ++sections_.lost_locks;  // Otherwise it is counted already.
    } else if (!status.ok()) {
      sections_.failures.push_back(std::move(status));
    }
  }

 private:
  const Workload workload_;
  Program& program_;
  const std::string name_;
  Sections& sections_;
  bool was_held_ = true;
};

ThreadLoad::ThreadLoad(boost::asio::io_context& context, const Arguments& arguments, Meter& meter,
                       std::string prefix, uint64_t seed)
    : context_(context),
      arguments_(arguments),
      meter_(meter),
      prefix_(std::move(prefix)),
      seed_(seed),
      client_(arguments.client),
      resources_(std::min(arguments.keys, KeyLedger::kKeysMax)),
      workers_(arguments.threads),
      collect_timer_(context) {}

ThreadLoad::~ThreadLoad() {
  if (is_running_) ThreadLoad::Stop([] {});
  for (std::thread& thread : threads_) thread.join();
}

void ThreadLoad::Open(absl::AnyInvocable<void(absl::Status)> done) {
  if (HasPrograms(arguments_.workload)) {
    // One cycle at each address shows a wrong one before the load starts.
    absl::Status status;
    for (uint32_t client = 0; status.ok() && client < std::max<size_t>(arguments_.api.size(), 1);
         ++client) {
      const std::unique_ptr<Program> program = NewProgram(client);
      status = arguments_.workload == Workload::kRead ? program->Read(prefix_)
                                                      : program->Acquire(prefix_);
      if (status.ok() && arguments_.workload != Workload::kRead) status = program->Release();
    }
    done(status);
    return;
  }
  if (arguments_.uses_acquire) {
    const AcquireResult first = client_.Acquire(LockName(prefix_, 0));
    first_own_session_ = first.lock.id().session_id;
    done(first.ToStatus());
    return;
  }
  while (sessions_.size() < arguments_.connections) {
    absl::StatusOr<BlockingSession> session = client_.OpenSession(arguments_.client.session);
    if (!session.ok()) {
      done(session.status());
      return;
    }
    for (uint64_t key = 0; arguments_.workload == Workload::kCached && key < arguments_.keys;
         ++key) {
      cached_.emplace_back(*session, LockName(prefix_, key));
    }
    sessions_.push_back(*std::move(session));
  }
  done(absl::OkStatus());
}

void ThreadLoad::Start() {
  is_running_ = true;
  CollectLater();
  for (uint32_t client = 0; client < arguments_.threads; ++client) {
    threads_.emplace_back([this, client] { Work(client); });
  }
}

void ThreadLoad::Stop(absl::AnyInvocable<void()> done) {
  {
    const MutexLock lock(&mutex_);
    is_running_ = false;
  }
  stop_.NotifyAll();
  stop_acquires_.request_stop();
  if (sessions_.empty()) {
    boost::asio::post(context_, std::move(done));
    return;
  }
  stopped_ = std::move(done);
  closing_ = sessions_.size();
  for (const BlockingSession& session : sessions_) {
    internal::FinishHolds(session.async());
    session.async().Close(boost::asio::bind_executor(context_, [this](const absl::Status&) {
      if (--closing_ == 0) std::exchange(stopped_, nullptr)();
    }));
  }
}

void ThreadLoad::CountOpenWork(Clock::time_point now, Measurement* measurement) {
  for (const Worker& worker : workers_) {
    const Clock::time_point since = worker.waiting_since.load(std::memory_order_relaxed);
    if (since > now) continue;
    meter_.NotGranted(now - since);
    ++measurement->open.count;
    measurement->open.oldest = std::max(measurement->open.oldest, now - since);
  }
}

void ThreadLoad::CollectLater() {
  collect_timer_.expires_after(kCollectEvery);
  collect_timer_.async_wait([this](const boost::system::error_code& error) {
    if (error) return;
    std::vector<Sections> counted;
    {
      const MutexLock lock(&mutex_);
      counted.swap(counted_);
    }
    const Clock::time_point now = Clock::now();
    for (const Sections& sections : counted) meter_.Add(now, sections);
    if (is_running_) CollectLater();
  });
}

template <typename Lock, typename OnGrant>
Load::Clock::time_point ThreadLoad::RunCycle(Lock& lock, uint64_t key, Clock::time_point began,
                                             Clock::duration hold, Worker& worker,
                                             OnGrant on_grant) {
  Sections& sections = worker.sections;
  worker.waiting_since.store(began, std::memory_order_relaxed);
  absl::Status locked = TryToLock(lock);
  worker.waiting_since.store(Clock::time_point::max(), std::memory_order_relaxed);
  if (!locked.ok()) {
    sections.failures.push_back(std::move(locked));
    Pause(kRestAfterFailure);
    return Clock::now();
  }
  const Clock::time_point granted = Clock::now();
  on_grant();
  Resource* const resource = key < resources_.size() ? &resources_[key] : nullptr;
  const bool was_kept = Hold(
      resource, hold, [&lock] { return lock.held(); }, sections);
  const Clock::time_point done = hold.count() > 0 ? Clock::now() : granted;
  if (resource != nullptr && arguments_.workload == Workload::kContended) {
    const Clock::time_point released = resource->released.exchange(done);
    if (released > began) sections.hand_overs.push_back(granted - released);
  }
  const size_t errors = sections.failures.size() + sections.lost_locks;
  if (!was_kept) ++sections.lost_locks;
  lock.unlock();
  const Clock::time_point ended = Clock::now();
  if (sections.failures.size() + sections.lost_locks == errors)
    sections.Add(granted - began, ended - done);
  return ended;
}

std::unique_ptr<Program> ThreadLoad::NewProgram(uint32_t client) const {
  if (!arguments_.api.empty())
    return NewHttpProgram(arguments_.api[client % arguments_.api.size()], arguments_.ttl);
  return NewLibraryProgram(arguments_.client, stop_acquires_.get_token());
}

void ThreadLoad::Work(uint32_t client) {
  const std::unique_ptr<Program> program =
      HasPrograms(arguments_.workload) ? NewProgram(client) : nullptr;
  KeyChooser chooser(arguments_, seed_ + client);
  const uint64_t session = client % arguments_.connections;
  Worker& worker = workers_[client];
  Sections& sections = worker.sections;
  Clock::time_point now = Clock::now();
  Clock::time_point report_at = now + kReportEvery;
  while (is_running_.load(std::memory_order_relaxed)) {
    const uint64_t key = chooser.DrawKey(client);
    const Clock::duration hold = chooser.DrawHold();
    if (arguments_.workload == Workload::kCached) {
      Cached& cached = cached_[session * arguments_.keys + key];
      now = RunCycle(cached.lock, key, now, hold, worker, [&] {
        const FencingToken token = cached.lock.token();
        if (std::exchange(cached.token, token) != token) ++sections.grants;
      });
    } else if (program != nullptr) {
      ProgramCycle cycle(arguments_.workload, *program, LockName(prefix_, key), sections);
      now = RunCycle(cycle, key, now, hold, worker, [] {});
    } else if (arguments_.uses_acquire) {
      Acquired acquired(*this, LockName(prefix_, key));
      now = RunCycle(acquired, key, now, hold, worker, [] {});
    } else {
      Lockable lockable(sessions_[session], LockName(prefix_, key));
      now = RunCycle(lockable, key, now, hold, worker, [] {});
    }
    if (now < report_at) continue;
    const MutexLock lock(&mutex_);
    counted_.push_back(std::exchange(sections, {}));
    now = Clock::now();
    report_at = now + kReportEvery;
  }
}

bool ThreadLoad::Hold(Resource* resource, Clock::duration time, absl::FunctionRef<bool()> is_held,
                      Sections& sections) {
  const bool is_shared =
      resource != nullptr && resource->users.fetch_add(1, std::memory_order_relaxed) > 0;
  bool was_kept = true;
  if (time.count() > 0) {
    const Clock::time_point until = Clock::now() + time;
    do {
      Pause(std::min<Clock::duration>(until - Clock::now(), kCheckHoldEvery));
      was_kept = is_held();
    } while (was_kept && is_running_ && Clock::now() < until);
  }
  if (resource != nullptr) resource->users.fetch_sub(1, std::memory_order_relaxed);
  // An overlap is no violation if the earlier holder may have lost its session.
  if (is_shared && is_running_ && AreAllSessionsAlive()) ++sections.two_owners;
  return was_kept;
}

void ThreadLoad::Pause(Clock::duration time) {
  const Clock::time_point until = Clock::now() + time;
  const MutexLock lock(&mutex_);
  while (is_running_ && Clock::now() < until) stop_.WaitUntil(&mutex_, until);
}

bool ThreadLoad::AreAllSessionsAlive() const {
  if (has_lost_own_session_) return false;
  return std::all_of(sessions_.begin(), sessions_.end(), [](const BlockingSession& session) {
    return session.state() == SessionState::kHealthy || session.state() == SessionState::kJeopardy;
  });
}

}  // namespace lockd::lockbench
