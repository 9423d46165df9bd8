#include "server/net/listener.h"

#include <boost/asio/ip/v6_only.hpp>
#include <boost/asio/signal_set.hpp>
#include <chrono>
#include <csignal>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/shortage.h"
#include "protocol/base/system.h"
#include "protocol/net/names.h"
#include "server/net/connection_errors.h"

namespace lockd::net {

namespace asio = boost::asio;
using boost::system::error_code;
using tcp = asio::ip::tcp;

namespace {

// Each start begins the look-up again. So this is long enough for the system to give up two name
// servers and ask the third.
constexpr std::chrono::seconds kListenNamePatience{30};

absl::Status NameFailure(const HostPort& address, const error_code& error) {
  const std::string what = absl::StrCat("cannot resolve ", address.ToString(), ": ");
  if (error == asio::error::host_not_found) {
    return absl::FailedPreconditionError(what + "there is no such host");
  }
  if (error != asio::error::host_not_found_try_again) {
    return absl::UnavailableError(what + error.message());
  }
  return absl::UnavailableError(
      what + "no name server responds (restart lockd when DNS works, or listen on an IP address)");
}

absl::StatusOr<tcp::endpoint> ResolveToListen(const HostPort& address) {
  return Resolve(address, std::make_shared<Names>(Names::LookUpInSystem, kListenNamePatience));
}

// The IPv6 wildcard covers IPv4 too.
bool Covers(const asio::ip::address& wide, const asio::ip::address& narrow) {
  return wide == narrow || (wide.is_unspecified() && (wide.is_v6() || narrow.is_v4()));
}

}  // namespace

absl::StatusOr<tcp::endpoint> Resolve(const HostPort& address,
                                      const std::shared_ptr<Names>& names) {
  error_code not_numeric;
  const asio::ip::address numeric = asio::ip::make_address(address.host, not_numeric);
  if (!not_numeric) return tcp::endpoint(numeric, address.port);

  // The node's loop must not run yet.
  asio::io_context io(1);
  asio::signal_set stops(io, SIGINT, SIGTERM);
  absl::StatusOr<tcp::endpoint> result;
  const std::shared_ptr<Names::Query> query = names->Find(
      io.get_executor(), address.host, [&](const error_code& error, const Names::Addresses& found) {
        stops.cancel();
        if (error) {
          result = NameFailure(address, error);
        } else {
          result = tcp::endpoint(found.front(), address.port);
        }
      });
  stops.async_wait([&](const error_code& error, int signal) {
    if (error) return;
    query->Cancel();
    result = absl::CancelledError(
        absl::StrCat("stopped on signal ", signal, " while looking up ", address.host));
  });
  io.run();
  return result;
}

absl::StatusOr<bool> Listener::Overlap(const HostPort& a, const HostPort& b) {
  if (a.port != b.port || a.port == 0) return false;
  const absl::StatusOr<tcp::endpoint> first = ResolveToListen(a);
  if (!first.ok()) return first.status();
  const absl::StatusOr<tcp::endpoint> second = ResolveToListen(b);
  if (!second.ok()) return second.status();
  return Covers(first->address(), second->address()) || Covers(second->address(), first->address());
}

absl::StatusOr<bool> Listener::IsLoopback(const HostPort& address) {
  const absl::StatusOr<tcp::endpoint> endpoint = ResolveToListen(address);
  if (!endpoint.ok()) return endpoint.status();
  return endpoint->address().is_loopback();
}

Listener::Listener(asio::io_context* io) : acceptor_(*io), rest_timer_(*io) {}

absl::Status Listener::Open(const HostPort& address, Mode mode) {
  absl::StatusOr<tcp::endpoint> endpoint = ResolveToListen(address);
  if (!endpoint.ok()) return endpoint.status();
  host_ = address.host;
  error_code error;
  acceptor_.open(endpoint->protocol(), error);
  // [::] means all addresses on every machine, even with net.ipv6.bindv6only, or without IPv6.
  if (endpoint->address() == asio::ip::address(asio::ip::address_v6::any())) {
    if (error == asio::error::address_family_not_supported) {
      endpoint->address(asio::ip::address_v4::any());
      acceptor_.open(endpoint->protocol(), error);
    } else if (!error) {
      acceptor_.set_option(asio::ip::v6_only(false), error);
    }
  }
  if (!error) acceptor_.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error) acceptor_.bind(*endpoint, error);
  if (!error && mode == Mode::kListen) {
    acceptor_.listen(asio::socket_base::max_listen_connections, error);
  }
  if (!error) return absl::OkStatus();
  if (error == asio::error::address_in_use) {
    if (mode == Mode::kProbeAddress) return absl::OkStatus();
    return absl::UnavailableError(
        absl::StrCat("port in use: ", address.ToString(),
                     " (another process listens there; stop it or choose another port)"));
  }
  const std::string what = absl::StrCat("cannot listen on ", address.ToString(), ": ");
  // If the interface of a link-local address does not exist yet, bind() reports EINVAL or ENODEV.
  const asio::ip::address ip = endpoint->address();
  const bool lacks_interface =
      ip.is_v6() && ip.to_v6().is_link_local() &&
      (error == asio::error::invalid_argument || error == asio::error::no_such_device);
  if (error == boost::system::errc::address_not_available || lacks_interface) {
    return absl::FailedPreconditionError(what + "no network interface has this address");
  }
  if (IsShortage(error.value())) return absl::FailedPreconditionError(what + error.message());
  return absl::InvalidArgumentError(what + error.message());
}

void Listener::AwaitFirstBytes() {
  sys::DeferAccept(acceptor_.native_handle(), /*silence_s=*/3);
}

void Listener::Start(OnAccepted on_accepted) {
  on_accepted_ = std::move(on_accepted);
  Accept();
}

void Listener::Close() {
  error_code ignored;
  acceptor_.close(ignored);
  rest_timer_.cancel();
}

tcp::endpoint Listener::endpoint() const {
  error_code ignored;
  return acceptor_.local_endpoint(ignored);
}

uint16_t Listener::port() const {
  return endpoint().port();
}

std::string Listener::ToString() const {
  error_code error;
  const std::string bound = acceptor_.local_endpoint(error).address().to_string();
  const std::string asked = HostPort{host_, port()}.ToString();
  return bound == host_ ? asked : absl::StrCat(asked, " (", bound, ")");
}

std::string Listener::RecentFailure() const {
  const bool is_recent =
      failure_ && std::chrono::steady_clock::now() - failed_at_ < std::chrono::minutes(1);
  return is_recent ? absl::StrCat(ToString(), ": ", failure_.message()) : "";
}

void Listener::Accept() {
  acceptor_.async_accept([this](error_code error, tcp::socket socket) {
    if (error == asio::error::operation_aborted || !acceptor_.is_open()) return;
    if (!error) {
      (void)TryForConnection([&] { on_accepted_(std::move(socket)); });
      Accept();
      return;
    }
    if (IsShortage(error.value())) {
      failure_ = error;
      failed_at_ = std::chrono::steady_clock::now();
    }
    // Out of descriptors or memory, or the connection was gone before it was accepted: rest, then
    // go on. Connections wait in the kernel's queue meanwhile.
    rest_timer_.expires_after(std::chrono::milliseconds(kRestMs));
    rest_timer_.async_wait([this](error_code rest_error) {
      if (!rest_error && acceptor_.is_open()) Accept();
    });
  });
}

std::string RemoteAddressOf(const boost::asio::ip::tcp::socket& socket) {
  boost::system::error_code ignored;
  const boost::asio::ip::tcp::endpoint remote = socket.remote_endpoint(ignored);
  asio::ip::address ip = remote.address();
  if (ip.is_v6() && ip.to_v6().is_v4_mapped()) {
    ip = asio::ip::make_address_v4(asio::ip::v4_mapped, ip.to_v6());
  }
  return HostPort{ip.to_string(), remote.port()}.ToString();
}

}  // namespace lockd::net
