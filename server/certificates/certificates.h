// `lockd certificates DIR`: a small authority, and certificates for the nodes and clients of one
// cluster, as files. The nodes share one certificate, so that each accepts the session tickets of
// the others.
//
//   authority.crt   for all: whom to believe        authority.key   for no machine: keep it safe
//   node.crt  .key  for every node                  NAME.crt  .key  for the client NAME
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

// Adds what is missing, and changes no file that is there. The report for people: what was made,
// and what to do with it. InvalidArgument: what was asked for; else the disk.
[[nodiscard]] absl::StatusOr<std::string> WriteCertificates(const CertificatesOptions& options);

}  // namespace lockd

#endif  // LOCKD_SERVER_CERTIFICATES_CERTIFICATES_H_
