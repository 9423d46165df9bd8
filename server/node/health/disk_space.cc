#include "server/node/health/disk_space.h"

#include "absl/strings/str_cat.h"

namespace lockd::node {
namespace {

std::string Shown(uint64_t bytes) {
  return absl::StrCat(bytes >> 20, " MiB");
}

}  // namespace

void DiskSpace::OnFreeBytes(uint64_t free_bytes, Outbox* outbox) {
  free_bytes_ = free_bytes;
  const uint64_t enough = is_low_ ? reserve_bytes_ + reserve_bytes_ / 4 : reserve_bytes_;
  const bool was_low = is_low_;
  is_low_ = free_bytes < enough;
  if (is_low_ == was_low) return;
  if (is_low_) {
    outbox->Warn(absl::StrCat(
        "disk space is low: ", Shown(free_bytes), " free, the reserve is ", Shown(reserve_bytes_),
        "; while this node is the leader, it refuses new sessions and acquires and tries to "
        "transfer leadership to a node that has space. Free some space on its disk. If the log "
        "fills it, restart the node with a lower --snapshot-log-bytes, --segment-bytes and "
        "--disk-reserve; lockd --check-config suggests values"));
  } else {
    outbox->Note(absl::StrCat("disk space has recovered: ", Shown(free_bytes), " free"));
  }
}

std::string DiskSpace::Refusal() const {
  const uint64_t free_bytes = free_bytes_.value_or(0);
  return absl::StrCat(
      "the leader's disk has ", Shown(free_bytes), " free, less than its reserve of ",
      Shown(reserve_bytes_),
      free_bytes < reserve_bytes_ ? "" : " plus the quarter that it needs to resume",
      ": new sessions and acquires are refused until space is freed; releases and "
      "keep-alives still work");
}

}  // namespace lockd::node
