#include "client/net/caller_io.h"

#include <pthread.h>
#include <unistd.h>

#include <boost/asio/execution/blocking.hpp>
#include <boost/asio/execution/context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/require.hpp>
#include <optional>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "protocol/base/blocked_signals.h"
#include "protocol/base/system.h"

namespace lockd::client {
namespace {

constexpr unsigned kCallerEvents = sys::kPollRead | sys::kPollExclusive;
// Enough for the reply to an earlier release, the reply to an acquire, and its outcome.
constexpr int kCallerReadsMax = 3;
constexpr int kCallerReadWaitMs = 100;
// With more threads, the I/O thread is awake anyway, and a second reader only competes with it.
constexpr int kWaitersForReadingMax = 16;

std::atomic<size_t> caller_io_count{0};
// Atomic, because programs call exit() from signal handlers.
thread_local constinit std::atomic<const internal::BackgroundLoop*> loop_in_run{nullptr};
// Called by CallerExecutor when the thread has got the strand.
thread_local constinit const absl::FunctionRef<void()>* on_strand_entered = nullptr;

// The session and OpenSSL need about 10 KiB more than a thread that only waits.
bool HasStackForIo() {
  thread_local const bool has_stack = sys::ThreadStackBytes() >= size_t{64} * 1024;
  return has_stack;
}

// Runs a function in the calling thread. What must not run inline goes to the io_context, as do the
// handlers that reach a strand while it is busy.
class CallerExecutor {
 public:
  explicit CallerExecutor(boost::asio::io_context::executor_type io) : io_(std::move(io)) {}
  bool operator==(const CallerExecutor&) const noexcept = default;

  [[nodiscard]] boost::asio::io_context& query(boost::asio::execution::context_t) const noexcept {
    return io_.context();
  }
  [[nodiscard]] auto require(boost::asio::execution::blocking_t::never_t never) const {
    return boost::asio::require(io_, never);
  }
  template <typename Function>
  void execute(Function function) const {
    (*on_strand_entered)();
    function();
  }

 private:
  boost::asio::io_context::executor_type io_;
};

}  // namespace

std::shared_ptr<CallerIo> CallerIo::Open(const Strand& strand,
                                         internal::BackgroundLoop& background) {
  if (Environment::Get() != nullptr || caller_io_count >= kObjectsMax) return nullptr;
  auto io = std::make_shared<CallerIo>(strand, background);
  if (!sys::ChangePollSet(io->set_, io->event_, 0, sys::kPollRead)) return nullptr;
  return io;
}

CallerIo::CallerIo(const Strand& strand, internal::BackgroundLoop& background)
    : strand_(strand),
      background_(background),
      poller_(std::make_shared<net::SocketPoller>(strand, /*direct_max=*/0)),
      set_(sys::OpenPollSet()),
      event_(sys::OpenEvent()) {
  ++caller_io_count;
}

CallerIo::~CallerIo() {
  --caller_io_count;
  if (set_ >= 0) close(set_);
  if (event_ >= 0) close(event_);
}

bool CallerIo::Run(absl::AnyInvocable<void()> work, size_t own_operations) {
  bool has_run = false;
  if (loop_in_run != nullptr || !HasStackForIo() || background_.is_stopping() ||
      strand_.get_inner_executor().running_in_this_thread()) {
    boost::asio::post(strand_, std::move(work));
  } else {
    std::optional<BlockedSignals> blocked;
    const auto enter = [&] {
      if (operations_ > own_operations) blocked.emplace();
      has_run = true;
    };
    const absl::FunctionRef<void()> on_entered = enter;
    // send() and recv() are cancellation points, and the session must not be left half updated.
    int cancel_state = 0;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    loop_in_run = &background_;
    on_strand_entered = &on_entered;
    const absl::Cleanup restore = [&cancel_state] {
      on_strand_entered = nullptr;
      loop_in_run = nullptr;
      pthread_setcancelstate(cancel_state, &cancel_state);
    };
    // A converted strand is the same strand.
    boost::asio::strand<CallerExecutor>(strand_).execute(std::move(work));
  }
  background_.RunIfStopped();
  return has_run;
}

bool CallerIo::IsRunning(const internal::BackgroundLoop& background) {
  return loop_in_run.load(std::memory_order_relaxed) == &background;
}

void CallerIo::Wait(absl::FunctionRef<bool()> is_over, Parker& parker) {
  const absl::Cleanup leave = [this] { --waiters_; };
  if (++waiters_ <= kWaitersForReadingMax && HasStackForIo()) ReadBriefly(is_over, parker);
  while (!is_over()) parker.Park();
}

void CallerIo::ReadBriefly(absl::FunctionRef<bool()> is_over, Parker& parker) {
  if (is_over() || has_reader_.exchange(true)) return;
  const absl::Cleanup leave = [this] { has_reader_ = false; };
  for (int reads = 0; reads < kCallerReadsMax && !is_over(); ++reads) {
    size_t count = 0;
    parker.ParkIn([&] { count = sys::PollReady(set_, &ready_, kCallerReadWaitMs); }, event_);
    if (count == 0 || !RunForSockets(count, &net::SocketPoller::ServeShared)) break;
  }
  // The I/O thread was not told of input that woke this thread, and some of it may remain.
  RunForSockets(sys::PollReady(set_, &ready_), &net::SocketPoller::Recheck);
}

bool CallerIo::RunForSockets(size_t count, void (net::SocketPoller::*function)(int)) {
  bool has_run_all = true;
  for (size_t i = 0; i < count; ++i) {
    const int socket = ready_[i].descriptor;
    if (socket == event_) {
      sys::ClearEvent(event_);
    } else {
      has_run_all &= Run([poller = poller_, function, socket] { (*poller.*function)(socket); },
                         /*own_operations=*/1);
    }
  }
  return has_run_all;
}

bool CallerIo::Add(int socket) {
  if (!sys::ChangePollSet(set_, socket, 0, kCallerEvents)) return false;
  if (poller_->Share(socket)) return true;
  Remove(socket);
  return false;
}

void CallerIo::Remove(int socket) const {
  sys::ChangePollSet(set_, socket, kCallerEvents, 0);
}

}  // namespace lockd::client
