// A policy as people write it: TOML with [[rule]], [[quota]] and [[token]]
// (docs/operations/security.md).
//
// Only programs that read a file of their own user parse it: lockctl, and lockd for
// --policy-override. The wire and the log carry what it means.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_CONFIG_POLICY_FILE_H_
#define LOCKD_SERVER_CONFIG_POLICY_FILE_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "protocol/base/policy.h"

namespace lockd {

// A valid policy with at least one rule. An error begins with the place: "policy.toml:3: ".
[[nodiscard]] absl::StatusOr<Policy> ParsePolicy(absl::string_view path, absl::string_view bytes);
// What ParsePolicy reads as the same policy.
[[nodiscard]] std::string FormatPolicy(const Policy& policy);

}  // namespace lockd

#endif  // LOCKD_SERVER_CONFIG_POLICY_FILE_H_
