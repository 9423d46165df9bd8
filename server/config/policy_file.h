// Parses and formats policy files: TOML with [[rule]], [[quota]] and [[token]] tables. See
// docs/operations/security.md.
//
// TOML is parsed only from local files that the user supplies: by lockctl, and by lockd for
// --policy-override. The wire protocol and the log carry the parsed policy.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_CONFIG_POLICY_FILE_H_
#define LOCKD_SERVER_CONFIG_POLICY_FILE_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "protocol/base/policy.h"

namespace lockd {

// Returns a valid policy with at least one rule. Error messages start with the location, such as
// "policy.toml:3: ".
[[nodiscard]] absl::StatusOr<Policy> ParsePolicy(absl::string_view path, absl::string_view bytes);
// Returns TOML text that ParsePolicy parses to the same policy.
[[nodiscard]] std::string FormatPolicy(const Policy& policy);

}  // namespace lockd

#endif  // LOCKD_SERVER_CONFIG_POLICY_FILE_H_
