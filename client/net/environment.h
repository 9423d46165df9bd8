// Environment: what a client has from outside, when a test has taken the place of the real thing:
// the time, and the nodes. There is one for the whole process or, in all programs but tests, none.
//
//   BootClock, BootTimer     time stands still until the world moves it
//   Connection               leads to a node within the process
//   BlockingClient, PauseFor let the world know that a thread waits
//
// client/testing has the world in which a test meets a whole cluster.
//
// Threading: any.
#ifndef LOCKD_CLIENT_NET_ENVIRONMENT_H_
#define LOCKD_CLIENT_NET_ENVIRONMENT_H_

#include <boost/asio/execution_context.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/strand.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "protocol/base/time.h"

namespace lockd::internal {
class BackgroundLoop;
}

namespace lockd::client {

using Strand = boost::asio::strand<boost::asio::io_context::executor_type>;

// A connection within the process, as its client has it. Its end closes it.
class Wire {
 public:
  virtual ~Wire() = default;
  virtual void Send(std::string bytes) = 0;
};

// Whom the world tells what comes, on the strand of the client and never within a call of it.
class WireListener {
 public:
  virtual void OnWireConnected() = 0;
  virtual void OnWireBytes(absl::string_view bytes) = 0;
  virtual void OnWireClosed(const std::string& why) = 0;

 protected:
  ~WireListener() = default;
};

class Environment {
 public:
  // Null: the real one.
  [[nodiscard]] static Environment* Get();
  static void Set(Environment* environment);

  // What clocks show; zero: what they show without a world.
  [[nodiscard]] static LocalTime Now();
  static void SetTime(LocalTime now);

  // A client has come to live in this io_context.
  virtual void Enter(boost::asio::io_context& context) = 0;
  // A BlockingClient has started this loop, which also runs callbacks on a separate thread.
  virtual void EnterBackground(const std::shared_ptr<internal::BackgroundLoop>& loop) = 0;
  // A timer in this io_context is set to that time. Never taken back.
  virtual void OnTimerSet(boost::asio::execution_context& context, LocalTime at) = 0;
  [[nodiscard]] virtual std::unique_ptr<Wire> Dial(const std::string& address, const Strand& loop,
                                                   std::weak_ptr<WireListener> listener) = 0;
  // The calling thread can do nothing before `is_over` is true, or it is `end`. May return earlier.
  virtual void OnWait(const std::function<bool()>& is_over, LocalTime end) = 0;
  [[nodiscard]] virtual uint64_t DrawSeed() = 0;

 protected:
  ~Environment() = default;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_ENVIRONMENT_H_
