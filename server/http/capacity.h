// Capacity bounds the connections of a port, and the bytes that they buffer.
//
// A port cannot know what a new connection wants before it has read the request. So a full port does
// not refuse the new connection, but *evicts* the one that has waited longest for its peer. If the
// bytes run out, it evicts the connections that have buffered theirs longest.
//
// Threading: the thread of its port only.
#ifndef LOCKD_SERVER_HTTP_CAPACITY_H_
#define LOCKD_SERVER_HTTP_CAPACITY_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>

namespace lockd::http {

// The budget of each port, and what each connection may buffer without drawing on it.
inline constexpr size_t kBufferBytesMax = size_t{64} << 20;
inline constexpr size_t kUnchargedBytes = 4096;

class Capacity {
 public:
  enum class Use : uint8_t {
    kAwaitsPeer,  // is idle, reads a request or writes a response
    kRepeatable,  // serves a request without effect, and is evicted only for its bytes
    kPinned,      // is never evicted
  };

  // One connection's part of the capacity. It starts with kAwaitsPeer.
  class Share {
   public:
    // `capacity` must outlive this object. `evict` must close the socket, and must not change or
    // destroy a share. After that call, the setters do nothing.
    Share(Capacity* capacity, std::function<void()> evict);
    ~Share() { Leave(); }
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    // Also makes this the last share to be evicted.
    void SetUse(Use use);
    // May evict any share that is not pinned, including this one.
    void SetBytes(size_t bytes);
    // Returns true if this share is not charged, or if it and the pinned ones are within `limit`.
    [[nodiscard]] bool FitsPinned(size_t limit) const;
    [[nodiscard]] bool is_evicted() const { return has_left_; }

   private:
    friend class Capacity;
    using Place = std::optional<std::list<Share*>::iterator>;

    void Update(Use use, size_t charge);
    void SetListed(bool is_listed, std::list<Share*>* list, Place* place);
    void Leave();
    void Evict();

    Capacity& capacity_;
    const std::function<void()> evict_;
    Use use_ = Use::kPinned;
    size_t charge_ = 0;
    Place in_awaiting_;
    Place in_buffering_;
    bool has_left_ = false;
  };

  explicit Capacity(size_t connections_max) : connections_max_(connections_max) {}

  // Makes room for one more connection. Returns false if all connections serve a request.
  [[nodiscard]] bool MakeRoom();
  [[nodiscard]] size_t connections() const { return connections_; }
  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  const size_t connections_max_;
  size_t connections_ = 0;
  size_t bytes_ = 0;
  size_t pinned_bytes_ = 0;
  // The candidates for eviction, oldest first.
  std::list<Share*> awaiting_;
  std::list<Share*> buffering_;
};

}  // namespace lockd::http

#endif  // LOCKD_SERVER_HTTP_CAPACITY_H_
