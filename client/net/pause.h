// PauseFor: the calling thread does nothing for a while.
//
// Threading: any.
#ifndef LOCKD_CLIENT_NET_PAUSE_H_
#define LOCKD_CLIENT_NET_PAUSE_H_

#include <chrono>
#include <stop_token>

namespace lockd::client {

// Returns after this time, or as soon as the stop is requested. In a test the time is that of the
// world (environment.h).
void PauseFor(std::chrono::milliseconds pause, const std::stop_token& stop);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_PAUSE_H_
