#include "protocol/net/names.h"

#include <fcntl.h>
#include <netdb.h>
#include <unistd.h>

#include <boost/asio/error.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>
#include <boost/asio/steady_timer.hpp>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <iterator>
#include <system_error>
#include <thread>
#include <utility>

#include "protocol/base/mutex.h"
#include "protocol/base/system.h"

namespace lockd::net {

namespace asio = boost::asio;
using boost::system::error_code;

// The lookup thread signals completion through a pipe. It cannot post a handler to the event loop,
// because the loop may have been destroyed by then.
struct Names::Job {
  Job() = default;
  Job(const Job&) = delete;
  Job& operator=(const Job&) = delete;
  ~Job() {
    if (end_fd >= 0) close(end_fd);
  }

  void Finish(const error_code& the_error, Addresses found) ABSL_LOCKS_EXCLUDED(mutex) {
    const MutexLock lock(&mutex);
    is_done = true;
    error = the_error || !found.empty() ? the_error : error_code(asio::error::host_not_found);
    addresses = std::move(found);
  }

  const std::chrono::steady_clock::time_point started_at = std::chrono::steady_clock::now();
  int end_fd = -1;  // constant; becomes readable when the lookup ends
  Mutex mutex;
  bool is_done ABSL_GUARDED_BY(mutex) = false;
  error_code error ABSL_GUARDED_BY(mutex);
  Addresses addresses ABSL_GUARDED_BY(mutex);
};

namespace {

// Blocks all signals, so that a thread created meanwhile does not receive the application's
// signals.
class SignalsBlocked {
 public:
  SignalsBlocked() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before_);
  }
  ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  SignalsBlocked(const SignalsBlocked&) = delete;
  SignalsBlocked& operator=(const SignalsBlocked&) = delete;

 private:
  sigset_t before_{};
};

// Waits until a lookup ends or the timeout expires.
class Waiting final : public Names::Query {
 public:
  explicit Waiting(const asio::any_io_executor& executor) : end_(executor), timer_(executor) {}

  void Start(int end_fd, std::chrono::nanoseconds timeout, std::function<void()> done) {
    done_ = std::move(done);
    const auto self = std::static_pointer_cast<Waiting>(shared_from_this());
    const auto finish = [self](const error_code& error) {
      if (!error) self->Finish();
    };
    // Duplicate the descriptor, because other queries may wait for the same lookup.
    const int fd = end_fd < 0 ? -1 : fcntl(end_fd, F_DUPFD_CLOEXEC, 0);
    error_code error;
    if (fd >= 0) end_.assign(fd, error);
    if (fd >= 0 && error) close(fd);
    if (end_.is_open()) end_.async_wait(asio::posix::stream_descriptor::wait_read, finish);
    timer_.expires_after(end_.is_open() ? timeout : std::chrono::milliseconds(0));
    timer_.async_wait(finish);
  }

  void Cancel() override {
    done_ = nullptr;
    error_code ignored;
    end_.close(ignored);
    timer_.cancel();
  }

 private:
  void Finish() {
    if (!done_) return;
    const std::function<void()> done = std::move(done_);
    Cancel();
    done();
  }

  asio::posix::stream_descriptor end_;
  asio::steady_timer timer_;
  std::function<void()> done_;  // empty once finished or cancelled
};

}  // namespace

error_code Names::LookUpInSystem(const std::string& host, Addresses* found) {
  addrinfo wanted{};
  wanted.ai_socktype = SOCK_STREAM;
  addrinfo* first = nullptr;
  const int result = getaddrinfo(host.c_str(), nullptr, &wanted, &first);
  if (result == EAI_AGAIN) return asio::error::host_not_found_try_again;
  if (result != 0) return asio::error::host_not_found;
  for (const addrinfo* each = first; each != nullptr; each = each->ai_next) {
    asio::ip::tcp::endpoint endpoint;
    if (each->ai_addrlen > endpoint.capacity()) continue;
    std::memcpy(endpoint.data(), each->ai_addr, each->ai_addrlen);
    found->push_back(endpoint.address());
  }
  freeaddrinfo(first);
  return {};
}

std::shared_ptr<Names::Job> Names::Start(const std::string& host) const {
  auto job = std::make_shared<Job>();
  int ends[2];
  if (!sys::OpenPipe(ends)) {
    job->Finish(error_code(errno, boost::system::system_category()), {});
    return job;
  }
  job->end_fd = ends[0];
  const SignalsBlocked blocked;
  try {
    std::thread([job, host, look_up = look_up_, fd = ends[1]] {
      Addresses found;
      const error_code error = look_up(host, &found);
      job->Finish(error, std::move(found));
      // Closing the pipe might not wake the reader, because a child process that was forked
      // meanwhile may still have the write end open. So write a byte first.
      [[maybe_unused]] const ssize_t written = write(fd, "", 1);
      close(fd);
    }).detach();
  } catch (const std::system_error& error) {
    job->Finish(error_code(error.code().value(), boost::system::system_category()), {});
    close(ends[1]);
  }
  return job;
}

bool Names::MakeRoom() {
  for (auto host = hosts_.begin(); hosts_.size() >= kHostsMax && host != hosts_.end();) {
    Addresses ignored;
    if (const auto job = host->second.running) (void)TakeResult(host->first, job, &ignored);
    host = host->second.running == nullptr ? hosts_.erase(host) : std::next(host);
  }
  return hosts_.size() < kHostsMax;
}

std::shared_ptr<Names::Job> Names::JobFor(const std::string& host) {
  if (!hosts_.contains(host) && !MakeRoom()) {
    auto refused = std::make_shared<Job>();
    refused->Finish(asio::error::host_not_found_try_again, {});
    return refused;
  }
  Host& entry = hosts_[host];
  // A lookup may have finished long ago, after its queries had timed out. TakeResult caches the
  // addresses of such a job and clears it, so that this query starts a fresh lookup.
  Addresses ignored;
  const std::shared_ptr<Job> running = entry.running;
  if (running != nullptr) (void)TakeResult(host, running, &ignored);
  if (entry.running == nullptr) entry.running = Start(host);
  return entry.running;
}

std::shared_ptr<Names::Query> Names::Find(const asio::any_io_executor& executor,
                                          const std::string& host, OnFound on_found) {
  const std::shared_ptr<Job> job = JobFor(host);
  const auto known = hosts_.find(host);
  const bool is_known = known != hosts_.end() && !known->second.known.empty();
  const auto age = std::chrono::steady_clock::now() - job->started_at;
  auto query = std::make_shared<Waiting>(executor);
  query->Start(job->end_fd, is_known ? kTimeoutIfCached - age : timeout_,
               [self = shared_from_this(), host, job, on_found = std::move(on_found)] {
                 Addresses addresses;
                 const error_code error = self->TakeResult(host, job, &addresses);
                 on_found(error, addresses);
               });
  return query;
}

void Names::Prefetch(const std::string& host) {
  error_code not_numeric;
  asio::ip::make_address(host, not_numeric);
  if (not_numeric && !hosts_.contains(host)) (void)JobFor(host);
}

error_code Names::TakeResult(const std::string& host, const std::shared_ptr<Job>& job,
                             Addresses* addresses) {
  const auto entry = hosts_.find(host);
  const MutexLock lock(&job->mutex);
  if (job->is_done && entry != hosts_.end() && entry->second.running == job) {
    entry->second.running = nullptr;
    if (!job->error) entry->second.known = job->addresses;
  }
  if (job->is_done && !job->error) {
    *addresses = job->addresses;
    return {};
  }
  if (entry != hosts_.end() && !entry->second.known.empty()) {
    *addresses = entry->second.known;
    return {};
  }
  return job->is_done ? job->error : error_code(asio::error::host_not_found_try_again);
}

}  // namespace lockd::net
