#include "protocol/tls/tls_context.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/params.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <utility>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/tls/tls_peer.h"

namespace lockd::tls {
namespace {

constexpr size_t kFileBytesMax = 1024 * 1024;
// The lifetime of a TLS session ticket, which is the maximum that TLS allows. TlsCodec also checks
// that the certificate has not expired when the session is resumed.
constexpr long kTicketSeconds = 7 * 24 * 3600;

template <typename T, void (*Free)(T*)>
struct Deleter {
  void operator()(T* object) const { Free(object); }
};
using Certificate = std::unique_ptr<X509, Deleter<X509, X509_free>>;
using Ticket = std::unique_ptr<SSL_SESSION, Deleter<SSL_SESSION, SSL_SESSION_free>>;
using Key = std::unique_ptr<EVP_PKEY, Deleter<EVP_PKEY, EVP_PKEY_free>>;
struct FreeBio {
  void operator()(BIO* bio) const { BIO_free(bio); }
};
using Bio = std::unique_ptr<BIO, FreeBio>;

absl::Status Invalid(absl::string_view what, absl::string_view file, absl::string_view why) {
  return absl::InvalidArgumentError(absl::StrCat(what, " ", file, ": ", why));
}

absl::StatusOr<std::string> ReadFile(absl::string_view what, const std::string& path) {
  if (path.empty()) return std::string();
  std::FILE* const file = std::fopen(path.c_str(), "re");
  if (file == nullptr) return Invalid(what, path, std::strerror(errno));
  std::string text(kFileBytesMax, '\0');
  const size_t count = std::fread(text.data(), 1, text.size(), file);
  const int error = std::ferror(file) != 0 ? errno : 0;
  std::fclose(file);
  if (error != 0) return Invalid(what, path, std::strerror(error));
  if (count == kFileBytesMax) return Invalid(what, path, "too large for a PEM file");
  text.resize(count);
  return text;
}

Bio Over(const std::string& text) {
  return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

std::vector<Certificate> ReadCertificates(const std::string& text) {
  const Bio bio = Over(text);
  std::vector<Certificate> certificates;
  while (X509* const next = PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr)) {
    certificates.emplace_back(next);
  }
  ERR_clear_error();  // reaching the end of the text counts as an error
  return certificates;
}

// Keeps OpenSSL from prompting for a passphrase on the terminal.
int NoPassphrase(char* /*buffer*/, int /*size*/, int /*writing*/, void* asked) {
  *static_cast<bool*>(asked) = true;
  return 0;
}

absl::StatusOr<Key> ReadKey(const std::string& text, const std::string& file) {
  bool is_encrypted = false;
  Key key(PEM_read_bio_PrivateKey(Over(text).get(), nullptr, NoPassphrase, &is_encrypted));
  ERR_clear_error();
  if (key != nullptr) return key;
  return Invalid("key", file,
                 is_encrypted
                     ? "needs a passphrase; lockd reads only keys without one"
                     : "contains no private key (expected PEM, which starts with -----BEGIN)");
}

absl::Status UseCertificate(SSL_CTX* context, const TlsTexts& texts, const TlsFiles& files) {
  const std::vector<Certificate> chain = ReadCertificates(texts.certificate);
  if (chain.empty()) {
    return Invalid("certificate", files.certificate,
                   "contains no certificate (expected PEM, which starts with -----BEGIN)");
  }
  X509* const own = chain.front().get();
  if (X509_cmp_current_time(X509_get0_notAfter(own)) < 0) {
    return Invalid("certificate", files.certificate, "has expired; replace it");
  }
  if (SSL_CTX_use_certificate(context, own) != 1) {
    return Invalid("certificate", files.certificate, "OpenSSL refuses it: its key is too weak");
  }
  for (size_t i = 1; i < chain.size(); ++i) SSL_CTX_add1_chain_cert(context, chain[i].get());
  const absl::StatusOr<Key> key = ReadKey(texts.key, files.key);
  if (!key.ok()) return key.status();
  if (X509_check_private_key(own, key->get()) != 1 ||
      SSL_CTX_use_PrivateKey(context, key->get()) != 1) {
    ERR_clear_error();
    return Invalid("key", files.key, absl::StrCat("does not belong to ", files.certificate));
  }
  return absl::OkStatus();
}

absl::Status UseAuthority(SSL_CTX* context, const TlsTexts& texts, const TlsFiles& files) {
  const std::vector<Certificate> authorities = ReadCertificates(texts.authority);
  if (authorities.empty()) {
    return Invalid("authority", files.authority,
                   "contains no certificate (expected PEM, which starts with -----BEGIN)");
  }
  X509_STORE* const store = SSL_CTX_get_cert_store(context);
  for (const Certificate& authority : authorities) X509_STORE_add_cert(store, authority.get());
  ERR_clear_error();  // a duplicate certificate is harmless
  return absl::OkStatus();
}

// Derives the keys that encrypt TLS session tickets from the node's private key. That is safe,
// because anyone who has the private key can impersonate the node anyway. The CA certificates are
// the salt, so that changing the trusted CAs invalidates all TLS session tickets.
void DeriveTicketKeys(SSL_CTX* context, const TlsTexts& texts) {
  std::array<unsigned char, 80> keys{};  // name, HMAC key, AES key
  std::string label = "lockd session tickets";
  EVP_KDF* const kdf = EVP_KDF_fetch(nullptr, "HKDF", nullptr);
  EVP_KDF_CTX* const derivation = EVP_KDF_CTX_new(kdf);
  std::string hash = "SHA256";
  std::string secret = texts.key;
  std::string salt = texts.authority;
  const std::array<OSSL_PARAM, 5> parameters = {
      OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, hash.data(), 0),
      OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, secret.data(), secret.size()),
      OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SALT, salt.data(), salt.size()),
      OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, label.data(), label.size()),
      OSSL_PARAM_construct_end()};
  const bool is_derived =
      EVP_KDF_derive(derivation, keys.data(), keys.size(), parameters.data()) == 1;
  EVP_KDF_CTX_free(derivation);
  EVP_KDF_free(kdf);
  OPENSSL_cleanse(secret.data(), secret.size());
  // If derivation fails, OpenSSL keeps its random keys, and other nodes do a full handshake.
  if (is_derived) SSL_CTX_set_tlsext_ticket_keys(context, keys.data(), keys.size());
  OPENSSL_cleanse(keys.data(), keys.size());
  ERR_clear_error();
}

// Issuing a ticket costs as much as the rest of a resumed handshake, so a ticket that is less than
// a day old is not renewed.
SSL_TICKET_RETURN OnTicketShown(SSL* /*connection*/, SSL_SESSION* ticket,
                                const unsigned char* /*key_name*/, size_t /*key_name_bytes*/,
                                SSL_TICKET_STATUS status, void* /*argument*/) {
  if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW)
    return SSL_TICKET_RETURN_IGNORE_RENEW;
  const bool is_young = std::time(nullptr) - SSL_SESSION_get_time(ticket) < kTicketSeconds / 7;
  return is_young ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

}  // namespace

absl::StatusOr<TlsTexts> ReadTlsFiles(const TlsFiles& files) {
  if (files.certificate.empty() != files.key.empty()) {
    return absl::InvalidArgumentError(
        files.key.empty() ? "a certificate was given without its key: set both or neither"
                          : "a key was given without its certificate: set both or neither");
  }
  if (files.authority.empty()) {
    return absl::InvalidArgumentError(
        "a certificate was given without a CA certificate: set the authority too, so that the peer "
        "can be verified");
  }
  absl::StatusOr<std::string> certificate = ReadFile("certificate", files.certificate);
  if (!certificate.ok()) return certificate.status();
  absl::StatusOr<std::string> key = ReadFile("key", files.key);
  if (!key.ok()) return key.status();
  absl::StatusOr<std::string> authority = ReadFile("authority", files.authority);
  if (!authority.ok()) return authority.status();
  return TlsTexts{*std::move(certificate), *std::move(key), *std::move(authority)};
}

bool IsCertificateFor(const std::string& certificate, const std::string& host) {
  const std::vector<Certificate> chain = ReadCertificates(certificate);
  return !chain.empty() && HasAnyName(chain.front().get(), {host});
}

absl::StatusOr<std::shared_ptr<TlsContext>> TlsContext::Load(const TlsFiles& files) {
  const absl::StatusOr<TlsTexts> texts = ReadTlsFiles(files);
  if (!texts.ok()) return texts.status();
  return Make(*texts, files);
}

absl::StatusOr<std::shared_ptr<TlsContext>> TlsContext::Make(const TlsTexts& texts,
                                                             const TlsFiles& files) {
  std::shared_ptr<TlsContext> made(new TlsContext());
  SSL_CTX* const context = made->context_;
  absl::Status status = UseAuthority(context, texts, files);
  if (status.ok() && !files.certificate.empty()) {
    status = UseCertificate(context, texts, files);
    if (status.ok()) DeriveTicketKeys(context, texts);
  }
  if (!status.ok()) return status;
  return made;
}

TlsContext::TlsContext() : context_(SSL_CTX_new(TLS_method())) {
  LOCKD_CHECK(context_ != nullptr, "OpenSSL makes no context");
  SSL_CTX_set_min_proto_version(context_, TLS1_3_VERSION);
  SSL_CTX_set_max_proto_version(context_, TLS1_3_VERSION);
  // Idle connections release their buffers. A read returns after each record without application
  // data, so that the codec can count those records.
  SSL_CTX_set_mode(context_, SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_clear_mode(context_, SSL_MODE_AUTO_RETRY);
  SSL_CTX_set_timeout(context_, kTicketSeconds);
  SSL_CTX_set_session_cache_mode(context_, SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
  SSL_CTX_set_app_data(context_, this);
  SSL_CTX_sess_set_new_cb(context_, OnTicket);
  SSL_CTX_set_session_ticket_cb(context_, nullptr, OnTicketShown, nullptr);
}

TlsContext::~TlsContext() {
  SSL_SESSION_free(ticket_);
  SSL_CTX_free(context_);
}

// Connections only get copies of the stored ticket. OpenSSL invalidates a connection's ticket when
// it is used or abandoned, which would force a full handshake on all other connections.
int TlsContext::OnTicket(SSL* connection, SSL_SESSION* ticket) {
  auto* const self = static_cast<TlsContext*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(connection)));
  const MutexLock lock(&self->mutex_);
  SSL_SESSION_free(std::exchange(self->ticket_, SSL_SESSION_dup(ticket)));
  return 0;
}

void TlsContext::OfferTicket(SSL* connection, const std::vector<std::string>& names) {
  const MutexLock lock(&mutex_);
  if (ticket_ == nullptr || SSL_SESSION_is_resumable(ticket_) != 1) return;
  // A resumed handshake carries no certificate. If the ticket's certificate has expired, only a
  // full handshake can fetch the node's new one.
  X509* const node = SSL_SESSION_get0_peer(ticket_);
  if (node == nullptr || X509_cmp_current_time(X509_get0_notAfter(node)) < 0) return;
  if (!HasAnyName(node, names)) return;
  const Ticket copy(SSL_SESSION_dup(ticket_));
  SSL_set_session(connection, copy.get());
}

}  // namespace lockd::tls
