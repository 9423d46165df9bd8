#include "server/node/clients/requests/folders.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "protocol/frame.h"
#include "protocol/limits.h"
#include "server/node/clients/requests/lock_wire.h"

namespace lockd::node {
namespace {

// An entry has a name, the owner id of its oldest hold twice, and some numbers.
constexpr size_t kFolderEntryBytesMax = 2 * kLockNameBytesMax + 2 * kOwnerIdBytesMax + 512;
constexpr size_t kFolderBytesMax = kClientFrameBytesMax - kFolderEntryBytesMax - 1024;
constexpr size_t kNameBytesPerWork = 16;
constexpr size_t kWorkPerFolderEntry = 16;
// A scan for one session visits the holds and then the waiters, whose cursors start here.
constexpr uint64_t kFirstWaiterCursor = uint64_t{1} << 32;

// Collects the smallest names of one page.
class FolderScan {
 public:
  FolderScan(const state::LockDatabase& database, const pb::ListLocksRequest& query,
             const Rights& rights, size_t work_max, pb::FolderPage* page)
      : database_(database),
        query_(query),
        rights_(rights),
        work_max_(work_max),
        sought_(absl::AsciiStrToLower(query.contains())),
        page_(page) {}

  // Each returns the cursor at which the scan continues, or 0 if it is complete.
  uint64_t ScanLocks(uint64_t cursor);
  uint64_t ScanSession(uint64_t cursor);
  void FillEntries();
  [[nodiscard]] size_t work() const { return work_; }

 private:
  struct Entry {
    state::LockSlot lock = state::kNoRecord;  // kNoRecord for a subfolder
    uint64_t locks = 0;
    uint64_t waiters = 0;
  };

  // Calls `visit` for the live records from `*index` on. Returns false if the budget ends first.
  template <typename Record, typename Visit>
  bool Walk(const state::Slab<Record>& slab, uint64_t* index, const Visit& visit) {
    for (; *index < slab.end_index(); ++*index, ++work_) {
      if (work_ >= work_max_) return false;
      const state::Slot<Record> slot(static_cast<uint32_t>(*index));
      if (slab.IsLive(slot)) visit(slot, slab[slot]);
    }
    return true;
  }
  bool Matches(absl::string_view name);
  void Add(const Entry& found);

  const state::LockDatabase& database_;
  const pb::ListLocksRequest& query_;
  const Rights& rights_;
  const size_t work_max_;
  const std::string sought_;
  pb::FolderPage* const page_;
  size_t work_ = 0;
  std::string lower_name_;
  absl::btree_map<absl::string_view, Entry> entries_;  // the keys point into the lock table
};

uint64_t FolderScan::ScanLocks(uint64_t cursor) {
  const state::LockTable& locks = database_.locks();
  // The cursor must not reveal where hidden names are.
  const state::FolderKey folder(rights_.Allow(Verb::kRead, query_.prefix()) ? query_.prefix() : "");
  for (; cursor < locks.slab().end_index(); ++work_) {
    if (work_ >= work_max_) return cursor;
    const state::LockSlot slot(static_cast<uint32_t>(cursor));
    const uint64_t next = locks.lock_folders().Skip(cursor, folder);
    cursor = std::max(next, cursor + 1);
    if (next != slot.index() || !locks.slab().IsLive(slot)) continue;
    Add({.lock = slot, .locks = 1, .waiters = locks[slot].waiter_count});
  }
  return 0;
}

uint64_t FolderScan::ScanSession(uint64_t cursor) {
  const SessionId session{query_.session_id()};
  const auto visit_hold = [&](state::HoldSlot, const state::HoldRecord& hold) {
    if (hold.session == session) Add({.lock = hold.lock, .locks = 1, .waiters = 0});
  };
  const auto visit_waiter = [&](state::WaiterSlot, const state::WaiterRecord& waiter) {
    if (waiter.session == session) Add({.lock = waiter.lock, .locks = 0, .waiters = 1});
  };
  uint64_t waiter = cursor < kFirstWaiterCursor ? 0 : cursor - kFirstWaiterCursor;
  if (!Walk(database_.locks().hold_slab(), &cursor, visit_hold)) return cursor;
  if (Walk(database_.locks().waiter_slab(), &waiter, visit_waiter)) return 0;
  return kFirstWaiterCursor + waiter;
}

bool FolderScan::Matches(absl::string_view name) {
  work_ += name.size() / kNameBytesPerWork;
  if (!absl::StartsWith(name, query_.prefix())) return false;
  ++work_;
  if (!rights_.Allow(Verb::kRead, name)) return false;
  if (sought_.empty()) return true;
  // At worst, the search compares `sought_` at every position of the name.
  work_ += name.size() * (1 + sought_.size() / 256) / 4;
  lower_name_.assign(name.data(), name.size());
  absl::AsciiStrToLower(&lower_name_);
  return absl::StrContains(lower_name_, sought_);
}

void FolderScan::Add(const Entry& found) {
  absl::string_view name = database_.locks()[found.lock].name.view();
  if (!Matches(name)) return;
  page_->set_locks(page_->locks() + found.locks);
  page_->set_waiters(page_->waiters() + found.waiters);
  const bool is_flat = !sought_.empty() || query_.session_id() != 0;
  const size_t slash = is_flat ? absl::string_view::npos : name.find('/', query_.prefix().size());
  if (slash != absl::string_view::npos) name = name.substr(0, slash + 1);
  if (name <= query_.after()) return;
  if (entries_.size() == kFolderEntriesMax && name > entries_.rbegin()->first) {
    page_->set_has_more(true);
    return;
  }
  ++work_;
  Entry& entry = entries_[name];
  if (slash == absl::string_view::npos) entry.lock = found.lock;
  entry.locks += found.locks;
  entry.waiters += found.waiters;
  if (entries_.size() > kFolderEntriesMax) {
    entries_.erase(std::prev(entries_.end()));
    page_->set_has_more(true);
  }
}

void FolderScan::FillEntries() {
  size_t bytes = 0;
  for (const auto& [name, entry] : entries_) {
    if (bytes > kFolderBytesMax) {
      page_->set_has_more(true);
      return;
    }
    pb::FolderEntry* const wire = page_->add_entries();
    wire->set_name(std::string(name));
    wire->set_locks(entry.locks);
    wire->set_waiters(entry.waiters);
    if (entry.lock != state::kNoRecord) {
      std::vector<state::LockView> views;
      database_.ListLocks("", /*cursor=*/entry.lock.index(), 1, &views);
      FillListedLock(views.at(0), wire->mutable_lock());
    }
    bytes += wire->ByteSizeLong() + 4;  // with tag and length
    work_ += kWorkPerFolderEntry + name.size() / kNameBytesPerWork;
  }
}

}  // namespace

std::string FolderFault(const pb::ListLocksRequest& query) {
  if (!query.as_folder()) {
    const bool has_options =
        !query.after().empty() || !query.contains().empty() || query.session_id() != 0;
    return has_options ? "after, contains and session_id require as_folder" : "";
  }
  if (query.each_hold() || query.most_contended()) {
    return "as_folder cannot be combined with each_hold or most_contended";
  }
  if (query.after().size() > kLockNameBytesMax || query.contains().size() > kLockNameBytesMax) {
    return absl::StrCat("after and contains may have at most ", kLockNameBytesMax, " bytes");
  }
  return {};
}

size_t ListFolder(const state::LockDatabase& database, const pb::ListLocksRequest& query,
                  const Rights& rights, size_t work_max, pb::ListLocksReply* reply) {
  FolderScan scan(database, query, rights, work_max, reply->mutable_folder());
  reply->set_next_cursor(query.session_id() == 0 ? scan.ScanLocks(query.cursor())
                                                 : scan.ScanSession(query.cursor()));
  scan.FillEntries();
  return scan.work();
}

}  // namespace lockd::node
