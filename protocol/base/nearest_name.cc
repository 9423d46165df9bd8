#include "protocol/base/nearest_name.h"

#include <algorithm>
#include <cstddef>
#include <numeric>

#include "absl/strings/match.h"

namespace lockd {
namespace {

// Returns the edit distance: insertions, deletions, substitutions and swaps of adjacent letters.
size_t ChangesBetween(absl::string_view a, absl::string_view b) {
  // Each row holds the distances from one prefix of `a` to every prefix of `b`.
  std::vector<size_t> before_last(b.size() + 1);
  std::vector<size_t> last(b.size() + 1);
  std::vector<size_t> row(b.size() + 1);
  std::iota(last.begin(), last.end(), size_t{0});
  for (size_t i = 1; i <= a.size(); ++i) {
    row[0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t replaced = last[j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1);
      row[j] = std::min({last[j] + 1, row[j - 1] + 1, replaced});
      const bool is_swap = i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1];
      if (is_swap) row[j] = std::min(row[j], before_last[j - 2] + 1);
    }
    before_last.swap(last);
    last.swap(row);
  }
  return last[b.size()];
}

}  // namespace

std::string NearestName(absl::string_view typed, const std::vector<std::string>& names) {
  std::string nearest;
  size_t fewest = 0;
  for (const std::string& name : names) {
    const size_t allowed = std::min(typed.size(), name.size()) / 3;
    const bool is_longer = typed.size() > name.size() + allowed;
    const bool is_shorter = name.size() > typed.size() + allowed;
    size_t changes = typed.size() + name.size();  // too many
    const bool begins_so = typed.size() > 1 && typed != "--" && absl::StartsWith(name, typed);
    if (begins_so || (typed.size() > 3 && absl::StartsWith(typed, name))) {
      changes = 1;  // "cluster" for "cluster-name"
    } else if (!is_longer && !is_shorter) {
      changes = ChangesBetween(typed, name);
    }
    const bool is_near = changes == 1 || changes <= allowed;
    if (is_near && (nearest.empty() || changes < fewest)) {
      nearest = name;
      fewest = changes;
    }
  }
  return nearest;
}

}  // namespace lockd
