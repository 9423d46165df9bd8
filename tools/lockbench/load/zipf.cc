#include "tools/lockbench/load/zipf.h"

#include <algorithm>
#include <cmath>

namespace lockd::lockbench {

Zipf::Zipf(uint64_t keys, double exponent)
    : keys_(static_cast<double>(keys)),
      exponent_(exponent),
      area_from_(Area(1.5) - Weight(1)),
      area_to_(Area(keys_ + 0.5)) {}

double Zipf::Weight(double rank) const {
  return std::pow(rank, -exponent_);
}

// expm1 and log1p stay precise when the exponent is near 1.
double Zipf::Area(double rank) const {
  const double power = 1 - exponent_;
  return power == 0 ? std::log(rank) : std::expm1(power * std::log(rank)) / power;
}

double Zipf::RankAt(double area) const {
  const double power = 1 - exponent_;
  return std::exp(power == 0 ? area : std::log1p(std::max(power * area, -1.0)) / power);
}

// The curve is convex, so the strip from rank - 0.5 to rank + 0.5 has an area of at least
// Weight(rank). A point is accepted if it falls into a part of the strip with exactly that area.
uint64_t Zipf::Draw(Random& random) const {
  for (;;) {
    const double area = area_from_ + UniformDraw(random) * (area_to_ - area_from_);
    const double rank = std::clamp(std::round(RankAt(area)), 1.0, keys_);
    if (area >= Area(rank + 0.5) - Weight(rank)) return static_cast<uint64_t>(rank) - 1;
  }
}

}  // namespace lockd::lockbench
