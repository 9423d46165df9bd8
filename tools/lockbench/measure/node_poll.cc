#include "tools/lockbench/measure/node_poll.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace lockd::lockbench {
namespace {

constexpr std::chrono::milliseconds kPollPause{100};
constexpr std::chrono::milliseconds kPollTimeout{500};

}  // namespace

NodePoll::NodePoll(const ClientOptions& options, absl::AnyInvocable<void(const NodeEvent&)> tell)
    : client_(context_, options), tell_(std::move(tell)) {
  for (const std::string& endpoint : client_.endpoints()) Add(endpoint, NodeId(0));
  thread_ = std::thread([this] { context_.run(); });
}

NodePoll::~NodePoll() {
  context_.stop();
  thread_.join();
}

void NodePoll::Add(const std::string& address, NodeId node_id) {
  if (address.empty()) return;
  for (Target& target : targets_) {
    if (target.address == address && target.node_id.is_zero()) target.node_id = node_id;
    if (target.address == address || (!node_id.is_zero() && target.node_id == node_id)) return;
  }
  targets_.push_back({address, node_id, boost::asio::steady_timer(context_)});
  Ask(targets_.back());
}

void NodePoll::Ask(Target& target) {
  client_.GetStatus(
      target.address, {.stale = true, .timeout = kPollTimeout},
      [this, &target](const absl::StatusOr<NodeStatus>& status) { OnAnswer(target, status); });
}

void NodePoll::OnAnswer(Target& target, const absl::StatusOr<NodeStatus>& status) {
  if (status.ok()) {
    // Do not poll a node under a second address, because its replies could then be reordered.
    const auto is_twin = [&](const Target& other) {
      return &other != &target && other.node_id == status->node_id;
    };
    if (target.node_id.is_zero() && std::any_of(targets_.begin(), targets_.end(), is_twin)) return;
    target.node_id = status->node_id;
    for (const MemberRecord& member : status->members) Add(member.client_address, member.node_id);
  }
  for (const NodeEvent& event :
       status.ok() ? changes_.Answered(*status) : changes_.DidNotAnswer(target.node_id)) {
    tell_(event);
  }
  target.pause.expires_after(kPollPause);
  target.pause.async_wait([this, &target](const boost::system::error_code& error) {
    if (!error) Ask(target);
  });
}

}  // namespace lockd::lockbench
