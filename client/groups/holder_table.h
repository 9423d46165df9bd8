// HolderTable turns the events of a watch into the current holders of each lock.
//
// After a state that was read in pages, an event may repeat what the table has, or name a hold that
// it lacks. The table is exact again once it has the events up to the last page.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_GROUPS_HOLDER_TABLE_H_
#define LOCKD_CLIENT_GROUPS_HOLDER_TABLE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <lockd/lock_view.h>
#include "protocol/view/records.h"

namespace lockd::client {

class HolderTable {
 public:
  // Applies the event, and appends its changes. Returns false if the table must be loaded again,
  // because it cannot tell which of a session's holds was upgraded.
  [[nodiscard]] bool Apply(const LockEvent& event, std::vector<HolderChange>* changes);
  // Returns the changes that lead from `old` to this table, with the removals first.
  [[nodiscard]] std::vector<HolderChange> ChangesSince(const HolderTable& old) const;

  // Returns the first holders in the order of their tokens.
  [[nodiscard]] std::vector<LockHolder> Holders(std::string_view name,
                                                size_t count_max = SIZE_MAX) const;
  [[nodiscard]] std::map<std::string, std::vector<LockHolder>> All() const;

 private:
  struct Entry {
    LockHolder holder;
    uint64_t acquire_id;  // zero if the hold is from a state
  };
  using Holds = std::map<FencingToken, Entry>;

  // Returns the holds that an upgrade may have replaced.
  [[nodiscard]] std::vector<LockHolder> Replaced(const LockEvent& upgrade) const;
  [[nodiscard]] const LockHolder* Find(std::string_view name, FencingToken token) const;
  void Put(const std::string& name, Entry entry, std::vector<HolderChange>* changes);
  void Remove(const std::string& name, FencingToken token, std::vector<HolderChange>* changes);

  std::map<std::string, Holds, std::less<>> locks_;  // none is empty
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_GROUPS_HOLDER_TABLE_H_
