// Renewing and releasing a lease. Neither ever creates a session.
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
  RenewExchange(LinkState* link, HandleRequest request)
      : Exchange(link), handle_(std::move(request.lease)) {}

 private:
  void Begin() override;
  void OnReply(Opcode opcode, absl::string_view payload) override;

  const LeaseHandle handle_;
};

// Closes the session, which frees its locks in the same step. A session that outlived its hold
// would still give the old grant to a retry of the acquire.
class ReleaseExchange final : public Exchange {
 public:
  ReleaseExchange(LinkState* link, HandleRequest request)
      : Exchange(link), handle_(std::move(request.lease)), is_unused_(request.is_unused) {}

 private:
  void Begin() override;
  void OnReply(Opcode opcode, absl::string_view payload) override;
  void OnError(Opcode opcode, const pb::Error& error) override;
  void OnClosed(const pb::Stamp& stamp, bool was_lost);

  const LeaseHandle handle_;
  const bool is_unused_;
  bool may_have_closed_ = false;  // the outcome of a close is unknown
};

// Releases a lease that its caller has counted as lost: the session expires now.
class AbandonExchange final : public Exchange {
 public:
  AbandonExchange(LinkState* link, HandleRequest request)
      : Exchange(link), handle_(std::move(request.lease)) {}

 private:
  void Begin() override;
  void OnReply(Opcode opcode, absl::string_view payload) override;

  const LeaseHandle handle_;
};

[[nodiscard]] http::Response LostResponse(LeaseState state);

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_LEASE_EXCHANGES_H_
