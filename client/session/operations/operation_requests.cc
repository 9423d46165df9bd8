// The requests that carry the operations of a session to the leader.
#include <algorithm>
#include <utility>

#include "client/session/operations/operations.h"
#include "client/session/request_encoder.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"
#include "protocol/limits.h"

namespace lockd::client {
namespace {

// Places of the window that new acquires, and then releases and cancels, leave free: an acquire
// must never be in the way of what frees a lock.
constexpr uint64_t kRoomKeptByAcquires = 64;
constexpr uint64_t kRoomKeptByOthers = 16;
// Live acquire ids in one reconcile request, as varints: what fits into a frame.
constexpr size_t kReconcileBytesMax = 60'000;

size_t VarintBytes(uint64_t value) {
  size_t bytes = 1;
  for (; value >= 0x80; value >>= 7) ++bytes;
  return bytes;
}

}  // namespace

void Operations::OnNewLink(size_t in_flight_max) {
  window_.LinkLost();
  in_flight_max_ = in_flight_max;
  acquires_from_ = others_from_ = LocalTime(0);
  acquires_refused_.clear();
}

bool Operations::HasRoomFor(RequestKind kind) const {
  switch (kind) {
    case RequestKind::kAcquire:
      return window_.room() > kRoomKeptByAcquires &&
             window_.in_flight() < in_flight_max_ - in_flight_max_ / 8;
    case RequestKind::kRelease:
    case RequestKind::kCancel:
    case RequestKind::kSetValue:
      return window_.room() > kRoomKeptByOthers && window_.in_flight() < in_flight_max_;
    case RequestKind::kReconcile:
      return window_.room() > 0 && window_.in_flight() < in_flight_max_;
  }
  LOCKD_UNREACHABLE("request kind");
}

// Whether it is time for what the server does not take before `from`.
bool Operations::MayGo(LocalTime now, LocalTime from) {
  if (now >= from) return true;
  resume_at_ = std::min(resume_at_, from);
  return false;
}

// Repeats first, in order of their sequences; then what frees locks; then acquires in the order in
// which they were called.
void Operations::SendDue(LocalTime now) {
  resume_at_ = kNeverLocal;
  window_.ForEachToSend([this, now](Request& request) {
    const bool may_be_moot = request.kind == RequestKind::kCancel || context_.life != Life::kLive;
    if (may_be_moot && request.kind != RequestKind::kReconcile &&
        Find(OperationId(request.subject)) == nullptr) {
      // Of a cancel: its acquire has ended in another way, and the link broke before this was
      // answered. Nothing is left to cancel, and whether it was executed makes no difference. When
      // the session closes, that goes for all requests.
      window_.Answered(request);
      return true;
    }
    if (window_.in_flight() >= in_flight_max_) return false;
    const bool is_acquire = request.kind == RequestKind::kAcquire;
    if (!MayGo(now, is_acquire ? acquires_from_ : others_from_)) return false;
    LOCKD_REACH(kClientSendsRequestAgain);
    SendRequest(now, request);
    return true;
  });

  SendEarlyValueChanges();
  while (!urgent_.empty() && HasRoomFor(RequestKind::kRelease)) {
    if (!MayGo(now, others_from_)) break;
    const auto [kind, id] = urgent_.front();
    urgent_.pop_front();
    const Operation* operation = Find(id);
    if (operation == nullptr) continue;
    const bool is_due = kind != RequestKind::kCancel || operation->is_open();
    if (is_due) SendRequest(now, window_.Add(kind, id.value()));
  }

  while (!waiting_.empty() && HasRoomFor(RequestKind::kAcquire)) {
    Operation* operation = Find(waiting_.front());
    if (operation != nullptr) {
      if (!MayGo(now, acquires_from_) || WaitsForLevel(*operation)) break;
      SendAcquire(now, *operation);
    }
    waiting_.pop_front();
  }
}

// Older servers would refuse what is only asked for on the side.
bool Operations::WaitsForLevel(Operation& operation) {
  if (!operation.asked.may_deadlock || context_.feature_level >= kModesFeatureLevel) return false;
  if (context_.feature_level == 0) return true;
  operation.asked.waited_for_by.clear();
  operation.asked.may_deadlock = false;
  return false;
}

// The first time: from here on the acquire has a sequence, and its wait is counted by the server.
void Operations::SendAcquire(LocalTime now, Operation& operation) {
  Request& request = window_.Add(RequestKind::kAcquire, operation.id.value());
  operation.phase = Phase::kUnanswered;
  --waiting_count_;
  operation.sequence = request.sequence;
  operation.first_sent_at = now;
  operation.server_wait = operation.asked.options.wait;
  if (operation.server_wait != kWaitWithoutLimit) {
    const std::chrono::milliseconds waited((now - operation.called_at) / kNanosPerMilli);
    operation.server_wait = std::max(operation.server_wait - waited, kTry);
  }
  by_sequence_[operation.sequence] = operation.id;
  if (operation.is_conversion) OnConversionSent(operation);
  SendRequest(now, request);
}

void Operations::SendRequest(LocalTime now, Request& request) {
  const MutationHead head{.session = context_.session_id,
                          .sequence = request.sequence,
                          .acknowledged_through = window_.acknowledged_through(),
                          .acknowledgements = request.kind == RequestKind::kReconcile
                                                  ? nullptr
                                                  : &context_.acknowledgements};
  request.sent_at = now;
  window_.SetInFlight(request, true);
  if (request.kind == RequestKind::kReconcile) {
    const ReconcileBatch& batch = reconciles_[request.subject];
    context_.encoder->Reconcile(context_.actions.send, head, batch.after, batch.watermark,
                                batch.live);
    return;
  }
  // An unanswered request keeps its operation: it ends by the answer, or takes the request along.
  const Operation* operation = Find(OperationId(request.subject));
  LOCKD_CHECK(operation != nullptr, "request ", request.sequence, " of no operation");
  switch (request.kind) {
    case RequestKind::kAcquire:
      context_.encoder->Acquire(context_.actions.send, head, operation->asked,
                                operation->server_wait, operation->target);
      return;
    case RequestKind::kRelease:
      if (operation->asked.is_plain() && !operation->is_revoked) {
        context_.encoder->Release(context_.actions.send, head, operation->asked.name,
                                  operation->grant.token);
      } else {
        // What was granted after the caller had gone, nobody has used.
        context_.encoder->Release(context_.actions.send, head, operation->target,
                                  operation->abandoned || operation->is_unused);
      }
      return;
    case RequestKind::kSetValue:
      context_.encoder->SetValue(context_.actions.send, head, operation->target,
                                 operation->asked.value);
      return;
    case RequestKind::kCancel:
      context_.encoder->Cancel(context_.actions.send, head, operation->sequence);
      return;
    case RequestKind::kReconcile:
      break;
  }
  LOCKD_UNREACHABLE("request kind");
}

// Tells the server everything that is still wanted, waiting, held or being released, so that
// nothing else stays behind. The machine itself forgets nothing; this holds even where it is wrong.
// A batch that is still unanswered is repeated instead: what it lists has only become less since.
void Operations::Reconcile(LocalTime now) {
  if (reconciles_.empty()) BuildReconciles();
  for (size_t i = 0; i < reconciles_.size(); ++i) {
    Request* request = window_.Find(reconciles_[i].sequence);
    if (request != nullptr) SendRequest(now, *request);
  }
}

void Operations::BuildReconciles() {
  const Sequence watermark = window_.last();
  if (watermark.is_zero()) return;  // the session has never asked for anything
  std::vector<Sequence> live(left_to_server_.begin(), left_to_server_.end());
  for (const Operation& operation : operations_) {
    if (operation.phase == Phase::kFree || operation.sequence.is_zero()) continue;
    // A hold may go by the id of its conversion already, whoever still waits for that.
    const bool is_wanted = !operation.abandoned || operation.phase == Phase::kReleasing ||
                           Find(operation.hold) != nullptr;
    if (is_wanted) live.push_back(operation.sequence);
  }
  std::sort(live.begin(), live.end());
  // A hold that was left to the server may have been released since, because it was revoked.
  live.erase(std::unique(live.begin(), live.end()), live.end());

  Sequence after(0);
  size_t next = 0;
  do {
    // More than fits into the window is left to the next attach.
    if (window_.room() == 0) break;
    ReconcileBatch batch{.after = after, .watermark = watermark};
    size_t bytes = 0;
    while (next < live.size() && batch.live.size() < kReconcileAcquiresMax &&
           bytes < kReconcileBytesMax) {
      bytes += VarintBytes(live[next].value());
      batch.live.push_back(live[next++]);
    }
    if (next < live.size()) batch.watermark = batch.live.back();
    after = batch.watermark;
    batch.sequence = window_.Add(RequestKind::kReconcile, reconciles_.size()).sequence;
    reconciles_.push_back(std::move(batch));
    ++reconciles_unanswered_;
  } while (next < live.size());
}

}  // namespace lockd::client
