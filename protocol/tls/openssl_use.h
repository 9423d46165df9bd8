// OpensslUse: keeps OpenSSL from being shut down during a call into it.
//
// By default, exit() frees OpenSSL's state, although a client's threads and later exit handlers may
// still need it. The first OpensslUse turns that off. This has no effect if the program has used
// OpenSSL before. The shutdown then waits for the current uses, and later ones are not ok().
//
// Every function of this folder that a client calls holds an OpensslUse while it calls OpenSSL.
#ifndef LOCKD_PROTOCOL_TLS_OPENSSL_USE_H_
#define LOCKD_PROTOCOL_TLS_OPENSSL_USE_H_

#include "absl/status/status.h"

namespace lockd::tls {

class OpensslUse {
 public:
  OpensslUse();
  ~OpensslUse();
  OpensslUse(const OpensslUse&) = delete;
  OpensslUse& operator=(const OpensslUse&) = delete;

  // If false, the caller must not call OpenSSL, not even to free an object.
  [[nodiscard]] bool ok() const { return ok_; }
  // Returns Unavailable, with the reason why this use is not ok() or an OpenSSL call has failed.
  [[nodiscard]] absl::Status SetupError() const;

 private:
  bool ok_ = false;
};

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_OPENSSL_USE_H_
