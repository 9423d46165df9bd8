#include "tests/bench/compare/drivers/bare_driver.h"

#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>

#include <array>
#include <utility>

namespace lockd::compare {

absl::Status BareDriver::Connect(uint32_t count) {
  for (uint32_t i = 0; i < count; ++i) {
    absl::StatusOr<Descriptor> socket = Dial(options().ports.front());
    if (!socket.ok()) return socket.status();
    if (options().is_blocking) {
      const timeval timeout{.tv_sec = 1, .tv_usec = 0};
      setsockopt(socket->fd(), SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    } else {
      if (!epoll_.is_open()) epoll_ = Descriptor(epoll_create1(EPOLL_CLOEXEC));
      epoll_event event{EPOLLIN, {.u32 = static_cast<uint32_t>(streams_.size())}};
      if (epoll_ctl(epoll_.fd(), EPOLL_CTL_ADD, socket->fd(), &event) != 0) {
        return SystemError("epoll");
      }
    }
    streams_.push_back({*std::move(socket)});
  }
  return absl::OkStatus();
}

void BareDriver::WakeAt(int64_t ns) {
  if (!timer_.is_open()) {
    timer_ = Descriptor(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC));
    epoll_event event{EPOLLIN | EPOLLET, {.u32 = kTimer}};
    if (epoll_ctl(epoll_.fd(), EPOLL_CTL_ADD, timer_.fd(), &event) != 0) {
      return Fail(SystemError("cannot create a timer").message());
    }
  }
  const itimerspec when{.it_interval = {}, .it_value = ToTimespec(ns)};
  timerfd_settime(timer_.fd(), TFD_TIMER_ABSTIME, &when, nullptr);
}

void BareDriver::Poll() {
  for (Stream& stream : streams_) {
    if (!stream.out.empty()) stream.Flush();  // Read detects a failure
  }
  if (options().is_blocking) return Read(0);
  std::array<epoll_event, 256> events;
  const int count = epoll_wait(epoll_.fd(), events.data(), events.size(), 1);
  for (int i = 0; i < count; ++i) Read(events.data()[i].data.u32);
}

void BareDriver::Read(uint32_t connection) {
  if (connection == kTimer) return;
  Stream& stream = streams_[connection];
  const int flags = options().is_blocking ? 0 : MSG_DONTWAIT;
  if (!stream.Fill(flags)) return Fail("the server closed a connection");
  absl::string_view rest = stream.in;
  while (!rest.empty()) {
    const size_t size = Consume(connection, rest);
    if (size == 0) break;
    rest.remove_prefix(size);
  }
  stream.in.erase(0, stream.in.size() - rest.size());
}

void PutBigEndian(std::string& to, uint64_t value, size_t bytes) {
  while (bytes-- > 0) to.push_back(static_cast<char>(value >> (8 * bytes)));
}

uint32_t GetBigEndian(absl::string_view bytes) {
  uint32_t value = 0;
  for (const char byte : bytes) value = value << 8 | static_cast<uint8_t>(byte);
  return value;
}

}  // namespace lockd::compare
