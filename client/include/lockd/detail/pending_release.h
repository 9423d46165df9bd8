// Keeps a release from being lost if Asio never starts its operation.
//
// Threading: any.
#ifndef LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_PENDING_RELEASE_H_
#define LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_PENDING_RELEASE_H_

#include <boost/asio/cancellation_signal.hpp>
#include <memory>
#include <utility>

#include <lockd/detail/completion.h>
#include <lockd/detail/entry_points.h>
#include <lockd/outcomes.h>

namespace lockd::internal {

// Owns a hold from the call of Release until Asio starts the operation. That never happens in a
// cancelled coroutine, or if a deferred operation is dropped. The last copy then releases the hold.
class PendingRelease {
 public:
  PendingRelease(std::shared_ptr<HoldState> hold, bool is_unused)
      : hold_(std::move(hold)), is_unused_(is_unused) {}
  PendingRelease(const PendingRelease& other);
  PendingRelease(PendingRelease&& other) noexcept = default;
  PendingRelease& operator=(PendingRelease other) noexcept {
    std::swap(hold_, other.hold_);
    std::swap(is_unused_, other.is_unused_);
    return *this;
  }
  ~PendingRelease() {
    if (hold_ != nullptr) Drop();
  }

  explicit operator bool() const { return hold_ != nullptr; }
  // Starts the release. This copy is never dropped, so no other one can become the last.
  static void Start(PendingRelease self, boost::asio::cancellation_slot slot,
                    Completion<ReleaseStatus>&& done) {
    ReleaseHold(self.hold_, self.is_unused_, std::move(done), slot);
    self.hold_.reset();
  }

 private:
  void Drop();

  std::shared_ptr<HoldState> hold_;
  bool is_unused_;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_INCLUDE_LOCKD_DETAIL_PENDING_RELEASE_H_
