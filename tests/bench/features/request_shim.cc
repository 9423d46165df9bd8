// A library for LD_PRELOAD that counts the TLS handshakes of a node and the requests of its
// clients. The node's metrics do not count requests, and show handshakes only with a delay.
//
// REQUEST_SHIM_FILE names a file with 258 counters of 64 bits: the requests for each opcode, the HTTP
// requests other than renewals, and the handshakes. All nodes of a cluster add to the same file.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <mutex>
#include <string_view>
#include <unordered_map>

namespace {

constexpr size_t kHttpRequests = 256;
constexpr size_t kHandshakes = 257;

void Count(size_t counter) {
  static uint64_t* const counters = [] {
    const char* const path = std::getenv("REQUEST_SHIM_FILE");
    if (path == nullptr) std::abort();
    void* const memory = mmap(nullptr, (kHandshakes + 1) * sizeof(uint64_t), PROT_READ | PROT_WRITE,
                              MAP_SHARED, open(path, O_RDWR | O_CLOEXEC), 0);
    if (memory == MAP_FAILED) std::abort();
    return static_cast<uint64_t*>(memory);
  }();
  ++std::atomic_ref(counters[counter]);
}

// The plaintext that one connection receives.
class Stream {
 public:
  void Feed(std::string_view bytes) {
    if (header_size_ == 0 && payload_left_ == 0 && IsHttpRequest(bytes)) {
      is_http_ = true;
      const std::string_view line = bytes.substr(0, bytes.find('\r'));
      if (line.find("/leases/renew") == std::string_view::npos) Count(kHttpRequests);
    }
    while (!is_http_ && !bytes.empty()) {
      const size_t skipped = std::min(payload_left_, bytes.size());
      payload_left_ -= skipped;
      bytes.remove_prefix(skipped);
      const size_t copied =
          bytes.copy(header_.data() + header_size_, header_.size() - header_size_);
      header_size_ += copied;
      bytes.remove_prefix(copied);
      if (header_size_ == header_.size()) OnHeader();
    }
  }

 private:
  // Clients do not pipeline HTTP requests, so each one starts a TLS record.
  static bool IsHttpRequest(std::string_view bytes) {
    return bytes.starts_with("POST /") || bytes.starts_with("GET /");
  }

  // Hellos and the frames of peers have no request id, so a relayed request counts once.
  void OnHeader() {
    if (HeaderWord(12) != 0) Count(static_cast<uint8_t>(header_[8]));
    payload_left_ = HeaderWord(0) - header_.size();
    header_size_ = 0;
  }

  [[nodiscard]] uint32_t HeaderWord(size_t offset) const {
    uint32_t word = 0;
    std::memcpy(&word, header_.data() + offset, sizeof word);
    return word;
  }

  bool is_http_ = false;
  std::array<char, 16> header_{};
  size_t header_size_ = 0;
  size_t payload_left_ = 0;
};

struct Streams {
  std::mutex mutex;
  std::unordered_map<void*, Stream> by_connection;
};

Streams& AllStreams() {
  static auto* const streams = new Streams;
  return *streams;
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): OpenSSL's name
extern "C" int SSL_do_handshake(void* connection) {
  static const auto real = reinterpret_cast<int (*)(void*)>(dlsym(RTLD_NEXT, "SSL_do_handshake"));
  const int result = real(connection);
  if (result == 1) {
    Count(kHandshakes);
    const std::scoped_lock guard(AllStreams().mutex);
    AllStreams()
        .by_connection[connection] = {};  // An earlier connection may have had this address.
  }
  return result;
}

// NOLINTNEXTLINE(readability-identifier-naming): OpenSSL's name
extern "C" int SSL_read_ex(void* connection, char* buffer, size_t size, size_t* count) {
  static const auto real =
      reinterpret_cast<int (*)(void*, char*, size_t, size_t*)>(dlsym(RTLD_NEXT, "SSL_read_ex"));
  const int result = real(connection, buffer, size, count);
  if (result == 1) {
    const std::scoped_lock guard(AllStreams().mutex);
    AllStreams().by_connection[connection].Feed({buffer, *count});
  }
  return result;
}
