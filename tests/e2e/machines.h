// Machines simulates a network of several machines that can drop packets. Unlike a process exit or
// a closed port, a dropped packet causes no error at either end.
//
//   test (router) ─┬─ machine 0, 10.0.0.2
//                  ├─ machine 1, 10.0.1.2      Cut(1): the router drops what machine 1 and the
//                  └─ machine 2, 10.0.2.2      others send each other; the test reaches all
//
// With a delay, each machine's link passes through a `wirefilter` process that holds packets back,
// so the kernel does not need `netem`.
//
// The machines and the router are network namespaces. The thread that creates this object stays in
// the router's namespace until the object is destroyed. The namespaces are anonymous, so they
// disappear with their last process however the test ends. Requires root, `ip` and `nft`; a delay
// also requires /dev/net/tun and `wirefilter`.
//
// Threading: one thread. Threads that it starts are also in the router's namespace.
#ifndef LOCKD_TESTS_E2E_MACHINES_H_
#define LOCKD_TESTS_E2E_MACHINES_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "tests/support/process.h"

namespace lockd::e2e {

class Machines {
 public:
  enum class Direction : uint8_t { kFrom, kTo };

  // `delay` applies to each packet on each link. A path between two machines has two links.
  explicit Machines(size_t count, std::chrono::milliseconds delay = {});
  ~Machines();
  Machines(const Machines&) = delete;
  Machines& operator=(const Machines&) = delete;

  [[nodiscard]] static std::string Address(size_t machine);
  // Processes that `action` starts run on the machine.
  void On(size_t machine, const std::function<void()>& action) const;
  void Cut(size_t machine);
  // Drops packets in one direction only: from the machine, or to it.
  void CutOneWay(size_t machine, Direction direction);
  // Drops this percentage of the packets between machines, at random.
  void Lose(int percent);
  void HealAll();
  // Returns the number of packets dropped so far.
  [[nodiscard]] uint64_t CountDroppedPackets() const;

 private:
  // Creates the interface `toN` on the router and the interface `router` on machine N.
  void LayCable(size_t machine, std::chrono::milliseconds delay);

  int outside_;
  std::vector<int> machines_;
  int router_ = -1;
  std::vector<testing::Process> slow_cables_;
};

}  // namespace lockd::e2e

#endif  // LOCKD_TESTS_E2E_MACHINES_H_
