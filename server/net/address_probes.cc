#include "server/net/address_probes.h"

#include <algorithm>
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
  Probe(const AddressProbes* owner, NodeId member, HostPort client, HostPort peer)
      : owner_(owner),
        member_(member),
        client_(std::move(client)),
        peer_(std::move(peer)),
        timer_(*owner->io_) {}
  ~Probe() {
    if (dialer_ != nullptr) dialer_->Cancel();
  }
  Probe(const Probe&) = delete;
  Probe& operator=(const Probe&) = delete;

  [[nodiscard]] bool HasAddresses(const HostPort& client, const HostPort& peer) const {
    return client == client_ && peer == peer_;
  }
  void set_is_leader(bool is_leader) { is_leader_ = is_leader; }

  void DialClientAddress() {
    round_began_ = Clock::now();
    if (round_began_ > resolved_at_ + kResolveInterval) resolved_.reset();
    const Ms timeout = works_ ? kTimeoutMin + 2 * round_trip_ : kTimeoutMax;
    Dial(resolved_.value_or(client_), timeout, &Probe::OnClientAddressDialed);
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Ms = std::chrono::milliseconds;

  static constexpr Ms kLeaderInterval{500};
  static constexpr Ms kInterval{2'000};
  static constexpr Ms kResolveInterval{30'000};
  static constexpr Ms kTimeoutMin{200};
  static constexpr Ms kTimeoutMax{1'500};
  static constexpr int kFailuresMax = 3;

  void Dial(const HostPort& address, Ms timeout,
            void (Probe::*on_done)(const error_code&, const tcp::socket&)) {
    dialer_ = std::make_shared<Dialer>(owner_->io_->get_executor(), owner_->names_,
                                       DialOptions{.timeout = timeout});
    dialer_->Start(
        address, {},
        [this, on_done, began = Clock::now()](const error_code& error, const tcp::socket& socket) {
          if (!error) round_trip_ = std::chrono::ceil<Ms>(Clock::now() - began);
          (this->*on_done)(error, socket);
        });
  }

  void OnClientAddressDialed(const error_code& error, const tcp::socket& socket) {
    error_code closed;  // The other side may have reset the connection already.
    const tcp::endpoint remote = socket.remote_endpoint(closed);
    if (error || IsOwnListener(remote, socket)) {
      error_ = error ? error.message() : "that address leads back to this node";
      resolved_.reset();
      Dial(peer_, kTimeoutMax, &Probe::OnControlDialed);
      return;
    }
    if (!resolved_ && !closed) {
      resolved_ = HostPort{remote.address().to_string(), remote.port()};
      resolved_at_ = round_began_;
    }
    failures_ = 0;
    works_ = true;
    owner_->on_result_(member_, "");
    RepeatAfter(is_leader_ ? kLeaderInterval : kInterval);
  }

  void OnControlDialed(const error_code& error, const tcp::socket& /*socket*/) {
    failures_ = error ? 0 : std::min(failures_ + 1, kFailuresMax);
    if (failures_ == kFailuresMax) {
      works_ = false;
      owner_->on_result_(member_, error_);
    }
    RepeatAfter(error || failures_ == kFailuresMax ? kInterval : kTimeoutMin);
  }

  [[nodiscard]] bool IsOwnListener(const tcp::endpoint& remote, const tcp::socket& socket) const {
    const tcp::endpoint& own = owner_->own_;
    if (!own.address().is_unspecified()) return remote == own;
    error_code ignored;
    return remote.port() == own.port() &&
           (remote.address().is_loopback() ||
            remote.address() == socket.local_endpoint(ignored).address());
  }

  void RepeatAfter(Ms interval) {
    timer_.expires_at(round_began_ + interval);
    timer_.async_wait([weak = weak_from_this()](const error_code& /*error*/) {
      if (const std::shared_ptr<Probe> self = weak.lock()) self->DialClientAddress();
    });
  }

  const AddressProbes* const owner_;
  const NodeId member_;
  const HostPort client_;
  const HostPort peer_;
  boost::asio::steady_timer timer_;
  std::shared_ptr<Dialer> dialer_;
  std::optional<HostPort> resolved_;  // spares the name server while the address works
  Clock::time_point resolved_at_;
  Clock::time_point round_began_;
  Ms round_trip_{0};
  bool is_leader_ = false;
  bool works_ = false;  // the last result
  int failures_ = 0;    // in a row, each with a successful control
  std::string error_;
};

AddressProbes::AddressProbes(boost::asio::io_context* io, tcp::endpoint own, OnResult on_result)
    : io_(io), own_(std::move(own)), on_result_(std::move(on_result)) {}

AddressProbes::~AddressProbes() = default;

void AddressProbes::SetTargets(const std::vector<node::ProbeTarget>& targets) {
  std::map<NodeId, std::shared_ptr<Probe>> previous = std::exchange(probes_, {});
  for (const node::ProbeTarget& target : targets) {
    const absl::StatusOr<HostPort> client = ParseHostPort(target.client_address);
    const absl::StatusOr<HostPort> peer = ParseHostPort(target.peer_address);
    if (!client.ok() || !peer.ok()) continue;
    std::shared_ptr<Probe> probe = previous[target.node_id];
    if (probe == nullptr || !probe->HasAddresses(*client, *peer)) {
      probe = std::make_shared<Probe>(this, target.node_id, *client, *peer);
      probe->DialClientAddress();
    }
    probe->set_is_leader(target.is_leader);
    probes_.emplace(target.node_id, std::move(probe));
  }
}

}  // namespace lockd::net
