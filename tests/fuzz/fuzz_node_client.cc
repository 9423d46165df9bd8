// Client frames of every opcode against a whole node with sessions, holds and waiters.
//
//   input: choices
//
// Three clients of a node that leads a cluster of one say what the choices make of each request's
// fields: ids, epochs and tokens that exist and that do not, sequences in and out of order, names
// held and free, or plain bytes; they close, come back and let time pass. What must hold: it never
// crashes, answers or closes, and the invariants of state and log hold afterwards.
#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>

#include "google/protobuf/message.h"
#include "protocol/base/check.h"
#include "protocol/frame.h"
#include "protocol/lock.pb.h"
#include "server/node/node.h"
#include "tests/fuzz/choices.h"
#include "tests/server/node/node_env.h"
#include "tests/support/raft/invariants.h"

namespace lockd::node {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;

constexpr int kStepsMax = 300;
constexpr uint64_t kClients = 3;
constexpr int kNestingMax = 2;

constexpr std::array<Opcode, 19> kRequests = {
    Opcode::kOpenSession, Opcode::kAttachSession,   Opcode::kKeepAlive,      Opcode::kCloseSession,
    Opcode::kPing,        Opcode::kReconcile,       Opcode::kAcquire,        Opcode::kRelease,
    Opcode::kCancel,      Opcode::kGetLock,         Opcode::kListLocks,      Opcode::kListSessions,
    Opcode::kStatus,      Opcode::kSetValue,        Opcode::kWatch,          Opcode::kUnlock,
    Opcode::kEndSession,  Opcode::kRaiseTokenFloor, Opcode::kAbandonSession,
};

std::unique_ptr<Message> RequestOf(Opcode opcode) {
  switch (opcode) {
    case Opcode::kOpenSession:
      return std::make_unique<pb::OpenSessionRequest>();
    case Opcode::kAttachSession:
      return std::make_unique<pb::AttachSessionRequest>();
    case Opcode::kKeepAlive:
      return std::make_unique<pb::KeepAliveRequest>();
    case Opcode::kCloseSession:
      return std::make_unique<pb::CloseSessionRequest>();
    case Opcode::kAbandonSession:
      return std::make_unique<pb::AbandonSessionRequest>();
    case Opcode::kPing:
      return std::make_unique<pb::PingRequest>();
    case Opcode::kReconcile:
      return std::make_unique<pb::ReconcileRequest>();
    case Opcode::kAcquire:
      return std::make_unique<pb::AcquireRequest>();
    case Opcode::kRelease:
      return std::make_unique<pb::ReleaseRequest>();
    case Opcode::kCancel:
      return std::make_unique<pb::CancelRequest>();
    case Opcode::kSetValue:
      return std::make_unique<pb::SetValueRequest>();
    case Opcode::kWatch:
      return std::make_unique<pb::WatchRequest>();
    case Opcode::kUnlock:
      return std::make_unique<pb::UnlockRequest>();
    case Opcode::kEndSession:
      return std::make_unique<pb::EndSessionRequest>();
    case Opcode::kRaiseTokenFloor:
      return std::make_unique<pb::RaiseTokenFloorRequest>();
    case Opcode::kGetLock:
      return std::make_unique<pb::GetLockRequest>();
    case Opcode::kListLocks:
      return std::make_unique<pb::ListLocksRequest>();
    case Opcode::kListSessions:
      return std::make_unique<pb::ListSessionsRequest>();
    default:
      return std::make_unique<pb::StatusRequest>();
  }
}

// Fills the fields of any message: mostly with numbers and names that mean something here.
class Filler {
 public:
  explicit Filler(Choices& choices) : choices_(choices) {}

  void Fill(Message& message, int nesting = 0) {
    const google::protobuf::Descriptor* const type = message.GetDescriptor();
    for (int i = 0; i < type->field_count(); ++i) {
      const FieldDescriptor* const field = type->field(i);
      const uint64_t count = field->is_repeated() ? choices_.Below(4) : choices_.Below(8) != 7;
      for (uint64_t n = 0; n < count; ++n) FillField(message, *field, nesting);
    }
  }

 private:
  uint64_t Number() {
    switch (choices_.Below(8)) {
      case 0:
        return choices_.Below(uint64_t{1} << 16);
      case 1:
        return std::numeric_limits<uint64_t>::max() >> choices_.Below(64);
      case 2:
        return uint64_t{1} << choices_.Below(64);
      case 3:
        return 1'000 * choices_.Below(5'000);  // a time that is allowed
      default:
        return choices_.Below(12);  // an id, epoch, sequence or token of this run
    }
  }
  std::string Bytes() {
    switch (choices_.Below(4)) {
      case 0:
        return std::string(choices_.Bytes(choices_.Below(40)));
      case 1:
        return std::string(choices_.Below(1'100), 'x');
      case 2:
        return std::string(16, static_cast<char>('1' + choices_.Below(4)));  // a nonce
      default:
        return std::string(1, static_cast<char>('a' + choices_.Below(4)));  // a lock
    }
  }
  void FillField(Message& message, const FieldDescriptor& field, int nesting) {
    const Reflection& to = *message.GetReflection();
    const bool repeated = field.is_repeated();
    switch (field.cpp_type()) {
      case FieldDescriptor::CPPTYPE_UINT64:
        repeated ? to.AddUInt64(&message, &field, Number())
                 : to.SetUInt64(&message, &field, Number());
        break;
      case FieldDescriptor::CPPTYPE_INT64: {
        const auto number = static_cast<int64_t>(Number());
        repeated ? to.AddInt64(&message, &field, number) : to.SetInt64(&message, &field, number);
        break;
      }
      case FieldDescriptor::CPPTYPE_UINT32: {
        const auto number = static_cast<uint32_t>(Number());
        repeated ? to.AddUInt32(&message, &field, number) : to.SetUInt32(&message, &field, number);
        break;
      }
      case FieldDescriptor::CPPTYPE_BOOL:
        if (!repeated) to.SetBool(&message, &field, choices_.OneIn(2));
        break;
      case FieldDescriptor::CPPTYPE_ENUM:
        if (!repeated) to.SetEnumValue(&message, &field, static_cast<int>(choices_.Below(9)));
        break;
      case FieldDescriptor::CPPTYPE_STRING:
        repeated ? to.AddString(&message, &field, Bytes())
                 : to.SetString(&message, &field, Bytes());
        break;
      case FieldDescriptor::CPPTYPE_MESSAGE:
        if (nesting == kNestingMax) break;
        Fill(repeated ? *to.AddMessage(&message, &field) : *to.MutableMessage(&message, &field),
             nesting + 1);
        break;
      default:
        break;
    }
  }

  Choices& choices_;
};

class Harness {
 public:
  explicit Harness(Choices& choices) : choices_(choices), filler_(choices) {
    env_.options(1).requests_in_flight_max = 32;
    env_.options(1).sessions_per_connection_max = 4;
    env_.AllowSnapshotJobs(1, 0);
    env_.StartAll();
    env_.AwaitLeader();
    Populate();
  }

  void Run() {
    for (int step = 0; step < kStepsMax && !choices_.AtEnd(); ++step) Step();
    Turn(100);
    env_.node(1).database().CheckInvariants();
    raft::CheckInvariants(env_.node(1).raft());
  }

 private:
  void Step() {
    const uint64_t client = choices_.Below(kClients);
    switch (choices_.Below(16)) {
      case 0:
        Turn(static_cast<int64_t>(choices_.Below(4'000)));
        break;
      case 1:
        clients_[client]->Disconnect();
        break;
      case 2: {
        const auto opcode = static_cast<Opcode>(choices_.Below(256));
        SendAny(client, opcode, std::string(choices_.Bytes(choices_.Below(200))));
        break;
      }
      case 3:
      case 4:
        Turn(0);
        break;
      default: {
        const Opcode opcode = kRequests[choices_.Below(kRequests.size())];
        const std::unique_ptr<Message> request = RequestOf(opcode);
        filler_.Fill(*request);
        SendAny(client, opcode, request->SerializeAsString());
        break;
      }
    }
  }

  // Each client has a session; the first one holds `a` and `b`, the others wait for them.
  void Populate() {
    for (uint64_t client = 0; client < kClients; ++client) {
      pb::OpenSessionRequest open;
      open.set_ttl_ms(10'000);
      open.set_nonce(std::string(16, static_cast<char>('1' + client)));
      open.set_owner_id("fuzz");
      Connected(client).Send(Opcode::kOpenSession, open);
      Turn(0);
    }
    for (uint64_t client = 0; client < kClients; ++client) {
      for (uint64_t sequence = 1; sequence <= 2; ++sequence) {
        pb::AcquireRequest acquire;
        acquire.mutable_mutation()->set_session_id(client + 1);
        acquire.mutable_mutation()->set_sequence(sequence);
        acquire.set_mode(pb::LOCK_MODE_EXCLUSIVE);
        acquire.set_name(sequence == 1 ? "a" : "b");
        acquire.set_wait_ms(5'000);
        Connected(client).Send(Opcode::kAcquire, acquire);
      }
      Turn(0);
    }
    LOCKD_CHECK(
        env_.node(1).database().lock_count() == 2 && env_.node(1).database().waiter_count() == 4,
        "the node was to have locks and waiters");
  }

  // Returns the client, with a new connection if its last one is closed.
  TestClient& Connected(uint64_t number) {
    std::optional<TestClient>& client = clients_[number];
    if (!client || client->WasClosed()) client.emplace(env_, 1);
    return *client;
  }
  // Now and then with the id that no request has.
  void SendAny(uint64_t client, Opcode opcode, const std::string& payload) {
    const uint32_t id = choices_.Below(64) == 63 ? 0 : ++last_request_;
    Connected(client).SendFrame({.opcode = opcode, .request_id = id}, payload);
  }

  // Everything that the node asks for is done, and `ms` go by.
  void Turn(int64_t ms) {
    env_.Jump(ms);
    env_.RunFor(1);
    LOCKD_CHECK(env_.IsUp(1), env_.fatal(1)->message);
  }

  Choices& choices_;
  Filler filler_;
  NodeEnv env_{1};
  std::array<std::optional<TestClient>, kClients> clients_;
  uint32_t last_request_ = 100;  // above the ids that Populate uses
};

}  // namespace
}  // namespace lockd::node

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  lockd::Choices choices(absl::string_view(reinterpret_cast<const char*>(data), size));
  lockd::node::Harness(choices).Run();
  LOCKD_CHECK(!testing::Test::HasFailure(), "a check in NodeEnv has failed");
  return 0;
}
