// FolderIndex: finds the records of one slab whose names may start with a prefix, in slot order.
//
// An ordered index of names would cost every acquire many comparisons. This one keeps a FolderKey
// for each slot, and counts the keys in each chunk of slots:
//
//   counts of "members/"    0          0          2          0
//   keys                  [ chunk 0 ][ chunk 1 ][ chunk 2 ][ chunk 3 ]
//
// A search passes over the chunks without a count, and compares the keys of the others. It touches
// no record. Different folders can have the same key, so the caller still compares the name. Names
// that are chosen to collide only make a search as slow as a walk over the slab.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_CONTAINERS_FOLDER_INDEX_H_
#define LOCKD_SERVER_STATE_CONTAINERS_FOLDER_INDEX_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"

namespace lockd::state {

// Fingerprints of the first three folders of a name or prefix. For "a/b/c", these are "a/" and
// "a/b/".
class FolderKey {
 public:
  FolderKey() = default;
  explicit FolderKey(absl::string_view name);

  // Returns true if it has no folder, and so matches every name.
  [[nodiscard]] bool empty() const { return bits_ == 0; }
  bool operator==(const FolderKey&) const = default;

 private:
  friend class FolderIndex;
  static constexpr size_t kDepthMax = 3;
  static constexpr size_t kFingerprintBits = 10;
  static constexpr size_t kBuckets = 256;  // of the fingerprints of one depth

  [[nodiscard]] size_t BucketAt(size_t depth) const {
    return (bits_ >> (depth * kFingerprintBits)) % kBuckets;
  }

  uint32_t bits_ = 0;  // The first folder has the lowest bits. No fingerprint is in bucket 0.
};

class FolderIndex {
 public:
  // `slot` is the index of a slot that has no key.
  void Add(uint32_t slot, FolderKey key) {
    if (slot / kChunkSlots >= chunks_.size()) [[unlikely]]
      GrowTo(slot);
    Chunk& chunk = *chunks_[slot / kChunkSlots];
    chunk.keys[slot % kChunkSlots] = key;
    chunk.Count(key, 1);
  }
  // The slot of these two must have a key.
  void Remove(uint32_t slot) {
    Chunk& chunk = *chunks_[slot / kChunkSlots];
    chunk.Count(std::exchange(chunk.keys[slot % kChunkSlots], {}), -1);
  }
  [[nodiscard]] FolderKey KeyOf(uint32_t slot) const {
    return chunks_[slot / kChunkSlots]->keys[slot % kChunkSlots];
  }

  // Returns `from` if its name may start with `prefix`. Otherwise returns a higher slot, and no name
  // before that one does. The result can exceed all slots. A call takes a few hundred instructions.
  [[nodiscard]] uint64_t Skip(uint64_t from, FolderKey prefix) const;

 private:
  static constexpr size_t kChunkSlots = 1'024;
  static constexpr size_t kSkippedMax = 64;

  struct Chunk {
    void Count(FolderKey key, int change) {
      for (size_t depth = 0; depth < FolderKey::kDepthMax; ++depth) {
        int16_t& count = counts[depth][key.BucketAt(depth)];
        count = static_cast<int16_t>(count + change);
      }
    }

    std::array<FolderKey, kChunkSlots> keys;
    std::array<std::array<int16_t, FolderKey::kBuckets>, FolderKey::kDepthMax> counts;
  };

  void GrowTo(uint32_t slot);

  std::vector<std::unique_ptr<Chunk>> chunks_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_CONTAINERS_FOLDER_INDEX_H_
