#include "tests/sim/sim_balancer.h"

#include <utility>

namespace lockd::sim {

SimBalancer::SimBalancer(SimNetwork* network, HostId host, size_t nodes)
    : network_(network), host_(host), nodes_(nodes) {
  network_->AddHost(host_, this);
  network_->SetUp(host_, true);
}

void SimBalancer::OnAccepted(LinkId link, bool /*is_peer_port*/) {
  const LinkId upstream = network_->Dial(host_, HostId(1 + accepted_++ % nodes_), false);
  other_[link] = upstream;
  other_[upstream] = link;
  unsent_[upstream] = "";
}

void SimBalancer::OnDialed(LinkId link) {
  network_->Send(link, host_, std::move(unsent_.at(link)));
  unsent_.erase(link);
}

void SimBalancer::OnBytes(LinkId link, std::string bytes) {
  const LinkId to = other_.at(link);
  if (const auto dialling = unsent_.find(to); dialling != unsent_.end()) {
    dialling->second += bytes;
  } else {
    network_->Send(to, host_, std::move(bytes));
  }
}

void SimBalancer::OnLinkClosed(LinkId link) {
  if (!other_.contains(link)) return;  // The client gave up before its dial was accepted.
  const LinkId other = other_.at(link);
  network_->Close(other, host_);
  for (const LinkId each : {link, other}) {
    other_.erase(each);
    unsent_.erase(each);
  }
}

}  // namespace lockd::sim
