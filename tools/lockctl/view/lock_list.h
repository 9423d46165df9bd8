// Prints locks or sessions as the pages arrive, so that a list of millions needs little memory. The
// output is one JSON array or a table.
//
// A list of up to `sorted_max` records is sorted by name or id. A longer list keeps the order in
// which the node sends it.
//
// Threading: pure value, except for the output stream.
#ifndef LOCKD_TOOLS_LOCKCTL_VIEW_LOCK_LIST_H_
#define LOCKD_TOOLS_LOCKCTL_VIEW_LOCK_LIST_H_

#include <cstddef>
#include <iosfwd>
#include <string>
#include <utility>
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
  // Discards the buffered records. Returns Unavailable if records have already been printed.
  absl::Status StartOver() override;
  // Prints the remaining records and the end of the list.
  void End();
  void set_empty_text(std::string text) { empty_text_ = std::move(text); }
  [[nodiscard]] bool has_printed() const { return has_printed_; }

 private:
  void Write();

  std::ostream& out_;
  const bool json_;
  const cli::Screen screen_;
  const size_t sorted_max_;
  Table table_;
  std::string empty_text_;
  std::vector<Record> records_;  // not yet printed
  bool has_printed_ = false;
  std::string source_;  // For a stale read, the line that reports the age of the data.
};

using LockList = PrintedList<LockRecord>;
using SessionList = PrintedList<SessionRecord>;

// Passes on the sessions of one principal, or all sessions if `principal` is empty.
class PrincipalFilter final : public PageTaker<SessionRecord> {
 public:
  // `next` must outlive this object.
  PrincipalFilter(std::string principal, PageTaker<SessionRecord>* next)
      : principal_(std::move(principal)), next_(next) {}

  absl::Status Add(std::vector<SessionRecord> page) override;
  absl::Status StartOver() override { return next_->StartOver(); }

 private:
  const std::string principal_;
  PageTaker<SessionRecord>* const next_;
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_VIEW_LOCK_LIST_H_
