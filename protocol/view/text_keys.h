// Lock names, owners and values are arbitrary bytes, so JSON output escapes every byte in them
// except printable ASCII as \xNN. WithTextKeys adds keys that carry the unescaped text.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_VIEW_TEXT_KEYS_H_
#define LOCKD_PROTOCOL_VIEW_TEXT_KEYS_H_

#include "protocol/view/json.h"

namespace lockd {

// For each of the keys `lock_id`, `owner_id` and `value` that `object` has, appends a key with the
// suffix `_text`. Its value is the unescaped string, or null if that string is not valid UTF-8 or
// if the original key's value is null.
[[nodiscard]] Json WithTextKeys(Json object);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_VIEW_TEXT_KEYS_H_
