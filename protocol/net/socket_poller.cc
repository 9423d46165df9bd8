#include "protocol/net/socket_poller.h"

#include <unistd.h>

#include <boost/asio/error.hpp>
#include <boost/asio/post.hpp>
#include <cerrno>

#include "absl/cleanup/cleanup.h"
#include "protocol/base/check.h"
#include "protocol/base/system.h"

namespace lockd::net {
namespace {

unsigned PollBitOf(Readiness readiness) {
  return readiness == Readiness::kReadable ? sys::kPollRead : sys::kPollWrite;
}

}  // namespace

bool SocketPoller::OnOpened() {
  if (++open_ <= direct_max_) return false;
  if (set_.has_value()) return true;
  const int set = sys::OpenPollSet();
  if (set < 0) return false;
  boost::system::error_code error;
  set_.emplace(executor_).assign(set, error);
  if (!error) return true;
  close(set);
  set_.reset();
  return false;
}

void SocketPoller::Wait(int socket, Readiness readiness, Handler handler) {
  Entry& entry = entries_[socket];
  Handler& pending = entry.handlers[static_cast<size_t>(readiness)];
  LOCKD_CHECK(!pending, "two waits of one kind on socket ", socket);
  pending = std::move(handler);
  ++waits_;
  const unsigned wanted = entry.registered | PollBitOf(readiness);
  if (wanted != entry.registered) Register(socket, entry, wanted);
  AwaitSet();
}

void SocketPoller::Remove(int socket) {
  auto removed = entries_.extract(socket);
  if (removed.empty()) return;
  Entry& entry = removed.mapped();
  // Closing is not enough: a child process may still have the socket open.
  if (entry.registered != 0) sys::ChangePollSet(set_->native_handle(), socket, entry.registered, 0);
  FailWaits(entry, boost::asio::error::operation_aborted);
}

void SocketPoller::Register(int socket, Entry& entry, unsigned events) {
  const int set = set_->native_handle();
  if (sys::ChangePollSet(set, socket, std::exchange(entry.registered, events), events)) return;
  const boost::system::error_code error(errno, boost::system::system_category());
  sys::ChangePollSet(set, socket, sys::kPollRead, 0);
  entry.registered = 0;
  FailWaits(entry, error);
}

void SocketPoller::FailWaits(Entry& entry, boost::system::error_code error) {
  for (Handler& pending : entry.handlers) {
    if (!pending) continue;
    --waits_;
    boost::asio::post(executor_, [handler = std::exchange(pending, nullptr), error]() mutable {
      handler(error);
    });
  }
  boost::system::error_code ignored;
  if (waits_ == 0) set_->cancel(ignored);  // lets io_context::run return
}

void SocketPoller::AwaitSet() {
  if (is_awaiting_set_ || waits_ == 0) return;
  is_awaiting_set_ = true;
  // The handlers own their sockets, which own this poller. If the io_context destroys the wait
  // without calling it, this breaks the cycle.
  absl::Cleanup on_shutdown = [self = shared_from_this()] {
    self->waits_ = 0;
    const auto abandoned = std::exchange(self->entries_, {});
  };
  set_->async_wait(boost::asio::posix::stream_descriptor::wait_read,
                   [self = shared_from_this(), on_shutdown = std::move(on_shutdown)](
                       boost::system::error_code /*error*/) mutable {
                     std::move(on_shutdown).Cancel();
                     self->ServeReadySockets();
                   });
}

void SocketPoller::ServeReadySockets() {
  const absl::Cleanup even_if_a_handler_throws = [this] {
    is_awaiting_set_ = false;
    AwaitSet();
  };
  sys::ReadyDescriptors ready;
  const size_t count = sys::PollReady(set_->native_handle(), &ready);
  for (size_t i = 0; i < count; ++i) {
    if ((ready[i].events & sys::kPollWrite) != 0) Serve(ready[i].descriptor, Readiness::kWritable);
    if ((ready[i].events & sys::kPollRead) != 0) Serve(ready[i].descriptor, Readiness::kReadable);
  }
}

// A socket stays registered after its wait, because the handler usually waits again. It leaves the
// set when it is ready and has no wait.
void SocketPoller::Serve(int socket, Readiness readiness) {
  const auto found = entries_.find(socket);
  if (found == entries_.end()) return;  // an earlier handler has closed it
  Entry& entry = found->second;
  if (Handler handler = std::exchange(entry.handlers[static_cast<size_t>(readiness)], nullptr)) {
    --waits_;
    handler({});
    return;
  }
  const unsigned wanted = entry.registered & ~PollBitOf(readiness);
  if (wanted != entry.registered) Register(socket, entry, wanted);
}

}  // namespace lockd::net
