// RefusalLog logs what the API port refuses: at most one line in 10 s for each status, so that a
// flood neither fills the log nor hides other refusals.
//
// Threading: API thread only.
#ifndef LOCKD_SERVER_API_REFUSAL_LOG_H_
#define LOCKD_SERVER_API_REFUSAL_LOG_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "server/http/response.h"

namespace lockd::api {

class RefusalLog {
 public:
  explicit RefusalLog(std::function<void(const std::string&)> warn) : warn_(std::move(warn)) {}

  // Ignores successes and the ordinary outcomes of locking.
  void OnResponse(absl::string_view route, absl::string_view address,
                  const http::Response& response);
  void OnEviction();

 private:
  struct Kind {
    std::chrono::steady_clock::time_point quiet_until{};
    uint64_t omitted = 0;
  };

  void Log(Kind* kind, std::string line);

  const std::function<void(const std::string&)> warn_;
  std::map<int, Kind> by_status_;
  Kind evictions_;
};

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_REFUSAL_LOG_H_
