// Derives the problems of a node from its TLS files and the time, and notices the clients whose
// certificates are about to expire.
//
// Threading: any.
#ifndef LOCKD_SERVER_NET_TLS_PROBLEMS_H_
#define LOCKD_SERVER_NET_TLS_PROBLEMS_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "protocol/base/mutex.h"
#include "protocol/problems.h"
#include "protocol/tls/node_files.h"

namespace lockd::net {

// Sets or clears each problem about expiry and revocation. `now` is in seconds since the epoch.
void SetTlsProblems(const tls::NodeFiles& in_use, const tls::TlsFiles& files, int64_t now,
                    Problems* problems);

// Only a handshake shows which certificate a client has now. Behind an open connection, its files
// may have been renewed long ago.
class ExpiringClients {
 public:
  void OnHandshake(const std::string& name, const tls::Validity& validity, int64_t now);
  // Returns the number of handshakes with a certificate that was due for renewal.
  [[nodiscard]] uint64_t handshakes() const;
  // Returns the new warnings. Each occurs once in an hour of the clock.
  [[nodiscard]] std::vector<std::string> TakeWarnings();

 private:
  static constexpr size_t kWarningsPerHourMax = 100;

  mutable Mutex mutex_;
  uint64_t handshakes_ ABSL_GUARDED_BY(mutex_) = 0;
  int64_t hour_ ABSL_GUARDED_BY(mutex_) = 0;
  std::set<std::string> warned_ ABSL_GUARDED_BY(mutex_);  // in that hour
  std::vector<std::string> pending_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_TLS_PROBLEMS_H_
