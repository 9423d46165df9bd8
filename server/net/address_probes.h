// AddressProbes tests whether the other members' client addresses accept TCP connections.
//
// A probe sends nothing. The member's kernel completes it, so the result does not depend on the
// member's load, its connection limit or its TLS settings.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_ADDRESS_PROBES_H_
#define LOCKD_SERVER_NET_ADDRESS_PROBES_H_

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/net/names.h"
#include "server/node/types.h"

namespace lockd::net {

class AddressProbes {
 public:
  // Receives the result of each dial. `error` is empty if the address works.
  using OnResult = std::function<void(NodeId member, std::string error)>;

  // `own` is where this node listens for clients. `io` must outlive this object.
  AddressProbes(boost::asio::io_context* io, boost::asio::ip::tcp::endpoint own,
                std::chrono::milliseconds timeout, OnResult on_result);
  ~AddressProbes();
  AddressProbes(const AddressProbes&) = delete;
  AddressProbes& operator=(const AddressProbes&) = delete;

  // Probes these members from now on, and no others.
  void SetTargets(const std::vector<node::ProbeTarget>& targets);

 private:
  class Probe;

  boost::asio::io_context* const io_;
  const boost::asio::ip::tcp::endpoint own_;
  const std::chrono::milliseconds timeout_;
  const OnResult on_result_;
  const std::shared_ptr<Names> names_ = std::make_shared<Names>();
  std::map<NodeId, std::shared_ptr<Probe>> probes_;
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_ADDRESS_PROBES_H_
