// Owning pointers and helpers for OpenSSL's certificate objects. Only source files that call
// OpenSSL themselves include this header.
//
// Threading: any.
#ifndef LOCKD_PROTOCOL_TLS_X509_H_
#define LOCKD_PROTOCOL_TLS_X509_H_

#include <openssl/bio.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "protocol/tls/validity.h"

namespace lockd::tls {

template <auto Free>
struct FreeWith {
  template <typename T>
  void operator()(T* object) const {
    Free(object);
  }
};
using Bio = std::unique_ptr<BIO, FreeWith<BIO_free_all>>;
using Key = std::unique_ptr<EVP_PKEY, FreeWith<EVP_PKEY_free>>;
using Certificate = std::unique_ptr<X509, FreeWith<X509_free>>;
using Crl = std::unique_ptr<X509_CRL, FreeWith<X509_CRL_free>>;
using Certificates = std::vector<Certificate>;

// Returns a BIO that reads `text`, which must outlive it.
[[nodiscard]] Bio Over(const std::string& text);
// Returns what has been written to a memory BIO.
[[nodiscard]] std::string TextOf(const Bio& bio);
// Returns the raw bytes of `string`, or "" if it is null.
[[nodiscard]] std::string TextOf(const ASN1_STRING* string);
// Returns seconds since the epoch.
[[nodiscard]] int64_t SecondsOf(const ASN1_TIME* time);
[[nodiscard]] Validity ValidityOf(const X509* certificate);
[[nodiscard]] bool HasExpired(const X509* certificate);

// Returns new references to the same certificates. `stack` may be null.
[[nodiscard]] Certificate Share(X509* certificate);
[[nodiscard]] Certificates Share(const STACK_OF(X509) * stack);

// The errors of these two are phrases whose subject is the file. A file without any entry is an
// error, and so is a damaged entry, because the file may be only partly written.
[[nodiscard]] absl::StatusOr<Certificates> ReadCertificates(const std::string& pem);
[[nodiscard]] absl::StatusOr<std::vector<Crl>> ReadCrls(const std::string& pem_or_der);

// Returns the CA of `context` that names itself as the issuer of `certificate`, or null. Of several,
// it returns the one that stays valid longest. It checks no signature.
[[nodiscard]] Certificate TrustedIssuerOf(SSL_CTX* context, X509* certificate);

struct Verification {
  int error = X509_V_OK;
  Certificates chain{};  // from the certificate itself to the trusted CA; empty after an error
};
struct VerifyOptions {
  bool is_server = false;  // the role of the certificate's owner in the handshake
  bool ignores_time = false;
};
// Verifies `certificate` against the CAs of `context`, as a handshake does, but without the
// revocation lists.
[[nodiscard]] Verification Verify(SSL_CTX* context, X509* certificate,
                                  const Certificates& intermediates, VerifyOptions options);

}  // namespace lockd::tls

#endif  // LOCKD_PROTOCOL_TLS_X509_H_
