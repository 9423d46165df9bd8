// SecuredSocket is a connected socket together with its TLS state, if it has any.
//
// Threading: loop only.
#ifndef LOCKD_SERVER_NET_SECURED_SOCKET_H_
#define LOCKD_SERVER_NET_SECURED_SOCKET_H_

#include <boost/asio/ip/tcp.hpp>
#include <memory>
#include <string>

#include "protocol/tls/tls_codec.h"

namespace lockd::net {

struct SecuredSocket {
  boost::asio::ip::tcp::socket socket;
  std::unique_ptr<tls::TlsCodec> codec{};  // past the handshake; null for plain TCP
  std::string early{};                     // plaintext that has already been received
};

}  // namespace lockd::net

#endif  // LOCKD_SERVER_NET_SECURED_SOCKET_H_
