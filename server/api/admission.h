// Admission keeps other requests from using up what renewals, releases and health checks need.
//
//  - Connections. At most `requests_max` other requests are in progress, and the port has more
//    connections than that. The rest can be evicted (capacity.h).
//  - Memory. Requests that cannot be evicted get only a part of the budget.
//  - The thread. Other requests wait for a *turn* before they start, and reads again before each
//    step. The port grants a few turns when it has nothing else to do. An acquire that has started
//    needs no turns, because it keeps a session alive.
//
// Threading: API thread only.
#ifndef LOCKD_SERVER_API_ADMISSION_H_
#define LOCKD_SERVER_API_ADMISSION_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <utility>

#include "server/api/routes.h"
#include "server/http/capacity.h"
#include "server/http/response.h"

namespace lockd::api {

// Acquires may pin this much of the budget. Half of the rest is for unusually large renewals.
inline constexpr size_t kAcquireBytesMax = http::kBufferBytesMax / 4 * 3;

class Admission {
 public:
  // The state of one connection's current request.
  class Pass {
   public:
    // `admission` must outlive this object. `wake` is called when is_queued() becomes false.
    Pass(Admission* admission, std::function<void()> wake)
        : admission_(*admission), wake_(std::move(wake)) {}
    ~Pass() { Finish(); }
    Pass(const Pass&) = delete;
    Pass& operator=(const Pass&) = delete;

    // Returns a refusal, or protects `share` from eviction as far as the route requires.
    [[nodiscard]] std::optional<http::Response> Admit(const RouteInfo& route,
                                                      http::Capacity::Share* share);
    // Each of these asks for a turn. `bytes` is the size of the input to process.
    void QueueStart(size_t bytes) { Join(&admission_.starts_, bytes); }
    void QueueStep(size_t bytes) { Join(&admission_.steps_, bytes); }
    // Asks to be one of the few lists that run at once.
    void QueueList() { Join(&admission_.lists_, 0); }
    [[nodiscard]] bool is_queued() const { return queue_ != nullptr; }
    // Gives up all that the request has or waits for. Idempotent.
    void Finish();

   private:
    friend class Admission;

    void Join(std::list<Pass*>* queue, size_t bytes);
    void LeaveQueue();

    Admission& admission_;
    const std::function<void()> wake_;
    std::list<Pass*>* queue_ = nullptr;
    std::list<Pass*>::iterator place_;
    size_t bytes_ = 0;
    bool is_counted_ = false;
    bool is_listing_ = false;
  };

  explicit Admission(size_t requests_max) : requests_max_(requests_max) {}

  // Grants turns for a few milliseconds of work. Returns false if there was none to grant.
  [[nodiscard]] bool GrantTurns();

 private:
  const size_t requests_max_;
  size_t requests_ = 0;
  size_t running_lists_ = 0;
  // Starts and steps have separate queues, so that busy watches do not hold up acquires.
  std::list<Pass*> starts_;
  std::list<Pass*> steps_;
  std::list<Pass*> lists_;
};

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_ADMISSION_H_
