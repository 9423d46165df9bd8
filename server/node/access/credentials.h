// Credentials: what is known of the other end of a client connection.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_ACCESS_CREDENTIALS_H_
#define LOCKD_SERVER_NODE_ACCESS_CREDENTIALS_H_

#include <string>

#include "protocol/base/ids.h"

namespace lockd::node {

struct Credentials {
  std::string address{};  // for people
  bool is_encrypted = false;
  std::string certificate_name{};  // the common name of a certificate that was verified
  std::string token_sha256{};      // of the token that it has shown; counts before the certificate
  // Its certificate is that of a node of this cluster: of this one, or if that is zero, of any.
  bool is_node = false;
  NodeId node_id{};
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_ACCESS_CREDENTIALS_H_
