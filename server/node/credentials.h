// Credentials: what the node knows about the identity of a client connection.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CREDENTIALS_H_
#define LOCKD_SERVER_NODE_CREDENTIALS_H_

#include <string>

#include "protocol/base/ids.h"
#include "protocol/base/policy.h"

namespace lockd::node {

struct Credentials {
  std::string address{};  // for logs and messages
  bool is_encrypted = false;
  std::string certificate_name{};  // the common name of the verified certificate
  std::string modern_name{};       // replaces it under `modern_principals`, unless it is empty
  std::string token_sha256{};      // of the access token; takes precedence over the certificate
  // True if the certificate belongs to a node of this cluster: to `node_id`, or to any node if
  // `node_id` is zero.
  bool is_node = false;
  NodeId node_id{};
  bool is_channel = false;     // of a trunk, whose node reports the client's address
  bool is_in_process = false;  // a request from the HTTP port, which uses no client connection

  // Takes the two names of a certificate (tls::TlsPeer). Either may be empty.
  void SetNames(const std::string& common_name, const std::string& name) {
    certificate_name = common_name;
    if (name != common_name) modern_name = name.empty() ? std::string(kAnonymous) : name;
  }
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CREDENTIALS_H_
