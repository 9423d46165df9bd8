// OperationMap maps the ids of a session's operations to values, usually without hashing.
//
// The low bits of an id are its slot in the OperationTable, so live operations rarely share them.
// They select a place in an array. If that place is taken, the value goes to a hash map.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_DRIVER_OPERATION_MAP_H_
#define LOCKD_CLIENT_DRIVER_OPERATION_MAP_H_

#include <cstddef>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "client/session/types.h"

namespace lockd::internal {

// A Value that was moved from must own nothing.
template <typename Value>
class OperationMap {
 public:
  static constexpr size_t kPlacesMax = 1'024;

  // `id` is not zero, and not in the map.
  void Add(client::OperationId id, Value&& value) {
    const size_t index = id.value() % kPlacesMax;
    if (index >= places_.size()) places_.resize(index + 1);
    ++size_;
    if (Place& place = places_[index]; place.id.is_zero()) {
      place.id = id;
      place.value = std::move(value);
    } else {
      others_.emplace(id, std::move(value));
    }
  }

  // Returns null if `id` is not in the map. Add invalidates the pointer.
  [[nodiscard]] Value* Find(client::OperationId id) {
    if (Place* const place = FindPlace(id)) return &place->value;
    const auto found = others_.find(id);
    return found == others_.end() ? nullptr : &found->second;
  }

  // Removes and returns the value. Returns a default value if `id` is not in the map.
  Value Take(client::OperationId id) {
    if (Place* const place = FindPlace(id)) {
      --size_;
      place->id = {};
      return std::move(place->value);
    }
    auto found = others_.extract(id);
    if (found.empty()) return Value();
    --size_;
    return std::move(found.mapped());
  }

  // Removes and returns all values, in no particular order.
  std::vector<Value> TakeAll() {
    std::vector<Value> values;
    values.reserve(std::exchange(size_, 0));
    for (Place& place : std::exchange(places_, {})) {
      if (!place.id.is_zero()) values.push_back(std::move(place.value));
    }
    for (auto& [id, value] : std::exchange(others_, {})) values.push_back(std::move(value));
    return values;
  }

  // Calls function(id, value) for all values, in no particular order.
  template <typename Function>
  void ForEach(const Function& function) const {
    for (const Place& place : places_) {
      if (!place.id.is_zero()) function(place.id, place.value);
    }
    for (const auto& [id, value] : others_) function(id, value);
  }

  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] size_t size() const { return size_; }

 private:
  struct Place {
    client::OperationId id{};  // zero if the place is free
    Value value{};
  };

  Place* FindPlace(client::OperationId id) {
    const size_t index = id.value() % kPlacesMax;
    const bool is_there = !id.is_zero() && index < places_.size() && places_[index].id == id;
    return is_there ? &places_[index] : nullptr;
  }

  std::vector<Place> places_;
  absl::flat_hash_map<client::OperationId, Value> others_;
  size_t size_ = 0;
};

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_DRIVER_OPERATION_MAP_H_
