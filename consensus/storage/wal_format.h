// The layout of a log segment, and why it is so. docs/internals/storage.md has the whole story and
// an example in hex; wal_writer and wal_reader share nothing but this header.
//
//   segment := head, its copy, batch, its copy, batch, its copy, ..., blank space
//   batch   := batch header, record, record, ..., padding to a multiple of 4 KiB
//   record  := record header (32 bytes), payload
//
// This is format 3. Stored logs can have format 2, which pads to 512 bytes, has no copy of the head,
// and had only one write in flight. Such a segment is read, repaired and sealed, but not continued.
// All numbers are little-endian. One LogWrite is one batch, one write and one sync.
//
// - The batch, not the record, has the checksum: after a crash a batch is there as a whole or not
//   at all, whichever of its sectors reached the device (known bug S-04).
// - Every batch is there twice, byte for byte, both copies in the same write. Damage to one of them
//   costs nothing, wherever it is; and above all damage to the last batch of the log, which nothing
//   follows, is not mistaken for a write that a crash cut off. Both are kept for good: the copy of
//   the last batch must outlive a later write that a crash cuts off.
// - Several writes can be in flight, so a crash can leave valid batches behind a torn one. Each
//   batch records how many earlier ones were in flight, which tells such a gap from later damage.
// - No two copies share a 4 KiB block, which is what the kernel and most devices write as one. A
//   torn write cannot harm an acknowledged batch, and a lost block costs only one copy.
// - Each use of a file as a segment is a life with a number of its own, never used again in this
//   directory. The checksum of a batch begins with a seed made from the directory's incarnation and
//   the life, so that what an earlier life left in a recycled file is blank space, and a batch
//   copied from elsewhere is none. (The incarnation is a random number that clients never see,
//   hence nobody can put bytes that look like a batch into a payload.)
// - Each batch carries the checksum of the one before it and counts up a sequence number: a batch
//   that is missing, old or out of place breaks the chain.
// - The head repeats all that is not entries: hard state, base, identity, and where exactly the
//   segment before it ended. So older segments can go without being asked what else they held.
// - A segment ends with a seal that names the next one, written before anything in the next one is
//   acknowledged: a log whose newest segment is missing is not mistaken for a shorter log.
//
// Threading: pure value.
#ifndef LOCKD_CONSENSUS_STORAGE_WAL_FORMAT_H_
#define LOCKD_CONSENSUS_STORAGE_WAL_FORMAT_H_

#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"
#include "consensus/raft/types.h"
#include "consensus/storage/data_directory.h"
#include "consensus/storage/file_system.h"
#include "consensus/storage/log_job.h"
#include "protocol/base/bytes.h"
#include "protocol/base/crc32c.h"
#include "protocol/base/ids.h"

namespace lockd::storage {

// The values are the versions in a segment's head.
enum class WalFormat : uint32_t { k2 = 2, k3 = 3 };
inline constexpr absl::string_view kWalMagic("lockdWAL", 8);

// The alignment of batches in format 2.
inline constexpr size_t kSectorBytes = 512;

[[nodiscard]] constexpr uint64_t PadToSector(uint64_t bytes) {
  return (bytes + kSectorBytes - 1) / kSectorBytes * kSectorBytes;
}

// Offsets of fields in a segment's head.
namespace head_at {
inline constexpr size_t kMagic = 0;           // 8
inline constexpr size_t kChecksum = 8;        // u32, CRC32C of all that follows, up to byte 512
inline constexpr size_t kVersion = 12;        // u32
inline constexpr size_t kLife = 16;           // u64
inline constexpr size_t kPreviousLife = 24;   // u64, zero: none
inline constexpr size_t kPreviousEnd = 32;    // u64, where its last batch ended (before its seal)
inline constexpr size_t kPreviousChain = 40;  // u32, checksum of that batch
inline constexpr size_t kNameBytes = 44;      // u32
inline constexpr size_t kSegmentBytes = 48;   // u64, size of the file
inline constexpr size_t kSequence = 56;       // u64, of the first batch
inline constexpr size_t kNodeId = 64;         // u64
inline constexpr size_t kIncarnation = 72;    // u64
inline constexpr size_t kClusterId = 80;      // u64, zero: not known yet
inline constexpr size_t kTerm = 88;           // u64
inline constexpr size_t kVotedFor = 96;       // u64
inline constexpr size_t kCommit = 104;        // u64
inline constexpr size_t kBaseIndex = 112;     // u64
inline constexpr size_t kBaseTerm = 120;      // u64
inline constexpr size_t kBaseTime = 128;      // i64
inline constexpr size_t kLastIndex = 136;     // u64, the last entry before this segment
inline constexpr size_t kLastTerm = 144;      // u64
inline constexpr size_t kLastTime = 152;      // i64
inline constexpr size_t kName = 160;          // kStoredNameBytesMax; then zeros
}  // namespace head_at
inline constexpr size_t kHeadBytes = kSectorBytes;
static_assert(head_at::kName + kStoredNameBytesMax <= kHeadBytes);

// Offsets of fields in a batch header.
namespace batch_at {
inline constexpr size_t kChecksum = 0;   // u32, CRC32C of the rest of the batch, seeded
inline constexpr size_t kLength = 4;     // u32, header and records, without padding
inline constexpr size_t kLife = 8;       // u64
inline constexpr size_t kSequence = 16;  // u64
inline constexpr size_t kChain =
    24;  // u32, checksum of the batch before; of the head for the first
inline constexpr size_t kRecordCount = 28;  // u32
// Format 3 only:
inline constexpr size_t kBlock = 32;     // u32, where the first copy begins, in blocks
inline constexpr size_t kInFlight = 36;  // u32, earlier batches that were not yet acknowledged
}  // namespace batch_at

// u8 RecordKind, u8 detail, u16 GroupId, u32 payload bytes, u64 index, u64 term, u64 value.
inline constexpr size_t kRecordHeaderBytes = 32;

// What the fields of a record mean; those not named are zero.
enum class RecordKind : uint8_t {
  kEntry = 1,  // detail: raft::EntryKind; index, term; value: cluster time; payload. An index not
               // above the last one supersedes all entries from it on.
  kHardState = 2,  // index: commit; term; value: voted for
  kBase = 3,       // index, term; value: cluster time; detail 1: forget all entries, also above
  kCluster = 4,    // value: cluster id
  kSeal = 5,       // value: life of the next segment; always alone in its batch
};
inline constexpr uint8_t kBaseForgetsAll = 1;

// The sizes in which the formats differ.
struct WalLayout {
  uint64_t unit_bytes = 0;  // the alignment of batches
  uint64_t first_batch_offset = 0;
  uint64_t batch_header_bytes = 0;

  [[nodiscard]] constexpr uint64_t Pad(uint64_t bytes) const {
    return (bytes + unit_bytes - 1) & ~(unit_bytes - 1);
  }
  // Returns the size of both copies of a batch whose records take `record_bytes`.
  [[nodiscard]] constexpr uint64_t BatchBytes(uint64_t record_bytes) const {
    return record_bytes == 0 ? 0 : 2 * Pad(batch_header_bytes + record_bytes);
  }
  // Each segment keeps this much room for its seal.
  [[nodiscard]] constexpr uint64_t seal_bytes() const { return BatchBytes(kRecordHeaderBytes); }
};
[[nodiscard]] constexpr WalLayout LayoutOf(WalFormat format) {
  return format == WalFormat::k2 ? WalLayout{kSectorBytes, kHeadBytes, 32}
                                 : WalLayout{kDiskBlockBytes, 2 * kDiskBlockBytes, 40};
}
inline constexpr WalLayout kWrittenLayout = LayoutOf(WalFormat::k3);
inline constexpr uint64_t kSegmentBytesMin =
    kWrittenLayout.first_batch_offset + kWrittenLayout.seal_bytes();

// Returns an upper bound of the space that `write` takes in a segment.
[[nodiscard]] inline uint64_t BytesOnDisk(const LogWrite& write) {
  uint64_t bytes = 0;
  if (write.base) bytes += kRecordHeaderBytes;
  if (write.cluster_id) bytes += kRecordHeaderBytes;
  if (write.hard_state) bytes += kRecordHeaderBytes;
  for (const raft::Entry& entry : write.entries) bytes += kRecordHeaderBytes + entry.payload.size();
  return kWrittenLayout.BatchBytes(bytes);
}

// A segment's head, decoded.
struct SegmentHead {
  uint64_t life = 0;
  uint64_t previous_life = 0;
  uint64_t previous_end = 0;
  uint32_t previous_chain = 0;
  uint64_t segment_bytes = 0;
  uint64_t sequence = 0;
  Identity identity;
  raft::HardState hard_state;
  LogBase base;
  LogBase last;  // index, term and time of the last entry before this segment
  WalFormat format = WalFormat::k3;

  friend bool operator==(const SegmentHead&, const SegmentHead&) = default;
};

// Where the next batch goes and what it must continue.
struct WalPosition {
  uint64_t life = 0;
  uint64_t offset = 0;
  uint64_t sequence = 0;
  uint32_t chain = 0;
  WalFormat format = WalFormat::k3;

  friend bool operator==(const WalPosition&, const WalPosition&) = default;
};

// Returns the position of the first batch after a head with this checksum.
[[nodiscard]] inline WalPosition FirstPosition(const SegmentHead& head, uint32_t head_checksum) {
  return {.life = head.life,
          .offset = LayoutOf(head.format).first_batch_offset,
          .sequence = head.sequence,
          .chain = head_checksum,
          .format = head.format};
}

// What the checksums of all batches of a life begin with.
[[nodiscard]] inline uint32_t LifeSeed(Incarnation incarnation, uint64_t life) {
  char bytes[16];
  StoreLittle<uint64_t>(bytes, incarnation.value());
  StoreLittle<uint64_t>(bytes + 8, life);
  return Crc32c(absl::string_view(bytes, sizeof(bytes)));
}

}  // namespace lockd::storage

#endif  // LOCKD_CONSENSUS_STORAGE_WAL_FORMAT_H_
