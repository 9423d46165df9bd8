// Rare<T>: a T that is nearly always T{}. It then costs a pointer and no memory of its own.
//
// Copies are deep. A Rare that holds T{} does not exist: `Set` drops it, so that equal values have
// one form.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_CONTAINERS_RARE_H_
#define LOCKD_SERVER_STATE_CONTAINERS_RARE_H_

#include <memory>
#include <utility>

namespace lockd::state {

template <typename T>
class Rare {
 public:
  Rare() = default;
  // NOLINTNEXTLINE(google-explicit-constructor): so that designated initialisers take a T.
  Rare(T value) { Set(std::move(value)); }
  Rare(const Rare& other)
      : value_(other.value_ == nullptr ? nullptr : std::make_unique<T>(*other.value_)) {}
  Rare(Rare&&) noexcept = default;
  Rare& operator=(const Rare& other) {
    const bool are_both_default = value_ == nullptr && other.value_ == nullptr;
    if (this != &other && !are_both_default) *this = Rare(other);
    return *this;
  }
  Rare& operator=(Rare&&) noexcept = default;
  ~Rare() = default;

  // Whether it is anything but T{}.
  [[nodiscard]] explicit operator bool() const { return value_ != nullptr; }
  [[nodiscard]] const T& operator*() const { return value_ == nullptr ? kDefault : *value_; }
  [[nodiscard]] const T* operator->() const { return &**this; }

  void Set(T value) {
    if (value == kDefault) {
      value_.reset();
    } else {
      value_ = std::make_unique<T>(std::move(value));
    }
  }

  friend bool operator==(const Rare& a, const Rare& b) { return a.value_ == b.value_ || *a == *b; }

 private:
  // No function-local one: each look at it would cost a check whether it is there yet.
  static inline const T kDefault{};

  std::unique_ptr<T> value_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_CONTAINERS_RARE_H_
