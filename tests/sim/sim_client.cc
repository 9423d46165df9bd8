#include "tests/sim/sim_client.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "tests/support/acquire_options.h"

namespace lockd::sim {
namespace {

constexpr size_t kClaimingTask = 2;
constexpr size_t kSparesMax = 8;
constexpr size_t kSentBytesKept = 64 * 1024;
// Sections of a cached lock go on all the time: shorter ones would only slow the run down.
constexpr Time kSectionTime = 100 * kMillis;

const char* StatusName(client::AcquireStatus status) {
  switch (status) {
    case client::AcquireStatus::kGranted:
      return "granted";
    case client::AcquireStatus::kBusy:
      return "busy";
    case client::AcquireStatus::kTimedOut:
      return "timed out";
    case client::AcquireStatus::kCancelled:
      return "cancelled";
    case client::AcquireStatus::kUnavailable:
      return "unavailable";
    case client::AcquireStatus::kSessionLost:
      return "session lost";
    case client::AcquireStatus::kLimit:
      return "limit";
    case client::AcquireStatus::kDenied:
    case client::AcquireStatus::kInvalid:
      return "invalid";
    case client::AcquireStatus::kDeadlock:
      return "deadlock";
  }
  return "unknown";
}

}  // namespace

SimClient::SimClient(Scheduler* scheduler, SimNetwork* network, FaultBook* faults, Options options)
    : scheduler_(scheduler),
      network_(network),
      faults_(faults),
      options_(std::move(options)),
      random_(options_.seed),
      clock_(scheduler, &random_, faults->Strikes(Fault::kClockOffset),
             faults->Strikes(Fault::kClockDrift) ? options_.swarm.clock_rate_ppm_max : 0) {
  network_->AddHost(options_.host, this);
}

void SimClient::Trace(const std::string& text) const {
  if (options_.trace) options_.trace(absl::StrCat("client ", options_.host, " ", text));
}

// ---- Life

void SimClient::Start() {
  ++life_;
  network_->SetUp(options_.host, true);
  if (ticket_.empty()) {
    OpenSession();
  } else {
    TakeOverSession();
  }
}

client::SessionConfig SimClient::MakeConfig(int64_t ttl_ms, int64_t grace_ms) const {
  client::SessionConfig config;
  config.endpoints = options_.endpoints;
  config.greeting.client_name = "sim";
  config.owner_id = absl::StrCat("client-", options_.host);
  config.ttl_ms = ttl_ms;
  config.grace_ms = grace_ms;
  config.has_standbys = options_.spares == Spares::kStandbys;
  return config;
}

void SimClient::OpenSession() {
  client::SessionConfig config =
      MakeConfig(options_.swarm.ttl_ms, random_.Chance(1, 2) ? options_.swarm.grace_ms : 0);
  // The seeds that limit unheard holds have too long a TTL for an open with an acquire.
  const bool is_cold = random_.Chance(1, 2) && options_.swarm.http_callers == 0;
  if (is_cold) config.open_kind = client::OpenKind::kWithAcquire;
  StartMachine(std::move(config));
  Trace(absl::StrCat("opens session number ", session_));
  tasks_.assign(options_.swarm.nests_locks ? kInnerTask + 1 : kOuterTask, Task{});
  for (size_t task = 0; task < tasks_.size(); ++task) Think(task);
  if (is_cold) BeginAcquire(random_.Below(kOuterTask));
  ScheduleTurn();
}

void SimClient::StartMachine(client::SessionConfig config) {
  is_taken_over_ = false;
  std::string nonce;
  AppendLittle(nonce, random_.Next());
  AppendLittle(nonce, random_.Next());
  nonce_ = nonce;
  ++session_;
  timer_at_ = SimClock::kNever;
  lease_deadline_ = LocalTime(0);
  is_closing_ = false;
  proclaimed_.clear();
  links_.clear();
  fsm_links_.clear();
  fsm_ = std::make_unique<client::SessionFsm>(std::move(config), std::move(nonce), random_.Next(),
                                              clock_.Now(), options_.used_numbers);
  if (options_.spares == Spares::kAsWithTls) fsm_->pool().set_budget(kSparesMax);
}

void SimClient::Crash() {
  if (!is_up()) return;
  Trace("crashes");
  options_.listener->OnSessionGivenUp(fsm_->session_id());
  End();
}

void SimClient::End() {
  fsm_.reset();
  links_.clear();
  fsm_links_.clear();
  tasks_.clear();
  waiting_.clear();
  is_paused_ = false;
  is_turn_scheduled_ = false;
  timer_at_ = SimClock::kNever;
  ++life_;
  network_->SetUp(options_.host, false);
}

void SimClient::Pause() {
  if (is_up()) is_paused_ = true;
}

void SimClient::Resume() {
  is_paused_ = false;
  std::deque<std::function<void()>> waiting;
  waiting.swap(waiting_);
  for (std::function<void()>& action : waiting) action();
}

void SimClient::Finish() {
  is_finishing_ = true;
  if (is_up()) MaybeClose();
}

void SimClient::InProcess(std::function<void()> action) {
  if (!is_up()) return;
  if (is_paused_) {
    waiting_.push_back(std::move(action));
  } else {
    action();
  }
}

void SimClient::InProcessAfter(Time delay, std::function<void()> action) {
  scheduler_->After(delay, [this, life = life_, action = std::move(action)]() mutable {
    if (life == life_) InProcess(std::move(action));
  });
}

// ---- What checks ask

SessionId SimClient::session_id() const {
  return is_up() ? fsm_->session_id() : SessionId(0);
}

std::vector<FencingToken> SimClient::BelievedHolds(const std::string& lock) const {
  std::vector<FencingToken> believed;
  if (!is_up()) return believed;
  for (const Task& task : tasks_) {
    if (task.lock == lock && !task.token.is_zero() && fsm_->IsHeld(task.operation, clock_.Now())) {
      believed.push_back(task.token);
    }
  }
  return believed;
}

std::vector<ClientProcess::Claimed> SimClient::BelievedClaims() const {
  std::vector<Claimed> believed;
  if (!is_up()) return believed;
  for (const Task& task : tasks_) {
    if (!task.claims.empty() && !task.token.is_zero() &&
        fsm_->IsHeld(task.operation, clock_.Now())) {
      believed.push_back({task.token, task.claims});
    }
  }
  return believed;
}

bool SimClient::IsHolding() const {
  if (!is_up()) return false;
  for (const Task& task : tasks_) {
    if (!task.token.is_zero() && fsm_->IsHeld(task.operation, clock_.Now())) return true;
  }
  return false;
}

std::string SimClient::server_address() const {
  return is_up() ? fsm_->server_address() : "";
}

bool SimClient::BelievesInSession() const {
  if (!is_up()) return false;
  const client::SessionState state = fsm_->state(clock_.Now());
  return state == client::SessionState::kHealthy || state == client::SessionState::kJeopardy;
}

std::string SimClient::Describe() const {
  if (!is_up()) return absl::StrCat("client ", options_.host, " is down");
  return absl::StrCat("client ", options_.host, " session ", fsm_->session_id(), " state ",
                      static_cast<int>(fsm_->state(clock_.Now())), " holds ", fsm_->hold_count(),
                      " idle ", fsm_->IsIdle(), " at ", fsm_->server_address(), " ",
                      fsm_->end_message());
}

// ---- Turns

void SimClient::ScheduleTurn() {
  if (is_turn_scheduled_) return;
  is_turn_scheduled_ = true;
  InProcessAfter(static_cast<Time>(random_.Between(1, 20)) * kMicros, [this] { RunTurn(); });
}

void SimClient::RunTurn() {
  is_turn_scheduled_ = false;
  fsm_->OnTime(clock_.Now());
  client::SessionActions actions = fsm_->TakeActions(clock_.Now());
  NoteLease();
  CarryOut(std::move(actions));
}

void SimClient::NoteLease() {
  const LocalTime deadline = fsm_->lease().deadline();
  if (deadline == lease_deadline_ || fsm_->session_id().is_zero()) return;
  lease_deadline_ = deadline;
  options_.listener->OnLease(fsm_->session_id(), RenewalSentAt(), options_.swarm.ttl_ms);
}

void SimClient::CarryOut(client::SessionActions actions) {
  for (const client::HoldChanged& changed : actions.changed) OnChanged(changed);
  for (const client::LinkId link : actions.close) {
    const auto found = links_.find(link);
    if (found == links_.end()) continue;
    network_->Close(found->second, options_.host);
    fsm_links_.erase(found->second);
    links_.erase(found);
  }
  for (const client::Dial& dial : actions.dial) {
    const LinkId link = network_->Dial(options_.host, HostOf(dial.address), false);
    links_.emplace(dial.link, link);
    fsm_links_.emplace(link, dial.link);
  }
  for (client::Poll& poll : actions.poll) {
    network_->Send(links_.at(poll.link), options_.host, std::move(poll.bytes));
  }
  if (!actions.send.empty()) {
    if (!fsm_->is_attached()) attach_link_ = actions.send_link;
    const auto found = links_.find(actions.send_link);
    if (found != links_.end()) {
      if (sent_.size() < kSentBytesKept) sent_ += actions.send;
      // An open with an acquire is the one request that a client must not repeat.
      const bool may_repeat =
          !fsm_->session_id().is_zero() || fsm_->open_kind() != client::OpenKind::kAfterUnanswered;
      if (may_repeat && faults_->Strikes(Fault::kClientSendsTwice)) {
        network_->Send(found->second, options_.host, actions.send);
      }
      network_->Send(found->second, options_.host, std::move(actions.send));
    }
  }
  for (const client::AcquireDone& done : actions.acquires) OnAcquired(done);
  for (const client::OperationId hold : actions.wanted) {
    size_t number = 0;
    if (Task* const task = TaskOf(hold, &number); task != nullptr) task->is_wanted = true;
  }
  for (const client::ReleaseDone& done : actions.releases) {
    size_t number = 0;
    Task* const task = TaskOf(done.hold, &number);
    if (task == nullptr) continue;
    if (!task->claims.empty()) {
      EndTask(number);
      continue;
    }
    options_.listener->OnReleaseEnded(*this, task->lock, task->last_token, done.status);
    EndTask(number);
  }
  for (const client::HoldLost& lost : actions.lost) {
    ++counts_.losses;
    if (lost.is_revoked) ConfirmRevocation(lost.hold);
    size_t number = 0;
    Task* const task = TaskOf(lost.hold, &number);
    if (task == nullptr) continue;
    if (!task->claims.empty()) {
      EndTask(number);
      continue;
    }
    options_.listener->OnHoldLost(*this, task->lock, task->last_token);
    EndTask(number);
  }
  for (const client::ConvertDone& done : actions.conversions) OnConverted(done);
  for (const client::SetValueDone& done : actions.values) OnProclaimed(done);
  CheckWanted();
  ArmTimer(actions.next_wakeup);
  const bool open_failed = actions.opened && actions.opened->status != client::OpenStatus::kOpened;
  if (actions.opened && !open_failed) DropAwaited();
  if (actions.session_lost || actions.closed || open_failed) OnSessionEnded();
}

// As in the product, a release confirms it: at once, or when the program has left its guard.
void SimClient::ConfirmRevocation(client::OperationId hold) {
  const Time delay = static_cast<Time>(random_.Between(0, 1)) * 200 * kMillis;
  InProcessAfter(delay, [this, hold] {
    if (fsm_->Release(clock_.Now(), hold)) ScheduleTurn();
  });
}

void SimClient::ArmTimer(LocalTime wakeup) {
  const Time at = clock_.WhenReached(wakeup);
  if (at >= timer_at_) return;
  timer_at_ = at;
  scheduler_->At(at, [this, life = life_, at] {
    if (life != life_ || timer_at_ != at) return;
    timer_at_ = SimClock::kNever;
    InProcess([this] { ScheduleTurn(); });
  });
}

// ---- The program

void SimClient::Think(size_t task) {
  if (task == kInnerTask) return;  // it begins within the outer one
  const Time pause =
      static_cast<Time>(random_.Between(1, static_cast<uint64_t>(2 * options_.swarm.think_mean)));
  InProcessAfter(pause, [this, task, session = session_] {
    if (session == session_ && !tasks_[task].is_busy) BeginAcquire(task);
  });
}

void SimClient::BeginAcquire(size_t number) {
  if (is_finishing_ || is_closing_) {
    MaybeClose();
    return;
  }
  if (number == kOuterTask) return BeginNested(number);
  if (options_.swarm.has_lock_kinds && number == kClaimingTask) return BeginClaim(number);
  Task& task = tasks_[number];
  task.lock = absl::StrCat("lock-", random_.Below(options_.swarm.locks));
  int64_t wait_ms = client::kWaitForever;
  if (random_.Chance(1, 4)) wait_ms = 0;
  if (random_.Chance(1, 3)) wait_ms = static_cast<int64_t>(random_.Between(1, 2'000));
  const int64_t max_hold_ms =
      random_.Chance(1, 6) ? static_cast<int64_t>(random_.Between(20, 1'000)) : 0;
  if (options_.omitted_operations.Contains((*options_.operations)++)) {
    EndTask(number);
    return;
  }
  ++counts_.acquires;
  task.is_busy = true;
  AcquireOptions options = client::OptionsOfMs(wait_ms, max_hold_ms);
  options.wants_notice = options_.swarm.converts_holds && random_.Chance(1, 2);
  MaybeCacheOrCampaign(number, &options);
  task.has_maximum = options.max_hold.count() != 0;
  client::AcquireSpec asked = client::MakeAcquireSpec(task.lock, options);
  asked.value = task.value;
  task.operation = fsm_->Acquire(clock_.Now(), asked);
  Trace(absl::StrCat("acquires ", task.lock, " as ", task.operation, " wait ", wait_ms));
  options_.listener->OnAcquireCalled(*this, task.lock, task.operation);
  MaybeCancel(task.operation);
  ScheduleTurn();
}

void SimClient::BeginClaim(size_t number) {
  constexpr uint64_t kNames = 4;
  constexpr std::array kModes = {LockMode::kExclusive,
                                 LockMode::kShared,
                                 LockMode::kShared,
                                 LockMode::kUpdate,
                                 LockMode::kIntentShared,
                                 LockMode::kIntentExclusive,
                                 LockMode::kSharedIntentExclusive};
  if (options_.omitted_operations.Contains((*options_.operations)++)) {
    EndTask(number);
    return;
  }
  // From feature level 7 on, each holder's size holds although the clients disagree.
  const bool may_disagree =
      options_.swarm.stored_level == 0 && !options_.swarm.begins_as_version_before();
  const uint64_t size = may_disagree ? 3 + 2 * (options_.host.value() % 2) : 3;
  LockRequest request;
  const uint64_t first = random_.Below(kNames);
  const uint64_t count = random_.Chance(1, 2) ? 1 : random_.Between(2, kNames);
  for (uint64_t i = 0; i < count; ++i) {
    const uint64_t name = (first + i) % kNames;
    // One of them is a semaphore.
    if (name == 0) {
      request.claims.push_back(
          {absl::StrCat("kind-", name), LockMode::kPermits, random_.Between(1, 3), size});
    } else {
      request.claims.push_back(
          {absl::StrCat("kind-", name), kModes[random_.Below(kModes.size())], 0, 0});
    }
  }
  request.options = client::OptionsOfMs(
      random_.Chance(1, 4) ? 0 : static_cast<int64_t>(random_.Between(100, 5'000)),
      random_.Chance(1, 6) ? static_cast<int64_t>(random_.Between(20, 1'000)) : 0);
  if (random_.Chance(1, 8)) request.options.lock_delay = std::chrono::milliseconds(500);
  if (random_.Chance(1, 8)) request.options.at_least = std::chrono::milliseconds(200);
  if (random_.Chance(1, 8)) request.value = "value";
  request.options.wants_notice = options_.swarm.caches_and_elects && counts_.acquires % 2 == 0;
  ++counts_.acquires;
  Task& task = tasks_[number];
  task.is_busy = true;
  task.claims = request.claims;
  task.value = request.value;
  task.has_maximum = request.options.max_hold.count() != 0;
  task.operation = fsm_->Acquire(clock_.Now(), client::MakeAcquireSpec(std::move(request)));
  Trace(absl::StrCat("claims ", task.claims.size(), " locks as ", task.operation));
  MaybeCancel(task.operation);
  ScheduleTurn();
}

void SimClient::MaybeCancel(client::OperationId operation) {
  Time when = 0;
  if (faults_->Strikes(Fault::kCancelMeetsGrant)) {
    when = static_cast<Time>(random_.Between(100, 3'000)) * kMicros;  // about a round trip
  } else if (random_.Chance(1, 10)) {
    when = static_cast<Time>(random_.Between(1, 300)) * kMillis;  // changes its mind
  } else {
    return;
  }
  InProcessAfter(when, [this, session = session_, operation] {
    if (session != session_) return;
    fsm_->Cancel(clock_.Now(), operation);
    ScheduleTurn();
  });
}

void SimClient::OnAcquired(const client::AcquireDone& done) {
  size_t number = 0;
  Task* const task = TaskOf(done.operation, &number);
  if (task == nullptr) return OnInherited(done);
  Trace(absl::StrCat("acquire ", done.operation, " of ", task->lock, ": ", StatusName(done.status),
                     " token ", done.grant.token));
  const bool is_plain = task->claims.empty();
  if (is_plain) {
    options_.listener->OnAcquireEnded(*this, task->lock, done.operation, done.status,
                                      done.grant.token);
  }
  if (done.status != client::AcquireStatus::kGranted) {
    if (done.status == client::AcquireStatus::kTimedOut) ++counts_.timeouts;
    if (done.status == client::AcquireStatus::kUnavailable) ++counts_.unavailable;
    // A cluster that is being upgraded does not know other kinds yet.
    LOCKD_CHECK(done.status != client::AcquireStatus::kInvalid || !is_plain, done.message);
    EndTask(number);
    return;
  }
  ++counts_.grants;
  task->token = task->last_token = done.grant.token;
  task->acquire = done.grant.acquire;
  task->is_wanted = done.is_wanted;
  task->fence_floor = done.grant.fence_floor;
  CheckGrant(*task, done.grant);
  if (fsm_->IsHeld(task->operation, clock_.Now())) Look(*task);
  Work(number);
}

void SimClient::Work(size_t number) {
  const Time most = std::max(options_.swarm.hold_mean, tasks_[number].is_cached ? kSectionTime : 0);
  const Time pause = static_cast<Time>(random_.Between(1, static_cast<uint64_t>(most)));
  InProcessAfter(pause, [this, number, session = session_, operation = tasks_[number].operation] {
    if (session != session_ || tasks_[number].operation != operation || !tasks_[number].is_busy)
      return;
    Task& task = tasks_[number];
    if (fsm_->IsHeld(task.operation, clock_.Now())) {
      Look(task);
      if (task.claims.empty()) ReadOrWrite(task);
      if (task.claims.empty()) MaybeProclaim(task);
    }
    if (number >= kOuterTask ? MaybeNest(task) : MaybeConvert(task)) return;
    if (!task.is_wanted && (task.is_cached ? !is_finishing_ : random_.Chance(1, 2))) {
      Work(number);
      return;
    }
    MaybeWriteLate(task);
    Trace(absl::StrCat("releases ", task.lock, " token ", task.token));
    task.token = FencingToken(0);
    const bool is_plain = task.claims.empty();
    if (fsm_->Release(clock_.Now(), task.operation)) {
      ++counts_.releases;
      if (is_plain) options_.listener->OnReleaseCalled(*this, task.lock, task.last_token);
    } else {
      // It was over already, and the machine found out just now.
      if (is_plain) options_.listener->OnHoldLost(*this, task.lock, task.last_token);
      EndTask(number);
    }
    ScheduleTurn();
  });
}

void SimClient::Look(const Task& task) {
  if (task.claims.empty()) {
    options_.listener->OnHoldBelieved(*this, task.lock, task.token);
  } else {
    options_.listener->OnClaimsBelieved(*this, {task.token, task.claims, task.fence_floor});
  }
}

void SimClient::ReadOrWrite(Task& task) {
  if (!task.seen.has_value()) {
    task.seen = options_.listener->Read(task.lock, task.token, true);
  } else if (options_.listener->Write(task.lock, task.token, *task.seen, true)) {
    ++*task.seen;
  }
}

// The write left while the hold was good and arrives when it may be long gone: only the fence is
// in its way.
void SimClient::MaybeWriteLate(const Task& task) {
  if (!task.seen.has_value() || !random_.Chance(1, 8)) return;
  const Time when = static_cast<Time>(random_.Between(1, 3'000)) * kMillis;
  scheduler_->After(when, [listener = options_.listener, lock = task.lock, token = task.token,
                           seen = *task.seen] { listener->Write(lock, token, seen, false); });
}

void SimClient::EndTask(size_t number) {
  Task& task = tasks_[number];
  task = Task{};
  if (number == kInnerTask) OnInnerEnded();
  if (is_finishing_) {
    MaybeClose();
  } else {
    Think(number);
  }
}

void SimClient::OnSessionEnded() {
  Trace(absl::StrCat("session over: ", fsm_->end_message()));
  // What the machine sends is never wrong, whatever is lost, late or repeated on the way.
  LOCKD_CHECK(!absl::StartsWith(fsm_->end_message(), "the cluster refused a request"),
              "RequestsAreLawful: client ", options_.host, ": ", fsm_->end_message());
  options_.listener->OnSessionGivenUp(fsm_->session_id());
  const bool has_timed_out = !fsm_->session_id().is_zero() && clock_.Now() >= lease_deadline_;
  if (has_timed_out && !is_taken_over_ && options_.give_back)
    options_.give_back(fsm_->session_id(), nonce_);
  if (is_finishing_) {
    is_finished_ = true;
    return;
  }
  for (const auto& [fsm_link, link] : links_) network_->Close(link, options_.host);
  OpenSession();
}

void SimClient::MaybeClose() {
  if (is_closing_ || is_finished_) return;
  for (const Task& task : tasks_) {
    if (task.is_busy) return;
  }
  if (!fsm_->IsIdle()) {
    InProcessAfter(20 * kMillis, [this] { MaybeClose(); });
    return;
  }
  is_closing_ = true;
  fsm_->Close(clock_.Now());
  ScheduleTurn();
}

SimClient::Task* SimClient::TaskOf(client::OperationId operation, size_t* number) {
  for (size_t i = 0; i < tasks_.size(); ++i) {
    if (tasks_[i].is_busy && tasks_[i].operation == operation) {
      *number = i;
      return &tasks_[i];
    }
  }
  return nullptr;
}

// ---- Connections

void SimClient::OnDialed(LinkId link) {
  InProcess([this, link] {
    const auto found = fsm_links_.find(link);
    if (found == fsm_links_.end()) return;
    const std::string hello = fsm_->OnConnected(clock_.Now(), found->second);
    if (fsm_->pool().is_searching()) sent_ = hello;
    if (!hello.empty() && !stalls_handshakes_) network_->Send(link, options_.host, hello);
    ScheduleTurn();
  });
}

void SimClient::OnDialFailed(LinkId link, bool) {
  OnLinkClosed(link);
}

void SimClient::OnAccepted(LinkId, bool) {
  LOCKD_UNREACHABLE("nobody dials a client");
}

void SimClient::OnBytes(LinkId link, std::string bytes) {
  InProcess([this, link, bytes = std::move(bytes)] {
    const auto found = fsm_links_.find(link);
    if (found == fsm_links_.end()) return;
    const LocalTime deadline = fsm_->lease().deadline();
    fsm_->OnBytes(clock_.Now(), found->second, bytes);
    LOCKD_CHECK(fsm_->lease().deadline() == deadline || found->second == attach_link_,
                "OneConnectionCounts: client ", options_.host,
                " has credited a reply after an attach on another connection");
    ScheduleTurn();
  });
}

void SimClient::OnLinkClosed(LinkId link) {
  InProcess([this, link] {
    const auto found = fsm_links_.find(link);
    if (found == fsm_links_.end()) return;
    const client::LinkId fsm_link = found->second;
    fsm_links_.erase(found);
    links_.erase(fsm_link);
    fsm_->OnDisconnected(clock_.Now(), fsm_link);
    ScheduleTurn();
  });
}

}  // namespace lockd::sim
