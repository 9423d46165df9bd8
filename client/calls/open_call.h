// OpenCall opens a session for callers inside lockd that repeat a failed open. Unlike the status of
// Client::OpenSession, its status keeps the payload that IsTransient reads (endpoint_errors.h).
//
// Threading: any.
#ifndef LOCKD_CLIENT_CALLS_OPEN_CALL_H_
#define LOCKD_CLIENT_CALLS_OPEN_CALL_H_

#include <boost/asio/cancellation_signal.hpp>
#include <chrono>
#include <memory>

#include <lockd/client.h>
#include "absl/status/statusor.h"

namespace lockd::internal {

struct OpenCall;
using OpenStarter = CallStarter<OpenCall, absl::StatusOr<Session>, SessionOptions>;

template <>
void OpenStarter::Start(std::shared_ptr<ClientShared> shared, SessionOptions options,
                        boost::asio::cancellation_slot slot,
                        Completion<absl::StatusOr<Session>> done);

// Like OpenCall. Unless `confirm_within` is zero, it takes the place of the longer TTL until the
// first RenewLease (lease_calls.h). A cluster that cannot do that refuses with InvalidArgument.
struct OpenLeaseCall;
using OpenLeaseStarter =
    CallStarter<OpenLeaseCall, absl::StatusOr<Session>, SessionOptions, std::chrono::milliseconds>;

template <>
void OpenLeaseStarter::Start(std::shared_ptr<ClientShared> shared, SessionOptions options,
                             std::chrono::milliseconds confirm_within,
                             boost::asio::cancellation_slot slot,
                             Completion<absl::StatusOr<Session>> done);

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_CALLS_OPEN_CALL_H_
