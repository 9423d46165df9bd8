// OpenCall opens a session for callers inside lockd that repeat a failed open. Unlike the status of
// Client::OpenSession, its status keeps the payload that IsTransient reads (endpoint_errors.h).
//
// Threading: any.
#ifndef LOCKD_CLIENT_CALLS_OPEN_CALL_H_
#define LOCKD_CLIENT_CALLS_OPEN_CALL_H_

#include <boost/asio/cancellation_signal.hpp>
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

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_CALLS_OPEN_CALL_H_
