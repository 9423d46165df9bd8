// TlsContext: a program's certificate, private key and trusted CAs, read once from PEM files. All
// connections of the program share one context. Only TLS 1.3 is supported.
//
// TLS session tickets make later handshakes cheap. A client stores the newest one here. A node
// encrypts its tickets with a key derived from its private key, so all nodes with the same key file
// and CA file accept them. Any other node falls back to a full handshake.
//
// Threading: any (locked).
#ifndef LOCKD_PROTOCOL_TLS_TLS_CONTEXT_H_
#define LOCKD_PROTOCOL_TLS_TLS_CONTEXT_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "protocol/base/mutex.h"

extern "C" {
struct ssl_ctx_st;
struct ssl_session_st;
struct ssl_st;
}

namespace lockd::tls {

// Paths of PEM files. A node needs all three. A client may omit the certificate and the key.
struct TlsFiles {
  std::string certificate{};  // followed by any intermediate certificates
  std::string key{};
  std::string authority{};  // one or more trusted CA certificates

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

// Returns true if the first certificate in the PEM text is valid for `host`.
[[nodiscard]] bool IsCertificateFor(const std::string& certificate, const std::string& host);

class TlsContext {
 public:
  // An error names the file and the problem.
  static absl::StatusOr<std::shared_ptr<TlsContext>> Load(const TlsFiles& files);
  // `files` is used only for error messages.
  static absl::StatusOr<std::shared_ptr<TlsContext>> Make(const TlsTexts& texts,
                                                          const TlsFiles& files);
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  // -- for TlsCodec --
  [[nodiscard]] ssl_ctx_st* get() const { return context_; }
  // Makes a client connection offer the newest TLS session ticket, provided that the certificate of
  // the node that issued it is still valid and matches one of `names`.
  void OfferTicket(ssl_st* connection, const std::vector<std::string>& names)
      ABSL_LOCKS_EXCLUDED(mutex_);

 private:
  TlsContext();
  static int OnTicket(ssl_st* connection, ssl_session_st* ticket);

  ssl_ctx_st* const context_;
  Mutex mutex_;
  ssl_session_st* ticket_ ABSL_GUARDED_BY(mutex_) = nullptr;
};

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_TLS_CONTEXT_H_
