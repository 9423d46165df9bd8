// A lease file has one line: a lease in either form (protocol/lease.h), with a checksum. The file
// never changes after `lockctl acquire` has written it, so all its copies stay valid.
//
// No message contains anything that was read from a file.
//
// Threading: any.
#ifndef LOCKD_TOOLS_LOCKCTL_LEASE_LEASE_FILE_H_
#define LOCKD_TOOLS_LOCKCTL_LEASE_LEASE_FILE_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/calls/lease_calls.h"

namespace lockd::lockctl {

// Follows symbolic links, and accepts pipes, any line ending and UTF-16. Fails with NotFound if
// there is no file, with DataLoss if it is empty or a damaged lease file, and with InvalidArgument
// if it is unreadable or something else.
[[nodiscard]] absl::StatusOr<LeaseRecord> ReadLeaseFile(const std::string& path);
// Prints a warning if `path` is a regular file that other users may read.
void WarnIfLeaseIsExposed(const std::string& path);
// Removes `path` if it is a regular file that still contains `lease`. The next job may have
// replaced it.
[[nodiscard]] absl::Status RemoveLeaseFile(const std::string& path, const LeaseRecord& lease);

// NewLeaseFile creates a lease file. Call Reserve and RemoveOld before acquiring the lock, so that
// they find problems early, and Publish afterwards.
//
// The text goes to the temporary file .NAME.tmp, which is then renamed. A flock on that file keeps
// a second `lockctl acquire` away from the path, and tells it apart from the remains of a crash.
class NewLeaseFile {
 public:
  explicit NewLeaseFile(std::string path);
  // Removes the temporary file.
  ~NewLeaseFile();
  NewLeaseFile(const NewLeaseFile&) = delete;
  NewLeaseFile& operator=(const NewLeaseFile&) = delete;

  // Creates the temporary file. Returns the lease that is at the path now, or nullopt if the file
  // is missing, empty or a damaged lease file. Fails if anything else is there.
  [[nodiscard]] absl::StatusOr<std::optional<LeaseRecord>> Reserve();
  [[nodiscard]] absl::Status RemoveOld() const;
  [[nodiscard]] absl::Status Publish(const LeaseRecord& lease);

 private:
  [[nodiscard]] absl::Status CreateTemporary();
  [[nodiscard]] absl::Status CannotWrite(int error) const;

  const std::string path_;
  const std::string temporary_;
  int file_ = -1;  // the temporary file, until it is published
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_LEASE_LEASE_FILE_H_
