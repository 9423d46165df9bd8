// Drives PostgreSQL's session-level advisory locks, which live in its memory and are never written
// to disk. Each call executes a prepared statement, with a hash of the key as its argument.
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tests/bench/compare/drivers/bare_driver.h"

namespace lockd::compare {
namespace {

constexpr char kTryFunction[] = "pg_try_advisory_lock";
constexpr char kWaitFunction[] = "pg_advisory_lock";
constexpr char kUnlockFunction[] = "pg_advisory_unlock";

class PostgresDriver final : public BareDriver {
 public:
  using BareDriver::BareDriver;

  absl::Status Open() override {
    absl::Status status = Connect(options().connections);
    if (!status.ok()) return status;
    for (uint32_t i = 0; i < options().connections; ++i) {
      PutBigEndian(message_, 3 << 16, 4);  // protocol version 3.0
      for (const char* text : {"user", "postgres", ""}) AddText(text);
      Send(i, "");
      unanswered_[i].push_back(i);
      // Each statement has the name of its function.
      for (const char* function : {kTryFunction, kWaitFunction, kUnlockFunction}) {
        AddText(function);
        AddText(absl::StrCat("SELECT ", function, "($1::bigint)"));
        PutBigEndian(message_, 0, 2);  // no parameter types
        Send(i, "P");
      }
      Sync(i);
    }
    return AwaitCalls(uint64_t{2} * options().connections);
  }

  void Try(uint32_t client, const std::string& key) override { Call(client, kTryFunction, key); }
  void Wait(uint32_t client, const std::string& key) override { Call(client, kWaitFunction, key); }
  void Release(uint32_t client, const std::string& key) override {
    Call(client, kUnlockFunction, key);
  }

 private:
  void AddText(absl::string_view text) {
    absl::StrAppend(&message_, text);
    message_.push_back('\0');
  }

  void Send(uint32_t client, absl::string_view type) {
    std::string& output = Output(ConnectionOf(client));
    absl::StrAppend(&output, type);
    PutBigEndian(output, 4 + message_.size(), 4);
    output += message_;
    message_.clear();
  }

  void Sync(uint32_t client) {
    Send(client, "S");
    unanswered_[ConnectionOf(client)].push_back(client);
  }

  void Call(uint32_t client, absl::string_view statement, const std::string& key) {
    AddText("");  // the portal
    AddText(statement);
    for (int i = 0; i < 3; ++i) PutBigEndian(message_, 1, 2);  // one format, binary, one argument
    PutBigEndian(message_, 8, 4);
    PutBigEndian(message_, std::hash<std::string>()(key), 8);
    PutBigEndian(message_, 0, 2);  // the result is text
    Send(client, "B");
    AddText("");
    PutBigEndian(message_, 0, 4);  // all rows
    Send(client, "E");
    Sync(client);
  }

  size_t Consume(uint32_t connection, absl::string_view bytes) override {
    if (bytes.size() < 5) return 0;
    const size_t size = 1 + size_t{GetBigEndian(bytes.substr(1, 4))};
    if (bytes.size() < size) return 0;
    const absl::string_view payload = bytes.substr(5, size - 5);
    if (bytes[0] == 'E') {
      Fail(absl::CEscape(payload));
    } else if (bytes[0] == 'D' && absl::EndsWith(payload, "f")) {
      Fail("a try or an unlock returned false");
    } else if (bytes[0] == 'Z' && !unanswered_[connection].empty()) {  // ready for the next query
      const uint32_t client = unanswered_[connection].front();
      unanswered_[connection].pop_front();
      Done(client);
    }
    return size;
  }

  std::vector<std::deque<uint32_t>> unanswered_{options().connections};  // clients, in order
  std::string message_;                                                  // the message being built
};

}  // namespace

std::unique_ptr<Driver> NewPostgresDriver(DriverOptions options) {
  return std::make_unique<PostgresDriver>(std::move(options));
}

}  // namespace lockd::compare
