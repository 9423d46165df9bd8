// Sparse<T>: stores a T that is nearly always T{}. The default value costs only a null pointer.
//
// Copies are deep. Set() stores a value that equals T{} as the null pointer, so a non-null pointer
// always means a value other than the default.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_CONTAINERS_SPARSE_H_
#define LOCKD_SERVER_STATE_CONTAINERS_SPARSE_H_

#include <memory>
#include <utility>

namespace lockd::state {

template <typename T>
class Sparse {
 public:
  Sparse() = default;
  // NOLINTNEXTLINE(google-explicit-constructor): so that designated initialisers take a T.
  Sparse(T value) { Set(std::move(value)); }
  Sparse(const Sparse& other)
      : value_(other.value_ == nullptr ? nullptr : std::make_unique<T>(*other.value_)) {}
  Sparse(Sparse&&) noexcept = default;
  Sparse& operator=(const Sparse& other) {
    const bool are_both_default = value_ == nullptr && other.value_ == nullptr;
    if (this != &other && !are_both_default) *this = Sparse(other);
    return *this;
  }
  Sparse& operator=(Sparse&&) noexcept = default;
  ~Sparse() = default;

  // Returns true if the value differs from T{}.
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

  friend bool operator==(const Sparse& a, const Sparse& b) {
    return a.value_ == b.value_ || *a == *b;
  }

 private:
  // A function-local static would add an initialization check to every access.
  static inline const T kDefault{};

  std::unique_ptr<T> value_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_CONTAINERS_SPARSE_H_
