#include "tools/lockbench/load/cached_load.h"

#include <algorithm>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/post.hpp>
#include <system_error>
#include <utility>

#include "tools/lockbench/load/key_chooser.h"
#include "tools/lockbench/load/sessions.h"

namespace lockd::lockbench {
namespace {

constexpr std::chrono::milliseconds kPostEvery{5};

absl::Status TryToLock(CachedLock& lock) {
  try {
    lock.lock();
    return absl::OkStatus();
  } catch (const std::system_error& error) {
    const bool is_denied = error.code() == std::errc::permission_denied;
    return {is_denied ? absl::StatusCode::kPermissionDenied : absl::StatusCode::kUnavailable,
            error.what()};
  }
}

}  // namespace

CachedLoad::CachedLoad(boost::asio::io_context& context, const Arguments& arguments, Meter& meter,
                       std::string prefix, uint64_t seed)
    : context_(context),
      arguments_(arguments),
      meter_(meter),
      prefix_(std::move(prefix)),
      seed_(seed),
      client_(arguments.client),
      resources_(arguments.keys) {}

CachedLoad::~CachedLoad() {
  if (is_running_) CachedLoad::Stop([] {});
  for (std::thread& thread : threads_) thread.join();
}

void CachedLoad::Open(absl::AnyInvocable<void(absl::Status)> done) {
  while (sessions_.size() < arguments_.connections) {
    absl::StatusOr<BlockingSession> session = client_.OpenSession(LoadSessionOptions());
    if (!session.ok()) {
      done(session.status());
      return;
    }
    for (uint64_t key = 0; key < arguments_.keys; ++key) {
      cached_.emplace_back(*session, LockName(prefix_, key));
    }
    sessions_.push_back(*std::move(session));
  }
  done(absl::OkStatus());
}

void CachedLoad::Start() {
  is_running_ = true;
  for (uint32_t client = 0; client < arguments_.in_flight; ++client) {
    threads_.emplace_back([this, client] { Work(client); });
  }
}

void CachedLoad::Stop(absl::AnyInvocable<void()> done) {
  {
    const MutexLock lock(&mutex_);
    is_running_ = false;
  }
  stop_.NotifyAll();
  stopped_ = std::move(done);
  closing_ = sessions_.size();
  for (const BlockingSession& session : sessions_) {
    session.async().Close(boost::asio::bind_executor(context_, [this](const absl::Status&) {
      if (--closing_ == 0) std::exchange(stopped_, nullptr)();
    }));
  }
}

void CachedLoad::Work(uint32_t client) {
  KeyChooser chooser(arguments_, seed_ + client);
  const uint64_t first = client % arguments_.connections * arguments_.keys;
  Sections sections;
  Clock::time_point now = Clock::now();
  Clock::time_point post_at = now + kPostEvery;
  while (is_running_.load(std::memory_order_relaxed)) {
    const uint64_t key = chooser.DrawKey(client);
    Cached& cached = cached_[first + key];
    const Clock::time_point began = now;
    if (absl::Status locked = TryToLock(cached.lock); locked.ok()) {
      const Clock::time_point granted = Clock::now();
      RunSection(cached, resources_[key], sections);
      const Clock::time_point done = arguments_.hold.count() > 0 ? Clock::now() : granted;
      cached.lock.unlock();
      now = Clock::now();
      sections.Add(granted - began, now - done);
    } else {
      sections.failures.push_back(std::move(locked));
      Pause(kRestAfterFailure);
      now = Clock::now();
    }
    if (now < post_at) continue;
    boost::asio::post(context_, [this, counted = std::exchange(sections, {})] {
      meter_.Add(Clock::now(), counted);
    });
    now = Clock::now();
    post_at = now + kPostEvery;
  }
}

void CachedLoad::RunSection(Cached& cached, Resource& resource, Sections& sections) {
  const FencingToken token = cached.lock.token();
  if (std::exchange(cached.token, token) != token) ++sections.grants;
  const bool is_shared = resource.users.fetch_add(1, std::memory_order_relaxed) > 0;
  if (arguments_.hold.count() > 0) Pause(arguments_.hold);
  resource.users.fetch_sub(1, std::memory_order_relaxed);
  // An overlap is no violation if the earlier holder may have lost its session.
  if (is_shared && is_running_ && AreAllSessionsAlive()) ++sections.two_owners;
}

void CachedLoad::Pause(Clock::duration time) {
  const Clock::time_point until = Clock::now() + time;
  const MutexLock lock(&mutex_);
  while (is_running_ && Clock::now() < until) stop_.WaitUntil(&mutex_, until);
}

bool CachedLoad::AreAllSessionsAlive() const {
  return std::all_of(sessions_.begin(), sessions_.end(), [](const BlockingSession& session) {
    return session.state() == SessionState::kHealthy || session.state() == SessionState::kJeopardy;
  });
}

}  // namespace lockd::lockbench
