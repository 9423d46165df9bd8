#include "consensus/storage/posix_file_system.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "protocol/base/shortage.h"
#include "protocol/base/system.h"

namespace lockd::storage {
namespace {

// Log and snapshots hold the secrets of sessions.
constexpr mode_t kFileMode = 0600;
constexpr mode_t kDirectoryMode = 0700;

absl::Status ErrnoStatus(int error, absl::string_view call, absl::string_view path) {
  return absl::ErrnoToStatus(error, absl::StrCat(call, " ", path));
}

// Repeats a call that a signal has interrupted. Not for close (the descriptor is gone either way)
// and not for fdatasync: a failed one is never repeated. Local file systems do not interrupt it;
// where one over a network does, the node ends as after any other failure.
template <typename Call>
auto RetryInterrupted(Call call) {
  auto result = call();
  while (result < 0 && errno == EINTR) result = call();
  return result;
}

// Also repeats the call after a lack of resources, for as long as `on_shortage` wants.
template <typename Call>
auto Retry(const OnShortage& on_shortage, const std::string& path, Call call) {
  for (;;) {
    const auto result = RetryInterrupted(call);
    const int error = errno;
    if (result < 0 && IsShortage(error) && on_shortage && on_shortage(error, path)) continue;
    errno = error;
    return result;
  }
}

class PosixFile : public File {
 public:
  PosixFile(int descriptor, std::string path, OnShortage on_shortage)
      : descriptor_(descriptor), path_(std::move(path)), on_shortage_(std::move(on_shortage)) {}
  ~PosixFile() override { ::close(descriptor_); }

  absl::Status Write(uint64_t offset, absl::string_view bytes) override {
    end_.reset();
    SetDirect(false);
    return WriteAll(offset, bytes);
  }

  // Goes past the page cache, which halves the CPU time of a write and its sync. The device gets
  // the same whole blocks that it would get from there.
  absl::Status WriteAtEnd(uint64_t offset, absl::string_view bytes) override {
    if (!can_be_direct_ || bytes.empty()) return Write(offset, bytes);
    if ((offset | bytes.size()) % kBlockBytes == 0) {
      end_.reset();
      const std::optional<absl::Status> written = WriteDirectly(offset, Aligned(bytes));
      return written ? *written : Write(offset, bytes);
    }
    const size_t before = offset % kBlockBytes;
    const size_t used = before + bytes.size();
    const size_t whole = (used + kBlockBytes - 1) / kBlockBytes * kBlockBytes;
    const uint64_t first = offset - before;
    char* const buffer = Buffer(whole);
    if (offset != end_) {
      const absl::StatusOr<uint64_t> size = Size();
      if (!size.ok()) return size.status();
      size_ = *size;
      const absl::StatusOr<size_t> read = Read(first, before, buffer);
      if (!read.ok()) return read.status();
      if (*read < before) return Write(offset, bytes);
    }
    if (whole > used && first + whole > size_) return Write(offset, bytes);  // zeros would grow it

    bytes.copy(buffer + before, bytes.size());
    std::memset(buffer + used, 0, whole - used);
    end_.reset();
    const std::optional<absl::Status> written = WriteDirectly(first, {buffer, whole});
    if (!written) return Write(offset, bytes);
    if (!written->ok()) return *written;
    end_ = offset + bytes.size();
    std::memmove(buffer, buffer + whole - kBlockBytes, used % kBlockBytes);
    return absl::OkStatus();
  }

  absl::StatusOr<size_t> Read(uint64_t offset, size_t count, char* to) override {
    SetDirect(false);
    size_t done = 0;
    while (done < count) {
      const ssize_t got = Retry(on_shortage_, path_, [&] {
        return ::pread(descriptor_, to + done, count - done, static_cast<off_t>(offset + done));
      });
      if (got < 0) return ErrnoStatus(errno, "read", path_);
      if (got == 0) break;
      done += static_cast<size_t>(got);
    }
    return done;
  }

  absl::StatusOr<size_t> ReadBlock(uint64_t offset, char* to) override {
    SetDirect(true);
    Block block;
    const ssize_t got = Retry(on_shortage_, path_, [&] {
      return ::pread(descriptor_, block.bytes.data(), kBlockBytes, static_cast<off_t>(offset));
    });
    if (got < 0 && errno == EINVAL) return Read(offset, kBlockBytes, to);  // needs other blocks
    if (got < 0) return ErrnoStatus(errno, "read", path_);
    std::copy_n(block.bytes.data(), got, to);
    return static_cast<size_t>(got);
  }

  // Plain system calls are faster than io_uring for one small write and its sync, and use less CPU.
  absl::Status Sync() override {
    if (!sys::SyncData(descriptor_)) return ErrnoStatus(errno, "fdatasync", path_);
    return absl::OkStatus();
  }

  // Advice only: a kernel that does not follow it leaves us where we were without it.
  void DropCache() override { sys::DropCachedPages(descriptor_); }

  absl::StatusOr<uint64_t> Size() override {
    struct stat info;
    if (Retry(on_shortage_, path_, [&] { return ::fstat(descriptor_, &info); }) != 0) {
      return ErrnoStatus(errno, "stat", path_);
    }
    return static_cast<uint64_t>(info.st_size);
  }

 private:
  static constexpr size_t kBlockBytes = kDiskBlockBytes;
  struct alignas(kBlockBytes) Block {
    std::array<char, kBlockBytes> bytes;
  };

  // Returns aligned memory for `bytes`, a multiple of the block size.
  char* Buffer(size_t bytes) {
    if (blocks_.size() < bytes / kBlockBytes) blocks_.resize(bytes / kBlockBytes);
    return reinterpret_cast<char*>(blocks_.data());
  }

  // Returns `blocks`, or a copy of them if their address does not suit O_DIRECT.
  absl::string_view Aligned(absl::string_view blocks) {
    if (reinterpret_cast<uintptr_t>(blocks.data()) % kBlockBytes == 0) return blocks;
    char* const buffer = Buffer(blocks.size());
    blocks.copy(buffer, blocks.size());
    return {buffer, blocks.size()};
  }

  absl::Status WriteAll(uint64_t offset, absl::string_view bytes) const {
    while (!bytes.empty()) {
      const ssize_t count = RetryInterrupted([&] {
        return ::pwrite(descriptor_, bytes.data(), bytes.size(), static_cast<off_t>(offset));
      });
      if (count < 0) return ErrnoStatus(errno, "write", path_);
      bytes.remove_prefix(static_cast<size_t>(count));
      offset += static_cast<uint64_t>(count);
    }
    return absl::OkStatus();
  }

  // Of whole blocks. Nothing: this file system wants other blocks, and has written nothing.
  std::optional<absl::Status> WriteDirectly(uint64_t offset, absl::string_view blocks) {
    SetDirect(true);
    absl::Status written = WriteAll(offset, blocks);
    if (!is_direct_ || !absl::IsInvalidArgument(written)) return written;
    can_be_direct_ = false;
    return std::nullopt;
  }

  // Where the file system refuses, writes go through the page cache as all others do.
  void SetDirect(bool is_direct) {
    if (is_direct == is_direct_) return;
    if (sys::SetDirectIo(descriptor_, is_direct)) {
      is_direct_ = is_direct;
    } else {
      can_be_direct_ = false;
    }
  }

  const int descriptor_;
  const std::string path_;
  const OnShortage on_shortage_;
  bool can_be_direct_ = true;
  bool is_direct_ = false;
  // Where the last WriteAtEnd ended, unless another write came after it. Then `blocks_` begins with
  // what stands before that place in its block, and the file has at least `size_` bytes.
  std::optional<uint64_t> end_;
  std::vector<Block> blocks_;
  uint64_t size_ = 0;
};

class PosixFileLock : public FileLock {
 public:
  explicit PosixFileLock(int descriptor) : descriptor_(descriptor) {}
  ~PosixFileLock() override { ::close(descriptor_); }  // the lock goes with it

 private:
  const int descriptor_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<File>> PosixFileSystem::Open(const std::string& path,
                                                            OpenMode mode) {
  int flags = O_CLOEXEC;
  flags |= mode == OpenMode::kRead ? O_RDONLY : O_RDWR;
  if (mode == OpenMode::kCreate) flags |= O_CREAT | O_EXCL;
  const int descriptor =
      Retry(on_shortage_, path, [&] { return ::open(path.c_str(), flags, kFileMode); });
  if (descriptor < 0) return ErrnoStatus(errno, "open", path);
  return std::make_unique<PosixFile>(descriptor, path, on_shortage_);
}

absl::StatusOr<std::vector<std::string>> PosixFileSystem::List(const std::string& directory) {
  DIR* stream = nullptr;
  Retry(on_shortage_, directory, [&] {
    stream = ::opendir(directory.c_str());
    return stream == nullptr ? -1 : 0;
  });
  if (stream == nullptr) return ErrnoStatus(errno, "opendir", directory);
  std::vector<std::string> names;
  errno = 0;
  while (const struct dirent* entry = ::readdir(stream)) {
    const std::string name = entry->d_name;
    if (name != "." && name != "..") names.push_back(name);
  }
  const int error = errno;
  ::closedir(stream);
  if (error != 0) return ErrnoStatus(error, "readdir", directory);
  std::sort(names.begin(), names.end());
  return names;
}

absl::StatusOr<bool> PosixFileSystem::IsDirectory(const std::string& path) {
  struct stat info;
  if (Retry(on_shortage_, path, [&] { return ::stat(path.c_str(), &info); }) != 0) {
    return ErrnoStatus(errno, "stat", path);
  }
  return S_ISDIR(info.st_mode);
}

absl::Status PosixFileSystem::CreateDirectory(const std::string& path) {
  if (Retry(on_shortage_, path, [&] { return ::mkdir(path.c_str(), kDirectoryMode); }) != 0) {
    return ErrnoStatus(errno, "mkdir", path);
  }
  return absl::OkStatus();
}

absl::Status PosixFileSystem::Rename(const std::string& from, const std::string& to) {
  if (Retry(on_shortage_, from, [&] { return std::rename(from.c_str(), to.c_str()); }) != 0) {
    return ErrnoStatus(errno, "rename", from);
  }
  return absl::OkStatus();
}

absl::Status PosixFileSystem::Restrict(const std::string& path, const std::string& model) {
  struct stat wanted {};
  if (::stat(model.c_str(), &wanted) != 0) {
    return errno == ENOENT ? absl::OkStatus() : ErrnoStatus(errno, "stat", model);
  }
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0) return ErrnoStatus(errno, "stat", path);
  const mode_t all = S_IRWXU | S_IRWXG | S_IRWXO;
  const mode_t mode = info.st_mode & wanted.st_mode & all;
  if (mode == (info.st_mode & all)) return absl::OkStatus();
  if (::chmod(path.c_str(), mode) != 0) return ErrnoStatus(errno, "chmod", path);
  return absl::OkStatus();
}

absl::Status PosixFileSystem::Unlink(const std::string& path) {
  if (Retry(on_shortage_, path, [&] { return ::unlink(path.c_str()); }) != 0) {
    return ErrnoStatus(errno, "unlink", path);
  }
  return absl::OkStatus();
}

absl::Status PosixFileSystem::SyncDirectory(const std::string& directory) {
  const int descriptor = Retry(on_shortage_, directory, [&] {
    return ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  });
  if (descriptor < 0 && errno == EACCES) {
    // May be passed through, but not read: the parent of a data directory with permissions 0711.
    // Everything together can still be synced, though without a word about errors.
    ::sync();
    return absl::OkStatus();
  }
  if (descriptor < 0) return ErrnoStatus(errno, "open", directory);
  const int error = ::fsync(descriptor) == 0 ? 0 : errno;
  ::close(descriptor);
  if (error != 0) return ErrnoStatus(error, "fsync", directory);
  return absl::OkStatus();
}

// What is kept back for the superuser does not count. Quotas are not seen.
absl::StatusOr<uint64_t> PosixFileSystem::FreeBytes(const std::string& path) {
  struct statvfs info;
  if (RetryInterrupted([&] { return ::statvfs(path.c_str(), &info); }) != 0) {
    return ErrnoStatus(errno, "statvfs", path);
  }
  return uint64_t{info.f_bavail} * info.f_frsize;
}

// flock rather than fcntl: it belongs to the open file, so that closing some other descriptor of
// the same file does not drop it; O_CLOEXEC keeps children from holding it after us.
absl::StatusOr<std::unique_ptr<FileLock>> PosixFileSystem::LockFile(const std::string& path,
                                                                    absl::string_view note) {
  const int descriptor = Retry(on_shortage_, path, [&] {
    return ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, kFileMode);
  });
  if (descriptor < 0) return ErrnoStatus(errno, "open", path);
  auto lock = std::make_unique<PosixFileLock>(descriptor);
  const int locked =
      Retry(on_shortage_, path, [&] { return ::flock(descriptor, LOCK_EX | LOCK_NB); });
  if (locked != 0) {
    if (errno != EWOULDBLOCK) return ErrnoStatus(errno, "flock", path);
    char holder[128];
    const ssize_t count = ::pread(descriptor, holder, sizeof(holder), 0);
    return absl::FailedPreconditionError(absl::StrCat(
        path, " is locked by ",
        count > 0 ? absl::string_view(holder, static_cast<size_t>(count)) : "another process"));
  }
  // For people only; the lock is what counts.
  if (::ftruncate(descriptor, 0) != 0 || Retry(on_shortage_, path, [&] {
                                           return ::pwrite(descriptor, note.data(), note.size(), 0);
                                         }) < 0) {
    return ErrnoStatus(errno, "write", path);
  }
  return lock;
}

}  // namespace lockd::storage
