// The metrics that the API port writes and the monitoring port serves.
//
// Threading: any (locked).
#ifndef LOCKD_SERVER_HTTP_API_METRICS_H_
#define LOCKD_SERVER_HTTP_API_METRICS_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/strings/string_view.h"
#include "protocol/base/mutex.h"

namespace lockd::http {

class ApiMetrics {
 public:
  using Requests = std::map<std::pair<absl::string_view, int>, uint64_t>;  // by route and status

  // `route` must be a constant.
  void CountRequest(absl::string_view route, int status) {
    const MutexLock lock(&mutex_);
    ++requests_[{route, status}];
  }
  [[nodiscard]] Requests requests() const {
    const MutexLock lock(&mutex_);
    return requests_;
  }

  std::atomic<uint64_t> connections = 0;
  std::atomic<uint64_t> buffer_bytes = 0;
  std::atomic<uint64_t> evictions = 0;
  std::atomic<uint64_t> tls_handshakes = 0;
  std::atomic<uint64_t> tls_resumptions = 0;
  std::atomic<uint64_t> tls_failures = 0;

 private:
  mutable Mutex mutex_;
  // Prometheus misses the first increase of a new series, so that of lost leases starts at zero.
  Requests requests_ ABSL_GUARDED_BY(mutex_) = {{{"renew", 200}, 0}, {{"renew", 410}, 0}};
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_API_METRICS_H_
