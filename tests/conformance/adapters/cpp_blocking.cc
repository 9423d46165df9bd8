// The conformance adapter for the C++ client. Each request is a thread, which takes its lock in the
// way that the argument selects:
//
//   (none)    a mutex made from a BlockingClient; lock options and form=guard need a session instead
//   acquire   BlockingClient::Acquire
//   async     Client::Acquire, on an io_context with two threads
//
// docs/internals/conformance.md describes the line protocol.
#include <algorithm>
#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/strand.hpp>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <exception>
#include <future>
#include <iostream>
#include <latch>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include <lockd/async_election.h>
#include <lockd/blocking_client.h>
#include <lockd/leader_election.h>
#include <lockd/lockable.h>
#include <lockd/multi_lock.h>
#include <lockd/run_once.h>
#include <lockd/state_callback.h>
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "protocol/base/check.h"
#include "tests/conformance/adapters/cpp_load.h"

namespace lockd::conformance {
namespace {

using std::chrono::milliseconds;
using Fields = std::vector<std::string>;
// A SharedLockable is always locked in shared mode.
using AnyMutex = std::variant<Lockable, SharedLockable, MultiLock>;

enum class Way : uint8_t { kMutex, kAcquire, kAsync };

boost::asio::io_context& AsyncContext() {
  static auto* const context = new boost::asio::io_context;
  return *context;
}

void Emit(std::string line) {
  static std::mutex output_mutex;
  std::replace(line.begin(), line.end(), '\n', ' ');
  const std::scoped_lock guard(output_mutex);
  std::cout << line << '\n' << std::flush;
}

// Only one thread may call exit().
[[noreturn]] void Exit() {
  static auto* const mutex = new std::mutex;
  mutex->lock();
  std::exit(0);
}

uint32_t ParseNumber(const std::string& field) {
  uint32_t number = 0;
  LOCKD_CHECK(absl::SimpleAtoi(field, &number), "not a number: ", field);
  return number;
}

std::string ParsePath(const std::string& field) {
  return field == "-" ? "" : field;
}

// Returns the value of the field KEY=VALUE, or an empty string.
std::string FindOption(const Fields& fields, const std::string& key) {
  for (const std::string& field : fields) {
    if (field.starts_with(key + "=")) return field.substr(key.size() + 1);
  }
  return "";
}

milliseconds FindDuration(const Fields& fields, const std::string& key) {
  const std::string value = FindOption(fields, key);
  return milliseconds(value.empty() ? 0 : ParseNumber(value));
}

std::vector<Claim> ParseClaims(const Fields& names, const std::string& mode) {
  Claim claim;
  if (mode == "shared") {
    claim.mode = LockMode::kShared;
  } else if (mode == "update") {
    claim.mode = LockMode::kUpdate;
  } else if (mode != "exclusive") {
    const Fields parts = absl::StrSplit(mode, ':');
    LOCKD_CHECK(parts.size() == 3 && parts[0] == "permits", "unknown mode: ", mode);
    claim.permits = ParseNumber(parts[1]);
    claim.of = ParseNumber(parts[2]);
  }
  std::vector<Claim> claims;
  for (const std::string& name : names) {
    claim.name = name;
    claims.push_back(claim);
  }
  return claims;
}

const char* ReasonOf(const std::error_code& code) {
  if (code == std::errc::permission_denied) return "denied";
  if (code == std::errc::host_unreachable) return "unavailable";
  if (code == std::errc::invalid_argument) return "invalid";
  if (code == std::errc::resource_deadlock_would_occur) return "deadlock";
  return "error";
}

const char* ReasonOf(const absl::Status& status) {
  if (absl::IsAlreadyExists(status) || absl::IsDeadlineExceeded(status)) return "timeout";
  if (absl::IsCancelled(status)) return "cancelled";
  if (absl::IsPermissionDenied(status)) return "denied";
  if (absl::IsUnavailable(status)) return "unavailable";
  if (absl::IsInvalidArgument(status)) return "invalid";
  return "error";
}

// One attempt to lock, and the guarded code.
class Request {
 public:
  Request(std::string id, milliseconds wait, const Fields& fields)
      : id_(std::move(id)),
        wait_(wait),
        fails_(!FindOption(fields, "end").empty()),
        exits_(!FindOption(fields, "exit").empty()),
        hands_on_(FindOption(fields, "form") == "handed-on") {}

  void Cancel() { stop_.request_stop(); }

  // Passes "check" or "release" to the guarded code.
  void Post(std::string verb) {
    const std::scoped_lock guard(verbs_mutex_);
    verbs_.push_back(std::move(verb));
    has_verb_.notify_one();
  }

  // Runs `nested` inside the guard, or hands the hold on and runs `next`. Both may be null.
  template <typename Mutex>
  void RunWithMutex(Mutex& mutex, Request* nested = nullptr, Request* next = nullptr) {
    try {
      if (!Lock(mutex, stop_.get_token())) return Fail(LastLockError());
    } catch (const std::system_error& error) {
      return Finish(absl::StrCat("failed ", id_, " ", ReasonOf(error.code()), " ", error.what()));
    }
    const auto guarded = [this, &mutex, nested] {
      Emit(absl::StrCat("granted ", id_, " ", mutex.token().value()));
      if (nested != nullptr) nested->RunWithMutex(mutex);
      const bool was_held = Work(mutex, mutex.distributed_lock());
      mutex.unlock();
      EmitReleased(was_held);
    };
    if (next == nullptr && !hands_on_) return guarded();
    mutex.hand_on();
    worker_ = std::jthread(guarded);
    if (next != nullptr) next->RunWithMutex(mutex);
  }

  void RunInSession(const absl::StatusOr<BlockingSession>& session, const LockRequest& request) {
    if (!session.ok()) return Fail(session.status());
    RunWithResult(session->Acquire(request, stop_.get_token()));
  }

  void RunJob(BlockingClient& client, const LockRequest& request) {
    const PeriodOptions options{.period = "1",
                                .keep = std::chrono::hours(1),
                                .wait = wait_,
                                .max_hold = request.options.max_hold,
                                .lock_delay = request.options.lock_delay};
    const auto job = [this](const DistributedLock& lock, const std::string&) {
      WorkUnder(lock);
      return !fails_;
    };
    const PeriodResult result =
        RunOncePerPeriod(client, request.claims[0].name, options, job, stop_.get_token());
    if (was_held_.has_value()) return EmitReleased(result.status != PeriodStatus::kUnmarked);
    Fail(stop_.stop_requested() ? absl::CancelledError(result.message)
         : result.status == PeriodStatus::kRunsElsewhere
             ? absl::DeadlineExceededError(result.message)
             : absl::UnavailableError(result.message));
  }

  void RunTerm(BlockingClient& client, const std::string& name) {
    const auto step = [this](const DistributedLock& lead, const std::stop_token&) {
      Lead(lead);
      return false;
    };
    try {
      EndTerm(LeaderElection(client, name, {}).Run(milliseconds(0), step, stop_.get_token()));
    } catch (const std::runtime_error& error) {
      EndTerm(absl::InternalError(error.what()));
    }
  }

  // The task blocks, so it runs in the request's own thread.
  void RunTerm(Client& client, const std::string& name) {
    namespace asio = boost::asio;
    asio::io_context context;
    asio::cancellation_signal cancel;
    const auto stop = [&] {
      asio::post(context, [&] { cancel.emit(asio::cancellation_type::terminal); });
    };
    const LeaderTask task = [this](const DistributedLock& lead) -> asio::awaitable<void> {
      co_return Lead(lead);
    };
    absl::Status ended;
    const auto done = [&](const std::exception_ptr&, absl::Status status) {
      ended = std::move(status);
    };
    const ElectionOptions options{.on_retry = [&](const absl::Status&) {
      if (was_held_.has_value()) stop();
    }};
    asio::co_spawn(context, RunElection(client, name, options, task),
                   asio::bind_cancellation_slot(cancel.slot(), done));
    const std::stop_callback when_stopped(stop_.get_token(), stop);
    context.run();
    EndTerm(ended);
  }

  void RunWithAcquire(BlockingClient& client, const LockRequest& request) {
    RunWithResult(client.Acquire(request, stop_.get_token()));
  }

  void RunWithAcquire(Client& client, const LockRequest& request) {
    namespace asio = boost::asio;
    const auto strand = asio::make_strand(AsyncContext());
    const auto cancel = std::make_shared<asio::cancellation_signal>();
    std::promise<AcquireResult> promise;
    std::future<AcquireResult> result = promise.get_future();
    auto done = [cancel, promise = std::move(promise)](AcquireResult acquired) mutable {
      promise.set_value(std::move(acquired));
    };
    asio::post(strand, [&client, request, strand, cancel, done = std::move(done)]() mutable {
      client.Acquire(request, asio::bind_cancellation_slot(
                                  cancel->slot(), asio::bind_executor(strand, std::move(done))));
    });
    const std::stop_callback when_stopped(stop_.get_token(), [strand, cancel] {
      asio::post(strand, [cancel] { cancel->emit(asio::cancellation_type::all); });
    });
    RunWithResult(result.get());
  }

  // Returns whether the hold has lasted. The caller releases it.
  bool RunWithHold(const DistributedLock& lock) {
    const bool was_held = WorkUnder(lock);
    EmitReleased(was_held);
    return was_held;
  }

  void Fail(const absl::Status& status) const {
    Finish(absl::StrCat("failed ", id_, " ", ReasonOf(status), " ", status.message()));
  }

 private:
  bool WorkUnder(const DistributedLock& lock) {
    Emit(absl::StrCat("granted ", id_, " ", lock.token().value()));
    return was_held_.emplace(Work(lock, lock));
  }

  void Lead(const DistributedLock& lead) {
    WorkUnder(lead);
    if (fails_) throw std::runtime_error("the work has failed");
  }

  void EndTerm(const absl::Status& ended) const {
    if (was_held_.has_value()) return EmitReleased(*was_held_);
    Fail(ended.ok() ? absl::CancelledError("the election was stopped") : ended);
  }

  void Finish(std::string line) const {
    Emit(std::move(line));
    if (exits_) Exit();
  }

  void RunWithResult(AcquireResult result) {
    if (!result) return Fail(result.ToStatus());
    if (!hands_on_) return RunWithLock(std::move(result.lock));
    worker_ = std::jthread(&Request::RunWithLock, this, std::move(result.lock));
  }

  void RunWithLock(DistributedLock lock) {
    Emit(absl::StrCat("granted ", id_, " ", lock.token().value()));
    {
      const StateCallback on_change(lock, [this](SessionState state) {
        if (state == SessionState::kJeopardy) Emit("jeopardy " + id_);
        if (state == SessionState::kLost) Emit("lost " + id_);
      });
      while (NextVerb() == "check") Emit("checked " + id_ + (lock ? " held" : " lost"));
    }
    const bool was_held = lock.held();
    lock = {};
    EmitReleased(was_held);
  }

  template <typename Holder>
  bool Work(Holder& holder, const DistributedLock& lock) {
    const std::stop_callback on_jeopardy(lock.jeopardy(), [this] { Emit("jeopardy " + id_); });
    const std::stop_callback on_lost(lock.lost(), [this] { Emit("lost " + id_); });
    while (NextVerb() == "check") Emit("checked " + id_ + (holder.held() ? " held" : " lost"));
    return holder.held();
  }

  void EmitReleased(bool was_held) const {
    Finish("released " + id_ + (was_held ? " ok" : " lost"));
  }

  template <typename Mutex>
  bool Lock(Mutex& mutex, const std::stop_token& stop) const {
    return wait_ == kWaitWithoutLimit ? mutex.lock_or_stop(stop) : mutex.try_lock_for(wait_, stop);
  }

  bool Lock(SharedLockable& mutex, const std::stop_token& stop) const {
    return wait_ == kWaitWithoutLimit ? mutex.lock_shared_or_stop(stop)
                                      : mutex.try_lock_shared_for(wait_, stop);
  }

  std::string NextVerb() {
    std::unique_lock guard(verbs_mutex_);
    has_verb_.wait(guard, [this] { return !verbs_.empty(); });
    std::string verb = std::move(verbs_.front());
    verbs_.pop_front();
    return verb;
  }

  const std::string id_;
  const milliseconds wait_;
  const bool fails_;
  const bool exits_;
  const bool hands_on_;
  std::optional<bool> was_held_;  // at the end of WorkUnder
  std::mutex verbs_mutex_;
  std::condition_variable has_verb_;
  std::deque<std::string> verbs_;
  std::stop_source stop_;
  std::jthread worker_;  // of a hold that was handed on
};

// `fields` are those of the command "open".
SessionOptions ParseSessionOptions(const Fields& fields) {
  if (fields[3] == "0") return {.owner_id = fields[1]};
  return {.owner_id = fields[1],
          .ttl = milliseconds(ParseNumber(fields[3])),
          .grace = FindDuration(fields, "grace"),
          .operation_timeout = milliseconds(ParseNumber(fields[4]))};
}

// A client with its mutexes and requests. Requests for the same lock share one mutex. The mutexes
// live as long as the client, so that closing their sessions cannot hide a leak.
class OpenClient {
 public:
  // `fields` are those of the command "open".
  OpenClient(const Fields& fields, Way way)
      : way_(way), session_options_(ParseSessionOptions(fields)) {
    const ClientOptions options{.endpoints = EndpointsFrom(fields[2]),
                                .tls = {.authority = ParsePath(fields[5]),
                                        .certificate = ParsePath(fields[6]),
                                        .key = ParsePath(fields[7]),
                                        .token_file = ParsePath(fields[8])},
                                .session = session_options_};
    if (way == Way::kAsync) {
      async_client_.emplace(AsyncContext(), options);
    } else {
      client_.emplace(options);
    }
  }

  // Locks, sessions and mutexes may outlive their client, so guards may still be open.
  ~OpenClient() {
    closing_.count_down();
    if (!is_closed_by_acquirer_) client_.reset();
  }
  OpenClient(const OpenClient&) = delete;
  OpenClient& operator=(const OpenClient&) = delete;

  // `fields` are those of the command "acquire". Adds its requests to `by_id`.
  void Start(const Fields& fields, std::map<std::string, Request*>* by_id) {
    const milliseconds wait =
        fields[5] == "-" ? kWaitWithoutLimit : milliseconds(ParseNumber(fields[5]));
    const auto add = [&](const std::string& id) {
      return id.empty() ? nullptr : (*by_id)[id] = &requests_.emplace_back(id, wait, fields);
    };
    Request* const request = add(fields[1]);
    const AcquireOptions options{.wait = wait,
                                 .max_hold = FindDuration(fields, "max-hold"),
                                 .at_least = FindDuration(fields, "at-least"),
                                 .lock_delay = FindDuration(fields, "lock-delay")};
    const LockRequest wanted{.claims = ParseClaims(absl::StrSplit(fields[3], ','), fields[4]),
                             .options = options};
    const std::string form = FindOption(fields, "form");
    is_closed_by_acquirer_ = form == "handed-on";
    if (form == "once") {
      Spawn([=, this] { request->RunJob(*client_, wanted); });
    } else if (form == "election" && way_ == Way::kAsync) {
      Spawn([=, this] { request->RunTerm(*async_client_, fields[3]); });
    } else if (form == "election") {
      Spawn([=, this] { request->RunTerm(*client_, fields[3]); });
    } else if (way_ == Way::kAsync) {
      Spawn([=, this] { request->RunWithAcquire(*async_client_, wanted); });
    } else if (way_ == Way::kAcquire) {
      Spawn([=, this] { request->RunWithAcquire(*client_, wanted); });
    } else if (Request* const next_term = add(FindOption(fields, "next-term"))) {
      Spawn([=, this] { Campaign(fields[3], request, next_term); });
    } else if (form == "guard" ||
               (options.max_hold + options.at_least + options.lock_delay).count() != 0) {
      Spawn([=, this] { request->RunInSession(client_->OpenSession(session_options_), wanted); });
    } else {
      AnyMutex* const mutex = &FindMutex(fields[3], fields[4]);
      Request* const nested = add(FindOption(fields, "nested"));
      Request* const next = add(FindOption(fields, "hand-on"));
      Spawn([=] {
        std::visit([&](auto& typed) { request->RunWithMutex(typed, nested, next); }, *mutex);
      });
    }
  }

  // `fields` are those of the command "load".
  std::unique_ptr<Load> StartLoad(const Fields& fields) {
    auto load = std::make_unique<Load>(
        LoadSpec{.id = fields[1],
                 .operation = fields[3],
                 .count = ParseNumber(fields[4]),
                 .request = {.claims = ParseClaims(absl::StrSplit(fields[5], ','), fields[6]),
                             .options = {.wait = kWaitWithoutLimit,
                                         .max_hold = milliseconds(ParseNumber(fields[7]))}},
                 .session = session_options_,
                 .emit = Emit});
    if (way_ == Way::kAsync) {
      load->Start(*async_client_);
    } else {
      load->Start(*client_);
    }
    return load;
  }

 private:
  // Also joins the threads that have ended, whose stacks would look like a leak in a long run.
  template <typename Function>
  void Spawn(const Function& function) {
    std::erase_if(threads_, [](const std::future<void>& thread) {
      return thread.wait_for(milliseconds(0)) == std::future_status::ready;
    });
    // Without noexcept, the future would hide an exception.
    const auto run = [this, function, closes = is_closed_by_acquirer_]() noexcept {
      function();
      if (!closes) return;
      closing_.wait();
      client_.reset();
    };
    threads_.push_back(std::async(std::launch::async, run));
  }

  void Campaign(const std::string& name, Request* term, Request* next_term) {
    LeaderElection election(*client_, name, {.session = session_options_});
    const auto step = [&](const DistributedLock& lead, const std::stop_token&) {
      const bool has_resigned = term->RunWithHold(lead);
      return !has_resigned && std::exchange(term, next_term) != next_term;
    };
    if (const absl::Status ended = election.Run(milliseconds(0), step); !ended.ok())
      term->Fail(ended);
  }

  AnyMutex& FindMutex(const std::string& name_list, const std::string& mode) {
    std::optional<AnyMutex>& mutex = mutexes_[absl::StrCat(name_list, " ", mode)];
    if (mutex.has_value()) return *mutex;
    const Fields names = absl::StrSplit(name_list, ',');
    if (names.size() == 1 && mode == "exclusive") {
      return mutex.emplace(std::in_place_type<Lockable>, *client_, names[0], session_options_);
    }
    if (names.size() == 1 && mode == "shared") {
      return mutex.emplace(std::in_place_type<SharedLockable>, *client_, names[0],
                           session_options_);
    }
    return mutex.emplace(std::in_place_type<MultiLock>, *client_, ParseClaims(names, mode),
                         session_options_);
  }

  const Way way_;
  const SessionOptions session_options_;
  // With form=handed-on, the thread that has acquired the lock also destroys the client.
  bool is_closed_by_acquirer_ = false;
  std::latch closing_{1};
  std::optional<BlockingClient> client_;
  std::optional<Client> async_client_;
  std::map<std::string, std::optional<AnyMutex>> mutexes_;
  std::deque<Request> requests_;
  std::vector<std::future<void>> threads_;  // Declared last, because they use the other members.
};

[[noreturn]] void Serve(Way way) {
  std::map<std::string, std::unique_ptr<OpenClient>> clients;
  std::map<std::string, std::unique_ptr<Load>> loads;
  std::map<std::string, Request*> requests;  // The runner does not name those of closed clients.
  std::cin.tie(nullptr);                     // Reading must not flush the output of other threads.
  // These holds belong to no thread, and an asynchronous release may not be sent before an exit.
  // An idle Client does nothing in the background, so that io_context::run can return.
  Emit(absl::StrCat("ready future patience term-options ",
                    way == Way::kMutex ? "once term"
                    : way == Way::kAcquire
                        ? "election mutex ownership"
                        : "background early-close election exit mutex once ownership"));
  [[maybe_unused]] const auto work = boost::asio::make_work_guard(AsyncContext());
  for (int i = 0; i < 2 && way == Way::kAsync; ++i)
    std::thread([] { AsyncContext().run(); }).detach();
  for (std::string line; std::getline(std::cin, line);) {
    const Fields fields = absl::StrSplit(line, ' ');
    LOCKD_CHECK(fields.size() >= 2, "unknown command: ", line);
    const std::string& verb = fields[0];
    const std::string& id = fields[1];
    if (verb == "open" && fields.size() >= 9) {
      clients[id] = std::make_unique<OpenClient>(fields, way);
    } else if (verb == "acquire" && fields.size() >= 7) {
      clients.at(fields[2])->Start(fields, &requests);
    } else if (verb == "load" && fields.size() == 8) {
      loads[id] = clients.at(fields[2])->StartLoad(fields);
    } else if (verb == "resume" && fields.size() == 3) {
      loads.at(id)->Resume(ParseNumber(fields[2]));
    } else if (verb == "exit") {
      Exit();
    } else if (verb == "cancel") {
      requests.at(id)->Cancel();
    } else if (verb == "check" || verb == "release") {
      requests.at(id)->Post(verb);
    } else {
      LOCKD_CHECK(verb == "close", "unknown command: ", line);
      std::thread([id, client = std::move(clients.at(id))]() mutable {
        client.reset();
        Emit("closed " + id);
      }).detach();
    }
  }
  std::_Exit(0);  // The destructors would wait for guarded code that is never told to end.
}

}  // namespace
}  // namespace lockd::conformance

int main(int argc, char** argv) {
  using lockd::conformance::Way;
  const std::string way = argc > 1 ? argv[1] : "";
  lockd::conformance::Serve(way == "async"     ? Way::kAsync
                            : way == "acquire" ? Way::kAcquire
                                               : Way::kMutex);
}
