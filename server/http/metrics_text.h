// Formats a node's metrics in the Prometheus text format.
//
// The names come from the tables in protocol/metrics.h and protocol/latencies.h. They get the
// prefix `lockd_`, and times are converted to seconds. No metric contains a session ID, or a lock
// name other than those in the node's configuration.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_HTTP_METRICS_TEXT_H_
#define LOCKD_SERVER_HTTP_METRICS_TEXT_H_

#include <string>

#include "protocol/client_messages.h"
#include "protocol/metrics.h"
#include "server/http/api_metrics.h"
#include "server/node/diagnostics.h"

namespace lockd::http {

// Returns the exported name: the counter "process_cpu_us" is "lockd_process_cpu_seconds_total".
[[nodiscard]] std::string PrometheusName(const Metric& metric);

[[nodiscard]] std::string MetricsText(const pb::StatusReply& status,
                                      const node::Diagnostics& diagnostics);

[[nodiscard]] std::string ApiMetricsText(const ApiMetrics& metrics);

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_METRICS_TEXT_H_
