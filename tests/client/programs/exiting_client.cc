// exiting_client ENDPOINT CASE NAME locks the name, and ends as the case says. See exit_test.py.
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <future>
#include <mutex>
#include <stop_token>
#include <string>
#include <system_error>
#include <thread>

#include <lockd/cached_lock.h>
#include <lockd/leader_election.h>
#include <lockd/lockable.h>
#include <lockd/run_once.h>

namespace {

using namespace std::chrono_literals;

const char* endpoint = nullptr;
const char* name = nullptr;
std::atomic<int> sections{0};

lockd::SessionOptions LongSession() {
  return {.ttl = 1h, .operation_timeout = 1min};
}

lockd::BlockingClient& LeakedClient() {
  static auto* const client = new lockd::BlockingClient({.endpoints = {endpoint}});
  return *client;
}

lockd::BlockingClient& StaticClient() {
  static lockd::BlockingClient client({.endpoints = {endpoint}});
  return client;
}

// Starts two threads that share a static mutex. If `stays`, the first never leaves its guard.
template <typename Mutex>
void StartThreads(bool stays) {
  // This runs after the destructors, and gives the threads time to notice them.
  std::atexit([] {
    for (int i = 0; i < 20; ++i) LeakedClient().GetLock(name).IgnoreError();
  });
  static Mutex mutex(StaticClient(), name, LongSession());
  for (int i = 0; i < 2; ++i) {
    std::thread([stays] {
      for (;;) {
        const std::unique_lock guard(mutex);
        ++sections;
        if (stays) pause();
      }
    }).detach();
  }
  while (sections == 0) std::this_thread::yield();
}

struct Application {
  lockd::BlockingClient client{{.endpoints = {endpoint}}};
  lockd::BlockingSession session = *client.OpenSession(LongSession());
};

void ExitFromThreadOfSingleton() {
  static const Application application;
  std::thread([] {
    const auto result = application.session.Acquire(name);
    std::thread([&] { std::exit(result ? 0 : 1); }).join();
  }).join();
}

void ExitFromSignalHandler() {
  static lockd::Lockable mutex(StaticClient(), name, LongSession());
  mutex.lock();
  std::signal(SIGALRM, [](int) { std::exit(0); });
  ualarm(5'000, 0);
  while (mutex.held()) {
  }
}

// Its thread waits for a lock until the destructor closes the session.
struct Waiter : Application {
  ~Waiter() {
    session.Close().IgnoreError();
    const auto start = std::chrono::steady_clock::now();
    thread.join();
    if (std::chrono::steady_clock::now() - start > 9s) std::_Exit(1);  // lock() has paused for 10 s
  }

  lockd::Lockable mutex{session, name};
  std::thread thread{[this] {
    try {
      mutex.lock();
    } catch (const std::system_error&) {
      return;
    }
    std::_Exit(1);
  }};
};

void JoinWaiterAtExit() {
  static const auto result = LeakedClient().OpenSession(LongSession())->Acquire(name);
  static Waiter waiter;
  while (StaticClient().GetLock(name, {.timeout = 1min})->waiters == 0) std::this_thread::yield();
}

// The client's threads stay in the parent, as with daemon().
int CampaignInChild() {
  lockd::BlockingClient& client = LeakedClient();
  if (const pid_t child = fork(); child != 0) {
    int status = 1;
    waitpid(child, &status, 0);
    return status == 0 ? 0 : 1;
  }
  alarm(60);
  const absl::Status ended =
      lockd::LeaderElection(client, name).Run(1s, [](auto&&...) { return false; });
  const lockd::PeriodResult job =
      lockd::RunOncePerPeriod(client, name, {.every = 1h}, [](auto&&...) { return true; });
  const auto names_cause = [](const std::string& text) {
    return text.find("parent") != std::string::npos;
  };
  std::_Exit(absl::IsFailedPrecondition(ended) && names_cause(ended.ToString()) &&
                     names_cause(job.message) &&
                     client.Acquire(name).status == lockd::AcquireStatus::kInvalid
                 ? 0
                 : 1);
}

void AwaitLoss(const lockd::DistributedLock& lock) {
  std::promise<void> lost;
  const std::stop_callback on_loss(lock.lost(), [&lost] { lost.set_value(); });
  lost.get_future().get();
}

// exit() does not destroy the hold, which another thread could still use.
int ExitWithRevokedHold() {
  static lockd::BlockingClient client(
      {.endpoints = {endpoint}, .quiet = true, .session = LongSession()});
  const lockd::AcquireResult result = client.Acquire(name);
  if (!result || !client.Unlock(name).ok()) return 1;
  AwaitLoss(result.lock);
  std::exit(0);
}

int LoseLockWithoutNewThreads() {
  lockd::BlockingClient client({.endpoints = {endpoint}, .quiet = true});
  const lockd::AcquireResult result = client.Acquire(name, {.max_hold = 2s});
  // No new thread can get its stack.
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, size_t{1} << 60);
  if (pthread_setattr_default_np(&attributes) != 0) return 1;
  AwaitLoss(result.lock);
  return result ? 0 : 1;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  endpoint = argv[1];
  const std::string how = argv[2];
  name = argv[3];
  if (how == "exit" || how == "exec") {
    lockd::Lockable mutex(LeakedClient(), name, LongSession());
    { const std::unique_lock guard(mutex); }
    std::exit(how == "exec" ? execlp("true", "true", nullptr) : 0);
  } else if (how == "exec-after-hold") {
    const auto session = LeakedClient().OpenSession(LongSession());
    const bool is_granted = session->Acquire(name).granted();
    return is_granted ? execlp("true", "true", nullptr) : 1;
  } else if (how == "daemon") {
    return CampaignInChild();
  } else if (how == "revoked") {
    return ExitWithRevokedHold();
  } else if (how == "no-threads") {
    return LoseLockWithoutNewThreads();
  } else if (how == "dropped-handle") {
    const auto session = LeakedClient().OpenSession(LongSession());
    const bool is_granted = session->Acquire(name).granted();
    std::exit(is_granted ? 0 : 1);
  } else if (how == "static-handle") {
    static const auto result = LeakedClient().OpenSession(LongSession())->Acquire(name);
    return result ? 0 : 1;
  } else if (how == "static-mutex") {
    static lockd::Lockable mutex(StaticClient(), name, LongSession());
    mutex.lock();
  } else if (how == "idle-cache") {
    lockd::CachedLock mutex(StaticClient(), name, LongSession());
    { const std::unique_lock guard(mutex); }
    std::exit(0);
  } else if (how == "main-returns" || how == "thread-exits") {
    StartThreads<lockd::Lockable>(true);
    while (StaticClient().GetLock(name, {.timeout = 1min})->waiters == 0) std::this_thread::yield();
    if (how == "thread-exits") std::thread([] { std::exit(0); }).join();
  } else if (how == "singleton") {
    ExitFromThreadOfSingleton();
  } else if (how == "cached-section") {
    StartThreads<lockd::CachedLock>(true);
  } else if (how == "busy-threads") {
    StartThreads<lockd::Lockable>(false);
  } else if (how == "signal-handler") {
    ExitFromSignalHandler();
  } else if (how == "joined-waiter") {
    JoinWaiterAtExit();
  } else {
    return 2;
  }
}
