// LockFilter: selects locks by exact name or by prefix.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_HISTORY_LOCK_FILTER_H_
#define LOCKD_SERVER_NODE_CLIENTS_HISTORY_LOCK_FILTER_H_

#include <string>

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"

namespace lockd::node {

struct LockFilter {
  std::string text;
  bool is_prefix = false;  // if false, `text` is an exact name

  [[nodiscard]] bool Matches(absl::string_view name) const {
    return is_prefix ? absl::StartsWith(name, text) : name == text;
  }
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_HISTORY_LOCK_FILTER_H_
