// EndpointErrors: why the cluster cannot be reached, for people. It keeps what each address said
// last:
//
//   no leader was reached within 5s: 10.0.0.1:7420, 10.0.0.2:7420: connection refused (is lockd
//   running there?); 10.0.0.3:7420: the cluster has not formed yet: ...
//
// Each reason says what to do about it. Sessions and reads fail with the same words.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_ENDPOINT_ERRORS_H_
#define LOCKD_CLIENT_SESSION_LINK_ENDPOINT_ERRORS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"

namespace lockd::client {

// Reasons that an address gives by its silence, and frames that no lockd sends to clients.
inline constexpr char kNoAnswer[] = "no answer (is the machine up, and is this the right address?)";
inline constexpr char kSilentProcess[] =
    "accepts the connection but says nothing (it hangs, or is not lockd)";
inline constexpr char kSlowNode[] =
    "did not answer in time (it is overloaded, or has lost the other nodes)";
inline constexpr char kClosedByNode[] = "closed the connection";
inline constexpr char kNotLockd[] = "this is not lockd's port for clients";
inline constexpr char kOtherCluster[] = "belongs to another cluster";
[[nodiscard]] std::string OtherVersion(uint32_t protocol_version);

class EndpointErrors {
 public:
  void Note(absl::string_view address, absl::string_view what);
  // Says less than anything that this address has said before, and does not replace it.
  void NoteSilence(absl::string_view address, absl::string_view what);
  // It does not lead, and named who does.
  void NoteLeaderElsewhere(absl::string_view address, absl::string_view leader_address);
  // The cluster has been reached.
  void Clear() { errors_.clear(); }

  // Addresses with the same trouble stand together. Empty: nothing was noted.
  [[nodiscard]] std::string ToString() const;
  // "WHAT: ADDRESS: reason; ...", or `what` alone.
  [[nodiscard]] std::string Because(absl::string_view what) const;

 private:
  // Servers can name any number of others, and say anything.
  static constexpr size_t kAddressesMax = 16;
  static constexpr size_t kReasonBytesMax = 400;

  std::vector<std::pair<std::string, std::string>> errors_;  // address and reason; oldest first
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_ENDPOINT_ERRORS_H_
