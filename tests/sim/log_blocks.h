// Finds the blocks that a log in format 3 uses, so that damage can aim at them. Random offsets
// mostly hit unused space. It reads the headers itself, and does not rely on recovery.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_LOG_BLOCKS_H_
#define LOCKD_TESTS_SIM_LOG_BLOCKS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "tests/support/mem_file_system.h"

namespace lockd::sim {

enum class LogPart : uint8_t { kHead, kBatch, kSeal };

// Both copies of a head, a batch or a seal.
struct LogBlocks {
  std::string path;
  uint64_t first = 0;
  uint64_t count = 0;
};

[[nodiscard]] bool IsInFormat3(absl::string_view file);

// Returns all parts of this kind in the segments at `paths`, in order, up to each segment's first
// missing batch.
[[nodiscard]] std::vector<LogBlocks> FindLogBlocks(const storage::MemFileSystem& disk,
                                                   const std::vector<std::string>& paths,
                                                   LogPart part);

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_LOG_BLOCKS_H_
