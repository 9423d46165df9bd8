#include "tests/bench/compare/delays/slow_network.h"

#include <sys/socket.h>

#include <algorithm>
#include <utility>

#include "absl/status/statusor.h"

namespace lockd::compare {
namespace {

// The relay stops reading from a socket while it holds this much for the other end.
constexpr size_t kRelayedBytesMax = 16 << 20;

}  // namespace

absl::Status SlowNetwork::AddRoute(uint16_t from, uint16_t to) {
  absl::StatusOr<Descriptor> listener = Listen(from);
  if (!listener.ok()) return listener.status();
  routes_.push_back({*std::move(listener), to});
  return absl::OkStatus();
}

absl::Status SlowNetwork::Serve() {
  return thread_.Start([this] { Run(); });
}

void SlowNetwork::Run() {
  std::vector<pollfd> watched;
  while (thread_.Wait(watched, Watch(watched))) {
    const pollfd* event = watched.data() + routes_.size();
    for (Link& link : links_) {
      for (size_t i = 0; i < 2; ++i) Forward(link[i], link[1 - i], (event++)->revents != 0);
    }
    std::erase_if(links_, [](const Link& link) {
      const auto is_drained = [](const End& from, const End& to) {
        return from.has_ended && from.received.empty() && (to.has_ended || to.stream.out.empty());
      };
      return is_drained(link[0], link[1]) || is_drained(link[1], link[0]);
    });
    for (size_t i = 0; i < routes_.size(); ++i) {
      if (watched[i].revents != 0) AcceptFrom(routes_[i]);
    }
  }
}

int64_t SlowNetwork::Watch(std::vector<pollfd>& watched) const {
  int64_t due_ns = DelayThread::kNever;
  watched.clear();
  for (const Route& route : routes_) watched.push_back({route.listener.fd(), POLLIN, 0});
  for (const Link& link : links_) {
    for (size_t i = 0; i < 2; ++i) {
      const End& end = link[i];
      const bool has_room = end.received_bytes + link[1 - i].stream.out.size() < kRelayedBytesMax;
      const int events = (has_room ? POLLIN : 0) | (end.stream.out.empty() ? 0 : POLLOUT);
      watched.push_back(
          {end.has_ended ? -1 : end.stream.socket.fd(), static_cast<int16_t>(events), 0});
      if (end.received.empty()) continue;
      due_ns = std::min(due_ns, end.received.front().arrived_ns + one_way_ns_);
    }
  }
  return due_ns;
}

// If the destination is not listening yet, the caller sees its connection close and dials again.
void SlowNetwork::AcceptFrom(const Route& route) {
  absl::StatusOr<Descriptor> accepted = Accept(route.listener);
  if (!accepted.ok()) return;
  absl::StatusOr<Descriptor> dialed = Dial(route.to);
  if (!dialed.ok()) return;
  Link& link = links_.emplace_back();
  link[0].stream.socket = *std::move(accepted);
  link[1].stream.socket = *std::move(dialed);
}

void SlowNetwork::Forward(End& from, End& to, bool is_readable) {
  if (is_readable && !from.stream.Fill(MSG_DONTWAIT)) from.has_ended = true;
  const int64_t now_ns = NowNs();
  if (!from.stream.in.empty()) {
    from.received_bytes += from.stream.in.size();
    from.received.push_back({now_ns, std::exchange(from.stream.in, {})});
  }
  while (!from.received.empty() && from.received.front().arrived_ns + one_way_ns_ <= now_ns) {
    const Chunk& chunk = from.received.front();
    thread_.Count(now_ns - chunk.arrived_ns);
    to.stream.out += chunk.bytes;
    from.received_bytes -= chunk.bytes.size();
    from.received.pop_front();
  }
  if (!to.stream.Flush()) to.stream.out.clear();  // reading from `to` detects its end
}

}  // namespace lockd::compare
