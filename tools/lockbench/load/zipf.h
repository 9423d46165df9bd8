// Zipf: draws key k from 0..keys-1 with a probability proportional to 1 / (k + 1)^exponent.
//
// It uses rejection-inversion (Hoermann and Derflinger, 1996), which is exact, needs no table, and
// takes about one try per draw for any number of keys.
//
// Threading: pure value.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_ZIPF_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_ZIPF_H_

#include <cstdint>

#include "protocol/base/random.h"

namespace lockd::lockbench {

// Returns a number from 0 up to, but excluding, 1.
[[nodiscard]] inline double UniformDraw(Random& random) {
  return static_cast<double>(random.Next() >> 11) * 0x1p-53;
}

class Zipf {
 public:
  Zipf(uint64_t keys, double exponent);  // requires keys >= 1 and exponent > 0

  [[nodiscard]] uint64_t Draw(Random& random) const;
  // Returns the probability of key 0, which is at most 2% too low.
  [[nodiscard]] double FirstShare() const { return 1 / (area_to_ - area_from_); }

 private:
  [[nodiscard]] double Weight(double rank) const;
  // The area under Weight from 1 to `rank`, and its inverse.
  [[nodiscard]] double Area(double rank) const;
  [[nodiscard]] double RankAt(double area) const;

  double keys_;
  double exponent_;
  double area_from_;
  double area_to_;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_ZIPF_H_
