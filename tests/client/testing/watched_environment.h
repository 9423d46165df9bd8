// WatchedEnvironment records the connections that the clients of a FakeCluster make.
//
// Threading: the thread that drives the clients.
#ifndef LOCKD_TESTS_CLIENT_TESTING_WATCHED_ENVIRONMENT_H_
#define LOCKD_TESTS_CLIENT_TESTING_WATCHED_ENVIRONMENT_H_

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
  struct Dialled {
    std::weak_ptr<client::WireListener> listener;  // expires with the connection
    client::Strand loop;
  };

  WatchedEnvironment() { Set(this); }
  ~WatchedEnvironment() { Set(&inner_); }
  WatchedEnvironment(const WatchedEnvironment&) = delete;
  WatchedEnvironment& operator=(const WatchedEnvironment&) = delete;

  [[nodiscard]] size_t dials() const { return dialled_.size(); }
  // Returns the open connections, oldest first.
  [[nodiscard]] std::vector<Dialled> Open() const {
    std::vector<Dialled> open = dialled_;
    std::erase_if(open, [](const Dialled& one) { return one.listener.expired(); });
    return open;
  }
  static void Break(const Dialled& one) {
    boost::asio::post(one.loop, [to = one.listener.lock()] { to->OnWireClosed("broken"); });
  }

 private:
  void Enter(boost::asio::io_context& context) override { inner_.Enter(context); }
  void EnterBackground(const std::shared_ptr<internal::BackgroundLoop>& loop) override {
    inner_.EnterBackground(loop);
  }
  void OnTimerSet(boost::asio::execution_context& context, LocalTime at) override {
    inner_.OnTimerSet(context, at);
  }
  std::unique_ptr<client::Wire> Dial(const std::string& address, const client::Strand& loop,
                                     std::weak_ptr<client::WireListener> listener) override {
    dialled_.push_back({listener, loop});
    return inner_.Dial(address, loop, std::move(listener));
  }
  void OnWait(const std::function<bool()>& is_over, LocalTime end) override {
    inner_.OnWait(is_over, end);
  }
  uint64_t DrawSeed() override { return inner_.DrawSeed(); }

  Environment& inner_ = *Get();
  std::vector<Dialled> dialled_;
};

}  // namespace lockd

#endif  // LOCKD_TESTS_CLIENT_TESTING_WATCHED_ENVIRONMENT_H_
