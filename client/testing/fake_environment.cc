#include "client/testing/fake_environment.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <utility>

#include <lockd/boot_clock.h>
#include "client/net/background_loop.h"
#include "client/net/boot_timer.h"
#include "client/net/callback_thread.h"
#include "protocol/base/check.h"
#include "protocol/base/local_clock.h"

namespace lockd::testing {

namespace asio = boost::asio;
using client::Strand;
using client::Wire;
using client::WireListener;
using node::ConnectionId;

namespace {

// This is far beyond lockd's own timeouts, so a longer wait means that the test is stuck.
constexpr int64_t kWaitMsMax = 24 * 3'600'000;
// The real time that a thread of the program has to run its ready handlers.
constexpr std::chrono::seconds kDrainTimeMax{30};

// Runs callbacks when its io_context shuts down.
class Farewell final : public asio::execution_context::service {
 public:
  // NOLINTNEXTLINE(readability-identifier-naming): Asio looks for this name.
  static inline asio::execution_context::id id;

  explicit Farewell(asio::execution_context& context) : service(context) {}
  void Add(std::function<void()> on_end) { on_end_.push_back(std::move(on_end)); }

 private:
  void shutdown() override {
    for (const std::function<void()>& on_end : std::exchange(on_end_, {})) on_end();
  }

  std::vector<std::function<void()>> on_end_;
};

class Signal {
 public:
  void Set() ABSL_LOCKS_EXCLUDED(mutex_) {
    const MutexLock lock(&mutex_);
    is_set_ = true;
    changed_.NotifyAll();
  }
  [[nodiscard]] bool IsSet() ABSL_LOCKS_EXCLUDED(mutex_) {
    const MutexLock lock(&mutex_);
    return is_set_;
  }
  // Returns false if the signal is not set within a few milliseconds.
  [[nodiscard]] bool Await() ABSL_LOCKS_EXCLUDED(mutex_) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(5);
    const MutexLock lock(&mutex_);
    while (!is_set_ && std::chrono::steady_clock::now() < end) changed_.WaitUntil(&mutex_, end);
    return is_set_;
  }

 private:
  Mutex mutex_;
  CondVar changed_;
  bool is_set_ ABSL_GUARDED_BY(mutex_) = false;
};

// Blocks until the program's thread has run the ready handlers of this io_context and set `done`.
void AwaitThread(asio::io_context& context, Signal& done) {
  const auto end = std::chrono::steady_clock::now() + kDrainTimeMax;
  while (!done.Await()) {
    if (context.stopped()) return;
    LOCKD_CHECK(
        std::chrono::steady_clock::now() < end,
        "no thread runs the io_context of a lockd::Client: start one before time passes, or "
        "let the FakeCluster run it (Drive)");
  }
}

asio::execution_context& ContextOfStrand(const Strand& strand) {
  return asio::query(strand, asio::execution::context);
}

WallTime WallNow() {
  const auto since_epoch = std::chrono::system_clock::now().time_since_epoch();
  return WallTime(std::chrono::duration_cast<std::chrono::milliseconds>(since_epoch).count());
}

}  // namespace

class FakeEnvironment::FakeWire final : public Wire {
 public:
  FakeWire(std::shared_ptr<FakeEnvironment> environment, ConnectionId connection)
      : environment_(std::move(environment)), connection_(connection) {}
  ~FakeWire() override { environment_->OnHungUp(connection_); }
  FakeWire(const FakeWire&) = delete;
  FakeWire& operator=(const FakeWire&) = delete;

  void Send(std::string bytes) override { environment_->OnSent(connection_, std::move(bytes)); }

 private:
  const std::shared_ptr<FakeEnvironment> environment_;
  const ConnectionId connection_;
};

FakeEnvironment::FakeEnvironment(size_t nodes) : nodes_(nodes, LocalClock::Now(), WallNow()) {}

void FakeEnvironment::DropConnections() {
  const MutexLock lock(&mutex_);
  clients_.clear();
}

// ---- For clients

FakeEnvironment::Place& FakeEnvironment::PlaceOf(asio::execution_context& context,
                                                 asio::io_context* io) {
  const auto [place, is_new] = places_.try_emplace(&context);
  if (io != nullptr) place->second.io = io;
  if (!is_new) return place->second;
  asio::use_service<Farewell>(context).Add([weak = weak_from_this(), &context] {
    if (const std::shared_ptr<FakeEnvironment> environment = weak.lock()) {
      environment->Leave(&context);
    }
  });
  return place->second;
}

std::shared_ptr<void> FakeEnvironment::Enter(const client::Loop& loop) {
  const auto probe = std::make_shared<StrandProbe>(loop);
  const MutexLock lock(&mutex_);
  Place& place = PlaceOf(ContextOfStrand(loop.strand), loop.io);
  std::erase_if(place.strands, [](const auto& strand) { return strand.expired(); });
  place.strands.push_back(probe);
  return probe;
}

void FakeEnvironment::EnterBackground(const std::shared_ptr<internal::BackgroundLoop>& loop) {
  const MutexLock lock(&mutex_);
  PlaceOf(loop->context(), &loop->context()).background = loop;
}

void FakeEnvironment::Leave(asio::execution_context* context) {
  const MutexLock lock(&mutex_);
  places_.erase(context);
}

void FakeEnvironment::OnTimerSet(asio::execution_context& context, LocalTime at) {
  const MutexLock lock(&mutex_);
  const auto place = places_.find(&context);
  if (place == places_.end()) return;
  place->second.timers.insert(at);
  if (at <= Now()) ++events_;
}

void FakeEnvironment::CheckTimersAt(LocalTime at) {
  const MutexLock lock(&checks_mutex_);
  checks_.insert(at);
}

uint64_t FakeEnvironment::CountEvents() {
  const MutexLock lock(&checks_mutex_);
  for (const LocalTime at : std::exchange(checks_, {})) {
    for (auto& [context, place] : places_) place.timers.insert(at);
    if (at <= Now()) ++events_;
  }
  return events_;
}

std::unique_ptr<Wire> FakeEnvironment::Dial(const std::string& address, const Strand& loop,
                                            std::weak_ptr<WireListener> listener) {
  constexpr ConnectionId kNone{0};
  const MutexLock lock(&mutex_);
  const Client client{.loop = loop,
                      .listener = std::move(listener),
                      .is_exempt = &ContextOfStrand(loop) == exempt_};
  if (is_unreachable_ && !client.is_exempt) {
    return std::make_unique<FakeWire>(shared_from_this(), kNone);
  }
  const std::optional<ConnectionId> connection = nodes_.Connect(address);
  if (!connection) {
    Tell(client, [](WireListener& to) { to.OnWireClosed("connection refused"); });
    return std::make_unique<FakeWire>(shared_from_this(), kNone);
  }
  clients_.emplace(*connection, client);
  Tell(client, [](WireListener& to) { to.OnWireConnected(); });
  SettleNodes();
  return std::make_unique<FakeWire>(shared_from_this(), *connection);
}

void FakeEnvironment::OnSent(ConnectionId connection, std::string bytes) {
  other_threads_.OnRequest();
  const MutexLock lock(&mutex_);
  const auto client = clients_.find(connection);
  if (client == clients_.end()) return;
  if (is_unreachable_ && !client->second.is_exempt) {
    unsent_.push_back({connection, std::move(bytes)});
    return;
  }
  nodes_.Send(connection, bytes);
  SettleNodes();
}

void FakeEnvironment::OnHungUp(ConnectionId connection) {
  const MutexLock lock(&mutex_);
  const auto client = clients_.find(connection);
  if (client == clients_.end()) return;
  const bool is_noticed = !is_unreachable_ || client->second.is_exempt;
  clients_.erase(client);
  if (is_noticed) {
    nodes_.Disconnect(connection);
    SettleNodes();
  } else {
    unsent_.push_back({connection, {}});
  }
}

// Only the test's thread advances the time. A callback that waits for the time is parked, so that
// the test's thread does not wait for that callback in turn.
void FakeEnvironment::OnWait(const std::function<bool()>& is_over) {
  if (std::this_thread::get_id() == thread_) return Sleep(is_over, kNeverLocal);
  if (spawned_threads_.IsCurrent()) return spawned_threads_.Sleep(is_over);
  client::CallbackThread::Park(is_over);
}

void FakeEnvironment::Sleep(const std::function<bool()>& is_over, LocalTime end) {
  if (std::this_thread::get_id() != thread_) {
    {
      const MutexLock lock(&mutex_);
      wait_ends_.insert(end);
    }
    const auto has_ended = [&] { return is_over() || BootClock::Read() >= end; };
    if (spawned_threads_.IsCurrent()) return spawned_threads_.Sleep(has_ended);
    client::CallbackThread::Park(has_ended);
    const std::shared_ptr<FakeEnvironment> self = shared_from_this();  // The test may end first.
    self->other_threads_.Sleep(has_ended);
    return;
  }
  LOCKD_CHECK(
      AdvanceUntil(is_over, std::min(end, AddMs(Now(), kWaitMsMax)), is_over) || Now() >= end,
      "a call has waited for a day of simulated time; it may be waiting for something "
      "that its own thread has to do?");
}

uint64_t FakeEnvironment::DrawSeed() {
  const MutexLock lock(&mutex_);
  return ++seed_;
}

// ---- From nodes to clients

void FakeEnvironment::SettleNodes() {
  nodes_.Settle(Now());
  for (Nodes::Answer& answer : nodes_.TakeAnswers()) {
    const auto client = clients_.find(answer.connection);
    if (client == clients_.end()) continue;
    // Replies stay in order: while one is delayed, the later ones queue behind it.
    const bool is_late = delay_ms_ > 0 || is_unreachable_ || is_held_back_ || !late_.empty();
    if (!is_late || client->second.is_exempt) {
      PassOn(std::move(answer));
      continue;
    }
    const LocalTime due = AddMs(Now(), delay_ms_);
    late_.push_back({late_.empty() ? due : std::max(due, late_.back().due), std::move(answer)});
  }
  const bool is_stopped = is_unreachable_ || is_held_back_;
  while (!is_stopped && !late_.empty() && late_.front().due <= Now()) {
    PassOn(std::move(late_.front().answer));
    late_.pop_front();
  }
}

void FakeEnvironment::PassOn(Nodes::Answer answer) {
  const auto client = clients_.find(answer.connection);
  if (client == clients_.end()) return;
  if (!answer.bytes.empty()) {
    Tell(client->second,
         [bytes = std::move(answer.bytes)](WireListener& to) { to.OnWireBytes(bytes); });
  }
  if (!answer.is_last) return;
  Tell(client->second, [](WireListener& to) { to.OnWireClosed("closed the connection"); });
  clients_.erase(client);
}

void FakeEnvironment::Tell(const Client& client, std::function<void(WireListener&)> what) {
  ++events_;
  asio::post(client.loop, [listener = client.listener, what = std::move(what)] {
    if (const std::shared_ptr<WireListener> to = listener.lock()) what(*to);
  });
}

// ---- Faults

void FakeEnvironment::SetDelay(int64_t ms) {
  const MutexLock lock(&mutex_);
  delay_ms_ = ms;
}

void FakeEnvironment::SetUnreachable(bool is_unreachable) {
  const MutexLock lock(&mutex_);
  is_unreachable_ = is_unreachable;
  if (is_unreachable) return;
  for (const Unsent& unsent : std::exchange(unsent_, {})) {
    if (unsent.bytes.empty()) {
      nodes_.Disconnect(unsent.connection);
    } else {
      nodes_.Send(unsent.connection, unsent.bytes);
    }
  }
  SettleNodes();
}

void FakeEnvironment::Exempt(asio::io_context& context) {
  const MutexLock lock(&mutex_);
  exempt_ = &context;
}

bool FakeEnvironment::EndSession(SessionId session) {
  {
    const MutexLock lock(&mutex_);
    if (is_unreachable_) return nodes_.HasEnded(session);
    is_held_back_ = true;
    const std::optional<ConnectionId> loser = nodes_.EndSession(session);
    SettleNodes();
    if (loser) PassOnLate(*loser);
  }
  SettleAfterFault();
  const MutexLock lock(&mutex_);
  is_held_back_ = false;
  SettleNodes();
  return nodes_.HasEnded(session);
}

void FakeEnvironment::PassOnLate(ConnectionId connection) {
  for (LateAnswer& late : late_) {
    if (late.answer.connection == connection) PassOn(std::move(late.answer));
  }
  std::erase_if(late_,
                [&](const LateAnswer& late) { return late.answer.connection == connection; });
}

// ---- Time

void FakeEnvironment::Drive(asio::io_context& context) {
  const MutexLock lock(&mutex_);
  PlaceOf(context, &context).is_driven = true;
}

void FakeEnvironment::Settle(const std::function<bool()>& is_over) {
  CheckThread();
  const auto count_events = [this] {
    const MutexLock lock(&mutex_);
    return CountEvents();
  };
  // A thread may leave work for a driven context, so clients run again after all have blocked.
  for (bool were_blocked = false;;) {
    const uint64_t events = count_events();
    if (spawned_threads_.WasUsed() && !(SettleSpawnedThreads(is_over) && HasThreadPool())) return;
    const size_t threads = OtherThreads::Count();
    if (const size_t of_clients = SettleClients();
        std::max(threads, OtherThreads::Count()) <= of_clients)
      return;
    if (!other_threads_.AwaitBlocked(is_over)) return;
    if (std::exchange(were_blocked, true) && count_events() == events) return;
  }
}

bool FakeEnvironment::SettleSpawnedThreads(const std::function<bool()>& is_over) {
  const auto end = std::chrono::steady_clock::now() + kDrainTimeMax;
  for (std::optional<uint64_t> before = spawned_threads_.AwaitIdle({});;) {
    SettleClients();
    if (is_over && is_over()) return false;
    const std::optional<uint64_t> after = spawned_threads_.AwaitIdle(std::chrono::milliseconds(1));
    if (after.has_value() && after == before) return true;
    before = after;
    LOCKD_CHECK(
        std::chrono::steady_clock::now() < end,
        "a thread of FakeCluster::Spawn has been busy for 30 s, so simulated time cannot advance; "
        "it must end or wait inside lockd, and not for the test or for a timer");
  }
}

bool FakeEnvironment::HasThreadPool() {
  const MutexLock lock(&mutex_);
  return std::ranges::any_of(places_, [](const auto& place) { return place.second.io == nullptr; });
}

size_t FakeEnvironment::SettleClients() {
  for (;;) {
    std::vector<asio::execution_context*> contexts;
    // The references keep a callback from destroying an io_context while it is drained.
    std::vector<std::shared_ptr<internal::BackgroundLoop>> backgrounds;
    uint64_t events = 0;
    {
      const MutexLock lock(&mutex_);
      events = CountEvents();
      for (const auto& [context, place] : places_) {
        if (place.background.has_value()) {
          std::shared_ptr<internal::BackgroundLoop> loop = place.background->lock();
          if (loop == nullptr) continue;
          backgrounds.push_back(std::move(loop));
        }
        contexts.push_back(context);
      }
    }
    const auto count_callbacks = [&backgrounds] {
      uint64_t count = 0;
      for (const auto& loop : backgrounds) count += loop->callbacks().activity();
      return count;
    };
    const uint64_t callbacks = count_callbacks();
    bool is_drained = true;
    for (asio::execution_context* context : contexts) is_drained &= Drain(*context);
    if (!is_drained) {
      std::this_thread::yield();
      continue;
    }
    for (const auto& loop : backgrounds) loop->callbacks().Settle();
    if (count_callbacks() != callbacks) continue;
    const MutexLock lock(&mutex_);
    if (CountEvents() != events) continue;
    const auto runs = [](const auto& loop) { return !loop->is_stopping(); };
    return internal::BackgroundLoop::kThreads *
           static_cast<size_t>(std::count_if(backgrounds.begin(), backgrounds.end(), runs));
  }
}

bool FakeEnvironment::AdvanceUntil(const std::function<bool()>& condition, LocalTime end,
                                   const std::function<bool()>& is_over) {
  for (bool has_input = true;; has_input = Step(end)) {
    if (has_input) Settle(is_over);
    if (condition()) return true;
    if (Now() >= end) return false;
  }
}

void FakeEnvironment::SettleAfterFault() {
  AdvanceIfNeeded([] { return true; }, Now());
}

bool FakeEnvironment::AdvanceIfNeeded(const std::function<bool()>& condition, LocalTime end) {
  return AdvanceUntil(condition, end, spawned_threads_.WasUsed() ? condition : nullptr);
}

bool FakeEnvironment::Step(LocalTime end) {
  const MutexLock lock(&mutex_);
  const uint64_t events = CountEvents();
  LocalTime timer = wait_ends_.empty() ? kNeverLocal : *wait_ends_.begin();
  for (const auto& [context, place] : places_) {
    if (!place.timers.empty()) timer = std::min(timer, *place.timers.begin());
  }
  const bool has_late = !late_.empty() && !is_unreachable_;
  const LocalTime answer = has_late ? late_.front().due : kNeverLocal;
  SetTime(std::max(Now(), std::min({end, nodes_.wakeup(), timer, answer})));
  wait_ends_.erase(wait_ends_.begin(), wait_ends_.upper_bound(Now()));
  SettleNodes();
  return events_ != events || timer <= Now();
}

// Runs the ready handlers of an io_context in its own thread, by posting a handler that polls it.
// If timers are due, that handler waits on an expired timer instead, which makes Asio check all
// timers.
bool FakeEnvironment::Drain(asio::execution_context& context) {
  asio::io_context* io = nullptr;
  bool is_driven = false;
  bool has_due_timers = false;
  std::vector<std::weak_ptr<StrandProbe>> strands;
  {
    const MutexLock lock(&mutex_);
    const auto place = places_.find(&context);
    if (place == places_.end()) return true;
    io = place->second.io;
    is_driven = place->second.is_driven;
    strands = place->second.strands;
    has_due_timers =
        std::erase_if(place->second.timers, [](LocalTime timer) { return timer <= Now(); }) > 0;
  }
  if (io == nullptr) {  // Settle waits for its threads.
    for (const std::weak_ptr<StrandProbe>& strand : strands) {
      const std::shared_ptr<StrandProbe> probe = strand.lock();
      if (probe != nullptr && std::exchange(has_due_timers, false)) WakeTimers(probe->strand());
    }
    return true;
  }
  if (is_driven) {
    if (io->stopped()) io->restart();
  } else if (io->stopped()) {
    return true;
  }
  const auto drained = std::make_shared<Signal>();
  // The signal is set when the handler is destroyed: after it has run, or with the io_context.
  std::shared_ptr<void> end(nullptr, [drained](void*) { drained->Set(); });
  const auto busy = std::make_shared<Signal>();
  auto run_all = [io, strands = std::move(strands), busy, end = std::move(end)] {
    while (io->poll() > 0) {
    }
    for (const std::weak_ptr<StrandProbe>& strand : strands) {
      const std::shared_ptr<StrandProbe> probe = strand.lock();
      if (probe != nullptr && probe->IsBusy()) busy->Set();
    }
  };
  if (has_due_timers) {
    using Timer = client::BootTimer::Base;
    const auto timer = std::make_shared<Timer>(*io, BootClock::time_point());
    timer->async_wait(
        [timer, run_all = std::move(run_all)](const boost::system::error_code&) { run_all(); });
  } else {
    asio::post(*io, std::move(run_all));
  }
  if (!is_driven) AwaitThread(*io, *drained);
  while (is_driven && !drained->IsSet()) {
    if (io->run_one() == 0) io->restart();
  }
  return !busy->IsSet();
}

// The context may have been stopped, so the wait has a limit, and is not repeated until it responds.
void FakeEnvironment::WakeTimers(const Strand& strand) {
  const auto woken = std::make_shared<Signal>();
  auto timer = std::make_shared<asio::steady_timer>(strand);
  auto pending = std::make_shared<bool>();
  {
    const MutexLock lock(&mutex_);
    std::weak_ptr<void>& check = PlaceOf(ContextOfStrand(strand), nullptr).timer_check;
    if (!check.expired()) return;
    check = pending;
  }
  timer->async_wait(
      [timer, woken, pending = std::move(pending)](const boost::system::error_code&) mutable {
        pending.reset();
        woken->Set();
      });
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(3);
  while (!woken->Await() && std::chrono::steady_clock::now() < end) {
  }
}

void FakeEnvironment::CheckThread() {
  LOCKD_CHECK(std::this_thread::get_id() == thread_,
              "a FakeCluster must be used only by the thread that created it");
}

}  // namespace lockd::testing
