// Confines an exception to the connection that caused it. Our code throws none, but a library can
// throw on input that it did not expect, and one client must not be able to stop a node.
//
// std::bad_alloc is not confined, and ends the process: it can interrupt any change to the state
// that all connections share.
//
// Threading: any.
#ifndef LOCKD_SERVER_NET_CONNECTION_ERRORS_H_
#define LOCKD_SERVER_NET_CONNECTION_ERRORS_H_

#include <exception>
#include <new>

#include "absl/strings/str_cat.h"
#include "server/logging/log.h"

namespace lockd::net {

// Logs `error`, which must not be null. The caller closes the connection.
inline void ReportConnectionError(const std::exception_ptr& error) {
  try {
    std::rethrow_exception(error);
  } catch (const std::bad_alloc&) {
    std::terminate();
  } catch (const std::exception& exception) {
    LogError(absl::StrCat("closed a connection after an internal error; please report this: ",
                          exception.what()));
  }
}

// Runs `step`, and returns false if it throws. The caller then closes the connection.
template <typename Step>
[[nodiscard]] bool TryForConnection(const Step& step) {
  try {
    step();
    return true;
  } catch (const std::exception&) {
    ReportConnectionError(std::current_exception());
    return false;
  }
}

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_CONNECTION_ERRORS_H_
