#include "server/http/capacity.h"

#include <algorithm>
#include <utility>

namespace lockd::http {

bool Capacity::MakeRoom() {
  if (connections_ >= connections_max_ && !awaiting_.empty()) awaiting_.front()->Evict();
  return connections_ < connections_max_;
}

Capacity::Share::Share(Capacity* capacity, std::function<void()> evict)
    : capacity_(*capacity), evict_(std::move(evict)) {
  ++capacity_.connections_;
  Update(Use::kAwaitsPeer, 0);
}

void Capacity::Share::SetUse(Use use) {
  Update(Use::kPinned, charge_);  // leaves both lists
  Update(use, charge_);
}

void Capacity::Share::SetBytes(size_t bytes) {
  Update(use_, bytes - std::min(bytes, kUnchargedBytes));
  while (capacity_.bytes_ > kBufferBytesMax && !capacity_.buffering_.empty()) {
    capacity_.buffering_.front()->Evict();
  }
}

bool Capacity::Share::FitsPinned(size_t limit) const {
  return charge_ == 0 || capacity_.pinned_bytes_ + (use_ == Use::kPinned ? 0 : charge_) <= limit;
}

void Capacity::Share::Update(Use use, size_t charge) {
  if (has_left_) return;
  capacity_.bytes_ = capacity_.bytes_ - charge_ + charge;
  if (use_ == Use::kPinned) capacity_.pinned_bytes_ -= charge_;
  if (use == Use::kPinned) capacity_.pinned_bytes_ += charge;
  use_ = use;
  charge_ = charge;
  SetListed(use == Use::kAwaitsPeer, &capacity_.awaiting_, &in_awaiting_);
  SetListed(use != Use::kPinned && charge > 0, &capacity_.buffering_, &in_buffering_);
}

void Capacity::Share::SetListed(bool is_listed, std::list<Share*>* list, Place* place) {
  if (is_listed == place->has_value()) return;
  if (is_listed) {
    *place = list->insert(list->end(), this);
  } else {
    list->erase(**place);
    place->reset();
  }
}

void Capacity::Share::Leave() {
  Update(Use::kPinned, 0);
  if (!std::exchange(has_left_, true)) --capacity_.connections_;
}

void Capacity::Share::Evict() {
  Leave();
  evict_();
}

}  // namespace lockd::http
