// The adapter of the C++ client's pool. README.md describes its lines.
#include <cstdint>
#include <iostream>
#include <optional>
#include <sstream>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"
#include "client/session/link/connection_pool.h"
#include "client/session/link/session_timeouts.h"
#include "protocol/base/check.h"
#include "protocol/client_messages.h"
#include "protocol/frame.h"

namespace lockd::client {
namespace {

constexpr int64_t kNanosPerMicro = 1'000;

template <typename T>
T Read(std::istream& words) {
  T value{};
  words >> value;
  return value;
}

// Calls the pool as Link does.
class PoolAdapter {
 public:
  PoolAdapter(SessionConfig config, uint64_t seed)
      : config_(std::move(config)), pool_(config_, seed, actions_, errors_) {
    const SessionTimeouts timeouts(config_);
    pool_.set_patience(timeouts.spare_patience_ns, timeouts.member_patience_ns);
  }

  void Handle(LocalTime now, const std::string& command, std::istream& words) {
    if (command == "step") return Step(now);
    if (command == "search") return Search(now, words);
    if (command == "silent")
      return pool_.Search(now, {.hint = relayed_to_, .is_silent = has_served_});
    if (command == "settle") return pool_.Settle(now);
    if (command == "served") return OnServed(now, words);
    if (command == "budget") return pool_.set_budget(Read<size_t>(words));
    if (command == "credentials") return pool_.OnNewCredentials(now);
    if (command == "replace-used") return pool_.ReplaceUsed(now, used_.address);
    if (command == "take-back") {
      Search(now, words);
      return pool_.TakeBack(now, std::move(used_), has_served_);
    }
    if (command == "wanted") {
      std::cout << "wanted " << pool_.spares_wanted() << '\n' << std::flush;
      return;
    }
    if (command == "errors") {
      pool_.NoteSilence();
      std::cout << "errors " << errors_.ToString() << '\n' << std::flush;
      return;
    }
    HandleLink(now, command, LinkId{Read<uint64_t>(words)}, words);
  }

 private:
  void HandleLink(LocalTime now, const std::string& command, LinkId link, std::istream& words) {
    if (command == "replace") return pool_.Replace(link);
    if (command == "handshake") return pool_.OnHandshake(now, link, Read<bool>(words));
    if (command == "closed") return pool_.OnClosed(now, link, "closed", Permanence::kTransient);
    if (command == "connected") {
      std::ignore = pool_.OnConnected(now, link, {});
      return;
    }
    LOCKD_CHECK(command == "frame", "unknown command ", command);
    std::optional<ConnectionPool::Found> found =
        pool_.OnBytes(now, link, absl::HexStringToBytes(Read<std::string>(words)));
    if (!found) return;
    used_ = *std::move(found);
    relayed_to_ = used_.hello.leader_address;
    has_served_ = false;
    std::cout << "use " << link.value() << '\n';
  }

  void Step(LocalTime now) {
    pool_.OnTime(now);
    const LinkActions actions = std::exchange(actions_, {});
    for (const LinkId link : actions.close) std::cout << "close " << link.value() << '\n';
    for (const Dial& dial : actions.dial)
      std::cout << "dial " << dial.link.value() << ' ' << dial.address << '\n';
    for (const Poll& poll : actions.poll) std::cout << "poll " << poll.link.value() << '\n';
    const LocalTime due = pool_.NextWakeup();
    const int64_t due_us = (due - LocalTime() - 1) / kNanosPerMicro + 1;
    std::cout << "due " << (due == kNeverLocal ? "never" : std::to_string(due_us)) << '\n'
              << std::flush;
  }

  void Search(LocalTime now, std::istream& words) {
    if (!std::exchange(has_started_, true)) return pool_.Start(now);
    uint64_t node = 0;
    std::string hint = relayed_to_;
    words >> node >> hint;
    pool_.Search(now, {.hint = hint == "-" || hint == used_.address ? "" : hint});
  }

  void OnServed(LocalTime now, std::istream& words) {
    has_served_ = true;
    pool_.set_round_trip_ns(Read<int64_t>(words) * kNanosPerMicro);
    pool_.OnServed();
    errors_.Clear();
    pb::StatusReply status;
    const std::string frame = absl::HexStringToBytes(Read<std::string>(words));
    LOCKD_CHECK(status.ParseFromString(frame.substr(kFrameHeaderBytes)), "not a status");
    std::vector<ConnectionPool::Member> members;
    relayed_to_.clear();
    for (const pb::MemberRecord& member : status.members()) {
      members.push_back({NodeId{member.node_id()}, member.client_address()});
      if (member.node_id() == status.leader_id() && member.node_id() != status.node_id())
        relayed_to_ = member.client_address();
    }
    pool_.OnMembers(now, members, {NodeId{status.leader_id()}, relayed_to_});
  }

  const SessionConfig config_;
  LinkActions actions_;
  EndpointErrors errors_;
  ConnectionPool pool_;
  ConnectionPool::Found used_;
  std::string relayed_to_;
  bool has_started_ = false;
  bool has_served_ = false;
};

void Serve() {
  std::optional<PoolAdapter> adapter;
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words(line);
    const LocalTime now{Read<int64_t>(words) * kNanosPerMicro};
    const auto command = Read<std::string>(words);
    if (command == "new") {
      SessionConfig config;
      config.endpoints = absl::StrSplit(Read<std::string>(words), ',');
      config.first_endpoint = config.endpoints.front();
      config.ttl_ms = Read<int64_t>(words);
      config.grace_ms = Read<int64_t>(words);
      adapter.emplace(std::move(config), Read<uint64_t>(words));
    } else {
      LOCKD_CHECK(adapter.has_value(), "the first command must be new");
      adapter->Handle(now, command, words);
    }
  }
}

}  // namespace
}  // namespace lockd::client

int main() {
  lockd::client::Serve();
}
