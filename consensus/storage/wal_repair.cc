#include "consensus/storage/wal_repair.h"

#include <algorithm>
#include <cstdint>
#include <memory>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "consensus/storage/failure.h"
#include "consensus/storage/wal_format.h"
#include "protocol/base/reach.h"

namespace lockd::storage {
namespace {

using MendIterator = std::vector<Mend>::const_iterator;

// Returns the end of the mends that are in the same file as `first`.
MendIterator EndOfFile(MendIterator first, const std::vector<Mend>& mends) {
  return std::find_if(first, mends.end(),
                      [first](const Mend& mend) { return mend.life != first->life; });
}

// Writes to one segment, and describes the failures.
class SegmentRepair {
 public:
  SegmentRepair(FileSystem* file_system, const std::string& directory, uint64_t life)
      : path_(JoinPath(directory, SegmentName(life))),
        file_(file_system->Open(path_, FileSystem::OpenMode::kReadWrite)) {}

  absl::Status Restore(const Mend& mend) {
    if (!file_.ok()) return Described(file_.status());
    return mend.format == WalFormat::k2 ? RestoreSectors(mend.copy) : RestoreBlocks(mend.copy);
  }

  absl::Status Erase(uint64_t offset) {
    if (!file_.ok()) return Described(file_.status());
    offset_ = offset;
    return Described((*file_)->WriteAtEnd(offset, std::string(kDiskBlockBytes, '\0')));
  }

  absl::Status Sync() { return Described(file_.ok() ? (*file_)->Sync() : file_.status()); }

 private:
  absl::Status RestoreSectors(const BrokenCopy& copy) {
    std::string batch(PadToSector(copy.bytes), '\0');
    const absl::StatusOr<size_t> read = (*file_)->Read(copy.whole_offset, copy.bytes, batch.data());
    if (!read.ok() || *read < copy.bytes) return Unreadable(copy.whole_offset, read.status());
    offset_ = copy.offset;
    return Described((*file_)->Write(offset_, batch));
  }

  // Intact blocks of the broken copy hold acknowledged data, so they are not written.
  absl::Status RestoreBlocks(const BrokenCopy& copy) {
    std::string whole(kDiskBlockBytes, '\0');
    std::string broken(kDiskBlockBytes, '\0');
    for (uint64_t done = 0; done < copy.bytes; done += kDiskBlockBytes) {
      const size_t used = std::min<uint64_t>(copy.bytes - done, kDiskBlockBytes);
      absl::StatusOr<size_t> read = (*file_)->ReadBlock(copy.whole_offset + done, whole.data());
      if (!read.ok() || *read < used) return Unreadable(copy.whole_offset + done, read.status());
      offset_ = copy.offset + done;
      read = (*file_)->ReadBlock(offset_, broken.data());
      if (read.ok() && *read >= used && whole.compare(0, used, broken, 0, used) == 0) continue;
      if (absl::Status s = (*file_)->WriteAtEnd(offset_, whole); !s.ok()) return Described(s);
    }
    return absl::OkStatus();
  }

  [[nodiscard]] absl::Status Unreadable(uint64_t offset, const absl::Status& cause) const {
    return MakeFailure(
        Failure::kDamaged,
        absl::StrCat(path_, " at offset ", offset, ": cannot be read: ",
                     cause.ok() ? "the file ends here" : cause.message(), "; check the device"));
  }

  [[nodiscard]] absl::Status Described(const absl::Status& status) const {
    if (status.ok()) return status;
    return MakeFailure(
        Failure::kWriteFailed,
        absl::StrCat(path_, " at offset ", offset_, ": cannot be repaired: ", status.message()));
  }

  const std::string path_;
  const absl::StatusOr<std::unique_ptr<File>> file_;
  uint64_t offset_ = 0;  // of the last write
};

}  // namespace

absl::Status RepairLog(FileSystem* file_system, const std::string& directory,
                       const Recovery& recovery) {
  for (auto mend = recovery.mends.begin(); mend != recovery.mends.end();) {
    SegmentRepair segment(file_system, directory, mend->life);
    for (const auto end = EndOfFile(mend, recovery.mends); mend != end; ++mend) {
      if (absl::Status s = segment.Restore(*mend); !s.ok()) return s;
    }
    if (absl::Status s = segment.Sync(); !s.ok()) return s;
  }
  if (recovery.stale_blocks.empty()) return absl::OkStatus();
  SegmentRepair newest(file_system, directory, recovery.end.life);
  for (const uint64_t offset : recovery.stale_blocks) {
    if (absl::Status s = newest.Erase(offset); !s.ok()) return s;
  }
  return newest.Sync();
}

absl::Status RemoveUnfinished(FileSystem* file_system, const std::string& directory) {
  absl::StatusOr<std::vector<std::string>> names = file_system->List(directory);
  if (!names.ok()) {
    return MakeFailure(Failure::kUnusable,
                       absl::StrCat(directory, " cannot be listed: ", names.status().message()));
  }
  for (const std::string& name : *names) {
    if (!ParsePreparingName(name)) continue;
    const std::string path = JoinPath(directory, name);
    if (absl::Status s = file_system->Unlink(path); !s.ok()) {
      return MakeFailure(Failure::kWriteFailed,
                         absl::StrCat(path, " cannot be removed: ", s.message()));
    }
  }
  return absl::OkStatus();
}

std::vector<std::string> RepairNotes(const std::string& directory, const Recovery& recovery) {
  const std::string newest = JoinPath(directory, SegmentName(recovery.end.life));
  std::vector<std::string> notes;
  if (recovery.seal_missing) {
    notes.push_back(absl::StrCat("completed the interrupted switch to segment ", newest));
  }
  for (auto first = recovery.mends.begin(); first != recovery.mends.end();) {
    LOCKD_REACH(kBatchMended);
    const auto next = EndOfFile(first, recovery.mends);
    const auto others = next - first - 1;
    const bool is_head = first->copy.offset < LayoutOf(first->format).first_batch_offset;
    notes.push_back(
        absl::StrCat("repaired one of the two copies of ", is_head ? "a header: " : "a batch: ",
                     JoinPath(directory, SegmentName(first->life)), " at offset ",
                     first->copy.offset, others > 0 ? absl::StrCat(", and ", others, " more") : "",
                     "; it was damaged on the disk, or a crash interrupted its write"));
    first = next;
  }
  for (const SegmentFile& spare : recovery.spare) {
    if (!spare.is_damaged()) continue;
    notes.push_back(absl::StrCat("removing ", JoinPath(directory, SegmentName(spare.life)),
                                 ", which is damaged but no longer needed; check the disk"));
  }
  if (recovery.tail_was_torn) {
    LOCKD_REACH(kTornTailCut);
    notes.push_back(absl::StrCat("discarded an incomplete write from the last shutdown or crash: ",
                                 newest, " at offset ", recovery.end.offset));
  }
  return notes;
}

}  // namespace lockd::storage
