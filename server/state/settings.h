// Access to the cluster's settings by the names that operators use.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_SETTINGS_H_
#define LOCKD_SERVER_STATE_SETTINGS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "server/state/types.h"

namespace lockd::state {

struct NamedSetting {
  std::string name;
  uint64_t value = 0;
  friend bool operator==(const NamedSetting&, const NamedSetting&) = default;
};

// Returns all settings, in the order of their declaration in types.h.
[[nodiscard]] std::vector<NamedSetting> ListSettings(const Settings& settings);

// Sets one setting. If `name` is unknown, returns InvalidArgument with a message that suggests a
// similar name or lists all names. Does not check the value, because the ranges depend on each
// other: call ValidateCommand after making all changes.
[[nodiscard]] absl::Status ChangeSetting(absl::string_view name, uint64_t value,
                                         Settings* settings);

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_SETTINGS_H_
