// Finds settings that are valid but probably do not mean what their author intended. Released
// versions accept them, so they keep their meaning and cause only a warning.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_CONFIG_DOUBTFUL_SETTINGS_H_
#define LOCKD_SERVER_CONFIG_DOUBTFUL_SETTINGS_H_

#include <string>
#include <vector>

#include "server/config/config.h"
#include "server/config/flags.h"
#include "server/config/knobs.h"

namespace lockd {

// Appends warnings, each of which starts with the flag, variable or line that has set the value.
void WarnOfDoubtfulSettings(const Config& config, const Typed& typed, const Knobs& knobs,
                            std::vector<std::string>* warnings);

}  // namespace lockd

#endif  // LOCKD_SERVER_CONFIG_DOUBTFUL_SETTINGS_H_
