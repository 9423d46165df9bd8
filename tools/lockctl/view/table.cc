#include "tools/lockctl/view/table.h"

#include <algorithm>
#include <numeric>

#include "absl/strings/str_cat.h"

namespace lockd::lockctl {
namespace {

constexpr size_t kGap = 2;             // between columns
constexpr size_t kCutColumnsMin = 12;  // Cells are never cut to less than this.

size_t Sum(const std::vector<size_t>& widths) {
  return std::accumulate(widths.begin(), widths.end(), kGap * (widths.size() - 1));
}

}  // namespace

Table::Table(std::vector<std::string> head, const cli::Screen& screen, std::vector<size_t> cuttable)
    : screen_(screen), cuttable_(std::move(cuttable)), columns_(head.size()) {
  Add(std::move(head));
}

void Table::Measure() {
  widths_.resize(columns_);
  for (const std::vector<std::string>& row : rows_) {
    // The last cell of a short row may overflow, so it does not affect the width of its column.
    const size_t cells = row.size() < columns_ ? row.size() - 1 : columns_;
    for (size_t i = 0; i < cells; ++i) widths_[i] = std::max(widths_[i], cli::ColumnsOf(row[i]));
  }
  if (screen_.columns == 0) return;
  for (const size_t column : cuttable_) {
    const size_t sum = Sum(widths_);
    if (sum <= screen_.columns || widths_[column] <= kCutColumnsMin) continue;
    widths_[column] -= std::min(sum - screen_.columns, widths_[column] - kCutColumnsMin);
  }
}

std::string Table::Line(const std::vector<std::string>& row, size_t begin, size_t end) const {
  if (begin > 1 && row.size() <= begin) return "";
  std::string line;
  size_t missing = 0;  // spaces before the next cell
  for (size_t i = 0; i < std::min(end, row.size()); ++i) {
    if (i > 0 && i < begin) continue;
    const bool may_be_cut =
        std::find(cuttable_.begin(), cuttable_.end(), i) != cuttable_.end() && screen_.columns > 0;
    const std::string cell = may_be_cut ? cli::Shortened(row[i], widths_[i]) : row[i];
    absl::StrAppend(&line, std::string(missing, ' '), cell);
    missing = kGap + widths_[i] - std::min(widths_[i], cli::ColumnsOf(cell));
  }
  return absl::StrCat(line, "\n");
}

std::string Table::Take() {
  if (widths_.empty()) Measure();
  std::string text;
  for (size_t begin = 1, end = 1; end < columns_; begin = end) {
    size_t width = widths_[0];
    // Each part of the table gets at least one column, even if it does not fit.
    do {
      width += kGap + widths_[end++];
    } while (end < columns_ && (screen_.columns == 0 || !cuttable_.empty() ||
                                width + kGap + widths_[end] <= screen_.columns));
    if (begin > 1) absl::StrAppend(&text, "\n");
    for (const std::vector<std::string>& row : rows_) {
      absl::StrAppend(&text, Line(row, begin, end));
    }
  }
  rows_.clear();
  return text;
}

}  // namespace lockd::lockctl
