// Operation: one thing that a session has been asked to do, from the call until neither the caller
// nor the server needs it any more.
//
//   Acquire() ──► Acquiring ──► Holding ──► Releasing
//                     └────────────────────────▲        if the grant cannot be delivered
//   Convert() ──► Converting                            changes the mode of a hold
//   SetValue() ─► SettingValue                          changes the value of a hold
//
// An operation keeps its OperationId through these states, so the id of an acquire also identifies
// the resulting hold. The server identifies a hold by its *acquire id*: the sequence number of the
// request that acquired or last converted it.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_OPERATIONS_OPERATION_H_
#define LOCKD_CLIENT_SESSION_OPERATIONS_OPERATION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "client/session/operations/acquire_spec.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/base/time.h"

namespace lockd::client {

// The progress of an acquire request. To the server, a conversion is an acquire too.
struct AcquireProgress {
  enum class Stage : uint8_t {
    kUnsent,      // in the AcquireQueue
    kUnanswered,  // sent, and resent after each reconnect
    kQueued,      // waiting for the lock at the server
  };

  Stage stage = Stage::kUnsent;
  // The caller has its result. The operation remains until the server reports a final outcome, so
  // that a late grant is released.
  bool is_abandoned = false;
  LocalTime called_at{};
  LocalTime first_sent_at{};
  std::chrono::milliseconds server_wait{0};  // the wait that remained at `first_sent_at`
};

struct Acquiring {
  AcquireProgress progress{};
  // Marks can arrive before the grant that they refer to.
  bool is_revoked = false;
  bool is_wanted = false;
};

struct Holding {
  Grant grant{};
  ClusterTime granted_at{};
  ClusterTime ends_at{};             // the end of `max_hold` at the server; zero if there is none
  LocalTime deadline = kNeverLocal;  // the end of `max_hold` on this client's clock
  bool is_wanted = false;
  bool is_revoked = false;          // The caller knows, and has yet to confirm it by a release.
  OperationId conversion{};         // the conversion in progress, if any
  OperationId last_value_change{};  // may have ended
};

struct Releasing {
  Holding hold{};     // a conversion in flight can still change its token
  Sequence target{};  // the acquire id that the request names
  bool caller_waits = false;
  bool is_unused = false;  // no work was done under the lock, so `at_least` does not apply
  bool needs_id = false;   // the request must name `target`, even for a plain lock
};

struct Converting {
  AcquireProgress progress{};
  OperationId hold{};  // may have ended
  Sequence target{};   // the acquire id of the hold when the request was first sent
  // Set once a cancel is requested: the status to report if the cancel succeeds.
  std::optional<ConvertStatus> if_cancelled{};
};

struct SettingValue {
  std::string value{};
  OperationId hold{};  // may have ended
  Sequence target{};   // the acquire id that the request names
  OperationId next{};  // the next change of the same hold, which is sent when this one ends
  bool caller_waits = true;
};

struct Operation {
  // std::monostate is a free slot, or a call that has not been validated yet.
  using State =
      std::variant<std::monostate, Acquiring, Holding, Releasing, Converting, SettingValue>;

  // Returns the state, or null if the operation is in another one.
  template <typename T>
  [[nodiscard]] T* as() {
    return std::get_if<T>(&state);
  }
  template <typename T>
  [[nodiscard]] const T* as() const {
    return std::get_if<T>(&state);
  }

  // Returns null unless this is an acquire or a conversion.
  [[nodiscard]] AcquireProgress* progress() {
    if (auto* acquiring = as<Acquiring>()) return &acquiring->progress;
    if (auto* converting = as<Converting>()) return &converting->progress;
    return nullptr;
  }
  [[nodiscard]] const AcquireProgress* progress() const {
    return const_cast<Operation*>(this)->progress();
  }
  [[nodiscard]] bool is_at(AcquireProgress::Stage stage) const {
    return progress() != nullptr && progress()->stage == stage;
  }
  // Returns true if this is an acquire or a conversion that was sent and has no final outcome.
  [[nodiscard]] bool awaits_outcome() const {
    return progress() != nullptr && progress()->stage != AcquireProgress::Stage::kUnsent;
  }

  // Returns the hold, also while it is being released. Returns null in the other states.
  [[nodiscard]] Holding* hold() {
    auto* releasing = as<Releasing>();
    return releasing != nullptr ? &releasing->hold : as<Holding>();
  }

  // OperationTable indexes or counts by these four. Only the table assigns to them.
  OperationId id;
  Sequence acquire_id;  // zero until the request is sent, and for a change of a value
  LocalTime timer = kNeverLocal;
  State state;

  // The request, for every state but SettingValue. It is not part of the variant, so that the next
  // operation in this slot reuses the memory of the lock name.
  AcquireSpec spec;
};

// Records that another request waits for this acquire or hold. A holder is notified once.
inline void MarkWanted(Operation& operation, SessionActions& actions) {
  if (auto* const acquiring = operation.as<Acquiring>()) {
    acquiring->is_wanted = true;
  } else if (auto* const hold = operation.as<Holding>(); hold != nullptr && !hold->is_wanted) {
    hold->is_wanted = true;
    actions.wanted.push_back(operation.id);
  }
}

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_OPERATIONS_OPERATION_H_
