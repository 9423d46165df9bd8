// SimHttpCaller: a program that takes leases over HTTP, as docs/http.md describes.
//
// Each *call* tries, waits or polls for one lock, and has its own owner id. If a node fails or takes
// too long, the caller hangs up. With a secret, it then usually retries at the next node. After a
// grant it uses the fenced resource, renews the lease, and releases it. It reaches every node that
// runs, even during a partition.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_SIM_HTTP_CALLER_H_
#define LOCKD_TESTS_SIM_SIM_HTTP_CALLER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/random.h"
#include "server/api/lease.h"
#include "tests/sim/checks/caller_ledger.h"
#include "tests/sim/client_process.h"
#include "tests/sim/sim_http_request.h"

namespace lockd::sim {

class SimHttpCaller final : public ClientProcess {
 public:
  struct Options {
    HostId host;
    uint64_t number = 0;
    uint64_t seed = 0;
    const std::vector<std::unique_ptr<SimNode>>* nodes = nullptr;
    ClientListener* listener = nullptr;
    CallerLedger* ledger = nullptr;
    std::function<void(const std::string&)> trace;  // may be empty
  };

  SimHttpCaller(Scheduler* scheduler, Options options);

  void Start() override { Think(); }
  void Finish() override { is_finishing_ = true; }

  [[nodiscard]] bool is_up() const override { return true; }
  [[nodiscard]] bool is_finished() const override { return is_finished_; }
  [[nodiscard]] HostId host() const override { return options_.host; }
  [[nodiscard]] SessionId session_id() const override { return SessionId(lease_.session_id); }
  [[nodiscard]] std::vector<FencingToken> BelievedHolds(const std::string& lock) const override;
  [[nodiscard]] bool BelievesInSession() const override { return scheduler_->now() < valid_until_; }
  [[nodiscard]] std::string Describe() const override;
  [[nodiscard]] const Counts& counts() const override { return counts_; }
  // Returns true if the current call has this owner id, began after `time`, and has not failed.
  [[nodiscard]] bool HasCalled(const std::string& owner, Time time) const {
    return call_.owner == owner && called_at_ > time;
  }

 private:
  using Handler = void (SimHttpCaller::*)(const http::Response&);

  void Think();
  void ChooseCall();
  void Acquire();
  void OnAcquired(const http::Response& response);
  void Work();
  void OnRenewed(const http::Response& response);
  void Release();
  void OnReleased(const http::Response& response);

  // Sends a request to the next node. After `timeout`, hangs up and passes status 504 to `handler`.
  void Send(SimHttpRequest::Options request, Time timeout, Handler handler);
  void AfterUpTo(Time longest, void (SimHttpCaller::*step)());
  void Trace(const std::string& text) const;

  Scheduler* const scheduler_;
  const Options options_;
  Random random_;
  bool is_finishing_ = false;
  bool is_finished_ = false;
  Counts counts_;

  uint64_t node_ = 0;      // the index of the latest one
  uint64_t finished_ = 0;  // counts the requests that have had a response or a timeout
  Time sent_at_ = 0;

  api::LeaseRequest call_;
  Time called_at_ = 0;
  LeaseHandle lease_;
  FencingToken token_;
  Time valid_until_ = 0;
  std::optional<uint64_t> seen_;  // what it has read under this hold
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_SIM_HTTP_CALLER_H_
