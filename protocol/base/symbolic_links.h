// A rename replaces a symbolic link, and not its target. Code that replaces a user's file by a
// rename therefore follows the link first.
//
// Threading: any.
#ifndef LOCKD_PROTOCOL_BASE_SYMBOLIC_LINKS_H_
#define LOCKD_PROTOCOL_BASE_SYMBOLIC_LINKS_H_

#include <filesystem>
#include <system_error>

namespace lockd {

// Returns the file that opening `path` would write, which need not exist. A link stays unresolved
// if the kernel does not follow it, as in a loop or with fs.protected_symlinks.
[[nodiscard]] inline std::filesystem::path FollowLinks(std::filesystem::path path) {
  std::error_code error;
  while (std::filesystem::status_known(std::filesystem::status(path, error))) {
    const std::filesystem::path target = std::filesystem::read_symlink(path, error);
    if (error) break;
    path = path.parent_path() / target;
  }
  return path;
}

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_SYMBOLIC_LINKS_H_
