// LoopLag: measures the worst delay of lockbench's own event loop, using a timer. Replies suffer
// the same delay, which would otherwise look like latency of the cluster.
//
// Threading: loop only. Outlives the run of the io_context.
#ifndef LOCKD_TOOLS_LOCKBENCH_MEASURE_LOOP_LAG_H_
#define LOCKD_TOOLS_LOCKBENCH_MEASURE_LOOP_LAG_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>

namespace lockd::lockbench {

class LoopLag {
 public:
  explicit LoopLag(boost::asio::io_context& context) : timer_(context) {}

  void Start();
  // Returns the longest lag since Start.
  [[nodiscard]] std::chrono::nanoseconds Stop();

 private:
  void Look();

  boost::asio::steady_timer timer_;
  std::chrono::nanoseconds longest_{0};
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_MEASURE_LOOP_LAG_H_
