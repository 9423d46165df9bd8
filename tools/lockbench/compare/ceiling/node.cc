#include "tools/lockbench/compare/ceiling/node.h"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "protocol/base/check.h"
#include "protocol/base/crc32c.h"
#include "tools/lockbench/compare/ceiling/messages.h"
#include "tools/lockbench/compare/drivers/system.h"

namespace lockd::compare::ceiling {
namespace {

// Log is a ring buffer in one file. Create fills the file with zeros, so that later syncs do not
// have to write metadata.
class Log {
 public:
  absl::Status Create() {
    file_ = Descriptor(open("log", O_CREAT | O_WRONLY | O_TRUNC, 0600));
    const std::string zeros(1 << 20, '\0');
    for (size_t at = 0; at < kBytes; at += zeros.size()) {
      if (!Write(zeros, at)) return SystemError("cannot create the log");
    }
    return fsync(file_.fd()) == 0 ? absl::OkStatus() : SystemError("cannot sync the log");
  }

  [[nodiscard]] bool AppendAndSync(absl::string_view bytes) {
    if (end_ + bytes.size() > kBytes) end_ = 0;
    return Write(bytes, std::exchange(end_, end_ + bytes.size())) && fdatasync(file_.fd()) == 0;
  }

 private:
  static constexpr size_t kBytes = 64 << 20;

  bool Write(absl::string_view bytes, size_t at) {
    return pwrite(file_.fd(), bytes.data(), bytes.size(), static_cast<off_t>(at)) ==
           std::ssize(bytes);
  }

  Descriptor file_;
  size_t end_ = 0;
};

// Runs a follower until the leader disconnects. All complete batches that have arrived are stored
// with one write and one sync, and then acknowledged.
absl::Status Follow(Stream leader, Log& log) {
  while (leader.Flush() && leader.Fill(0)) {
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
    if (!log.AppendAndSync({leader.in.data(), whole})) return SystemError("cannot write the log");
    leader.in.erase(0, whole);
    Put(leader.out, last_index);
  }
  return absl::OkStatus();
}

class Leader {
 public:
  Leader(Descriptor listener, Log& log) : listener_(std::move(listener)), log_(log) {}

  absl::Status Run(const std::vector<uint16_t>& followers) {
    Watch(listener_, nullptr);
    for (const uint16_t port : followers) {
      absl::StatusOr<Descriptor> socket = Dial(port);
      if (!socket.ok()) return socket.status();
      followers_.push_back(Add(*std::move(socket)));
    }
    std::array<epoll_event, 256> events;
    while (true) {
      const int count = epoll_wait(epoll_.fd(), events.data(), events.size(), -1);
      for (int i = 0; i < count; ++i) Read(static_cast<Stream*>(events.data()[i].data.ptr));
      if (!Replicate()) return SystemError("cannot write the log");
      // The leader has synced every batch that it has sent, so one follower completes a majority.
      for (; applied_index_ < commit_index_; ++applied_index_) {
        Apply(entries_.front());
        entries_.pop_front();
      }
      for (Stream* follower : followers_) follower->Flush();
      for (Stream* client : answered_) client->Flush();
      answered_.clear();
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
  };

  void Watch(const Descriptor& socket, Stream* stream) {
    epoll_event event{EPOLLIN, {.ptr = stream}};
    epoll_ctl(epoll_.fd(), EPOLL_CTL_ADD, socket.fd(), &event);
  }

  Stream* Add(Descriptor socket) {
    Stream* stream = &streams_.emplace_back(Stream{std::move(socket)});
    Watch(stream->socket, stream);
    return stream;
  }

  void Read(Stream* stream) {
    if (stream == nullptr) {
      absl::StatusOr<Descriptor> socket = Accept(listener_);
      if (socket.ok()) Add(*std::move(socket));
    } else if (!stream->Fill(MSG_DONTWAIT)) {
      stream->socket = Descriptor();
    } else if (stream == followers_[0] || stream == followers_[1]) {
      ReadAcknowledgements(stream->in);
    } else {
      ReadRequests(stream);
    }
  }

  void ReadAcknowledgements(std::string& in) {
    const size_t whole = in.size() - in.size() % sizeof(uint64_t);
    if (whole == 0) return;
    commit_index_ = std::max(commit_index_, Get<uint64_t>(&in[whole - sizeof(uint64_t)]));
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

  bool Replicate() {
    const absl::string_view requests = absl::string_view(batch_).substr(sizeof(BatchHeader));
    if (requests.empty()) return true;
    const BatchHeader header{static_cast<uint32_t>(requests.size() / sizeof(Request)),
                             Crc32c(requests), applied_index_ + entries_.size()};
    std::memcpy(batch_.data(), &header, sizeof header);
    for (Stream* follower : followers_) {
      follower->out += batch_;
      follower->Flush();
    }
    const bool is_synced = log_.AppendAndSync(batch_);
    batch_.resize(sizeof header);
    return is_synced;
  }

  void Apply(const Entry& entry) {
    const Request& request = entry.request;
    const absl::string_view key(request.key, strnlen(request.key, sizeof request.key));
    const auto found = locks_.find(key);
    if (request.verb == Verb::kRelease) {
      const bool is_owner = found != locks_.end() && found->second.owner == request.owner;
      Answer(entry, is_owner);
      if (is_owner && !HandOver(found->second)) locks_.erase(found);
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
    if (lock.waiters == nullptr || lock.waiters->empty()) return false;
    lock.owner = lock.waiters->front().request.owner;
    lock.token = ++last_token_;
    Answer(lock.waiters->front(), true);
    lock.waiters->pop_front();
    return true;
  }

  void Answer(const Entry& entry, bool is_done) {
    if (entry.from->out.empty()) answered_.push_back(entry.from);
    Put(entry.from->out,
        Reply{entry.request.client, !is_done, entry.request.sequence, last_token_});
  }

  Descriptor listener_;
  Log& log_;
  Descriptor epoll_{epoll_create1(0)};
  std::deque<Stream> streams_;  // includes closed streams, because entries may point to them
  std::vector<Stream*> followers_;
  std::vector<Stream*> answered_;

  std::string batch_ = std::string(sizeof(BatchHeader), '\0');
  std::deque<Entry> entries_;  // the entries after applied_index_
  uint64_t commit_index_ = 0;
  uint64_t applied_index_ = 0;

  absl::flat_hash_map<std::string, Lock> locks_;
  uint64_t last_token_ = 0;
};

}  // namespace

absl::Status RunNode(uint16_t port, const std::vector<uint16_t>& followers) {
  if (!followers.empty() && followers.size() != 2) {
    return absl::InvalidArgumentError("a leader needs two followers");
  }
  Log log;
  absl::Status status = log.Create();
  if (!status.ok()) return status;
  absl::StatusOr<Descriptor> listener = Listen(port);
  if (!listener.ok()) return listener.status();
  if (!followers.empty()) return Leader(*std::move(listener), log).Run(followers);
  while (status.ok()) {
    absl::StatusOr<Descriptor> leader = Accept(*listener);
    status = leader.ok() ? Follow({*std::move(leader)}, log) : leader.status();
  }
  return status;
}

}  // namespace lockd::compare::ceiling
