// Loads and verifies the TLS files of a node, at its start and at every reload.
//
// The files have three parts: the certificate with its key, the CA certificates, and the revocation
// lists. A part that cannot be used keeps its previous content, and does not hold back the others.
//
// Threading: any; ReadNodeFiles blocks on the disk.
#ifndef LOCKD_PROTOCOL_TLS_NODE_FILES_H_
#define LOCKD_PROTOCOL_TLS_NODE_FILES_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "protocol/tls/node_certificate.h"
#include "protocol/tls/revocations.h"
#include "protocol/tls/tls_context.h"

namespace lockd::tls {

// The content of each file, or why it cannot be read.
struct NodeTexts {
  absl::StatusOr<std::string> certificate{};
  absl::StatusOr<std::string> key{};
  absl::StatusOr<std::string> authority{};
  absl::StatusOr<std::string> crl{};

  friend bool operator==(const NodeTexts&, const NodeTexts&) = default;
};
[[nodiscard]] NodeTexts ReadNodeFiles(const TlsFiles& files);

// What a node runs with.
struct NodeFiles {
  std::shared_ptr<TlsContext> context{};
  TlsTexts texts{};
  std::shared_ptr<const Revocations> revocations = std::make_shared<Revocations>();
  Validity certificate{};   // of the node's certificate or intermediate that expires first
  Validity authority{};     // of the trusted CA at the end of the node's chain
  bool is_revoked = false;  // the lists revoke the node's own chain
  std::string rejected{};   // why some of the files on disk are not in use; empty if all are
};

// Returns what the node should run with, given the files that it has `found`. `in_use` is null at
// the start. Only then can this function fail, with an error that names the file and the problem.
// If nothing changes, the result has the same context as `in_use`.
[[nodiscard]] absl::StatusOr<NodeFiles> LoadNodeFiles(const NodeTexts& found, const TlsFiles& files,
                                                      const NodeProfile& node,
                                                      const NodeFiles* in_use);

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_NODE_FILES_H_
