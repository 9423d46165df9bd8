// The messages of the ceiling, the minimal service that lockd is compared with. They have fixed
// sizes and native byte order.
//
// Threading: pure value.
#ifndef LOCKD_TESTS_BENCH_COMPARE_CEILING_MESSAGES_H_
#define LOCKD_TESTS_BENCH_COMPARE_CEILING_MESSAGES_H_

#include <cstdint>
#include <cstring>
#include <string>

namespace lockd::compare::ceiling {

enum class Verb : uint32_t { kTry = 1, kWait, kRelease, kKeepAlive };

// A request is also a log entry. It is as large as what a real service would have to write.
struct Request {
  Verb verb = Verb::kTry;
  uint32_t client = 0;
  uint64_t owner = 0;
  uint64_t sequence = 0;
  char key[32] = {};
  int64_t ttl_ms = 0;
};
static_assert(sizeof(Request) == 64);

struct Reply {
  uint32_t client = 0;
  uint32_t is_refused = 0;
  uint64_t sequence = 0;
  uint64_t token = 0;
};
static_assert(sizeof(Reply) == 24);

// The leader sends this before each batch of requests. A follower replies with `last_index`.
struct BatchHeader {
  uint32_t requests = 0;
  uint32_t crc32c = 0;
  uint64_t last_index = 0;
};

template <typename Message>
void Put(std::string& to, const Message& message) {
  to.append(reinterpret_cast<const char*>(&message), sizeof message);
}

template <typename Message>
[[nodiscard]] Message Get(const char* from) {
  Message message;
  std::memcpy(&message, from, sizeof message);
  return message;
}

}  // namespace lockd::compare::ceiling

#endif  // LOCKD_TESTS_BENCH_COMPARE_CEILING_MESSAGES_H_
