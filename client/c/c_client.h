// CClient is the object behind a lockd_client: a BlockingClient, and the sessions of its locks.
//
// Threading: any. Close is called once; other calls may overlap with it or follow it.
#ifndef LOCKD_CLIENT_C_C_CLIENT_H_
#define LOCKD_CLIENT_C_C_CLIENT_H_

#include <atomic>
#include <memory>
#include <stop_token>

#include <lockd/blocking_client.h>
#include "client/c/c_lock.h"
#include "client/c/handles.h"
#include "client/c/outcome.h"
#include "client/mutex/mutex_sessions.h"

namespace lockd::c {

class CClient {
 public:
  static constexpr HandleKind kKind = HandleKind::kClient;

  explicit CClient(ClientOptions options);

  // Reports wrong options, and TLS files that could not be loaded.
  Outcome CheckOptions() const;
  Outcome Connect(const std::stop_token& stop);
  Outcome Acquire(const LockRequest& request, const std::stop_token& stop,
                  std::shared_ptr<CLock>* lock);
  void Close();

 private:
  Outcome FailureOf(const AcquireResult& result) const;

  std::unique_ptr<BlockingClient> client_;  // After the constructor, only Close uses it.
  const internal::MutexSessions sessions_;
  std::atomic<bool> is_closed_{false};
};

}  // namespace lockd::c

#endif  // LOCKD_CLIENT_C_C_CLIENT_H_
