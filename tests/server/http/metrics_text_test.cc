#include "server/http/metrics_text.h"

#include <gmock/gmock.h>

#include <string>

#include "gtest/gtest.h"
#include "protocol/latencies.h"

namespace lockd::http {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

pb::StatusReply SomeStatus() {
  MetricValues values;
  values.Set("process_cpu_us", 1'500'000);
  values.Set("rss_bytes", 4'096);
  values.Set("locks_granted", 7);
  pb::StatusReply status;
  FillMetrics(values, &status);
  status.mutable_stamp()->set_cluster_time_ms(61'250);
  status.set_node_id(2);
  status.set_leader_id(2);
  status.set_role("leader");
  status.set_version("1.2");
  status.set_cluster_name("a \"b\"\\\n");
  return status;
}

TEST(MetricsText, GivesEachMetricTheNameAndUnitThatPrometheusWants) {
  const std::string text = MetricsText(SomeStatus(), {});
  EXPECT_THAT(text, HasSubstr("\n# TYPE lockd_process_cpu_seconds_total counter\n"
                              "lockd_process_cpu_seconds_total 1.5\n"));
  EXPECT_THAT(text, HasSubstr("\n# TYPE lockd_rss_bytes gauge\nlockd_rss_bytes 4096\n"));
  EXPECT_THAT(text, HasSubstr("\nlockd_cluster_time_seconds 61.25\n"));
  EXPECT_THAT(text, HasSubstr("\nlockd_locks_granted_total 7\n"));
  for (const Metric& metric : kMetrics) {
    EXPECT_THAT(text, HasSubstr("\n" + PrometheusName(metric) + " ")) << metric.name;
  }
}

TEST(MetricsText, EscapesLabels) {
  EXPECT_THAT(
      MetricsText(SomeStatus(), {}),
      HasSubstr("lockd_info{node_id=\"2\",cluster_name=\"a \\\"b\\\"\\\\\\n\",version=\"1.2\"} 1"));
}

TEST(MetricsText, CountsInEachBucketOfAHistogramWhatIsBelowItToo) {
  node::Diagnostics diagnostics;
  diagnostics.latencies.Record(Latency::kSync, 50'000);
  diagnostics.latencies.Record(Latency::kSync, 100'000);
  diagnostics.latencies.Record(Latency::kSync, 7'200'000'000'000);
  const std::string text = MetricsText(SomeStatus(), diagnostics);
  EXPECT_THAT(text, HasSubstr("\n# TYPE lockd_sync_seconds histogram\n"
                              "lockd_sync_seconds_bucket{le=\"0.000064\"} 1\n"
                              "lockd_sync_seconds_bucket{le=\"0.000128\"} 2\n"));
  EXPECT_THAT(text, HasSubstr("lockd_sync_seconds_bucket{le=\"+Inf\"} 3\n"
                              "lockd_sync_seconds_sum 7200.00015\n"
                              "lockd_sync_seconds_count 3\n"));
}

TEST(MetricsText, ALeaderTellsHowFarTheOthersAre) {
  EXPECT_THAT(MetricsText(SomeStatus(), {}), Not(HasSubstr("lockd_follower")));
  node::Diagnostics diagnostics;
  diagnostics.followers = {{NodeId{1}, 0, true}, {NodeId{3}, 40, false}};
  const std::string text = MetricsText(SomeStatus(), diagnostics);
  EXPECT_THAT(text, HasSubstr("\nlockd_follower_lag_entries{node_id=\"1\"} 0\n"
                              "lockd_follower_lag_entries{node_id=\"3\"} 40\n"));
  EXPECT_THAT(text, HasSubstr("\nlockd_follower_connected{node_id=\"3\"} 0\n"));
}

}  // namespace
}  // namespace lockd::http
