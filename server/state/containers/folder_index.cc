#include "server/state/containers/folder_index.h"

#include <algorithm>
#include <bit>

namespace lockd::state {

FolderKey::FolderKey(absl::string_view name) {
  constexpr uint32_t kMultiplier = 0x9e3779b1;
  const auto folders_end = std::find(name.rbegin(), name.rend(), '/').base();
  uint32_t hash = 0;
  size_t depth = 0;
  for (auto at = name.begin(); at != folders_end; ++at) {
    hash = (hash + static_cast<uint8_t>(*at)) * kMultiplier;
    if (*at != '/') continue;
    const uint32_t fingerprint = hash >> (32 - kFingerprintBits);
    bits_ |= (fingerprint + (fingerprint % kBuckets == 0)) << (depth * kFingerprintBits);
    if (++depth == kDepthMax) return;
  }
}

void FolderIndex::GrowTo(uint32_t slot) {
  while (slot / kChunkSlots >= chunks_.size()) chunks_.push_back(std::make_unique<Chunk>());
}

uint64_t FolderIndex::Skip(uint64_t from, FolderKey prefix) const {
  if (prefix.empty()) return from;
  size_t chunk = from / kChunkSlots;
  if (chunk >= chunks_.size()) return UINT32_MAX;
  const size_t depth = (std::bit_width(prefix.bits_) - 1) / FolderKey::kFingerprintBits;
  const auto lacks_folder = [&] {
    return chunks_[chunk]->counts[depth][prefix.BucketAt(depth)] == 0;
  };
  if (lacks_folder()) {
    const size_t end = std::min(chunk + kSkippedMax, chunks_.size());
    while (chunk < end && lacks_folder()) ++chunk;
    return chunk * kChunkSlots;
  }
  const uint32_t mask = (uint32_t{1} << ((depth + 1) * FolderKey::kFingerprintBits)) - 1;
  const FolderKey* const first = &chunks_[chunk]->keys[from % kChunkSlots];
  const FolderKey* const found =
      std::find_if(first, first + (kSkippedMax - from % kSkippedMax),
                   [&](FolderKey key) { return (key.bits_ & mask) == prefix.bits_; });
  return from + static_cast<uint64_t>(found - first);
}

}  // namespace lockd::state
