// FolderMerge combines the replies to a ListLocks request with `as_folder`. Each reply has the
// smallest names of one part of the lock table. The result has the smallest names of all parts.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_HTTP_FOLDER_MERGE_H_
#define LOCKD_SERVER_HTTP_FOLDER_MERGE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "protocol/client_messages.h"

namespace lockd::http {

class FolderMerge {
 public:
  void Add(const pb::FolderPage& part);

  // Returns at most kFolderEntriesMax entries. No name before the last one is missing.
  [[nodiscard]] const std::map<std::string, pb::FolderEntry>& entries() const { return entries_; }
  [[nodiscard]] bool has_more() const { return last_name_.has_value(); }
  // These count all pages of the folder.
  [[nodiscard]] uint64_t locks() const { return locks_; }
  [[nodiscard]] uint64_t waiters() const { return waiters_; }

 private:
  void CutAfter(const std::string& name);

  std::map<std::string, pb::FolderEntry> entries_;
  // Names after this one were left out somewhere, so their counts would be wrong.
  std::optional<std::string> last_name_;
  uint64_t locks_ = 0;
  uint64_t waiters_ = 0;
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_FOLDER_MERGE_H_
