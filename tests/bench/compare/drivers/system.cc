#include "tests/bench/compare/drivers/system.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>

#include "absl/strings/str_cat.h"

namespace lockd::compare {
namespace {

std::atomic<int> stop_signal = 0;

sockaddr_in Loopback(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

void TurnOn(const Descriptor& socket, int level, int option) {
  const int on = 1;
  setsockopt(socket.fd(), level, option, &on, sizeof on);
}

}  // namespace

int64_t NowNs() {
  return std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

void CatchStopSignals() {
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) {
    const auto before = std::signal(signal, [](int caught) { stop_signal = caught; });
    if (signal == SIGHUP && before == SIG_IGN) std::signal(signal, SIG_IGN);  // under nohup
  }
}

int StopSignal() {
  return stop_signal;
}

absl::Status SystemError(absl::string_view what) {
  return absl::UnavailableError(absl::StrCat(what, ": ", std::strerror(errno)));
}

Descriptor::~Descriptor() {
  if (is_open()) close(fd_);
}

bool Stream::Flush() {
  while (!out.empty()) {
    const ssize_t sent = send(socket.fd(), out.data(), out.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent < 0) return errno == EAGAIN;
    out.erase(0, static_cast<size_t>(sent));
  }
  return true;
}

bool Stream::Fill(int flags) {
  char buffer[256 * 1'024];
  const ssize_t received = recv(socket.fd(), buffer, sizeof buffer, flags);
  if (received > 0) in.append(buffer, static_cast<size_t>(received));
  return received > 0 || (received < 0 && (errno == EAGAIN || errno == EINTR));
}

std::string LoopbackAddress(uint16_t port) {
  return absl::StrCat("127.0.0.1:", port);
}

absl::StatusOr<Descriptor> Listen(uint16_t port) {
  Descriptor listener(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const sockaddr_in address = Loopback(port);
  if (bind(listener.fd(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      listen(listener.fd(), SOMAXCONN) != 0) {
    return SystemError("cannot listen");
  }
  return listener;
}

absl::StatusOr<Descriptor> Accept(const Descriptor& listener) {
  Descriptor accepted(accept4(listener.fd(), nullptr, nullptr, SOCK_CLOEXEC));
  if (!accepted.is_open()) return SystemError("cannot accept");
  TurnOn(accepted, IPPROTO_TCP, TCP_NODELAY);
  return accepted;
}

absl::StatusOr<Descriptor> Dial(uint16_t port) {
  Descriptor dialed(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const sockaddr_in address = Loopback(port);
  if (connect(dialed.fd(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0) {
    return SystemError("cannot connect");
  }
  TurnOn(dialed, IPPROTO_TCP, TCP_NODELAY);
  return dialed;
}

absl::StatusOr<std::vector<uint16_t>> FreePorts(size_t count) {
  std::vector<Descriptor> taken;  // kept open so that no port repeats
  std::vector<uint16_t> ports;
  while (ports.size() < count) {
    absl::StatusOr<Descriptor> listener = Listen(0);
    if (!listener.ok()) return listener.status();
    sockaddr_in address{};
    socklen_t size = sizeof address;
    getsockname(listener->fd(), reinterpret_cast<sockaddr*>(&address), &size);
    ports.push_back(ntohs(address.sin_port));
    taken.push_back(*std::move(listener));
  }
  return ports;
}

std::string Ask(uint16_t port, absl::string_view request) {
  absl::StatusOr<Descriptor> socket = Dial(port);
  if (!socket.ok()) return "";
  Stream stream{.socket = *std::move(socket), .out = std::string(request)};
  pollfd readable{stream.socket.fd(), POLLIN, 0};
  bool is_open = stream.Flush();
  while (is_open && poll(&readable, 1, 1'000) > 0) is_open = stream.Fill(MSG_DONTWAIT);
  return stream.in;
}

}  // namespace lockd::compare
