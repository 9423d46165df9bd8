// PauseFor is a sleep that a stop token can interrupt.
//
// Threading: any.
#ifndef LOCKD_CLIENT_NET_PAUSE_H_
#define LOCKD_CLIENT_NET_PAUSE_H_

#include <chrono>
#include <stop_token>

namespace lockd::client {

// Blocks for `pause`, or until a stop is requested. With an Environment, it uses simulated time.
void PauseFor(std::chrono::milliseconds pause, const std::stop_token& stop);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_PAUSE_H_
