// Drives etcd through its lock service (v3lockpb.Lock), with one lease per connection.
//
// The driver implements the minimum of gRPC and HTTP/2 (RFC 9113). It does not decode headers: a
// call succeeds when its message arrives, and fails if its stream ends without one. It never has
// enough requests in flight to fill the server's flow control window.
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/system.h"
#include "tests/bench/compare/drivers/bare_driver.h"
#include "tests/bench/compare/drivers/proto_fields.h"

namespace lockd::compare {
namespace {

enum Http2Type : uint8_t {
  kData = 0,
  kHeaders = 1,
  kSettings = 4,
  kPing = 6,
  kGoAway = 7,
  kWindowUpdate = 8,
};
constexpr uint8_t kEndStream = 1;
constexpr uint8_t kAcknowledges = 1;
constexpr uint8_t kEndHeaders = 4;
constexpr size_t kHttp2HeaderBytes = 9;
constexpr size_t kGrpcPrefixBytes = 5;

void PutHttp2(std::string& to, Http2Type type, uint8_t flags, uint32_t stream,
              absl::string_view payload) {
  PutBigEndian(to, payload.size(), 3);
  PutBigEndian(to, type, 1);
  PutBigEndian(to, flags, 1);
  PutBigEndian(to, stream, 4);
  absl::StrAppend(&to, payload);
}

// Announces flow control windows that no measurement can exhaust.
void PutPreface(std::string& to) {
  constexpr uint32_t kWindowBytes = 2'000'000'000;
  constexpr uint16_t kInitialWindowSize = 4;
  std::string setting;
  PutBigEndian(setting, kInitialWindowSize, 2);
  PutBigEndian(setting, kWindowBytes, 4);
  to += "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
  PutHttp2(to, kSettings, 0, 0, setting);
  PutHttp2(to, kWindowUpdate, 0, 0, setting.substr(2));
}

// Encodes the headers as literals without indexing (RFC 7541, 6.2.2).
std::string GrpcHeaders(absl::string_view method) {
  std::string block = "\x83\x86";  // :method POST, :scheme http
  const absl::string_view fields[][2] = {{":path", method},
                                         {":authority", "etcd"},
                                         {"content-type", "application/grpc"},
                                         {"te", "trailers"}};
  for (const auto& field : fields) {
    block.push_back('\0');
    for (const absl::string_view text : field) {
      PutBigEndian(block, text.size(), 1);
      absl::StrAppend(&block, text);
    }
  }
  return block;
}

class EtcdDriver final : public BareDriver {
 public:
  using BareDriver::BareDriver;

  absl::Status Open() override {
    absl::Status status = Connect(options().connections);
    if (!status.ok()) return status;
    for (uint32_t i = 0; i < channels_.size(); ++i) {
      PutPreface(Output(i));
      PutHttp2(Output(i), kHeaders, kEndHeaders, kKeepAliveStream, keep_alive_);
      Grant(i, LeaseOfLocks(i));
    }
    return AwaitCalls(channels_.size());
  }

  void Try(uint32_t client, const std::string& key) override { Wait(client, key); }
  void Wait(uint32_t client, const std::string& key) override {
    PutBytes(message_, 1, key);
    PutNumber(message_, 2, LeaseOfLocks(client));
    Call(client, lock_);
  }
  void Release(uint32_t client, const std::string& key) override {
    PutBytes(message_, 1, absl::StrCat(key, "/", absl::Hex(LeaseOfLocks(client))));
    Call(client, unlock_);
  }

  void OpenSession(uint32_t client) override { Grant(client, LeaseOfSession(client)); }
  void KeepAlive(uint32_t client) override {
    PutNumber(message_, 1, LeaseOfSession(client));
    SendMessage(client, kKeepAliveStream, 0);
    channels_[ConnectionOf(client)].renewing.push_back(client);
  }

 private:
  static constexpr uint32_t kKeepAliveStream = 1;
  struct Channel {
    uint32_t last_stream = kKeepAliveStream;
    absl::flat_hash_map<uint32_t, uint32_t> clients;  // by stream
    std::deque<uint32_t> renewing;                    // clients, in order
  };

  // A client may choose the ids of its leases.
  [[nodiscard]] uint64_t LeaseOfLocks(uint32_t client) const {
    return first_lease_ + ConnectionOf(client);
  }
  [[nodiscard]] uint64_t LeaseOfSession(uint32_t client) const {
    return first_lease_ + channels_.size() + client;
  }

  void Grant(uint32_t client, uint64_t lease) {
    PutNumber(message_, 1, static_cast<uint64_t>(options().ttl_ms / 1'000));
    PutNumber(message_, 2, lease);
    Call(client, grant_);
  }

  void Call(uint32_t client, const std::string& headers) {
    Channel& channel = channels_[ConnectionOf(client)];
    const uint32_t stream = channel.last_stream += 2;
    channel.clients[stream] = client;
    PutHttp2(Output(ConnectionOf(client)), kHeaders, kEndHeaders, stream, headers);
    SendMessage(client, stream, kEndStream);
  }

  void SendMessage(uint32_t client, uint32_t stream, uint8_t flags) {
    std::string prefix;  // the compression flag (0) and the size
    PutBigEndian(prefix, message_.size(), kGrpcPrefixBytes);
    PutHttp2(Output(ConnectionOf(client)), kData, flags, stream, message_.insert(0, prefix));
    message_.clear();
  }

  size_t Consume(uint32_t connection, absl::string_view bytes) override {
    const size_t size = kHttp2HeaderBytes + GetBigEndian(bytes.substr(0, 3));
    if (bytes.size() < size) return 0;
    const auto type = static_cast<Http2Type>(bytes[3]);
    const auto flags = static_cast<uint8_t>(bytes[4]);
    const uint32_t stream = GetBigEndian(bytes.substr(5, 4));
    const absl::string_view payload = bytes.substr(kHttp2HeaderBytes, size - kHttp2HeaderBytes);
    Channel& channel = channels_[connection];
    if (type == kData) {
      OnMessage(channel, stream, absl::ClippedSubstr(payload, kGrpcPrefixBytes));
    } else if ((type == kSettings || type == kPing) && (flags & kAcknowledges) == 0) {
      PutHttp2(Output(connection), type, kAcknowledges, 0, type == kPing ? payload : "");
    } else if (type == kHeaders && (flags & kEndStream) != 0 && channel.clients.contains(stream)) {
      Fail("a call failed");
    } else if (type == kGoAway) {
      Fail("the server is closing a connection (GOAWAY)");
    }
    return size;
  }

  void OnMessage(Channel& channel, uint32_t stream, absl::string_view message) {
    constexpr int kTtlField = 3;
    if (stream != kKeepAliveStream) {
      const auto call = channel.clients.extract(stream);
      return call.empty() ? Fail("received a reply without a request") : Done(call.mapped());
    }
    if (channel.renewing.empty() || FindField(message, kTtlField).number == 0) {
      return Fail("a lease was not renewed");
    }
    const uint32_t client = channel.renewing.front();
    channel.renewing.pop_front();
    Done(client);
  }

  // Random, because other drivers may use the same cluster.
  const uint64_t first_lease_ = 1 + (sys::RandomNumber() >> 2);
  const std::string lock_ = GrpcHeaders("/v3lockpb.Lock/Lock");
  const std::string unlock_ = GrpcHeaders("/v3lockpb.Lock/Unlock");
  const std::string grant_ = GrpcHeaders("/etcdserverpb.Lease/LeaseGrant");
  const std::string keep_alive_ = GrpcHeaders("/etcdserverpb.Lease/LeaseKeepAlive");
  std::vector<Channel> channels_{options().connections};
  std::string message_;  // of the next call
};

}  // namespace

std::unique_ptr<Driver> NewEtcdDriver(DriverOptions options) {
  return std::make_unique<EtcdDriver>(std::move(options));
}

}  // namespace lockd::compare
