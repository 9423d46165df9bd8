// Names: resolves host names without blocking the event loop.
//
// getaddrinfo can take half a minute and cannot be cancelled. Each lookup therefore runs on a
// detached thread, which the process does not wait for even at exit.
//
//   Find ──► lookup ──┬── succeeds in time ───► the addresses
//                     └── times out or fails ─► the cached addresses, or an error
//
// A lookup continues after its query times out. Later queries for the same host share it, so there
// is at most one thread per host.
//
// Threading: loop only; the lookup threads share only their results.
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
  // May block indefinitely. It runs on another thread, possibly after this object is destroyed.
  using LookUp = std::function<boost::system::error_code(const std::string& host, Addresses*)>;
  // On success there is at least one address. `host_not_found_try_again` means that the lookup has
  // not finished yet or has failed temporarily.
  using OnFound = std::function<void(const boost::system::error_code&, const Addresses&)>;
  class Query;

  // How long a query waits for a lookup. kLookupTimeout is slightly shorter than a client's dial
  // timeout, so that the client can report the cause. If the host has cached addresses, the query
  // uses those once the lookup has run for kTimeoutIfCached.
  static constexpr std::chrono::milliseconds kLookupTimeout{1'800};
  static constexpr std::chrono::milliseconds kTimeoutIfCached{100};

  static boost::system::error_code LookUpInSystem(const std::string& host, Addresses* found);

  explicit Names(LookUp look_up = LookUpInSystem,
                 std::chrono::milliseconds timeout = kLookupTimeout)
      : look_up_(std::move(look_up)), timeout_(timeout) {}

  // Calls `on_found` once, on `executor`, unless the query is cancelled first.
  std::shared_ptr<Query> Find(const boost::asio::any_io_executor& executor, const std::string& host,
                              OnFound on_found);
  // Starts the first lookup of a host name, because the name server may be down when it is needed.
  void Prefetch(const std::string& host);

 private:
  struct Job;  // one lookup, shared with its thread
  struct Host {
    std::shared_ptr<Job> running;
    Addresses known;  // from the last successful lookup
  };

  static constexpr size_t kHostsMax = 64;

  [[nodiscard]] std::shared_ptr<Job> Start(const std::string& host) const;
  // If the table is full, evicts a host that has no running lookup. Returns false if the table is
  // still full.
  [[nodiscard]] bool MakeRoom();
  // Returns the running lookup for `host`, or starts one. If there is no room for another host,
  // returns a job that has already failed.
  [[nodiscard]] std::shared_ptr<Job> JobFor(const std::string& host);
  // Stores the job's addresses in `addresses`, or the cached ones if the job has failed or is still
  // running. Returns an error if there are neither.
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
