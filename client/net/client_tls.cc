#include "client/net/client_tls.h"

#include <algorithm>
#include <utility>

#include "protocol/base/text.h"
#include "protocol/tls/token.h"

namespace lockd::client {

absl::StatusOr<std::shared_ptr<const ClientTls>> ClientTls::Make(const ClientOptions& options) {
  const tls::TlsFiles files{.certificate = options.tls.certificate,
                            .key = options.tls.key,
                            .authority = options.tls.authority};
  const std::string& token_file = options.tls.token_file;
  if (files.is_empty() && token_file.empty()) return nullptr;
  if (files.is_empty()) {
    return absl::InvalidArgumentError(
        "an access token needs TLS: pass the CA certificate with --authority or LOCKD_AUTHORITY");
  }
  absl::StatusOr<std::string> token =
      token_file.empty() ? std::string() : tls::ReadTokenFile(token_file);
  if (!token.ok()) return token.status();
  absl::StatusOr<std::shared_ptr<tls::TlsContext>> context = tls::TlsContext::Load(files);
  if (!context.ok()) return context.status();
  std::vector<std::string> hosts;
  for (const std::string& endpoint : options.endpoints) {
    const absl::StatusOr<HostPort> parsed = ParseHostPort(endpoint);
    if (parsed.ok()) hosts.push_back(parsed->host);
  }
  return std::shared_ptr<const ClientTls>(
      new ClientTls(*std::move(context), std::move(hosts), *std::move(token)));
}

std::vector<std::string> ClientTls::NamesFor(const std::string& host) const {
  std::vector<std::string> names = {host};
  if (std::find(typed_hosts_.begin(), typed_hosts_.end(), host) == typed_hosts_.end()) {
    names.insert(names.end(), typed_hosts_.begin(), typed_hosts_.end());
  }
  return names;
}

std::unique_ptr<tls::TlsCodec> ClientTls::Connect(const std::string& host) const {
  return tls::TlsCodec::Connect(context_, {.hosts = NamesFor(host)});
}

std::string ExplainTls(const absl::Status& failure) {
  if (absl::IsFailedPrecondition(failure)) {
    return "does not use TLS (start that node with --certificate, --key and --authority, or "
           "connect without --authority and LOCKD_AUTHORITY)";
  }
  return std::string(failure.message());
}

}  // namespace lockd::client
