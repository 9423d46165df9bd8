// Renewing and releasing a lease. Both attach its session, which never creates one.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_API_LEASE_EXCHANGES_H_
#define LOCKD_SERVER_API_LEASE_EXCHANGES_H_

#include <utility>

#include "server/api/exchange.h"
#include "server/api/lease.h"

namespace lockd::api {

// If an operator has revoked the hold, the renewal fails and leaves the hold as it is. The response
// may get lost, and the caller then works until its previous deadline.
class RenewExchange final : public Exchange {
 public:
  RenewExchange(LinkState* link, LeaseHandle handle) : Exchange(link), handle_(std::move(handle)) {}

 private:
  void Begin() override;
  void OnReply(Opcode opcode, absl::string_view payload) override;

  const LeaseHandle handle_;
};

// Closes the session, which frees its locks in the same step. A session that outlived its hold
// would still give the old grant to a retry of the acquire.
class ReleaseExchange final : public Exchange {
 public:
  ReleaseExchange(LinkState* link, LeaseHandle handle)
      : Exchange(link), handle_(std::move(handle)) {}

 private:
  void Begin() override;
  void OnReply(Opcode opcode, absl::string_view payload) override;
  void OnError(Opcode opcode, const pb::Error& error) override;
  void FinishClosed();

  const LeaseHandle handle_;
  bool may_have_closed_ = false;  // the outcome of a close is unknown
  bool is_revoked_ = false;
};

[[nodiscard]] http::Response RevokedResponse();

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_LEASE_EXCHANGES_H_
