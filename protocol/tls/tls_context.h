// TlsContext: a program's certificate, private key and trusted CAs, read once from PEM files. All
// connections of the program share one context. Only TLS 1.3 is supported.
//
// TLS session tickets make later handshakes cheap. A client or relay stores the newest one here. A node
// encrypts its tickets with a key derived from its private key, so all nodes with the same key file
// and CA file accept them. Any other node falls back to a full handshake.
//
// Threading: any (locked).
#ifndef LOCKD_PROTOCOL_TLS_TLS_CONTEXT_H_
#define LOCKD_PROTOCOL_TLS_TLS_CONTEXT_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "protocol/base/mutex.h"
#include "protocol/tls/revocations.h"
#include "protocol/tls/validity.h"

extern "C" {
struct ssl_ctx_st;
struct ssl_session_st;
struct ssl_st;
struct stack_st_X509;
struct x509_st;
}

namespace lockd::tls {

// Paths of PEM files. A node needs the first three. A client may omit the certificate and the key.
struct TlsFiles {
  std::string certificate{};  // followed by any intermediate certificates
  std::string key{};
  std::string authority{};  // one or more trusted CA certificates, roots or intermediates
  std::string crl{};        // revocation lists; only nodes read them (node_files.h)

  [[nodiscard]] bool is_empty() const {
    return certificate.empty() && key.empty() && authority.empty();
  }
};

// The contents of those files.
struct TlsTexts {
  std::string certificate{};
  std::string key{};
  std::string authority{};

  friend bool operator==(const TlsTexts&, const TlsTexts&) = default;
};
// An error names the file and the problem.
[[nodiscard]] absl::StatusOr<TlsTexts> ReadTlsFiles(const TlsFiles& files);
// Like ReadTlsFile, but the error for a missing file omits the path.
[[nodiscard]] absl::StatusOr<std::string> ReadKeyFile(const std::string& path);
// Returns "" if `path` is empty. `what` names the file in an error.
[[nodiscard]] absl::StatusOr<std::string> ReadTlsFile(absl::string_view what,
                                                      const std::string& path,
                                                      size_t bytes_max = size_t{1024} * 1024);

// Receives the name and validity of a client's certificate after each handshake, on any thread.
using OnClient = std::function<void(const std::string&, const Validity&)>;

// What only nodes add to a context.
struct NodeTrust {
  std::shared_ptr<const Revocations> revocations{};  // may be null
  // Common names, URIs and DNS names that make a certificate a node's, like the URI lockd:node.
  std::vector<std::string> node_identities{};
  // Set for a certificate that is already in use, because there is no better one.
  bool accepts_own_expiry = false;
  OnClient on_client{};  // may be empty
};

// Returns true if the first certificate in the PEM text is valid for `host`.
[[nodiscard]] bool IsCertificateFor(const std::string& certificate, const std::string& host);

class TlsContext {
 public:
  // An error names the file and the problem.
  static absl::StatusOr<std::shared_ptr<TlsContext>> Load(const TlsFiles& files);
  // `files` is used only for error messages.
  static absl::StatusOr<std::shared_ptr<TlsContext>> Make(const TlsTexts& texts,
                                                          const TlsFiles& files,
                                                          NodeTrust trust = {});
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  // -- for TlsCodec --
  [[nodiscard]] ssl_ctx_st* get() const { return context_; }
  [[nodiscard]] const std::vector<std::string>& node_identities() const {
    return trust_.node_identities;
  }
  [[nodiscard]] const OnClient& on_client() const { return trust_.on_client; }
  // Returns true if the certificate is revoked, or is a trusted CA below a revoked one.
  [[nodiscard]] bool IsRevoked(x509_st* certificate) const;
  // Makes a client connection offer the newest TLS session ticket, provided that the chain of the
  // node that issued it is still valid, and matches one of `names` if there are any.
  void OfferTicket(ssl_st* connection, const std::vector<std::string>& names)
      ABSL_LOCKS_EXCLUDED(mutex_);

 private:
  TlsContext(ssl_ctx_st* context, NodeTrust trust);
  static int OnTicket(ssl_st* connection, ssl_session_st* ticket);

  ssl_ctx_st* const context_;
  const NodeTrust trust_;
  std::vector<x509_st*> revoked_authorities_;  // owned by `context_`; constant after Make
  Mutex mutex_;
  ssl_session_st* ticket_ ABSL_GUARDED_BY(mutex_) = nullptr;
  stack_st_X509* ticket_chain_ ABSL_GUARDED_BY(mutex_) = nullptr;  // as it was verified
};

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_TLS_CONTEXT_H_
