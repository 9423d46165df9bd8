// Checks that clients and other nodes will accept this node's certificate. A local check can name
// the exact problem. Without it, the only symptom would be an unreachable node.
//
// Threading: any.
#ifndef LOCKD_PROTOCOL_TLS_NODE_CERTIFICATE_H_
#define LOCKD_PROTOCOL_TLS_NODE_CERTIFICATE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "protocol/tls/tls_context.h"

namespace lockd::tls {

// What clients and other nodes expect of this node.
struct NodeProfile {
  std::string cluster_name{};
  uint64_t node_id = 0;                   // 0 matches any node
  std::string client_host{};              // the host that the node advertises to clients
  std::vector<std::string> identities{};  // see NodeTrust::node_identities
  OnClient on_client{};
};

// Verifies the certificate of `context` against the context's own CAs and revocation lists, which
// the other nodes also use, and then runs a handshake in memory. An error names the file and the
// problem. `files` is used only for that message.
[[nodiscard]] absl::Status CheckNodeCertificate(const std::shared_ptr<TlsContext>& context,
                                                const TlsFiles& files, const NodeProfile& node);

// Returns the error for a node certificate that failed verification with OpenSSL's `error`.
[[nodiscard]] absl::Status UnverifiedNodeError(int error, const TlsFiles& files);

// Returns true if the file is readable, and its certificate is marked as a node's.
[[nodiscard]] bool IsNodeCertificateFile(const std::string& path,
                                         const std::vector<std::string>& identities);

// Returns true if the certificate of `context` is valid for the DNS name or IP address `host`.
[[nodiscard]] bool IsValidForHost(const TlsContext& context, const std::string& host);

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_NODE_CERTIFICATE_H_
