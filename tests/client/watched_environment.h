// WatchedEnvironment records the connections that the clients of a FakeCluster make.
//
// Threading: the thread that drives the clients.
#ifndef LOCKD_TESTS_CLIENT_WATCHED_ENVIRONMENT_H_
#define LOCKD_TESTS_CLIENT_WATCHED_ENVIRONMENT_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/net/environment.h"

namespace lockd {

class WatchedEnvironment final : public client::Environment {
 public:
  // Returns the bytes that a connection receives instead of these.
  using Rewrite = std::string (*)(absl::string_view bytes);

  // Sits between a connection and its wire. A muted tap passes nothing on, not even a close.
  struct Tap final : client::WireListener {
    void OnWireConnected() override {
      if (const auto to = Target()) to->OnWireConnected();
    }
    void OnWireBytes(absl::string_view bytes) override {
      const std::string passed = rewrite == nullptr ? std::string(bytes) : rewrite(bytes);
      if (const auto to = Target()) to->OnWireBytes(passed);
    }
    void OnWireClosed(const std::string& why) override {
      if (const auto to = Target()) to->OnWireClosed(why);
    }
    [[nodiscard]] std::shared_ptr<client::WireListener> Target() const {
      return is_muted ? nullptr : listener.lock();
    }

    std::weak_ptr<client::WireListener> listener;  // expires with the connection
    Rewrite rewrite = nullptr;
    bool is_muted = false;
    size_t sends = 0;
  };
  struct Dialled {
    std::shared_ptr<Tap> tap;
    std::weak_ptr<client::Strand> loop;  // The wire owns it, so it does not outlive its context.
  };

  explicit WatchedEnvironment(Rewrite rewrite = nullptr) : rewrite_(rewrite) { Set(this); }
  ~WatchedEnvironment() { Set(&inner_); }
  WatchedEnvironment(const WatchedEnvironment&) = delete;
  WatchedEnvironment& operator=(const WatchedEnvironment&) = delete;

  [[nodiscard]] size_t dials() const { return dialled_.size(); }
  // Returns the open connections, oldest first.
  [[nodiscard]] std::vector<Dialled> Open() const {
    std::vector<Dialled> open = dialled_;
    std::erase_if(open, [](const Dialled& one) { return one.tap->listener.expired(); });
    return open;
  }
  static void Break(const Dialled& one) {
    if (const auto loop = one.loop.lock())
      boost::asio::post(*loop, [to = one.tap] { to->OnWireClosed("broken"); });
  }

 private:
  struct TappedWire final : client::Wire {
    void Send(std::string bytes) override {
      ++tap->sends;
      if (!tap->is_muted) inner->Send(std::move(bytes));
    }

    std::shared_ptr<Tap> tap = std::make_shared<Tap>();
    std::shared_ptr<client::Strand> loop;
    std::unique_ptr<client::Wire> inner;
  };

  std::shared_ptr<void> Enter(const client::Loop& loop) override { return inner_.Enter(loop); }
  void EnterBackground(const std::shared_ptr<internal::BackgroundLoop>& loop) override {
    inner_.EnterBackground(loop);
  }
  void OnTimerSet(boost::asio::execution_context& context, LocalTime at) override {
    inner_.OnTimerSet(context, at);
  }
  std::unique_ptr<client::Wire> Dial(const std::string& address, const client::Strand& loop,
                                     std::weak_ptr<client::WireListener> listener) override {
    auto wire = std::make_unique<TappedWire>();
    wire->tap->listener = std::move(listener);
    wire->tap->rewrite = rewrite_;
    wire->inner = inner_.Dial(address, loop, wire->tap);
    wire->loop = std::make_shared<client::Strand>(loop);
    dialled_.push_back({wire->tap, wire->loop});
    return wire;
  }
  void CheckTimersAt(LocalTime at) override { inner_.CheckTimersAt(at); }
  void OnWait(const std::function<bool()>& is_over) override { inner_.OnWait(is_over); }
  void Sleep(const std::function<bool()>& is_over, LocalTime end) override {
    inner_.Sleep(is_over, end);
  }
  uint64_t DrawSeed() override { return inner_.DrawSeed(); }

  Environment& inner_ = *Get();
  const Rewrite rewrite_;
  std::vector<Dialled> dialled_;
};

}  // namespace lockd

#endif  // LOCKD_TESTS_CLIENT_WATCHED_ENVIRONMENT_H_
