// Names: the addresses of hosts, without ever making anybody wait for a name server.
//
// The system's look-up may take half a minute and cannot be ended. So each one has a thread of its
// own, which nobody joins, not even the end of the process:
//
//   Find ──► look-up ──┬── in time ──► the addresses
//                      └── late, or in vain ──► those found last time, or an error
//
// A look-up that was late goes on. Whoever asks for the same host again waits for the same one, so
// that there is one thread a host at most.
//
// Threading: loop only; the look-ups run elsewhere and share nothing but their result.
#ifndef LOCKD_PROTOCOL_NET_NAMES_H_
#define LOCKD_PROTOCOL_NET_NAMES_H_

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/ip/address.hpp>
#include <boost/system/error_code.hpp>
#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace lockd::net {

class Names : public std::enable_shared_from_this<Names> {
 public:
  using Addresses = std::vector<boost::asio::ip::address>;
  // Blocks for as long as it takes, in any thread, perhaps after all else is gone.
  using LookUp = std::function<boost::system::error_code(const std::string& host, Addresses*)>;
  // Without an error there is at least one address. `host_not_found_try_again`: nobody knows yet.
  using OnFound = std::function<void(const boost::system::error_code&, const Addresses&)>;
  class Query;

  // How long a look-up is waited for: a little shorter than a client waits for a node, so that it
  // is told why. With addresses from before, much shorter.
  static constexpr std::chrono::milliseconds kLookupTimeout{1'800};
  static constexpr std::chrono::milliseconds kTimeoutIfCached{100};

  static boost::system::error_code LookUpInSystem(const std::string& host, Addresses* found);

  explicit Names(LookUp look_up = LookUpInSystem,
                 std::chrono::milliseconds timeout = kLookupTimeout)
      : look_up_(std::move(look_up)), timeout_(timeout) {}

  // Calls `on_found` once, on `executor`, unless the query is cancelled before.
  std::shared_ptr<Query> Find(const boost::asio::any_io_executor& executor, const std::string& host,
                              OnFound on_found);

 private:
  struct Job;  // one look-up, shared with its thread
  struct Host {
    std::shared_ptr<Job> running;
    Addresses known;  // found last
  };

  static constexpr size_t kHostsMax = 64;

  [[nodiscard]] std::shared_ptr<Job> Start(const std::string& host) const;
  // Forgets hosts that are not being looked up. False: all are.
  [[nodiscard]] bool MakeRoom();
  // The look-up that is under way, or a new one.
  [[nodiscard]] std::shared_ptr<Job> JobFor(const std::string& host);
  // What is known when a query ends: by this job, or from before.
  boost::system::error_code TakeResult(const std::string& host, const std::shared_ptr<Job>& job,
                                       Addresses* addresses);

  const LookUp look_up_;
  const std::chrono::milliseconds timeout_;
  std::map<std::string, Host> hosts_;
};

// Threading: loop only.
class Names::Query : public std::enable_shared_from_this<Query> {
 public:
  virtual ~Query() = default;
  virtual void Cancel() = 0;
};

}  // namespace lockd::net

#endif  // LOCKD_PROTOCOL_NET_NAMES_H_
