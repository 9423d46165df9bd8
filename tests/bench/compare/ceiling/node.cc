#include "tests/bench/compare/ceiling/node.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "protocol/base/check.h"
#include "protocol/base/crc32c.h"
#include "protocol/base/time.h"
#include "tests/bench/compare/ceiling/log.h"
#include "tests/bench/compare/ceiling/messages.h"
#include "tests/bench/compare/drivers/system.h"

namespace lockd::compare::ceiling {
namespace {

constexpr int kExpectedReleaseMs = 2;  // after a hand-over

absl::string_view KeyOf(const Request& request) {
  return {request.key, strnlen(request.key, sizeof request.key)};
}

class Follower {
 public:
  absl::Status Run(uint16_t port) {
    absl::Status status = log_.Create([this] { Acknowledge(); });
    if (!status.ok()) return status;
    const absl::StatusOr<Descriptor> listener = Listen(port);
    if (!listener.ok()) return listener.status();
    while (true) {
      absl::StatusOr<Descriptor> leader = Accept(*listener);
      if (!leader.ok()) return leader.status();
      leader_fd_ = leader->fd();
      Follow({*std::move(leader)});
    }
  }

 private:
  // Runs until the leader disconnects. All complete batches that have arrived form one write.
  void Follow(Stream leader) {
    while (leader.Fill(0)) {
      absl::string_view rest = leader.in;
      uint64_t last_index = 0;
      while (rest.size() >= sizeof(BatchHeader)) {
        const auto header = Get<BatchHeader>(rest.data());
        const size_t bytes = header.requests * sizeof(Request);
        if (rest.size() < sizeof header + bytes) break;
        LOCKD_CHECK(Crc32c(rest.substr(sizeof header, bytes)) == header.crc32c, "a damaged batch");
        rest.remove_prefix(sizeof header + bytes);
        last_index = header.last_index;
      }
      const size_t whole = leader.in.size() - rest.size();
      if (whole == 0) continue;
      if (log_.Append({leader.in.data(), whole}, last_index)) Acknowledge();
      leader.in.erase(0, whole);
    }
    leader_fd_ = -1;
  }

  // A writer thread calls this itself, which saves waking the main thread.
  void Acknowledge() {
    const uint64_t index = log_.durable_index();
    send(leader_fd_, &index, sizeof index, MSG_NOSIGNAL);
  }

  Log log_;
  std::atomic<int> leader_fd_ = -1;
};

class Leader {
 public:
  absl::Status Run(uint16_t port, const std::vector<uint16_t>& followers) {
    absl::Status status = Start(port, followers);
    if (!status.ok()) return status;
    std::array<epoll_event, 256> events;
    while (true) {
      const int count = epoll_wait(epoll_.fd(), events.data(), events.size(), TimeoutMs());
      for (int i = 0; i < count; ++i) Read(static_cast<Stream*>(events.data()[i].data.ptr));
      const bool has_batch = SendBatch();
      Commit();  // before the write, which may block
      if (!has_batch) continue;
      if (log_.Append(batch_, applied_index_ + entries_.size())) Commit();
      batch_.resize(sizeof(BatchHeader));
    }
  }

 private:
  struct Entry {
    Request request;
    Stream* from;
  };
  struct Lock {
    uint64_t owner;
    uint64_t token;
    std::unique_ptr<std::deque<Entry>> waiters{};

    [[nodiscard]] bool has_waiters() const { return waiters != nullptr && !waiters->empty(); }
  };

  absl::Status Start(uint16_t port, const std::vector<uint16_t>& followers) {
    absl::Status status = log_.Create([this] { eventfd_write(written_.socket.fd(), 1); });
    if (!status.ok()) return status;
    absl::StatusOr<Descriptor> listener = Listen(port);
    if (!listener.ok()) return listener.status();
    listener_ = *std::move(listener);
    Watch(listener_, nullptr);
    Watch(written_.socket, &written_, EPOLLIN | EPOLLET);  // edge-triggered, so it needs no read
    for (const uint16_t follower : followers) {
      absl::StatusOr<Descriptor> socket = Dial(follower);
      if (!socket.ok()) return socket.status();
      followers_.push_back(Add(*std::move(socket)));
    }
    return absl::OkStatus();
  }

  void Watch(const Descriptor& socket, Stream* stream, uint32_t events = EPOLLIN) {
    epoll_event event{events, {.ptr = stream}};
    epoll_ctl(epoll_.fd(), EPOLL_CTL_ADD, socket.fd(), &event);
  }

  Stream* Add(Descriptor socket) {
    Stream* stream = &streams_.emplace_back(Stream{std::move(socket)});
    Watch(stream->socket, stream);
    return stream;
  }

  void Read(Stream* stream) {
    if (stream == &written_) return;
    if (stream == nullptr) {
      absl::StatusOr<Descriptor> socket = Accept(listener_);
      if (socket.ok()) Add(*std::move(socket));
    } else if (!stream->Fill(MSG_DONTWAIT)) {
      stream->socket = Descriptor();
    } else if (stream == followers_[0] || stream == followers_[1]) {
      ReadAcknowledgements(stream->in, acknowledged_[stream == followers_[0] ? 0 : 1]);
    } else {
      ReadRequests(stream);
    }
  }

  static void ReadAcknowledgements(std::string& in, uint64_t& index) {
    const size_t whole = in.size() - in.size() % sizeof(uint64_t);
    if (whole == 0) return;
    index = Get<uint64_t>(&in[whole - sizeof(uint64_t)]);
    in.erase(0, whole);
  }

  void ReadRequests(Stream* client) {
    size_t at = 0;
    for (; at + sizeof(Request) <= client->in.size(); at += sizeof(Request)) {
      const Entry entry{Get<Request>(&client->in[at]), client};
      if (entry.request.verb == Verb::kKeepAlive) {  // keep-alives are not logged
        Answer(entry, true);
      } else {
        Put(batch_, entry.request);
        entries_.push_back(entry);
      }
    }
    client->in.erase(0, at);
  }

  // As in lockd, a lone request that can only join a queue waits for the holder's release.
  [[nodiscard]] bool AwaitsRelease() const {
    if (batch_.size() != sizeof(BatchHeader) + sizeof(Request)) return false;
    const Request& request = entries_.back().request;
    if (request.verb != Verb::kWait) return false;
    const auto found = locks_.find(KeyOf(request));
    if (found == locks_.end()) return false;
    if (entries_.size() == 1) return NowNs() < expects_release_until_ns_;
    return found->second.has_waiters();
  }

  [[nodiscard]] int TimeoutMs() const {
    if (batch_.size() == sizeof(BatchHeader)) return -1;
    return AwaitsRelease() ? kExpectedReleaseMs : 0;
  }

  // Returns false if no batch is due.
  bool SendBatch() {
    const absl::string_view requests = absl::string_view(batch_).substr(sizeof(BatchHeader));
    const bool is_due = !requests.empty() && !AwaitsRelease();
    if (is_due) {
      const BatchHeader header{static_cast<uint32_t>(requests.size() / sizeof(Request)),
                               Crc32c(requests), applied_index_ + entries_.size()};
      std::memcpy(batch_.data(), &header, sizeof header);
      for (Stream* follower : followers_) follower->out += batch_;
    }
    for (Stream* follower : followers_) follower->Flush();
    return is_due;
  }

  // Applies and answers the entries that any two of the three nodes have synced.
  void Commit() {
    const auto [slower, faster] = std::minmax(acknowledged_[0], acknowledged_[1]);
    const uint64_t commit_index = std::clamp(log_.durable_index(), slower, faster);
    for (; applied_index_ < commit_index; ++applied_index_) {
      Apply(entries_.front());
      entries_.pop_front();
    }
    for (Stream* client : answered_) client->Flush();
    answered_.clear();
  }

  void Apply(const Entry& entry) {
    const Request& request = entry.request;
    const absl::string_view key = KeyOf(request);
    const auto found = locks_.find(key);
    if (request.verb == Verb::kRelease) {
      const bool is_owner = found != locks_.end() && found->second.owner == request.owner;
      if (is_owner && !HandOver(found->second)) locks_.erase(found);
      Answer(entry, is_owner);  // after the next holder, as lockd does
    } else if (found == locks_.end()) {
      locks_.emplace(key, Lock{request.owner, ++last_token_});
      Answer(entry, true);
    } else if (request.verb == Verb::kTry) {
      Answer(entry, false);
    } else {
      Lock& lock = found->second;
      if (lock.waiters == nullptr) lock.waiters = std::make_unique<std::deque<Entry>>();
      lock.waiters->push_back(entry);
    }
  }

  bool HandOver(Lock& lock) {
    if (!lock.has_waiters()) return false;
    lock.owner = lock.waiters->front().request.owner;
    lock.token = ++last_token_;
    Answer(lock.waiters->front(), true);
    lock.waiters->pop_front();
    expects_release_until_ns_ = NowNs() + kExpectedReleaseMs * kNanosPerMilli;
    return true;
  }

  void Answer(const Entry& entry, bool is_done) {
    if (entry.from->out.empty()) answered_.push_back(entry.from);
    Put(entry.from->out,
        Reply{entry.request.client, !is_done, entry.request.sequence, last_token_});
  }

  Descriptor listener_;
  Log log_;
  Stream written_{Descriptor(eventfd(0, 0))};  // signalled by the log's writer threads
  Descriptor epoll_{epoll_create1(0)};
  std::deque<Stream> streams_;  // includes closed streams, because entries may point to them
  std::vector<Stream*> followers_;
  std::vector<Stream*> answered_;

  std::string batch_ = std::string(sizeof(BatchHeader), '\0');
  std::deque<Entry> entries_;               // the entries after applied_index_
  std::array<uint64_t, 2> acknowledged_{};  // by follower
  uint64_t applied_index_ = 0;

  absl::flat_hash_map<std::string, Lock> locks_;
  uint64_t last_token_ = 0;
  int64_t expects_release_until_ns_ = 0;
};

}  // namespace

absl::Status RunNode(uint16_t port, const std::vector<uint16_t>& followers) {
  if (!followers.empty() && followers.size() != 2) {
    return absl::InvalidArgumentError("a leader needs two followers");
  }
  // The node is never destroyed, because its writer threads run until the process exits.
  if (followers.empty()) return (new Follower)->Run(port);
  return (new Leader)->Run(port, followers);
}

}  // namespace lockd::compare::ceiling
