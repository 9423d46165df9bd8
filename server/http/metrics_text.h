// What a node counts and measures, as Prometheus reads it.
//
// Names come from the tables in protocol/metrics.h and protocol/latencies.h: a prefix, and the unit
// that Prometheus wants (seconds instead of microseconds). No lock or session is named.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_HTTP_METRICS_TEXT_H_
#define LOCKD_SERVER_HTTP_METRICS_TEXT_H_

#include <string>

#include "protocol/lock.pb.h"
#include "protocol/metrics.h"
#include "server/node/diagnostics.h"

namespace lockd::http {

// "process_cpu_us", a counter -> "lockd_process_cpu_seconds_total"
[[nodiscard]] std::string PrometheusName(const Metric& metric);

[[nodiscard]] std::string MetricsText(const pb::StatusReply& status,
                                      const node::Diagnostics& diagnostics);

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_METRICS_TEXT_H_
