// Dialer: one TCP connection to a host and port, over whichever of the host's addresses answers
// first. Clients and nodes dial with it.
//
// A name may stand for several addresses, of which some are silent or refuse. They are tried side
// by side: the next one when the one before has failed or has had a head start (as in RFC 8305).
// The first to connect wins, and the others are closed.
//
// A process may also accept and never say a word. Who greets finds out: then the greeting goes to
// each address, and the first from which a byte comes wins:
//
//   address 1   connect ── greeting ── ...nothing...                 closed
//   address 2               connect ── greeting ── first byte ────── this one
//
// Knows nothing of what the connection is for. One object dials once. Lifetime: shared, because
// Asio's handlers need it; the owner may drop its pointer at any time after Cancel.
//
// Threading: loop only.
#ifndef LOCKD_PROTOCOL_NET_DIALER_H_
#define LOCKD_PROTOCOL_NET_DIALER_H_

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/system/error_code.hpp>
#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "protocol/base/text.h"
#include "protocol/net/names.h"

namespace lockd::net {

struct DialOptions {
  // Before the next address is tried beside the newest one.
  std::chrono::milliseconds head_start{100};
  // For an address to answer, once all are tried.
  std::chrono::milliseconds timeout{600};
  // Called for each address that has connected: what to say there, at most a few kilobytes. Without
  // it, connecting is answer enough.
  std::function<std::string()> greet{};
  // Opens the socket for an address. Without it, programs that this one starts do not get the
  // socket, and forked children do.
  std::function<boost::system::error_code(const boost::asio::ip::tcp&,
                                          boost::asio::ip::tcp::socket&)>
      open{};
  // The dial lasts this many timeouts. After each, the addresses are tried again while the first
  // attempts stay open, so a lost packet costs one timeout, and a longer round trip still succeeds.
  int rounds = 1;
  // How many addresses move to the end of the list, so that a retry reaches another host.
  size_t rotation = 0;
};

class Dialer : public std::enable_shared_from_this<Dialer> {
 public:
  using Endpoint = boost::asio::ip::tcp::endpoint;
  // The socket is open when there is no error. `connection_refused`: every address refused.
  using OnDone = std::function<void(boost::system::error_code, boost::asio::ip::tcp::socket)>;

  Dialer(boost::asio::any_io_executor executor, std::shared_ptr<Names> names, DialOptions options);
  ~Dialer();
  Dialer(const Dialer&) = delete;
  Dialer& operator=(const Dialer&) = delete;

  // Calls `on_done` once, from the loop, unless cancelled before. Begins with the address that
  // follows `after` in the host's list, if `after` is in it: for callers to whom that one was of no
  // use.
  void Start(const HostPort& address, const Endpoint& after, OnDone on_done);
  // The same with addresses that are known; at least one.
  void Start(std::vector<Endpoint> endpoints, const Endpoint& after, OnDone on_done);
  void Cancel();

 private:
  void TryNext();
  void ArmTimer();
  void OnTimeout();
  void OnConnected(size_t place);
  void OnFailed(size_t place, boost::system::error_code error);
  void Finish(boost::system::error_code error, boost::asio::ip::tcp::socket socket);

  static constexpr size_t kTriesMax = 8;  // each is a file descriptor

  const boost::asio::any_io_executor executor_;
  const std::shared_ptr<Names> names_;
  DialOptions options_;
  std::shared_ptr<Names::Query> query_;
  boost::asio::steady_timer timer_;  // head start of the newest try; after the last one, the end
  OnDone on_done_;                   // empty: done, or cancelled
  std::vector<Endpoint> endpoints_;  // in the order of their tries
  std::deque<boost::asio::ip::tcp::socket> tries_;
  size_t address_count_ = 0;  // `endpoints_` repeats them for each round
  size_t failed_ = 0;
  boost::system::error_code error_;  // of the tries so far; a refusal only when there was no other
};

}  // namespace lockd::net

#endif  // LOCKD_PROTOCOL_NET_DIALER_H_
