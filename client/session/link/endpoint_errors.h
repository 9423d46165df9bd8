// EndpointErrors keeps the last error of each address, and builds a message that explains why the
// cluster is unreachable:
//
//   no leader was reached within 5s: 10.0.0.1:7420, 10.0.0.2:7420: connection refused (is lockd
//   running there?); 10.0.0.3:7420: the cluster has not formed yet: ...
//
// Sessions and reads both use this class, so they report a failure in the same words.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_LINK_ENDPOINT_ERRORS_H_
#define LOCKD_CLIENT_SESSION_LINK_ENDPOINT_ERRORS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "client/session/types.h"

namespace lockd::client::pb {
class Reason;
}

namespace lockd::client {

// Errors that the client detects itself: timeouts, and unexpected frames.
inline constexpr char kNoAnswer[] = "no response (check the address, and that the host is up)";
inline constexpr char kSilentProcess[] =
    "accepts the connection but does not respond (the process hangs, or is not lockd)";
inline constexpr char kSlowNode[] =
    "did not respond in time (the node is overloaded, or cannot reach the other nodes)";
inline constexpr char kClosedByNode[] = "closed the connection";
inline constexpr char kNotLockd[] = "this is not the client port of a lockd node";
inline constexpr char kNoLeader[] =
    "no leader is known (a majority of the nodes must be up and reach each other)";
// It continues the sentence that the address begins.
inline constexpr char kUnsupportedNode[] =
    "runs a version of lockd before 0.8.0, which this client does not support; upgrade the nodes "
    "first";
[[nodiscard]] std::string OtherVersion(uint32_t protocol_version);
// A node that refuses a hello for this reason uses the same words.
[[nodiscard]] std::string WrongCluster(ClusterId found, ClusterId wanted);

// Starts the message of a call that has failed because all endpoints gave permanent errors.
inline constexpr char kCannotConnect[] = "cannot connect with these settings";
// Returns the status of such an open. Its code is Unavailable, and a payload marks it as permanent.
[[nodiscard]] absl::Status MisconfiguredError(absl::string_view message);
// Returns true if an open that has failed with this status may succeed when it is repeated.
[[nodiscard]] bool IsTransient(const absl::Status& status);
// Removes the payload, which Status::ToString would show to users.
[[nodiscard]] absl::Status WithoutPermanence(absl::Status status);

// Classifies the reason with which a node has closed a connection.
[[nodiscard]] Permanence PermanenceOf(const pb::Reason& reason, bool is_before_hello);

class EndpointErrors {
 public:
  void Note(absl::string_view address, absl::string_view what,
            Permanence permanence = Permanence::kTransient);
  // Records a timeout or the like, unless the address already has an error, which is more informative.
  void NoteSilence(absl::string_view address, absl::string_view what);
  // Records that the node is a follower, and which leader it named.
  void NoteLeaderElsewhere(absl::string_view address, absl::string_view leader_address);
  // Call this when the cluster has been reached.
  void Clear() { errors_.clear(); }
  [[nodiscard]] bool empty() const { return errors_.empty(); }

  // Returns true if the last error of each of these addresses is of this kind.
  [[nodiscard]] bool AreAllPermanent(const std::vector<std::string>& addresses,
                                     Permanence kind = Permanence::kPermanent) const;
  // Lists the errors, and groups addresses with the same one. Returns "" if there are none.
  [[nodiscard]] std::string ToString() const;
  // Returns "WHAT: ADDRESS: error; ...", or only `what` if there are no errors.
  [[nodiscard]] std::string Because(absl::string_view what) const;

 private:
  // These bound the memory, because a server can send any number of addresses, and any text.
  static constexpr size_t kAddressesMax = 16;
  static constexpr size_t kReasonBytesMax = 400;

  struct Entry {
    std::string address;
    std::string what;
    Permanence permanence = Permanence::kTransient;
  };
  std::vector<Entry> errors_;  // oldest first
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_LINK_ENDPOINT_ERRORS_H_
