// Sessions: the sessions that the logical clients use, each on its own connection.
//
// After a failed call, a client rests until a shared timer fires, so that it does not spin during
// an outage. If its session was lost, a new one is opened before it continues.
//
// Threading: loop only. Outlives the run of the io_context.
#ifndef LOCKD_TOOLS_LOCKBENCH_LOAD_SESSIONS_H_
#define LOCKD_TOOLS_LOCKBENCH_LOAD_SESSIONS_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include <lockd/session.h>
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace lockd::lockbench {

inline constexpr std::chrono::milliseconds kRestAfterFailure{20};

// Closes the sessions, and then calls `done`. Their handlers must all run on the loop.
void CloseAll(const std::vector<Session>& sessions, absl::AnyInvocable<void()> done);

// Opens many sessions. If the machine is busy, some opens time out behind the others. So an open is
// repeated if any other has succeeded meanwhile.
class Opener {
 public:
  // `client` must outlive this object.
  Opener(Client& client, SessionOptions options) : client_(client), options_(std::move(options)) {}

  void Open(absl::AnyInvocable<void(absl::StatusOr<Session>)> done);
  [[nodiscard]] const SessionOptions& options() const { return options_; }

 private:
  Client& client_;
  const SessionOptions options_;
  uint64_t opened_ = 0;
};

class Sessions {
 public:
  // `rested` is called for a client whose rest is over.
  Sessions(boost::asio::io_context& context, Opener& opener, size_t count,
           absl::AnyInvocable<void(uint32_t client)> rested);

  // Opens all sessions. `done` receives OK or the first error.
  void Open(absl::AnyInvocable<void(absl::Status)> done);
  void Rest(uint32_t client);
  // Closes all sessions, which ends the calls in flight.
  void Close(absl::AnyInvocable<void()> done);

  // Returns how many sessions have ended before Close.
  [[nodiscard]] uint64_t CountLost() const;
  [[nodiscard]] const Session& of(uint32_t client) const {
    return connections_[IndexOf(client)].session;
  }

 private:
  struct Connection {
    Session session;
    bool is_opening = false;
    std::vector<uint32_t> resting;  // clients
  };

  [[nodiscard]] uint32_t IndexOf(uint32_t client) const {
    return client % static_cast<uint32_t>(connections_.size());
  }
  void OpenNext();
  void WakeUpLater();
  void WakeUp(Connection& connection);

  Opener& opener_;
  absl::AnyInvocable<void(uint32_t)> rested_;
  std::vector<Connection> connections_;
  boost::asio::steady_timer rest_timer_;
  bool is_rest_timer_set_ = false;

  absl::AnyInvocable<void(absl::Status)> opened_;
  size_t next_to_open_ = 0;
  size_t open_ = 0;
  uint64_t replaced_ = 0;
  bool is_closed_ = false;
};

}  // namespace lockd::lockbench

#endif  // LOCKD_TOOLS_LOCKBENCH_LOAD_SESSIONS_H_
