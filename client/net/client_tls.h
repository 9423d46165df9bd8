// ClientTls is the TLS configuration of a client: its certificate, its CA and its access token.
//
// For a configured endpoint, the node's certificate must match that host. The cluster also reports
// the addresses of other nodes, often as IP addresses. The certificate of such a node must match
// either the host that the cluster reported, or any configured host. Accepting a configured host is
// safe, because the client would trust the same certificate at that host's endpoint.
//
// Threading: any.
#ifndef LOCKD_CLIENT_NET_CLIENT_TLS_H_
#define LOCKD_CLIENT_NET_CLIENT_TLS_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <lockd/options.h>
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "protocol/tls/tls_codec.h"
#include "protocol/tls/tls_context.h"

namespace lockd::client {

class ClientTls {
 public:
  // Returns null if the options name no TLS files; the client then uses plain TCP. Fails if a file
  // cannot be loaded, or if there is an access token without TLS.
  static absl::StatusOr<std::shared_ptr<const ClientTls>> Make(const ClientOptions& options);

  // Returns the codec for a new connection to `host`.
  [[nodiscard]] std::unique_ptr<tls::TlsCodec> Connect(const std::string& host) const;
  // Returns the acceptable names for the node at `host`. Its certificate must match one of them.
  [[nodiscard]] std::vector<std::string> NamesFor(const std::string& host) const;
  // Returns the access token, or an empty string if there is none.
  [[nodiscard]] const std::string& token() const { return token_; }

 private:
  ClientTls(std::shared_ptr<tls::TlsContext> context, std::vector<std::string> typed_hosts,
            std::string token)
      : context_(std::move(context)),
        typed_hosts_(std::move(typed_hosts)),
        token_(std::move(token)) {}

  const std::shared_ptr<tls::TlsContext> context_;
  const std::vector<std::string> typed_hosts_;
  const std::string token_;
};

// Returns the error message for a failed TLS connection.
[[nodiscard]] std::string ExplainTls(const absl::Status& failure);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_CLIENT_TLS_H_
