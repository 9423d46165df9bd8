// Table formats rows under a header, and makes each column as wide as its widest cell. If a row has
// fewer cells than the header, its last cell may extend across the remaining columns.
//
//   Table table({"LOCK", "OWNER"}, screen, {1, 0});   // cells of OWNER, then LOCK, may be cut
//   table.Add({"a", "host:1"});
//   out << table.Take();
//
// If the screen is too narrow, long cells in the cuttable columns are cut. A table without cuttable
// columns is instead split into parts, printed one below the other, that each repeat the first
// column.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKCTL_VIEW_TABLE_H_
#define LOCKD_TOOLS_LOCKCTL_VIEW_TABLE_H_

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/terminal.h"

namespace lockd::lockctl {

class Table {
 public:
  // `cuttable` lists the indexes of the columns that may be cut, in the order in which to cut them.
  Table(std::vector<std::string> head, const cli::Screen& screen,
        std::vector<size_t> cuttable = {});
  void Add(std::vector<std::string> row) { rows_.push_back(std::move(row)); }
  // Returns the formatted rows that were added since the last call. The first call also returns the
  // header, and fixes the column widths for all later calls.
  [[nodiscard]] std::string Take();

 private:
  void Measure();
  // Formats the first cell of `row`, followed by its cells in [begin, end). Returns an empty string
  // if `begin` > 1 and the row has no cell in that range.
  [[nodiscard]] std::string Line(const std::vector<std::string>& row, size_t begin,
                                 size_t end) const;

  const cli::Screen screen_;
  const std::vector<size_t> cuttable_;
  size_t columns_;
  std::vector<std::vector<std::string>> rows_;
  std::vector<size_t> widths_;  // empty before the first Take
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_VIEW_TABLE_H_
