#include "protocol/latencies.h"

#include <cstdint>
#include <numeric>

#include "gtest/gtest.h"

namespace lockd {
namespace {

constexpr int64_t kNsPerUs = 1'000;

// Returns the index of the bucket that counts `ns`.
size_t BucketOf(int64_t ns) {
  LatencyHistogram histogram;
  histogram.Record(ns);
  EXPECT_EQ(std::accumulate(histogram.counts().begin(), histogram.counts().end(), uint64_t{0}), 1U);
  size_t bucket = 0;
  while (histogram.counts()[bucket] == 0) ++bucket;
  return bucket;
}

TEST(Latencies, ABucketHoldsWhatIsAtMostItsBound) {
  EXPECT_EQ(BucketOf(0), 0U);
  for (size_t bucket = 0; bucket < LatencyHistogram::kBounds; ++bucket) {
    const auto bound_ns = static_cast<int64_t>(LatencyHistogram::BoundUs(bucket)) * kNsPerUs;
    EXPECT_EQ(BucketOf(bound_ns), bucket);
    EXPECT_EQ(BucketOf(bound_ns + 1), bucket + 1);
  }
}

TEST(Latencies, WhatIsAboveAllBoundsIsCounted) {
  EXPECT_EQ(BucketOf(INT64_MAX / 2), LatencyHistogram::kBounds);
}

TEST(Latencies, AClockThatWentBackCountsAsNoTime) {
  EXPECT_EQ(BucketOf(-kNsPerUs), 0U);
}

TEST(Latencies, EachHasItsOwnHistogram) {
  LatencyValues values;
  values.Record(Latency::kSync, 3 * kNsPerUs);
  values.Record(Latency::kSync, 4 * kNsPerUs);
  EXPECT_EQ(values.Of(Latency::kSync).sum_us(), 7U);
  EXPECT_EQ(values.Of(Latency::kCommit).sum_us(), 0U);
}

}  // namespace
}  // namespace lockd
