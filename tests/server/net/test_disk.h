// TestDisk wraps the real file system in a temporary directory. A test can block syncs or make them
// fail.
//
//   disk.Hold(storage::SegmentName(1));
//   ...                                      // until disk.is_holding()
//   disk.LetGo();
//
// File names are given without their directory. Call LetGo before joining threads that use the
// disk.
//
// Threading: FileSystem any (locked); all else one thread, which runs the loop.
#ifndef LOCKD_TESTS_SERVER_NET_TEST_DISK_H_
#define LOCKD_TESTS_SERVER_NET_TEST_DISK_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "consensus/storage/data_directory.h"
#include "consensus/storage/posix_file_system.h"
#include "consensus/storage/start.h"
#include "gtest/gtest.h"
#include "protocol/base/ids.h"
#include "protocol/base/mutex.h"

namespace lockd::net {

class TestDisk final : public storage::PosixFileSystem {
 public:
  explicit TestDisk(boost::asio::io_context* io) : io_(io) {
    std::string pattern = ::testing::TempDir() + "lockd_net_XXXXXX";
    EXPECT_NE(mkdtemp(pattern.data()), nullptr);
    folder_ = pattern;
  }
  ~TestDisk() override { std::filesystem::remove_all(folder_); }

  [[nodiscard]] const std::string& folder() const { return folder_; }
  // Opens a node's storage, and creates it if it is missing.
  [[nodiscard]] storage::OpenedStorage OpenStorageOf(NodeId node) {
    absl::StatusOr<storage::OpenedStorage> opened = storage::OpenStorage(
        this, {.log = {.directory = storage::DataDirectory::WalPath(folder_),
                       .node_id = node,
                       .cluster_name = "test",
                       .incarnation_draw = Incarnation(node.value()),
                       .segment_bytes = 1024 * 1024},
               .snapshot_directory = storage::DataDirectory::SnapshotsPath(folder_)});
    EXPECT_TRUE(opened.ok()) << opened.status();
    return *std::move(opened);
  }

  // Blocks syncs of this file or directory from now on.
  void Hold(const std::string& name) {
    MutexLock lock(&mutex_);
    held_ = name;
  }
  // Keeps the syncs that are blocked, but lets later ones pass.
  void HoldNoMore() {
    MutexLock lock(&mutex_);
    holds_more_ = false;
  }
  void LetGo() {
    MutexLock lock(&mutex_);
    held_.clear();
    let_go_.NotifyAll();
  }
  // Returns true if a sync is currently blocked.
  [[nodiscard]] bool is_holding() const { return is_holding_; }
  // Makes syncs of this file or directory fail from now on.
  void Fail(const std::string& name) {
    MutexLock lock(&mutex_);
    failing_ = name;
  }
  // Returns the name of the file or directory of each sync that has started.
  [[nodiscard]] const std::vector<std::string>& syncs() const { return syncs_; }
  [[nodiscard]] int measurements() const { return measurements_; }

  // -- FileSystem --
  absl::StatusOr<std::unique_ptr<storage::File>> Open(const std::string& path,
                                                      OpenMode mode) override {
    absl::StatusOr<std::unique_ptr<storage::File>> file = PosixFileSystem::Open(path, mode);
    if (!file.ok()) return file.status();
    return std::make_unique<HeldFile>(*std::move(file), path, this);
  }
  absl::Status SyncDirectory(const std::string& directory) override {
    absl::Status status = BeginSync(directory);
    return status.ok() ? PosixFileSystem::SyncDirectory(directory) : status;
  }
  absl::StatusOr<uint64_t> FreeBytes(const std::string& path) override {
    absl::StatusOr<uint64_t> free_bytes = PosixFileSystem::FreeBytes(path);
    boost::asio::post(*io_, [this] { ++measurements_; });
    return free_bytes;
  }

 private:
  class HeldFile final : public storage::File {
   public:
    HeldFile(std::unique_ptr<storage::File> file, std::string path, TestDisk* disk)
        : file_(std::move(file)), path_(std::move(path)), disk_(disk) {}

    absl::Status Write(uint64_t offset, absl::string_view bytes) override {
      return file_->Write(offset, bytes);
    }
    absl::StatusOr<size_t> Read(uint64_t offset, size_t count, char* to) override {
      return file_->Read(offset, count, to);
    }
    absl::Status Sync() override {
      absl::Status status = disk_->BeginSync(path_);
      return status.ok() ? file_->Sync() : status;
    }
    void DropCache() override { file_->DropCache(); }
    absl::StatusOr<uint64_t> Size() override { return file_->Size(); }

   private:
    const std::unique_ptr<storage::File> file_;
    const std::string path_;
    TestDisk* const disk_;
  };

  static bool Matches(const std::string& name, const std::string& prefix) {
    return !prefix.empty() && name.starts_with(prefix);
  }

  absl::Status BeginSync(const std::string& path) {
    const std::string name = path.substr(path.rfind('/') + 1);
    boost::asio::post(*io_, [this, name] { syncs_.push_back(name); });
    MutexLock lock(&mutex_);
    if (holds_more_ && Matches(name, held_)) {
      boost::asio::post(*io_, [this] { is_holding_ = true; });
      while (Matches(name, held_)) let_go_.Wait(&mutex_);
    }
    return Matches(name, failing_) ? absl::UnavailableError("the test wants it so")
                                   : absl::OkStatus();
  }

  // Constant after construction.
  boost::asio::io_context* const io_;
  std::string folder_;

  // Loop only.
  std::vector<std::string> syncs_;
  int measurements_ = 0;
  bool is_holding_ = false;

  Mutex mutex_;
  CondVar let_go_;
  std::string held_ ABSL_GUARDED_BY(mutex_);
  bool holds_more_ ABSL_GUARDED_BY(mutex_) = true;
  std::string failing_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace lockd::net

#endif  // LOCKD_TESTS_SERVER_NET_TEST_DISK_H_
