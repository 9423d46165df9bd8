// Prints held locks or sessions while they come, so that a list of millions needs little memory:
// JSON as one array, text as a table.
//
// They are in order of name or id, up to a number that is sorted here. A longer list has the order
// in which the node gives it.
//
// Threading: pure value, but for the stream.
#ifndef LOCKD_TOOLS_LOCKCTL_VIEW_LOCK_LIST_H_
#define LOCKD_TOOLS_LOCKCTL_VIEW_LOCK_LIST_H_

#include <cstddef>
#include <iosfwd>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/calls/lock_pages.h"
#include "protocol/view/records.h"
#include "tools/cli/terminal.h"
#include "tools/lockctl/view/table.h"

namespace lockd::lockctl {

template <typename Record>
class PrintedList final : public PageTaker<Record> {
 public:
  static constexpr size_t kSortedMax = 10'000;

  PrintedList(std::ostream& out, bool json, const cli::Screen& screen,
              size_t sorted_max = kSortedMax);

  absl::Status Add(std::vector<Record> page) override;
  // Unavailable once anything is printed, which cannot be taken back.
  absl::Status StartOver() override;
  // There are no more.
  void End();

 private:
  void Write();

  std::ostream& out_;
  const bool json_;
  const cli::Screen screen_;
  const size_t sorted_max_;
  Table table_;
  std::vector<Record> records_;  // not yet printed
  bool has_printed_ = false;
  std::string source_;  // of a stale list
};

using LockList = PrintedList<LockRecord>;
using SessionList = PrintedList<SessionRecord>;

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_VIEW_LOCK_LIST_H_
