// SessionCredentials remembers the credentials with which a session was last attached. A session
// belongs to its principal, so it needs them if the files now identify another one.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_DRIVER_SESSION_CREDENTIALS_H_
#define LOCKD_CLIENT_DRIVER_SESSION_CREDENTIALS_H_

#include <optional>
#include <string>

#include "client/net/client_tls.h"
#include "client/net/connection.h"
#include "client/session/session_fsm.h"

namespace lockd::client {

class SessionCredentials {
 public:
  // `tls` is null for plain TCP. Both must outlive this object.
  SessionCredentials(ClientTls* tls, SessionFsm* session) : tls_(tls), session_(session) {}

  void BeforeDial(Connection& connection) const { connection.set_own_credentials(own_); }

  // An existing session tries other credentials until its deadline. An open falls back only once,
  // and only from new credentials, so that the caller learns of a real denial at once.
  [[nodiscard]] LinkIdentity IdentityOf(const Connection& connection) const {
    if (tls_ == nullptr) return {};
    const DialCredentials& dial = connection.credentials();
    return {.access_token = connection.access_token(),
            .has_fallback = session_->session_id().is_zero()
                                ? !was_denied_ && tls_->IsPrincipalUnproven(dial)
                                : tls_->HasOtherPrincipal(dial)};
  }

  // Call this after each input from `connection`, until the session is attached on it.
  void Follow(const Connection& connection, bool is_attached) {
    if (tls_ == nullptr) return;
    if (const std::optional<std::string> denial = session_->TakeDenial()) {
      was_denied_ = true;
      tls_->OnDenied(connection.credentials(), *denial);
    }
    if (!is_attached) return;
    tls_->OnAccepted(connection.credentials());
    own_ = connection.credentials().used;
    own_[kCaFile] = nullptr;  // once a new CA file has worked, no session may trust the old CA
  }

 private:
  ClientTls* const tls_;
  SessionFsm* const session_;
  CredentialSet own_{};
  bool was_denied_ = false;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_DRIVER_SESSION_CREDENTIALS_H_
