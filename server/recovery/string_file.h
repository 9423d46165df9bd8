// StringFile lets a backup that passes through a pipe be read and written like a file.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_RECOVERY_STRING_FILE_H_
#define LOCKD_SERVER_RECOVERY_STRING_FILE_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "consensus/storage/file_system.h"

namespace lockd {

// A file without holes whose content is `*bytes`.
class StringFile : public storage::File {
 public:
  explicit StringFile(std::string* bytes) : bytes_(bytes) {}

  absl::Status Write(uint64_t offset, absl::string_view bytes) override {
    bytes_->replace(offset, bytes.size(), bytes.data(), bytes.size());
    return absl::OkStatus();
  }
  absl::StatusOr<size_t> Read(uint64_t offset, size_t count, char* to) override {
    return offset < bytes_->size() ? bytes_->copy(to, count, offset) : 0;
  }
  absl::Status Sync() override { return absl::OkStatus(); }
  void DropCache() override {}
  absl::StatusOr<uint64_t> Size() override { return bytes_->size(); }

 private:
  std::string* const bytes_;
};

}  // namespace lockd

#endif  // LOCKD_SERVER_RECOVERY_STRING_FILE_H_
