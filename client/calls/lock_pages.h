// ReadLockPages, ReadSessionPages: the held locks or the sessions of the cluster, page by page, for
// a list that is too long to keep.
//
// Threading: as those of Client; the pages come on the loop.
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

// Takes the pages of a list. An error that it returns ends the call.
template <typename Record>
class PageTaker {
 public:
  virtual ~PageTaker() = default;
  // In no order. The next page is asked for when this returns, however long it takes.
  virtual absl::Status Add(std::vector<Record> page) = 0;
  // Another node answers now, which has its own pages: the list begins again, and what has been
  // added is void.
  virtual absl::Status StartOver() = 0;
};

namespace internal {
// All of a list.
template <typename Record>
class PageCollector final : public PageTaker<Record> {
 public:
  absl::Status Add(std::vector<Record> page) override {
    std::move(page.begin(), page.end(), std::back_inserter(records));
    return absl::OkStatus();
  }
  absl::Status StartOver() override {
    records.clear();
    return absl::OkStatus();
  }

  std::vector<Record> records;
};

struct LockPagesCall;
struct SessionPagesCall;
}  // namespace internal

// void(absl::Status): OK when the taker, which must live until then, has all. The timeout is for
// each page. Otherwise as Client::ListLocks.
template <typename CompletionToken>
auto ReadLockPages(Client& client, std::string prefix, PageTaker<LockRecord>* taker,
                   ReadOptions options, CompletionToken&& token) {
  return client.InitiateCall<internal::LockPagesCall, absl::Status>(token, std::move(prefix), taker,
                                                                    options);
}

// The same for Client::ListSessions.
template <typename CompletionToken>
auto ReadSessionPages(Client& client, PageTaker<SessionRecord>* taker, ReadOptions options,
                      CompletionToken&& token) {
  return client.InitiateCall<internal::SessionPagesCall, absl::Status>(token, taker, options);
}

}  // namespace lockd

#endif  // LOCKD_CLIENT_CALLS_LOCK_PAGES_H_
