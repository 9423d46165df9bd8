// Drives Redis or Valkey with the usual recipe: SET NX PX acquires a lock, and a script deletes the key if
// the caller still owns it. As in Redisson, waiters subscribe to a channel and all retry after each
// release, so they are not ordered. A client that has just released the lock waits for the next
// notification before it retries. Otherwise it could win every time, and the lock would never be
// handed over. A session is a key whose expiry a script renews.
//
// If there are replicas, WAITAOF follows each write in the same packet, which is faster than a
// second round trip. It waits for the primary and one replica, a majority of three.
#include <deque>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tests/bench/compare/drivers/bare_driver.h"

namespace lockd::compare {
namespace {

constexpr char kIfOwner[] = "if redis.call('get',KEYS[1])~=ARGV[1] then return 0 end ";
enum Script : uint8_t { kDeleteScript, kDeleteAndTellScript, kRenewScript };
constexpr const char* kScripts[] = {
    "return redis.call('del',KEYS[1])",
    "redis.call('del',KEYS[1]) redis.call('publish',KEYS[1],'') return 1",
    "return redis.call('pexpire',KEYS[1],ARGV[2])",
};

class RedisDriver final : public BareDriver {
 public:
  using BareDriver::BareDriver;

  absl::Status Open() override {
    absl::Status status = Connect(options().connections);
    if (!status.ok()) return status;
    for (uint32_t i = 0; i < callers_.size(); ++i) {
      callers_[i].owner = absl::StrCat(absl::Hex(i, absl::kZeroPad16));
    }
    for (const char* script : kScripts) Call(0, {"SCRIPT", "LOAD", absl::StrCat(kIfOwner, script)});
    return AwaitCalls(std::size(kScripts));
  }

  void Try(uint32_t client, const std::string& key) override {
    Call(client, {"SET", key, callers_[client].owner, "NX", "PX", ttl_});
  }

  void Wait(uint32_t client, const std::string& key) override {
    if (awaited_key_.empty()) Subscribe(key);
    const bool sits_out = client == last_holder_;
    callers_[client].state = sits_out ? State::kListening : State::kTrying;
    if (!sits_out) Try(client, key);
  }

  void Release(uint32_t client, const std::string& key) override {
    last_holder_ = client;
    const Script script = awaited_key_.empty() ? kDeleteScript : kDeleteAndTellScript;
    Call(client, {"EVALSHA", script_ids_[script], "1", key, callers_[client].owner});
  }

  void OpenSession(uint32_t client) override { Try(client, callers_[client].owner); }
  void KeepAlive(uint32_t client) override {
    const std::string& owner = callers_[client].owner;
    Call(client, {"EVALSHA", script_ids_[kRenewScript], "1", owner, owner, ttl_});
  }

 private:
  enum class State : uint8_t { kNotWaiting, kTrying, kToldWhileTrying, kListening };
  struct Contender {
    std::string owner;
    State state = State::kNotWaiting;
  };

  // Opens a second connection for each client. These are numbered after the command connections.
  void Subscribe(const std::string& key) {
    awaited_key_ = key;
    const uint32_t count = options().connections;
    if (const absl::Status status = Connect(count); !status.ok()) return Fail(status.message());
    for (uint32_t i = 0; i < count; ++i) PutCommand(Output(count + i), {"SUBSCRIBE", key});
  }

  static void PutCommand(std::string& to, std::initializer_list<absl::string_view> words) {
    absl::StrAppend(&to, "*", words.size(), "\r\n");
    for (const absl::string_view word : words) {
      absl::StrAppend(&to, "$", word.size(), "\r\n", word, "\r\n");
    }
  }

  [[nodiscard]] bool AwaitsReplica() const {
    return options().ports.size() > 1 && script_ids_.size() == std::size(kScripts);
  }

  void Call(uint32_t client, std::initializer_list<absl::string_view> words) {
    PutCommand(Output(ConnectionOf(client)), words);
    if (AwaitsReplica()) PutCommand(Output(ConnectionOf(client)), {"WAITAOF", "1", "1", "0"});
    unanswered_[ConnectionOf(client)].push_back(client);
  }

  size_t Consume(uint32_t connection, absl::string_view bytes) override {
    if (connection >= options().connections) {
      OnTold(connection - options().connections);
      return bytes.size();
    }
    const size_t end = bytes.find("\r\n");
    if (end == absl::string_view::npos) return 0;
    const absl::string_view line = bytes.substr(0, end);
    size_t size = end + 2;
    if (AwaitsReplica()) {
      const size_t synced_size = ConsumeSynced(bytes.substr(size));
      if (synced_size == 0) return 0;
      size += synced_size;
    }
    if (line != "$40") OnReply(connection, line);  // "$40" precedes the id of a script
    return size;
  }

  // WAITAOF returns how many primaries and replicas have synced. Returns the size of that reply, or
  // 0 if it is incomplete or does not confirm a majority.
  size_t ConsumeSynced(absl::string_view bytes) {
    for (const absl::string_view good : {"*2\r\n:1\r\n:1\r\n", "*2\r\n:1\r\n:2\r\n"}) {
      if (absl::StartsWith(bytes, good)) return good.size();
      if (absl::StartsWith(good, bytes)) return 0;
    }
    Fail(absl::StrCat("WAITAOF did not confirm a majority: ", absl::CEscape(bytes)));
    return 0;
  }

  void OnReply(uint32_t connection, absl::string_view line) {
    if (absl::StartsWith(line, "-") || unanswered_[connection].empty()) return Fail(line);
    const uint32_t client = unanswered_[connection].front();
    unanswered_[connection].pop_front();
    const State state = std::exchange(callers_[client].state, State::kNotWaiting);
    if (script_ids_.size() < std::size(kScripts)) {
      script_ids_.emplace_back(line);
      Done(client);
    } else if (line == "+OK" || line == ":1") {
      Done(client);
    } else if (state == State::kTrying) {
      callers_[client].state = State::kListening;
    } else if (state == State::kToldWhileTrying) {
      Wait(client, awaited_key_);
    } else {
      Fail(absl::StrCat("unexpected reply: ", line));
    }
  }

  void OnTold(uint32_t client) {
    State& state = callers_[client].state;
    if (state == State::kTrying) state = State::kToldWhileTrying;
    if (state == State::kListening) Wait(client, awaited_key_);
  }

  const std::string ttl_ = absl::StrCat(options().ttl_ms);
  std::vector<std::string> script_ids_;
  std::vector<Contender> callers_{options().clients};
  std::vector<std::deque<uint32_t>> unanswered_{options().connections};  // clients, in order
  std::string awaited_key_;
  std::optional<uint32_t> last_holder_;
};

}  // namespace

std::unique_ptr<Driver> NewRedisDriver(DriverOptions options) {
  return std::make_unique<RedisDriver>(std::move(options));
}

}  // namespace lockd::compare
