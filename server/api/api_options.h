// The settings and fixed limits of the API port.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_API_API_OPTIONS_H_
#define LOCKD_SERVER_API_API_OPTIONS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "server/api/exchange.h"
#include "server/http/allowed_hosts.h"
#include "server/http/api_metrics.h"
#include "server/http/channel.h"

namespace lockd::api {

inline constexpr uint32_t kHeadBytesMax = 16 * 1024;
inline constexpr uint32_t kBodyBytesMax = 64 * 1024;

struct ApiOptions {
  size_t requests_max = 8'192;       // in progress, apart from renewals, releases and health checks
  size_t spare_connections = 1'024;  // beyond `requests_max`
  // The time to send a request, counted from its first byte or from the start of the connection.
  // The client has the same time again to receive the response.
  std::chrono::milliseconds request_timeout{10'000};
  std::chrono::milliseconds idle_timeout{60'000};  // between two requests
  // Returns how many connections to the leader the port may use. Called on the event loop.
  std::function<size_t()> relays_max{};
  std::function<ClusterId()> cluster_id = [] { return ClusterId(); };  // called on the API thread
  std::function<bool()> is_level_too_low = [] { return false; };       // likewise
  std::function<ClusterInfo()> cluster_info{};  // also called on the event loop
  http::AllowedHosts hosts{};
  http::CurrentTls tls_context{};
  bool requires_tls = false;
  bool requires_certificate = false;               // of clients that use TLS
  http::ApiMetrics* metrics = nullptr;             // required; must outlive the port
  std::function<void(const std::string&)> warn{};  // required; logs a line on the API thread
};

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_API_OPTIONS_H_
