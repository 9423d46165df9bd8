// Drives lockd with raw frames (docs/reference/protocol.md) to find the limit of the server. It
// uses one session per connection. Unlike the library, it neither retries nor follows a new leader.
#include <bitset>
#include <cstring>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/frame.h"
#include "protocol/lock.pb.h"
#include "tests/bench/compare/drivers/bare_driver.h"
#include "tests/bench/compare/drivers/proto_fields.h"

namespace lockd::compare {
namespace {

class LockdRawDriver final : public BareDriver {
 public:
  using BareDriver::BareDriver;

  absl::Status Open() override {
    absl::Status status = Connect(options().connections);
    if (!status.ok()) return status;
    pb::ClientHello hello;
    hello.set_magic(kClientMagic);
    hello.set_version_min(kProtocolVersionMin);
    hello.set_version_max(kProtocolVersionMax);
    for (uint32_t i = 0; i < links_.size(); ++i) AppendFrame(Output(i), {Opcode::kHello}, hello);
    status = AwaitCalls(links_.size());
    if (!status.ok()) return status;

    for (uint32_t i = 0; i < links_.size(); ++i) OpenSession(i, kLinkTtlMs);
    status = AwaitCalls(links_.size());
    for (uint32_t i = 0; i < links_.size(); ++i) links_[i].session = callers_[i].session;
    return status;
  }

  void Try(uint32_t client, const std::string& key) override { Acquire(client, key, 0); }
  void Wait(uint32_t client, const std::string& key) override { Acquire(client, key, -1); }

  void Release(uint32_t client, const std::string& key) override {
    PutMutation(client);
    PutBytes(payload_, pb::ReleaseRequest::kNameFieldNumber, key);
    PutNumber(payload_, pb::ReleaseRequest::kTokenFieldNumber, callers_[client].token);
    Send(Opcode::kRelease, client);
  }

  void OpenSession(uint32_t client) override { OpenSession(client, options().ttl_ms); }
  void KeepAlive(uint32_t client) override {
    PutNumber(payload_, pb::KeepAliveRequest::kSessionIdFieldNumber, callers_[client].session);
    PutNumber(payload_, pb::KeepAliveRequest::kTransmissionFieldNumber, ++transmission_);
    Send(Opcode::kKeepAlive, client);
  }

 private:
  static constexpr int64_t kLinkTtlMs = 3'600'000;  // these sessions are never renewed

  // A connection, and the session that takes its locks.
  struct Link {
    uint64_t session = 0;
    uint64_t last_sequence = 0;
    uint64_t answered_through = 0;
    std::bitset<2 * kSequenceWindow> answered;  // ring of replies above answered_through
    uint64_t pushed_acquire = 0;                // to be acknowledged

    void Answered(uint64_t sequence) {
      answered[sequence % answered.size()] = true;
      while (answered[(answered_through + 1) % answered.size()]) {
        answered[++answered_through % answered.size()] = false;
      }
    }
  };
  struct Caller {
    uint64_t sequence = 0;
    uint64_t token = 0;
    uint64_t session = 0;  // of OpenSession
  };

  void OpenSession(uint32_t client, int64_t ttl_ms) {
    std::string nonce(kNonceBytes, '\0');
    for (char& byte : nonce) byte = static_cast<char>(random_());
    PutBytes(payload_, pb::OpenSessionRequest::kNonceFieldNumber, nonce);
    PutNumber(payload_, pb::OpenSessionRequest::kTtlMsFieldNumber, static_cast<uint64_t>(ttl_ms));
    PutBytes(payload_, pb::OpenSessionRequest::kOwnerIdFieldNumber, "compare");
    Send(Opcode::kOpenSession, client);
  }

  void Acquire(uint32_t client, const std::string& key, int64_t wait_ms) {
    PutMutation(client);
    PutBytes(payload_, pb::AcquireRequest::kNameFieldNumber, key);
    PutNumber(payload_, pb::AcquireRequest::kModeFieldNumber, pb::LOCK_MODE_EXCLUSIVE);
    PutNumber(payload_, pb::AcquireRequest::kWaitMsFieldNumber, static_cast<uint64_t>(wait_ms));
    Send(Opcode::kAcquire, client);
  }

  void PutMutation(uint32_t client) {
    Link& link = links_[ConnectionOf(client)];
    callers_[client].sequence = ++link.last_sequence;
    mutation_.clear();
    PutNumber(mutation_, pb::Mutation::kSessionIdFieldNumber, link.session);
    PutNumber(mutation_, pb::Mutation::kSequenceFieldNumber, link.last_sequence);
    PutNumber(mutation_, pb::Mutation::kAcknowledgedThroughFieldNumber, link.answered_through);
    PutNumber(mutation_, pb::Mutation::kAcknowledgedAcquireIdsFieldNumber,
              std::exchange(link.pushed_acquire, 0));
    PutBytes(payload_, pb::AcquireRequest::kMutationFieldNumber, mutation_);
  }

  void Send(Opcode opcode, uint32_t client) {
    AppendFrame(Output(ConnectionOf(client)), {.opcode = opcode, .request_id = client + 1},
                absl::string_view(payload_));
    payload_.clear();
  }

  size_t Consume(uint32_t connection, absl::string_view bytes) override {
    struct {
      uint32_t length, crc32c;
      Opcode opcode;
      uint8_t flags;
      uint16_t group;
      uint32_t request_id;
    } header;
    static_assert(sizeof header == kFrameHeaderBytes);
    if (bytes.size() < sizeof header) return 0;
    std::memcpy(&header, bytes.data(), sizeof header);
    if (bytes.size() < header.length) return 0;
    const absl::string_view payload = bytes.substr(sizeof header, header.length - sizeof header);
    // Hellos and pushes have no request id, so they are assigned to the connection's first client.
    const uint32_t client = header.request_id == 0 ? connection : header.request_id - 1;
    if ((header.flags & kFlagError) != 0) {
      Fail(FindField(payload, pb::Error::kMessageFieldNumber).bytes);
    } else {
      Handle(header.opcode, payload, client, links_[connection]);
    }
    return header.length;
  }

  void Handle(Opcode opcode, absl::string_view payload, uint32_t client, Link& link) {
    const auto number = [payload](int field) { return FindField(payload, field).number; };
    const auto token = [payload](int grant) {
      return FindField(FindField(payload, grant).bytes, pb::Grant::kTokenFieldNumber).number;
    };
    Caller& caller = callers_[client];
    switch (opcode) {
      case Opcode::kHello:
      case Opcode::kKeepAlive:
        return Done(client);
      case Opcode::kOpenSession:
        caller.session = number(pb::OpenSessionReply::kSessionIdFieldNumber);
        return Done(client);
      case Opcode::kAcquire:
        link.Answered(caller.sequence);
        caller.token = token(pb::AcquireReply::kGrantFieldNumber);
        if (caller.token != 0) return Done(client);
        if (number(pb::AcquireReply::kResultFieldNumber) == pb::ACQUIRE_RESULT_QUEUED) return;
        break;
      case Opcode::kAcquireOutcome:
        link.pushed_acquire = number(pb::AcquireOutcome::kAcquireIdFieldNumber);
        caller.token = token(pb::AcquireOutcome::kGrantFieldNumber);
        if (caller.token != 0) return Done(client);
        break;
      case Opcode::kRelease:
        link.Answered(caller.sequence);
        if (number(pb::ReleaseReply::kResultFieldNumber) != pb::RELEASE_RESULT_RELEASED) break;
        return Done(client);
      default:
        break;
    }
    Fail(absl::StrCat("unexpected reply: ", OpcodeName(opcode)));
  }

  std::vector<Link> links_{options().connections};
  std::vector<Caller> callers_{options().clients};
  std::string payload_;  // of the next request
  std::string mutation_;
  uint64_t transmission_ = 0;
  std::mt19937_64 random_{std::random_device()()};
};

}  // namespace

std::unique_ptr<Driver> NewLockdRawDriver(DriverOptions options) {
  return std::make_unique<LockdRawDriver>(std::move(options));
}

}  // namespace lockd::compare
