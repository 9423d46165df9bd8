// ClientTls: how a client speaks TLS: with what certificate, and whom it believes.
//
// A node's certificate must be for the host that the user has typed. Other nodes are learned from
// the cluster, often as bare addresses. The word of a node that was checked is good, but the
// certificate must still name somebody: the host as the cluster gave it, or one of those that the
// user has typed. Whoever can show the latter could answer there, too.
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
  // Null: the options name no files, and the client speaks plain TCP.
  static absl::StatusOr<std::shared_ptr<const ClientTls>> Make(const ClientOptions& options);

  // For a connection to this host.
  [[nodiscard]] std::unique_ptr<tls::TlsCodec> Connect(const std::string& host) const;
  // Whom its certificate may be for.
  [[nodiscard]] std::vector<std::string> NamesFor(const std::string& host) const;
  // Empty: it has none.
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

// Why a connection by TLS has failed, with what to do about it.
[[nodiscard]] std::string ExplainTls(const absl::Status& failure);

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_NET_CLIENT_TLS_H_
