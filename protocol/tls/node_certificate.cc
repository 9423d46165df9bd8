#include "protocol/tls/node_certificate.h"

#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>

#include "absl/strings/str_cat.h"
#include "protocol/base/text.h"
#include "protocol/tls/tls_codec.h"
#include "protocol/tls/tls_failure.h"
#include "protocol/tls/tls_peer.h"
#include "protocol/tls/x509.h"

namespace lockd::tls {
namespace {

std::string Explain(int error, const TlsFiles& files) {
  if (IsOfAnotherAuthority(error)) {
    return absl::StrCat("is not signed by a CA in ", files.authority,
                        " (if an intermediate CA signed it, append that CA's certificate to it)");
  }
  if (error == X509_V_ERR_INVALID_PURPOSE) {
    return "is not for a node: it needs the extended key usages serverAuth and clientAuth";
  }
  if (error == X509_V_ERR_CERT_REVOKED) return absl::StrCat("is revoked by ", files.crl);
  return absl::StrCat("would be rejected by clients and other nodes: ",
                      X509_verify_cert_error_string(error));
}

std::string FindWrongName(const TlsPeer& own, const NodeProfile& node) {
  if (!own.has_certificate) return "is missing";
  if (!own.is_node()) {
    return absl::StrCat("is a client certificate (", EscapeName(own.name), "): ", kNodeNeeds);
  }
  if (!own.cluster_name().empty() && own.cluster_name() != node.cluster_name) {
    return absl::StrCat("is for nodes of cluster ", EscapeName(own.cluster_name()),
                        ", but this cluster is ", node.cluster_name);
  }
  if (own.node_id() != 0 && node.node_id != 0 && own.node_id() != node.node_id) {
    return absl::StrCat("is for node ", own.node_id(), ", but this is node ", node.node_id);
  }
  return "";
}

// Finds what verification does not, such as a type of key that TLS 1.3 cannot use.
bool CanConnectToItself(const std::shared_ptr<TlsContext>& context, const NodeProfile& node) {
  const TlsRules rules{
      .wants_node = true, .uses_tickets = false, .cluster_name = node.cluster_name};
  const std::unique_ptr<TlsCodec> client = TlsCodec::Connect(context, rules);
  const std::unique_ptr<TlsCodec> server = TlsCodec::Accept(context, rules);
  constexpr int kRoundTripsMax = 3;  // including a HelloRetryRequest
  std::string ignored;
  for (int i = 0; i < kRoundTripsMax; ++i) {
    if (!server->Feed(client->TakeOutput(), &ignored).ok()) return false;
    if (!client->Feed(server->TakeOutput(), &ignored).ok()) return false;
  }
  return server->is_established();
}

std::string FindFault(const std::shared_ptr<TlsContext>& context, const TlsFiles& files,
                      const NodeProfile& node) {
  X509* const own = SSL_CTX_get0_certificate(context->get());
  std::string wrong_name = FindWrongName(ReadPeer(own, node.identities), node);
  if (!wrong_name.empty()) return wrong_name;
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context->get(), &intermediates);
  for (const bool is_server : {true, false}) {
    const Verification verified =
        Verify(context->get(), own, Share(intermediates), {.is_server = is_server});
    if (verified.error != X509_V_OK) return Explain(verified.error, files);
    for (const Certificate& link : verified.chain) {
      if (context->IsRevoked(link.get())) return Explain(X509_V_ERR_CERT_REVOKED, files);
    }
  }
  if (CanConnectToItself(context, node)) return "";
  return "fails in a TLS 1.3 handshake; use an RSA, P-256, P-384 or Ed25519 key that may sign";
}

absl::Status Faulty(const TlsFiles& files, const std::string& fault) {
  return absl::InvalidArgumentError(absl::StrCat("certificate ", files.certificate, ": ", fault));
}

}  // namespace

absl::Status CheckNodeCertificate(const std::shared_ptr<TlsContext>& context, const TlsFiles& files,
                                  const NodeProfile& node) {
  const std::string fault = FindFault(context, files, node);
  return fault.empty() ? absl::OkStatus() : Faulty(files, fault);
}

absl::Status UnverifiedNodeError(int error, const TlsFiles& files) {
  return Faulty(files, Explain(error, files));
}

bool IsNodeCertificateFile(const std::string& path, const std::vector<std::string>& identities) {
  const absl::StatusOr<Certificates> chain =
      ReadCertificates(ReadTlsFile("certificate", path).value_or(""));
  return chain.ok() && ReadPeer(chain->front().get(), identities).is_node();
}

bool IsValidForHost(const TlsContext& context, const std::string& host) {
  X509* const own = SSL_CTX_get0_certificate(context.get());
  return own != nullptr && HasAnyName(own, {host});
}

}  // namespace lockd::tls
