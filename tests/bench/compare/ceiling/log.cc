#include "tests/bench/compare/ceiling/log.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <limits>
#include <thread>
#include <utility>

#include "protocol/base/exit_status.h"
#include "protocol/base/time.h"

namespace lockd::compare::ceiling {
namespace {

constexpr size_t kLogBytes = 64 << 20;
constexpr size_t kLagBytesMax = 2 << 20;  // that wait for a writer
constexpr int kWritersMax = 16;
constexpr int64_t kSlowWriteNs = kNanosPerMilli;

}  // namespace

absl::Status Log::Create(std::function<void()> on_durable) {
  on_durable_ = std::move(on_durable);
  const Descriptor plain(open("log", O_CREAT | O_WRONLY | O_TRUNC, 0600));
  const std::string zeros(1 << 20, '\0');
  for (size_t at = 0; at < kLogBytes; at += zeros.size()) {
    if (write(plain.fd(), zeros.data(), zeros.size()) != std::ssize(zeros)) {
      return SystemError("cannot create the log");
    }
  }
  if (fsync(plain.fd()) != 0) return SystemError("cannot sync the log");
  posix_fadvise(plain.fd(), 0, 0, POSIX_FADV_DONTNEED);
  file_ = Descriptor(open("log", O_WRONLY | O_DSYNC | O_DIRECT));
  if (!file_.is_open()) file_ = Descriptor(open("log", O_WRONLY | O_DSYNC));
  if (!file_.is_open()) return SystemError("cannot open the log");
  for (int writers = CanOverlapWrites() ? kWritersMax : 1; writers > 0; --writers) {
    std::thread([this] { RunWriter(); }).detach();
  }
  return absl::OkStatus();
}

// If a disk serialises its syncs, further writes in flight only queue up and lose the batching.
bool Log::CanOverlapWrites() const {
  const auto fastest_ns = [this](size_t count) {
    int64_t fastest = std::numeric_limits<int64_t>::max();
    for (int attempt = 0; attempt < 3; ++attempt) {
      const int64_t start_ns = NowNs();
      std::vector<std::thread> threads(count);
      for (size_t i = 0; i < count; ++i) {
        threads[i] = std::thread([this, i] {
          std::vector<Block> blocks;
          WriteAt(i * kBlockBytes, "probe", blocks);
        });
      }
      for (std::thread& thread : threads) thread.join();
      fastest = std::min(fastest, NowNs() - start_ns);
    }
    return fastest;
  };
  return fastest_ns(8) < 4 * fastest_ns(1);
}

bool Log::Append(absl::string_view bytes, uint64_t last_index) {
  {
    const MutexLock lock(&mutex_);
    if (last_write_ns_ < kSlowWriteNs && pending_.empty() && writes_.empty()) {
      last_write_ns_ = WriteAt(Reserve(bytes.size()), bytes, blocks_);
      durable_index_ = last_index;
      return true;
    }
    while (pending_.size() > kLagBytesMax) has_room_.Wait(&mutex_);
    pending_.append(bytes.data(), bytes.size());
    pending_index_ = last_index;
  }
  has_pending_.NotifyOne();
  return false;
}

void Log::RunWriter() {
  std::string bytes;
  std::vector<Block> blocks;
  mutex_.Lock();
  while (true) {
    while (pending_.empty()) has_pending_.Wait(&mutex_);
    bytes.clear();
    bytes.swap(pending_);
    has_room_.NotifyOne();
    writes_.push_back({pending_index_});
    Write& mine = writes_.back();
    const size_t offset = Reserve(bytes.size());
    mutex_.Unlock();
    const int64_t took_ns = WriteAt(offset, bytes, blocks);
    mutex_.Lock();
    last_write_ns_ = took_ns;
    mine.is_done = true;
    if (!writes_.front().is_done) continue;  // only a complete prefix is durable
    for (; !writes_.empty() && writes_.front().is_done; writes_.pop_front()) {
      durable_index_ = writes_.front().last_index;
    }
    on_durable_();
  }
}

size_t Log::Reserve(size_t bytes) {
  const size_t whole = (bytes + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
  if (end_ + whole > kLogBytes) end_ = 0;
  return std::exchange(end_, end_ + whole);
}

int64_t Log::WriteAt(size_t offset, absl::string_view bytes, std::vector<Block>& blocks) const {
  const size_t count = (bytes.size() + kBlockBytes - 1) / kBlockBytes;
  if (blocks.size() < count) blocks.resize(count);
  bytes.copy(reinterpret_cast<char*>(blocks.data()), bytes.size());
  const int64_t start_ns = NowNs();
  if (pwrite(file_.fd(), blocks.data(), count * kBlockBytes, static_cast<off_t>(offset)) !=
      static_cast<ssize_t>(count * kBlockBytes)) {
    std::cerr << "ceiling: " << SystemError("cannot write the log").message() << "\n";
    std::_Exit(kExitUnavailable);
  }
  return NowNs() - start_ns;
}

}  // namespace lockd::compare::ceiling
