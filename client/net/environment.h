// Environment lets a test replace the clock and the network of all clients in the process. Outside
// tests, none is installed. If one is, it has these effects:
//
//   BootClock, BootTimer       time advances only through SetTime
//   Connection                 leads to a node inside the process
//   BlockingClient, PauseFor   report to the environment that a thread is waiting
//
// FakeEnvironment in client/testing implements it with a whole cluster.
//
// Threading: any.
#ifndef LOCKD_CLIENT_NET_ENVIRONMENT_H_
#define LOCKD_CLIENT_NET_ENVIRONMENT_H_

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/execution_context.hpp>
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

struct Loop;

// A strand over the executor of a client.
using Strand = boost::asio::any_io_executor;

// The client's end of an in-process connection. Destroying it closes the connection.
class Wire {
 public:
  virtual ~Wire() = default;
  virtual void Send(std::string bytes) = 0;
};

// Receives the events of a Wire. They run on the client's strand, never inside a call of the
// client.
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
  // Returns null unless a test has installed an environment.
  [[nodiscard]] static Environment* Get();
  static void Set(Environment* environment);

  // Returns the simulated time, or zero if the real clocks apply.
  [[nodiscard]] static LocalTime Now();
  static void SetTime(LocalTime now);

  // Called when a client is created on this loop. The client keeps the result while it exists.
  [[nodiscard]] virtual std::shared_ptr<void> Enter(const Loop& loop) = 0;
  // A BlockingClient has started this loop, which also runs callbacks on a separate thread.
  virtual void EnterBackground(const std::shared_ptr<internal::BackgroundLoop>& loop) = 0;
  // Called when a BootTimer of this context is set. Cancellations are not reported.
  virtual void OnTimerSet(boost::asio::execution_context& context, LocalTime at) = 0;
  // The same for the program's earliest Timer in some context. Asio holds its own mutex meanwhile.
  virtual void CheckTimersAt(LocalTime at) = 0;
  [[nodiscard]] virtual std::unique_ptr<Wire> Dial(const std::string& address, const Strand& loop,
                                                   std::weak_ptr<WireListener> listener) = 0;
  // Called before a thread blocks until another one makes `is_over` true and wakes it. It may return
  // before that.
  virtual void OnWait(const std::function<bool()>& is_over) = 0;
  // Blocks until `is_over` returns true or the time is `end`. Any thread may call `is_over`.
  virtual void Sleep(const std::function<bool()>& is_over, LocalTime end) = 0;
  [[nodiscard]] virtual uint64_t DrawSeed() = 0;

 protected:
  ~Environment() = default;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_ENVIRONMENT_H_
