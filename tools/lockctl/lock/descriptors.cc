#include "tools/lockctl/lock/descriptors.h"

#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "absl/strings/str_cat.h"

namespace lockd::lockctl {
namespace {

// The event loop needs 3, the signals and the alarm 2, the connection 1, and starting a command 3.
constexpr size_t kDescriptorsNeeded = 9;

}  // namespace

absl::Status CheckDescriptors() {
  std::array<int, kDescriptorsNeeded> opened{};
  size_t count = 0;
  int error = 0;
  while (count < opened.size() && error == 0) {
    const int descriptor = eventfd(0, EFD_CLOEXEC);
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

void CloseDescriptorsFrom(int first) {
  if (close_range(static_cast<unsigned int>(first), ~0U, 0) == 0) return;
  // Kernels before 5.9 and some containers lack close_range. The limit can be as high as a billion.
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  const auto end = static_cast<int>(std::min<rlim_t>(limit.rlim_cur, 65'536));
  for (int descriptor = first; descriptor < end; ++descriptor) close(descriptor);
}

}  // namespace lockd::lockctl
