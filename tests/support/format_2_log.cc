#include "tests/support/format_2_log.h"

#include <utility>

#include "consensus/storage/data_directory.h"
#include "consensus/storage/recovery.h"
#include "consensus/storage/wal_writer.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"

namespace lockd::storage {

Format2Log::Format2Log(MemFileSystem* disk, const LogStoreOptions& options)
    : disk_(*disk), directory_(options.directory) {
  LOCKD_CHECK(EnsureDirectory(disk, directory_).ok());
  head_.format = WalFormat::k2;
  head_.segment_bytes = options.segment_bytes;
  head_.identity = {.node_id = options.node_id,
                    .cluster_name = options.cluster_name,
                    .incarnation = options.incarnation_draw,
                    .cluster_id = {}};
  position_.sequence = 1;
  BeginSegment();
}

void Format2Log::Write(const LogWrite& write) {
  WalWriter writer(head_.identity.incarnation);
  if (write.base) writer.AddBase(*write.base, /*forgets_all=*/false);
  if (write.cluster_id) writer.AddCluster(*write.cluster_id);
  if (write.hard_state) writer.AddHardState(*write.hard_state);
  for (const raft::Entry& entry : write.entries) writer.AddEntry(entry);

  std::string batch;
  WalPosition end = position_;
  writer.Finish(/*in_flight=*/0, &end, &batch);
  if (end.offset + LayoutOf(WalFormat::k2).seal_bytes() > head_.segment_bytes) {
    Put(position_.life, position_.offset,
        EncodeSeal(head_.identity.incarnation, position_, position_.life + 1));
    BeginSegment();
  }
  const uint64_t offset = position_.offset;
  writer.Finish(/*in_flight=*/0, &position_, &batch);
  Put(position_.life, offset, batch);

  head_.base = write.base.value_or(head_.base);
  head_.identity.cluster_id = write.cluster_id.value_or(head_.identity.cluster_id);
  head_.hard_state = write.hard_state.value_or(head_.hard_state);
  for (const raft::Entry& entry : write.entries) {
    head_.last = {.index = entry.index, .term = entry.term, .time = entry.time};
  }
}

void Format2Log::Prepare() {
  disk_.SetContents(JoinPath(directory_, SegmentName(position_.life + 1)),
                    std::string(head_.segment_bytes, '\0'));
}

void Format2Log::BeginSegment() {
  Prepare();
  head_.life = position_.life + 1;
  head_.previous_life = position_.life;
  head_.previous_end = position_.offset;
  head_.previous_chain = position_.chain;
  head_.sequence = position_.sequence;
  const std::string bytes = EncodeHead(head_);
  Put(head_.life, 0, bytes);
  position_ = FirstPosition(head_, LoadLittle<uint32_t>(bytes.data() + head_at::kChecksum));
}

void Format2Log::Put(uint64_t life, uint64_t offset, const std::string& bytes) {
  LOCKD_CHECK(offset + bytes.size() <= head_.segment_bytes, "the write is larger than a segment");
  const std::string path = JoinPath(directory_, SegmentName(life));
  std::string contents = disk_.Contents(path);
  contents.replace(offset, bytes.size(), bytes);
  disk_.SetContents(path, std::move(contents));
}

}  // namespace lockd::storage
