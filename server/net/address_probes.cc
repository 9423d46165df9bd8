#include "server/net/address_probes.h"

#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "protocol/base/text.h"
#include "protocol/net/dialer.h"

namespace lockd::net {

using boost::asio::ip::tcp;
using boost::system::error_code;

// Probes one member until it is destroyed.
class AddressProbes::Probe : public std::enable_shared_from_this<Probe> {
 public:
  Probe(const AddressProbes* owner, NodeId member, HostPort address)
      : owner_(owner), member_(member), address_(std::move(address)), timer_(*owner->io_) {}
  ~Probe() {
    if (dialer_ != nullptr) dialer_->Cancel();
  }
  Probe(const Probe&) = delete;
  Probe& operator=(const Probe&) = delete;

  [[nodiscard]] const HostPort& address() const { return address_; }

  void Dial() {
    timer_.expires_after(std::chrono::milliseconds(node::kAddressProbeIntervalMs));
    if (Clock::now() > resolved_at_ + kResolveInterval) resolved_.reset();
    dialer_ = std::make_shared<Dialer>(owner_->io_->get_executor(), owner_->names_,
                                       DialOptions{.timeout = owner_->timeout_});
    dialer_->Start(
        resolved_.value_or(address_), {},
        [this](const error_code& error, const tcp::socket& socket) { OnDialed(error, socket); });
  }

 private:
  using Clock = std::chrono::steady_clock;

  static constexpr std::chrono::seconds kResolveInterval{30};

  void OnDialed(const error_code& error, const tcp::socket& socket) {
    error_code closed;  // The other side may have reset the connection already.
    const tcp::endpoint remote = socket.remote_endpoint(closed);
    std::string failure;
    if (error || IsOwnListener(remote, socket)) {
      failure = error ? error.message() : "that address leads back to this node";
      resolved_.reset();
    } else if (!resolved_ && !closed) {
      resolved_ = HostPort{remote.address().to_string(), remote.port()};
      resolved_at_ = Clock::now();
    }
    owner_->on_result_(member_, std::move(failure));
    timer_.async_wait([weak = weak_from_this()](const error_code& /*error*/) {
      if (const std::shared_ptr<Probe> self = weak.lock()) self->Dial();
    });
  }

  [[nodiscard]] bool IsOwnListener(const tcp::endpoint& remote, const tcp::socket& socket) const {
    const tcp::endpoint& own = owner_->own_;
    if (!own.address().is_unspecified()) return remote == own;
    error_code ignored;
    return remote.port() == own.port() &&
           (remote.address().is_loopback() ||
            remote.address() == socket.local_endpoint(ignored).address());
  }

  const AddressProbes* const owner_;
  const NodeId member_;
  const HostPort address_;
  boost::asio::steady_timer timer_;
  std::shared_ptr<Dialer> dialer_;
  std::optional<HostPort> resolved_;  // spares the name server while the address works
  Clock::time_point resolved_at_;
};

AddressProbes::AddressProbes(boost::asio::io_context* io, tcp::endpoint own,
                             std::chrono::milliseconds timeout, OnResult on_result)
    : io_(io), own_(std::move(own)), timeout_(timeout), on_result_(std::move(on_result)) {}

AddressProbes::~AddressProbes() = default;

void AddressProbes::SetTargets(const std::vector<node::ProbeTarget>& targets) {
  std::map<NodeId, std::shared_ptr<Probe>> previous = std::exchange(probes_, {});
  for (const node::ProbeTarget& target : targets) {
    const absl::StatusOr<HostPort> address = ParseHostPort(target.client_address);
    if (!address.ok()) continue;
    std::shared_ptr<Probe> probe = previous[target.node_id];
    if (probe == nullptr || probe->address() != *address) {
      probe = std::make_shared<Probe>(this, target.node_id, *address);
      probe->Dial();
    }
    probes_.emplace(target.node_id, std::move(probe));
  }
}

}  // namespace lockd::net
