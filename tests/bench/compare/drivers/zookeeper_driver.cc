// Drives ZooKeeper, with one session per connection. A try creates an ephemeral node, which is
// ZooKeeper's cheapest lock. Waiters follow its lock recipe:
//
//   create a sequential node -> list all -> the first one has the lock
//                                  ^     -> any other watches the node before its own
//                                  '--------------------' when that is gone
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/bench/compare/drivers/bare_driver.h"

namespace lockd::compare {
namespace {

void PutInt(std::string& to, int32_t value) {
  PutBigEndian(to, static_cast<uint32_t>(value), 4);
}

void PutText(std::string& to, absl::string_view text) {
  PutBigEndian(to, text.size(), 4);
  absl::StrAppend(&to, text);
}

absl::string_view Take(absl::string_view& from, size_t bytes) {
  const absl::string_view taken = from.substr(0, bytes);
  from.remove_prefix(taken.size());
  return taken;
}

int32_t TakeInt(absl::string_view& from) {
  return static_cast<int32_t>(GetBigEndian(Take(from, 4)));
}

absl::string_view TakeText(absl::string_view& from) {
  return Take(from, GetBigEndian(Take(from, 4)));
}

class ZooKeeperDriver final : public BareDriver {
 public:
  using BareDriver::BareDriver;

  absl::Status Open() override {
    absl::Status status = Connect(options().connections);
    if (!status.ok()) return status;
    for (uint32_t i = 0; i < options().connections; ++i) {
      request_.append(12, '\0');  // version, last transaction seen
      PutInt(request_, 40'000);   // the longest session timeout that a server allows by default
      request_.append(8, '\0');   // no session yet
      PutText(request_, std::string(16, '\0'));  // no session password
      Send(i, Awaits::kSession);
    }
    status = AwaitCalls(options().connections);
    if (!status.ok()) return status;
    Create(0, kQueuePath, 0, Awaits::kQueue);
    return AwaitCalls(1);
  }

  void Try(uint32_t client, const std::string& key) override {
    nodes_[client] = "/" + key;
    Create(client, nodes_[client], kEphemeral, Awaits::kSuccess);
  }

  // All clients wait for the same lock.
  void Wait(uint32_t client, const std::string& /*key*/) override {
    Create(client, absl::StrCat(kQueuePath, "/n"), kEphemeral | kSequential, Awaits::kOwnNode);
  }

  void Release(uint32_t client, const std::string& /*key*/) override {
    Begin(kDelete, nodes_[client]);
    PutInt(request_, -1);  // any version
    Send(client, Awaits::kSuccess);
  }

 private:
  static constexpr char kQueuePath[] = "/queue";
  enum Operation : int32_t { kCreate = 1, kDelete = 2, kGetData = 4, kGetChildren = 8 };
  static constexpr int32_t kEphemeral = 1;
  static constexpr int32_t kSequential = 2;
  static constexpr int32_t kNoNode = -101;
  static constexpr int32_t kNodeExists = -110;
  static constexpr int32_t kNotificationId = -1;

  enum class Awaits : uint8_t { kSession, kQueue, kSuccess, kOwnNode, kList, kWatch };
  struct Call {
    uint32_t client;
    Awaits awaits;
  };

  void Begin(Operation operation, absl::string_view path) {
    PutInt(request_, ++last_id_);
    PutInt(request_, operation);
    PutText(request_, path);
  }

  void Send(uint32_t client, Awaits awaits) {
    PutText(Output(ConnectionOf(client)), request_);
    request_.clear();
    unanswered_[ConnectionOf(client)].push_back({client, awaits});
  }

  void Create(uint32_t client, absl::string_view path, int32_t flags, Awaits awaits) {
    Begin(kCreate, path);
    PutText(request_, "");
    PutInt(request_, 1);   // one access rule:
    PutInt(request_, 31);  // all permissions
    PutText(request_, "world");
    PutText(request_, "anyone");
    PutInt(request_, flags);
    Send(client, awaits);
  }

  void List(uint32_t client) {
    Begin(kGetChildren, kQueuePath);
    request_.push_back(0);  // no watch
    Send(client, Awaits::kList);
  }

  void OnList(uint32_t client, absl::string_view list) {
    const absl::string_view own = absl::string_view(nodes_[client]).substr(sizeof kQueuePath);
    absl::string_view before;
    for (int32_t left = TakeInt(list); left > 0; --left) {
      const absl::string_view other = TakeText(list);
      if (other < own && other > before) before = other;
    }
    if (before.empty()) return Done(client);
    Begin(kGetData, absl::StrCat(kQueuePath, "/", before));
    request_.push_back(1);  // watch it
    Send(client, Awaits::kWatch);
  }

  size_t Consume(uint32_t connection, absl::string_view bytes) override {
    const size_t size = 4 + size_t{GetBigEndian(bytes.substr(0, 4))};
    if (bytes.size() < size) return 0;
    absl::string_view reply = TakeText(bytes);
    if (TakeInt(reply) == kNotificationId) {
      List(connection);  // each waiter has its own connection
    } else if (unanswered_[connection].empty()) {
      Fail("received a reply without a request");
    } else {
      const Call call = unanswered_[connection].front();
      unanswered_[connection].pop_front();
      OnReply(call, reply);
    }
    return size;
  }

  void OnReply(Call call, absl::string_view reply) {
    if (call.awaits == Awaits::kSession) return Done(call.client);
    Take(reply, 8);  // the transaction id
    const int32_t error = TakeInt(reply);
    if (call.awaits == Awaits::kQueue && error == kNodeExists) return Done(call.client);
    if (call.awaits == Awaits::kWatch && error == kNoNode) return List(call.client);
    if (error != 0) return Fail(absl::StrCat("error ", error));
    switch (call.awaits) {
      case Awaits::kOwnNode:
        nodes_[call.client] = std::string(TakeText(reply));
        return List(call.client);
      case Awaits::kList:
        return OnList(call.client, reply);
      case Awaits::kWatch:
        return;
      default:
        return Done(call.client);
    }
  }

  std::vector<std::deque<Call>> unanswered_{options().connections};  // in order
  std::vector<std::string> nodes_{options().clients};  // the node that each client created
  std::string request_;                                // the request being built
  int32_t last_id_ = 0;
};

}  // namespace

std::unique_ptr<Driver> NewZooKeeperDriver(DriverOptions options) {
  return std::make_unique<ZooKeeperDriver>(std::move(options));
}

}  // namespace lockd::compare
