// ReadLockPages and ReadSessionPages stream the held locks or the sessions of the cluster page by
// page, for lists that are too long to keep in memory.
//
// Threading: as for the calls of Client. The pages are delivered on the loop.
#ifndef LOCKD_CLIENT_CALLS_LOCK_PAGES_H_
#define LOCKD_CLIENT_CALLS_LOCK_PAGES_H_

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include <lockd/options.h>
#include "absl/status/status.h"
#include "protocol/view/records.h"

namespace lockd {

// Receives the pages of a list. If a function returns an error, the call fails with it.
template <typename Record>
class PageTaker {
 public:
  virtual ~PageTaker() = default;
  // Records arrive in no particular order. The next page is requested when this returns, and the
  // time spent here does not count towards the timeout.
  virtual absl::Status Add(std::vector<Record> page) = 0;
  // Must discard all records that Add has received. Pages are specific to a node, so the list
  // restarts when the client changes nodes.
  virtual absl::Status StartOver() = 0;

  // Returns true if the access policy may have hidden records.
  [[nodiscard]] bool is_filtered() const { return is_filtered_; }
  void MarkFiltered() { is_filtered_ = true; }
  // If set, Add fails with PermissionDenied for a list from which the policy may have hidden records.
  void set_must_be_complete(bool must_be_complete) { must_be_complete_ = must_be_complete; }

 protected:
  [[nodiscard]] absl::Status CheckComplete() const {
    if (!must_be_complete_ || !is_filtered_) return absl::OkStatus();
    return absl::PermissionDeniedError(
        "the policy lets you read only a part of this list; lockctl whoami shows your rights");
  }

 private:
  bool must_be_complete_ = false;
  bool is_filtered_ = false;
};

namespace internal {
// Collects the whole list in memory.
template <typename Record>
class PageCollector final : public PageTaker<Record> {
 public:
  absl::Status Add(std::vector<Record> page) override {
    std::move(page.begin(), page.end(), std::back_inserter(records));
    return this->CheckComplete();
  }
  absl::Status StartOver() override {
    records.clear();
    return absl::OkStatus();
  }

  std::vector<Record> records;
};

struct ContendedPagesCall;
struct LockPagesCall;
struct MarkerPagesCall;
struct SessionPagesCall;
}  // namespace internal

// void(absl::Status). Completes with OK when `taker`, which must outlive the call, has received
// every page. The timeout applies to each page, unless the list has had to restart ten times. In
// other respects, this works like Client::ListLocks.
template <typename CompletionToken>
auto ReadLockPages(Client& client, std::string prefix, PageTaker<LockRecord>* taker,
                   ReadOptions options, CompletionToken&& token) {
  return client.InitiateCall<internal::LockPagesCall, absl::Status>(token, std::move(prefix), taker,
                                                                    options);
}

// Like ReadLockPages, but may leave out any lock that is not a marker of `once`.
template <typename CompletionToken>
auto ReadMarkerPages(Client& client, std::string prefix, PageTaker<LockRecord>* taker,
                     ReadOptions options, CompletionToken&& token) {
  return client.InitiateCall<internal::MarkerPagesCall, absl::Status>(token, std::move(prefix),
                                                                      taker, options);
}

// Like ReadLockPages, but `taker` receives one page with the locks that have the most waiters.
template <typename CompletionToken>
auto ReadContendedPages(Client& client, PageTaker<LockRecord>* taker, ReadOptions options,
                        CompletionToken&& token) {
  return client.InitiateCall<internal::ContendedPagesCall, absl::Status>(token, taker, options);
}

// Like ReadLockPages, for Client::ListSessions.
template <typename CompletionToken>
auto ReadSessionPages(Client& client, PageTaker<SessionRecord>* taker, ReadOptions options,
                      CompletionToken&& token) {
  return client.InitiateCall<internal::SessionPagesCall, absl::Status>(token, taker, options);
}

}  // namespace lockd

#endif  // LOCKD_CLIENT_CALLS_LOCK_PAGES_H_
