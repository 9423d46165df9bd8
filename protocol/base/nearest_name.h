// Suggests the intended name for a misspelled one ("did you mean ...?").
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_NEAREST_NAME_H_
#define LOCKD_PROTOCOL_BASE_NEAREST_NAME_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace lockd {

// Returns the element of `names` that starts with `typed` or has the smallest edit distance to it.
// The first one wins a tie. Returns an empty string if no name is close.
[[nodiscard]] std::string NearestName(absl::string_view typed,
                                      const std::vector<std::string>& names);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_NEAREST_NAME_H_
