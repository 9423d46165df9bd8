// The period in which a certificate is valid, in seconds since the epoch.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_TLS_VALIDITY_H_
#define LOCKD_PROTOCOL_TLS_VALIDITY_H_

#include <algorithm>
#include <cstdint>

namespace lockd::tls {

struct Validity {
  int64_t begin = 0;
  int64_t end = 0;

  // Returns true in the last fifth of the lifetime, for at most 30 days. Most tools renew after a
  // half or two thirds, so a working renewal never gets this far.
  [[nodiscard]] bool IsDueForRenewal(int64_t now) const {
    constexpr int64_t kWarningSecondsMax = int64_t{30} * 86'400;
    return end - now <= std::min((end - begin) / 5, kWarningSecondsMax);
  }
};

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_VALIDITY_H_
