#include "tools/lockctl/lock/descriptors.h"

#include <unistd.h>

#include <array>
#include <cerrno>

#include "absl/strings/str_cat.h"
#include "protocol/base/system.h"

namespace lockd::lockctl {
namespace {

// The event loop needs 3, the signals and the alarm 2, the connection 1, and running a command 3.
constexpr size_t kDescriptorsNeeded = 9;

}  // namespace

absl::Status CheckDescriptors() {
  std::array<int, kDescriptorsNeeded> opened{};
  size_t count = 0;
  int error = 0;
  while (count < opened.size() && error == 0) {
    const int descriptor = sys::OpenPlaceholder();
    if (descriptor < 0) {
      error = errno;
    } else {
      opened[count++] = descriptor;
    }
  }
  for (size_t i = 0; i < count; ++i) close(opened[i]);
  if (error == 0) return absl::OkStatus();
  return absl::ErrnoToStatus(
      error, absl::StrCat("lockctl needs ", kDescriptorsNeeded, " more open files, but gets only ",
                          count, "; raise the limit (ulimit -n is ", sysconf(_SC_OPEN_MAX), ")"));
}

}  // namespace lockd::lockctl
