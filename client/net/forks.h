// Support for fork(). A child inherits the memory and the sockets of a client, but not its threads.
// Using those sockets would corrupt the parent's connections. Even keeping them open would hide the
// parent's death from the server.
//
// Every session therefore has a ProcessMark, and counts as lost in a child. The child's copies of
// the sockets from OpenSocket are replaced with unconnected ones.
//
// Threading: any.
#ifndef LOCKD_CLIENT_NET_FORKS_H_
#define LOCKD_CLIENT_NET_FORKS_H_

#include <boost/asio/ip/tcp.hpp>
#include <cstdint>
#include <memory>

namespace lockd::client {

// Identifies the process in which it was constructed.
class ProcessMark {
 public:
  ProcessMark();

  // Returns true if the calling process is a fork of that process.
  [[nodiscard]] bool IsInherited() const;

 private:
  const uint32_t forks_;
};

// Opens a socket that neither executed programs nor forked children keep open. On failure, `socket`
// stays closed, and the attempt to connect reports the error.
void OpenSocket(const boost::asio::ip::tcp& protocol, boost::asio::ip::tcp::socket* socket);

// Deliberately leaks an object in a forked child, where its destructor would need the parent's
// threads.
void NeverDestroy(std::shared_ptr<void> object);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_FORKS_H_
