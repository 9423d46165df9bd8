#include "client/session/operations/reconciler.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "protocol/base/check.h"
#include "protocol/limits.h"

namespace lockd::client {
namespace {

// The size of the ids in one request, as varints. It keeps the request within one frame.
constexpr size_t kReconcileBytesMax = 60'000;

size_t VarintBytes(uint64_t value) {
  size_t bytes = 1;
  for (; value >= 0x80; value >>= 7) ++bytes;
  return bytes;
}

bool IsLive(const Operation& operation, const OperationTable& table) {
  if (operation.acquire_id.is_zero()) return false;
  const AcquireProgress* const progress = operation.progress();
  if (progress == nullptr || !progress->is_abandoned) return true;
  // The server may have applied an abandoned conversion, which gives the converted hold its id.
  // That id must stay live while the hold exists, or Reconcile would release the hold.
  const auto* const conversion = operation.as<Converting>();
  return conversion != nullptr && table.Find(conversion->hold) != nullptr;
}

}  // namespace

void Reconciler::Prepare(const OperationTable& table, RequestWindow& window, Sequence after,
                         Sequence watermark) {
  if (!batches_.empty() || watermark.is_zero()) return;
  std::vector<Sequence> live = LiveIds(table);
  std::erase_if(live, [&](Sequence id) { return id <= after || id > watermark; });
  size_t next = 0;
  do {
    // What does not fit into the window is left to the next attach.
    if (window.room() == 0) break;
    Batch batch{.after = after, .watermark = watermark};
    size_t bytes = 0;
    while (next < live.size() && batch.live.size() < kReconcileAcquiresMax &&
           bytes < kReconcileBytesMax) {
      bytes += VarintBytes(live[next].value());
      batch.live.push_back(live[next++]);
    }
    if (next < live.size()) batch.watermark = batch.live.back();
    after = batch.watermark;
    batch.sequence = window.Add(RequestKind::kReconcile, OperationId(0)).sequence;
    batches_.push_back(std::move(batch));
    ++unanswered_;
  } while (next < live.size());
}

std::vector<Sequence> Reconciler::LiveIds(const OperationTable& table) const {
  std::vector<Sequence> live;
  live.reserve(ending_.size() + table.size());
  for (const auto& [until, id] : ending_) live.push_back(id);
  for (const Operation& operation : table.slots()) {
    if (IsLive(operation, table)) live.push_back(operation.acquire_id);
  }
  std::sort(live.begin(), live.end());
  // An ending hold appears twice if it was revoked and is now being released.
  live.erase(std::unique(live.begin(), live.end()), live.end());
  return live;
}

const Reconciler::Batch& Reconciler::BatchOf(Sequence sequence) const {
  LOCKD_CHECK(!batches_.empty() && sequence <= batches_.back().sequence, "request ", sequence,
              " has no reconcile batch");
  return batches_[sequence - batches_.front().sequence];
}

void Reconciler::OnBatchAnswered() {
  if (--unanswered_ == 0) batches_.clear();
}

void Reconciler::Clear() {
  batches_.clear();
  unanswered_ = 0;
  ending_.clear();
}

}  // namespace lockd::client
