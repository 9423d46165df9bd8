#include "server/state/containers/folder_index.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace lockd::state {

FolderKey::FolderKey(absl::string_view name) {
  constexpr uint32_t kMultiplier = 0x9e3779b1;
  uint32_t hash = 0;
  size_t at = 0;
  for (size_t depth = 0; depth < kDepthMax; ++depth) {
    const size_t slash = name.find('/', at);
    if (slash == absl::string_view::npos) return;
    for (; at <= slash; ++at) hash = (hash + static_cast<uint8_t>(name[at])) * kMultiplier;
    bits_ |= std::max(hash >> (32 - kFingerprintBits), 1U) << (depth * kFingerprintBits);
  }
}

void FolderIndex::Add(uint32_t slot, FolderKey key) {
  if (key.empty()) return;
  const size_t chunk = slot / kChunkSlots;
  while (chunk >= chunks_.size()) [[unlikely]] {
      chunks_.push_back(std::make_unique<Chunk>());
      counts_.resize(FolderKey::kDepthMax);
    }
  (*chunks_[chunk])[slot % kChunkSlots] = key;
  for (size_t depth = 0, bits = key.bits_; bits != 0; bits >>= FolderKey::kFingerprintBits) {
    Counts& counts = counts_[depth++][bits % kBuckets];
    if (chunk >= counts.size()) [[unlikely]]
      counts.resize(chunk + 1);
    ++counts[chunk];
  }
}

void FolderIndex::Remove(uint32_t slot) {
  const size_t chunk = slot / kChunkSlots;
  if (chunk >= chunks_.size()) return;
  const FolderKey key = std::exchange((*chunks_[chunk])[slot % kChunkSlots], {});
  for (size_t depth = 0, bits = key.bits_; bits != 0; bits >>= FolderKey::kFingerprintBits) {
    --counts_[depth++][bits % kBuckets][chunk];
  }
}

FolderKey FolderIndex::KeyOf(uint32_t slot) const {
  const size_t chunk = slot / kChunkSlots;
  return chunk < chunks_.size() ? (*chunks_[chunk])[slot % kChunkSlots] : FolderKey();
}

uint64_t FolderIndex::Skip(uint64_t from, FolderKey prefix) const {
  constexpr uint64_t kEnd = uint64_t{1} << 32;
  if (prefix.empty()) return from;
  if (counts_.empty()) return kEnd;
  const size_t deepest = (std::bit_width(prefix.bits_) - 1) / FolderKey::kFingerprintBits;
  const size_t shift = deepest * FolderKey::kFingerprintBits;
  const Counts& counts = counts_[deepest][(prefix.bits_ >> shift) % kBuckets];
  size_t chunk = from / kChunkSlots;
  if (chunk >= counts.size()) return kEnd;
  if (counts[chunk] == 0) {
    const size_t end = std::min(chunk + kSkippedMax, counts.size());
    while (chunk < end && counts[chunk] == 0) ++chunk;
    return chunk * kChunkSlots;
  }
  const uint32_t mask = (uint32_t{1} << (shift + FolderKey::kFingerprintBits)) - 1;
  const FolderKey* const first = &(*chunks_[chunk])[from % kChunkSlots];
  const FolderKey* const found =
      std::find_if(first, first + (kSkippedMax - from % kSkippedMax),
                   [&](FolderKey key) { return (key.bits_ & mask) == prefix.bits_; });
  return from + static_cast<uint64_t>(found - first);
}

}  // namespace lockd::state
