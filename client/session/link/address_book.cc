#include "client/session/link/address_book.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "client/session/link/timers.h"
#include "protocol/base/check.h"
#include "protocol/limits.h"

namespace lockd::client {

AddressBook::AddressBook(const FinderOptions& options, Random& random) {
  const std::vector<std::string>& all = options.endpoints;
  LOCKD_CHECK(!all.empty(), "a client without endpoints");
  const auto named = std::ranges::find(all, options.first_endpoint);
  const size_t first =
      named != all.end() ? static_cast<size_t>(named - all.begin()) : random.Below(all.size());
  addresses_.reserve(all.size());
  for (size_t i = 0; i < all.size(); ++i) {
    const std::string& name = all[(first + i) % all.size()];
    if (Find(name) == nullptr) addresses_.push_back({.name = name, .is_endpoint = true});
  }
  endpoint_count_ = std::ssize(addresses_);
}

AddressBook::Address* AddressBook::Find(absl::string_view name) {
  const auto found = std::ranges::find(addresses_, name, &Address::name);
  return found == addresses_.end() ? nullptr : &*found;
}

AddressBook::Address* AddressBook::Learn(LocalTime now, absl::string_view name) {
  if (name.empty() || name.size() > kAddressBytesMax) return nullptr;
  if (Address* const known = Find(name)) return known;
  const auto oldest = addresses_.begin() + endpoint_count_;
  if (std::cmp_equal(addresses_.end() - oldest, kLearnedMax)) addresses_.erase(oldest);
  return &addresses_.emplace_back(Address{.name = std::string(name), .lost_at = now});
}

bool AddressBook::PutLast(absl::string_view name, Random& random) {
  Address* const endpoint = Find(name);
  if (endpoint == nullptr || !endpoint->is_endpoint) return false;
  const int64_t others = endpoint_count_ - 1;
  const auto first = addresses_.begin();
  std::iter_swap(endpoint, first + others);
  if (others > 1) {
    const auto next = static_cast<int64_t>(random.Below(static_cast<uint64_t>(others)));
    std::rotate(first, first + next, first + others);
  }
  return true;
}

int64_t AddressBook::PeersOf(const Address& address) const {
  return address.is_endpoint ? endpoint_count_ : std::ssize(addresses_) - endpoint_count_;
}

void AddressBook::SetMembers(LocalTime now, const std::vector<Member>& members) {
  const auto owners = [&members](const std::string& name) {
    return std::ranges::count(members, name, &Member::address);
  };
  std::erase_if(addresses_,
                [&](const Address& each) { return !each.is_endpoint && owners(each.name) == 0; });
  members_.clear();
  for (Address& address : addresses_) address.is_own = false;
  for (const Member& member : members) {
    if (members_.size() == kLearnedMax) break;
    members_.push_back(member.node);
    Address* const address = Learn(now, member.address);
    if (address == nullptr || owners(member.address) > 1) continue;
    address->is_own = true;
    address->node = member.node;
  }
}

AddressBook::Address* AddressBook::SetLeader(LocalTime now, Member leader) {
  leader_ = std::move(leader);
  return Learn(now, leader_.address);
}

bool AddressBook::IsLeaders(absl::string_view address, NodeId node) const {
  return !leader_.address.empty() &&
         (address == leader_.address || (!node.is_zero() && node == leader_.node));
}

}  // namespace lockd::client
