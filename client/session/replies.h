// Helpers for parsing and validating the frames from a server, which are untrusted input.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_REPLIES_H_
#define LOCKD_CLIENT_SESSION_REPLIES_H_

#include <algorithm>
#include <cstdint>

#include "protocol/frame.h"
#include "protocol/limits.h"

namespace lockd::client {

template <typename Message>
[[nodiscard]] bool Parse(const FrameView& frame, Message* message) {
  return message->ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size()));
}

[[nodiscard]] constexpr bool IsId(uint64_t value) {
  return value != 0 && value <= kIdMax;
}

[[nodiscard]] constexpr int64_t RetryAfterMs(uint32_t wire) {
  return std::clamp<int64_t>(wire, 1, 10'000);
}

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_REPLIES_H_
