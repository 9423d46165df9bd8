// Drives the ceiling, with one request and one reply for each call.
#include <memory>
#include <string>
#include <utility>

#include "tests/bench/compare/ceiling/messages.h"
#include "tests/bench/compare/drivers/bare_driver.h"

namespace lockd::compare {
namespace {

class CeilingDriver final : public BareDriver {
 public:
  using BareDriver::BareDriver;

  absl::Status Open() override { return Connect(options().connections); }
  void Try(uint32_t client, const std::string& key) override { Send(Verb::kTry, client, key); }
  void Wait(uint32_t client, const std::string& key) override { Send(Verb::kWait, client, key); }
  void Release(uint32_t client, const std::string& key) override {
    Send(Verb::kRelease, client, key);
  }
  void OpenSession(uint32_t client) override { KeepAlive(client); }
  void KeepAlive(uint32_t client) override { Send(Verb::kKeepAlive, client, ""); }

 private:
  using Verb = ceiling::Verb;

  void Send(Verb verb, uint32_t client, absl::string_view key) {
    ceiling::Request request{verb, client, client, ++sequence_, {}, options().ttl_ms};
    key.copy(request.key, sizeof request.key);
    ceiling::Put(Output(ConnectionOf(client)), request);
  }

  size_t Consume(uint32_t /*connection*/, absl::string_view bytes) override {
    if (bytes.size() < sizeof(ceiling::Reply)) return 0;
    const auto reply = ceiling::Get<ceiling::Reply>(bytes.data());
    reply.is_refused != 0 ? Fail("refused") : Done(reply.client);
    return sizeof reply;
  }

  uint64_t sequence_ = 0;
};

}  // namespace

std::unique_ptr<Driver> NewCeilingDriver(DriverOptions options) {
  return std::make_unique<CeilingDriver>(std::move(options));
}

}  // namespace lockd::compare
