// Suggests the intended name for a misspelled one ("did you mean ...?").
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_NEAREST_NAME_H_
#define LOCKD_PROTOCOL_BASE_NEAREST_NAME_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace lockd {

// Returns the element of `names` with the smallest edit distance to `typed`. If one string is a
// prefix of the other and is not very short, the distance counts as 1. The first name wins a tie.
// Returns an empty string if no name is close.
[[nodiscard]] std::string NearestName(absl::string_view typed,
                                      const std::vector<std::string>& names);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_NEAREST_NAME_H_
