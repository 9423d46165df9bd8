// OpenCall opens a session for callers inside lockd that repeat a failed open. Unlike the status of
// Client::OpenSession, its status keeps the payload that IsTransient reads (endpoint_errors.h).
//
// Threading: any.
#ifndef LOCKD_CLIENT_CALLS_OPEN_CALL_H_
#define LOCKD_CLIENT_CALLS_OPEN_CALL_H_

#include <boost/asio/cancellation_signal.hpp>
#include <chrono>
#include <memory>
#include <string>

#include <lockd/client.h>
#include "absl/status/statusor.h"

namespace lockd::internal {

struct OpenCall;
using OpenStarter = CallStarter<OpenCall, absl::StatusOr<Session>, SessionOptions>;

template <>
void OpenStarter::Start(std::shared_ptr<ClientShared> shared, SessionOptions options,
                        boost::asio::cancellation_slot slot,
                        Completion<absl::StatusOr<Session>> done);

// What lockctl needs beyond SessionOptions.
struct OpenTerms {
  // Unless zero, it takes the place of the longer TTL until the first RenewLease (lease_calls.h). A
  // cluster that cannot do that refuses with InvalidArgument.
  std::chrono::milliseconds confirm_within{0};
  // The session's secret, for AbandonSession. If empty, a random one is drawn.
  std::string nonce{};
  // The session tries to renew itself for this long after its deadline. Its handles then report a
  // deadline that is too late by this much, so the caller must subtract it and stop its work in time.
  std::chrono::milliseconds linger{0};
  // A revoked hold is lost at once, but the cluster learns that only from its release or the close.
  bool confirms_revocation_at_release = false;
};

struct OpenWithTermsCall;
using OpenWithTermsStarter =
    CallStarter<OpenWithTermsCall, absl::StatusOr<Session>, SessionOptions, OpenTerms>;

template <>
void OpenWithTermsStarter::Start(std::shared_ptr<ClientShared> shared, SessionOptions options,
                                 OpenTerms terms, boost::asio::cancellation_slot slot,
                                 Completion<absl::StatusOr<Session>> done);

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_CALLS_OPEN_CALL_H_
