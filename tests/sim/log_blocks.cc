#include "tests/sim/log_blocks.h"

#include "absl/strings/match.h"
#include "consensus/storage/recovery.h"
#include "consensus/storage/wal_format.h"
#include "protocol/base/bytes.h"

namespace lockd::sim {

bool IsInFormat3(absl::string_view file) {
  return file.size() >= storage::kHeadBytes && absl::StartsWith(file, storage::kWalMagic) &&
         LoadLittle<uint32_t>(file.data() + storage::head_at::kVersion) ==
             static_cast<uint32_t>(storage::WalFormat::k3);
}

std::vector<LogBlocks> FindLogBlocks(const storage::MemFileSystem& disk,
                                     const std::vector<std::string>& paths, LogPart part) {
  constexpr uint64_t kBlock = storage::kDiskBlockBytes;
  constexpr storage::WalLayout kLayout = storage::LayoutOf(storage::WalFormat::k3);
  std::vector<LogBlocks> found;
  for (const std::string& path : paths) {
    const std::string file = disk.Contents(path);
    if (!IsInFormat3(file)) continue;
    const auto life = LoadLittle<uint64_t>(file.data() + storage::head_at::kLife);
    if (!absl::EndsWith(path, storage::SegmentName(life))) continue;  // a spare
    if (part == LogPart::kHead) found.push_back({path, 0, kLayout.first_batch_offset / kBlock});
    for (uint64_t offset = kLayout.first_batch_offset; offset + kBlock <= file.size();) {
      const char* const batch = file.data() + offset;
      const uint64_t bytes =
          2 * kLayout.Pad(LoadLittle<uint32_t>(batch + storage::batch_at::kLength));
      if (LoadLittle<uint64_t>(batch + storage::batch_at::kLife) != life || bytes == 0 ||
          bytes > file.size() - offset) {
        break;
      }
      const bool is_seal = static_cast<storage::RecordKind>(batch[kLayout.batch_header_bytes]) ==
                           storage::RecordKind::kSeal;
      if (part == (is_seal ? LogPart::kSeal : LogPart::kBatch)) {
        found.push_back({path, offset / kBlock, bytes / kBlock});
      }
      offset += bytes;
    }
  }
  return found;
}

}  // namespace lockd::sim
