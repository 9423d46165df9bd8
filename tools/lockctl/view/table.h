// Rows of cells under a head, each column as wide as its widest cell. The last cell of a row may
// run on, past the columns that a short row has none of.
//
//   Table table({"LOCK", "OWNER"}, screen, {1, 0});   // cells of OWNER, then LOCK, may be cut
//   table.Add({"a", "host:1"});
//   out << table.Take();
//
// Where the screen is too narrow, long cells of some columns are cut; a table without such columns
// goes on below itself with the columns that are left, each part with the first one.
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
  // `cuttable`: columns by number, the first to be cut first.
  Table(std::vector<std::string> head, const cli::Screen& screen,
        std::vector<size_t> cuttable = {});
  void Add(std::vector<std::string> row) { rows_.push_back(std::move(row)); }
  // The rows since the last call; the first time with the head, and they decide how wide the
  // columns are.
  [[nodiscard]] std::string Take();

 private:
  void Measure();
  // Some columns of a row, after the first one. Empty: the row has none of them.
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
