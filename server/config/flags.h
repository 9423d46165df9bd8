// The flags and subcommands of lockd, with their ranges and help texts. config.cc checks their
// values and builds a Config from them.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_CONFIG_FLAGS_H_
#define LOCKD_SERVER_CONFIG_FLAGS_H_

#include <cstdint>
#include <string>

#include "protocol/base/text.h"
#include "server/certificates/certificates.h"
#include "server/config/config.h"
#include "server/config/knobs.h"

namespace lockd {

// Values as the user typed them, which are not yet in the form that Config has.
struct Typed {
  uint64_t node_id = 1;
  std::string peers{};     // empty: not given
  HostPort join{};         // no host: not given
  HostPort http_listen{};  // likewise
  HostPort api_listen{};   // likewise
  std::string http_hosts{};
  std::string metric_prefixes{};
  std::string metric_jobs{};
  bool rejoin = false;
  std::string log_format = "text";
  bool accepts_lost_grants = false;
  bool is_check = false;
  CertificatesOptions certificates{};
  std::string node_identities{};
  std::string policy_override{};
};

// Declares all flags and subcommands. Parsing stores their values in `parsed` and `typed`.
void DeclareAll(CLI::App& app, Knobs& knobs, ParsedCommandLine& parsed, Typed& typed);

}  // namespace lockd

#endif  // LOCKD_SERVER_CONFIG_FLAGS_H_
