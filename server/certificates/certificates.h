// Implements `lockd certificates DIR`, which writes a CA and the certificates for the nodes and
// clients of one cluster. All nodes share one certificate, so that each node accepts the TLS
// session tickets of the others.
//
//   authority.crt       the CA certificate, for all nodes and clients
//   authority.key       the CA key; keep it off the cluster's machines
//   node.crt, node.key  for every node
//   NAME.crt, NAME.key  for the client NAME
//
// Threading: any; blocks on the disk.
#ifndef LOCKD_SERVER_CERTIFICATES_CERTIFICATES_H_
#define LOCKD_SERVER_CERTIFICATES_CERTIFICATES_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace lockd {

struct CertificatesOptions {
  std::string directory{};
  std::vector<std::string> hosts{};    // names and addresses of the nodes
  std::vector<std::string> clients{};  // names of clients
};

// Creates the files that are missing, and never changes an existing file. Returns a human-readable
// report of what was created and where to install it. Returns InvalidArgument if an option is
// invalid or the CA's certificate and key do not match, and FailedPrecondition for other problems
// with the files.
[[nodiscard]] absl::StatusOr<std::string> WriteCertificates(const CertificatesOptions& options);

}  // namespace lockd

#endif  // LOCKD_SERVER_CERTIFICATES_CERTIFICATES_H_
