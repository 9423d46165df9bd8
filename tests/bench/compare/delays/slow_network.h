// SlowNetwork is a TCP relay on loopback that delays all bytes by half a round trip in each
// direction. Nodes dial each other through it, and clients bypass it. Unlike netem, it needs no
// privileges and no kernel module.
//
// Threading: one thread calls the functions, and the object runs another.
#ifndef LOCKD_TESTS_BENCH_COMPARE_DELAYS_SLOW_NETWORK_H_
#define LOCKD_TESTS_BENCH_COMPARE_DELAYS_SLOW_NETWORK_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "tests/bench/compare/delays/delay_thread.h"
#include "tests/bench/compare/drivers/system.h"
#include "tests/bench/compare/profiles.h"

namespace lockd::compare {

class SlowNetwork {
 public:
  explicit SlowNetwork(int64_t round_trip_us) : one_way_ns_(round_trip_us * 500) {}

  // Relays connections from port `from` to port `to`. Call it before Serve.
  absl::Status AddRoute(uint16_t from, uint16_t to);
  absl::Status Serve();

  [[nodiscard]] Held held() const { return thread_.held(); }

 private:
  struct Route {
    Descriptor listener;
    uint16_t to;
  };
  struct Chunk {
    int64_t arrived_ns;
    std::string bytes;
  };
  // One socket of a relayed connection, with the bytes that it has received.
  struct End {
    Stream stream;
    std::deque<Chunk> received{};
    size_t received_bytes = 0;
    bool has_ended = false;
  };
  using Link = std::array<End, 2>;

  void Run();
  // Fills `watched` with the routes and then with the ends, and returns when the next chunk is due.
  int64_t Watch(std::vector<pollfd>& watched) const;
  void AcceptFrom(const Route& route);
  void Forward(End& from, End& to, bool is_readable);

  const int64_t one_way_ns_;
  std::vector<Route> routes_;
  std::deque<Link> links_;
  DelayThread thread_;  // last, so that it stops first
};

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_DELAYS_SLOW_NETWORK_H_
