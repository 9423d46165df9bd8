// ServiceSocket: acts as systemd for a process under test, on the socket named by NOTIFY_SOCKET.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SUPPORT_SERVICE_SOCKET_H_
#define LOCKD_TESTS_SUPPORT_SERVICE_SOCKET_H_

#include <gtest/gtest.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <string>

namespace lockd::testing {

class ServiceSocket {
 public:
  // `name` is a path that does not exist yet, or @ followed by an abstract name.
  explicit ServiceSocket(const std::string& name)
      : fd_(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0)) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    EXPECT_LT(name.size(), sizeof(address.sun_path));
    name.copy(address.sun_path, sizeof(address.sun_path) - 1);
    if (name.front() == '@') address.sun_path[0] = '\0';
    const size_t size = offsetof(sockaddr_un, sun_path) + name.size();
    EXPECT_EQ(bind(fd_, reinterpret_cast<sockaddr*>(&address), static_cast<socklen_t>(size)), 0);
  }
  ~ServiceSocket() { close(fd_); }
  ServiceSocket(const ServiceSocket&) = delete;
  ServiceSocket& operator=(const ServiceSocket&) = delete;

  // Waits for the next message. Returns an empty string on timeout.
  [[nodiscard]] std::string Next() const {
    pollfd readable{.fd = fd_, .events = POLLIN, .revents = 0};
    return poll(&readable, 1, kTimeoutMs) == 1 ? Receive() : "";
  }
  // Reads messages until one contains `text`. Returns false on timeout.
  [[nodiscard]] bool Await(const std::string& text) const {
    const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(kTimeoutMs);
    while (std::chrono::steady_clock::now() < end) {
      if (Next().find(text) != std::string::npos) return true;
    }
    return false;
  }
  // Returns a message that has already arrived, or an empty string.
  [[nodiscard]] std::string Receive() const {
    std::array<char, 256> buffer{};
    const ssize_t size = recv(fd_, buffer.data(), buffer.size(), MSG_DONTWAIT);
    return size > 0 ? std::string(buffer.data(), static_cast<size_t>(size)) : "";
  }

 private:
  static constexpr int kTimeoutMs = 60'000;
  const int fd_;
};

}  // namespace lockd::testing

#endif  // LOCKD_TESTS_SUPPORT_SERVICE_SOCKET_H_
