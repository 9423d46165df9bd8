// Machines: a network of several machines on this one, in which packets can vanish. Nobody is told,
// unlike when a process ends or a port is closed.
//
//   test (router) ─┬─ machine 0, 10.0.0.2
//                  ├─ machine 1, 10.0.1.2      Cut(1): the router drops what machine 1 and the
//                  └─ machine 2, 10.0.2.2      others send each other; the test reaches all
//
// With a delay, each machine's cable leads through a `wirefilter` process that holds packets back.
// That needs no `netem` in the kernel.
//
// Each machine is a network namespace, and so is the router, in which the thread that made this
// object is until its end. The namespaces have no names, so that nothing is left of them when the
// last process in them is gone, however the test ends. Needs root, `ip` and `nft`, and
// for a delay /dev/net/tun and `wirefilter`.
//
// Threading: one thread. Threads that it starts are at the router, too.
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

  // `delay`: of each packet on each cable. Between two machines there are two cables.
  explicit Machines(size_t count, std::chrono::milliseconds delay = {});
  ~Machines();
  Machines(const Machines&) = delete;
  Machines& operator=(const Machines&) = delete;

  [[nodiscard]] static std::string Address(size_t machine);
  // Processes that `action` starts run on the machine.
  void On(size_t machine, const std::function<void()>& action) const;
  void Cut(size_t machine);
  // Only the packets from the machine vanish, or only those to it.
  void CutOneWay(size_t machine, Direction direction);
  // So many of a hundred packets between machines vanish, by chance.
  void Lose(int percent);
  void HealAll();
  // By all cuts and losses so far.
  [[nodiscard]] uint64_t CountDroppedPackets() const;

 private:
  // Makes the interface `toN` here and `router` on machine N.
  void LayCable(size_t machine, std::chrono::milliseconds delay);

  int outside_;
  std::vector<int> machines_;
  int router_ = -1;
  std::vector<testing::Process> slow_cables_;
};

}  // namespace lockd::e2e

#endif  // LOCKD_TESTS_E2E_MACHINES_H_
