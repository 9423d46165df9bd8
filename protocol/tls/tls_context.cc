#include "protocol/tls/tls_context.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "protocol/base/text_file.h"
#include "protocol/tls/openssl_use.h"
#include "protocol/tls/tls_peer.h"
#include "protocol/tls/tls_tickets.h"
#include "protocol/tls/x509.h"

namespace lockd::tls {
namespace {

using Ticket = std::unique_ptr<SSL_SESSION, FreeWith<SSL_SESSION_free>>;

absl::Status Invalid(absl::string_view what, absl::string_view file, absl::string_view why) {
  return absl::InvalidArgumentError(absl::StrCat(what, " ", file, ": ", why));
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

// An intermediate may stand only in the CA file, perhaps beside its renewal. Each handshake must
// then build the chain, so that it sends the one that is valid at the time.
void UseIntermediatesOfAuthority(SSL_CTX* context) {
  SSL_CTX_build_cert_chain(context,
                           SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
  ERR_clear_error();
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context, &intermediates);
  if (sk_X509_num(intermediates) <= 0) return;
  SSL_CTX_clear_chain_certs(context);
  SSL_CTX_clear_mode(context, SSL_MODE_NO_AUTO_CHAIN);
}

absl::Status UseCertificate(SSL_CTX* context, const TlsTexts& texts, const TlsFiles& files,
                            bool accepts_expiry) {
  absl::StatusOr<Certificates> read = ReadCertificates(texts.certificate);
  if (!read.ok()) return Invalid("certificate", files.certificate, read.status().message());
  Certificates& chain = *read;
  X509* const own = chain.front().get();
  if (!accepts_expiry && HasExpired(own)) {
    return Invalid("certificate", files.certificate, "has expired; replace it");
  }
  if (SSL_CTX_use_certificate(context, own) != 1) {
    return Invalid("certificate", files.certificate, "OpenSSL refuses it: its key is too weak");
  }
  // A root is not sent, because the peer must have it anyway, and parsing it is expensive.
  for (size_t i = 1; i < chain.size(); ++i) {
    if (X509_self_signed(chain[i].get(), 0) != 1) SSL_CTX_add1_chain_cert(context, chain[i].get());
  }
  if (chain.size() == 1) UseIntermediatesOfAuthority(context);
  const absl::StatusOr<Key> key = ReadKey(texts.key, files.key);
  if (!key.ok()) return key.status();
  const auto has_key = [&key](const Certificate& each) {
    return X509_check_private_key(each.get(), key->get()) == 1;
  };
  if (!has_key(chain.front()) || SSL_CTX_use_PrivateKey(context, key->get()) != 1) {
    const bool is_misplaced = std::any_of(chain.begin() + 1, chain.end(), has_key);
    ERR_clear_error();
    if (is_misplaced) {
      return Invalid(
          "certificate", files.certificate,
          "the key's certificate must be the first in the file, before those of the CAs");
    }
    return Invalid("key", files.key, absl::StrCat("does not belong to ", files.certificate));
  }
  return absl::OkStatus();
}

absl::Status UseAuthority(SSL_CTX* context, const TlsTexts& texts, const TlsFiles& files) {
  absl::StatusOr<Certificates> authorities = ReadCertificates(texts.authority);
  if (!authorities.ok()) {
    return Invalid("authority", files.authority, authorities.status().message());
  }
  // Any certificate in the store can end a chain. A node's or client's certificate that is in the
  // file by mistake would therefore verify itself.
  std::erase_if(*authorities, [](const Certificate& each) {
    return X509_check_ca(each.get()) == 0 && X509_self_signed(each.get(), 0) != 1;
  });
  if (authorities->empty()) {
    return Invalid("authority", files.authority, "contains a certificate, but not that of a CA");
  }
  X509_STORE* const store = SSL_CTX_get_cert_store(context);
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  for (const Certificate& authority : *authorities) X509_STORE_add_cert(store, authority.get());
  ERR_clear_error();  // a duplicate certificate is harmless
  return absl::OkStatus();
}

// A chain ends at its first trusted CA, so it does not show whether a CA above that one is revoked.
// Returns the trusted CAs that are revoked, directly or through other trusted CAs.
std::vector<X509*> FindRevokedAuthorities(SSL_CTX* context, const Revocations& revocations) {
  STACK_OF(X509)* const stack = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
  const Certificates all = Share(stack);
  sk_X509_pop_free(stack, X509_free);
  std::vector<X509*> revoked;
  for (const Certificate& each : all) {
    if (revocations.Contains(each.get())) revoked.push_back(each.get());
  }
  for (size_t i = 0; i < revoked.size(); ++i) {
    for (const Certificate& each : all) {
      const bool is_new = std::find(revoked.begin(), revoked.end(), each.get()) == revoked.end();
      if (is_new && X509_check_issued(revoked[i], each.get()) == X509_V_OK) {
        revoked.push_back(each.get());
      }
    }
  }
  return revoked;
}

}  // namespace

absl::StatusOr<std::string> ReadTlsFile(absl::string_view what, const std::string& path,
                                        size_t bytes_max) {
  if (path.empty()) return std::string();
  if (absl::StrContains(path, "-----BEGIN")) {
    return absl::InvalidArgumentError(
        absl::StrCat("the ", what, " must be a path, not the content of the file"));
  }
  std::FILE* const file = std::fopen(path.c_str(), "re");
  if (file == nullptr) return Invalid(what, path, std::strerror(errno));
  std::string text;
  std::array<char, 4096> chunk;
  for (size_t count = chunk.size(); count == chunk.size() && text.size() <= bytes_max;) {
    count = std::fread(chunk.data(), 1, chunk.size(), file);
    text.append(chunk.data(), count);
  }
  const int error = std::ferror(file) != 0 ? errno : 0;
  std::fclose(file);
  if (error != 0) return Invalid(what, path, std::strerror(error));
  if (text.size() > bytes_max) {
    return Invalid(what, path, absl::StrCat("too large; allowed: ", bytes_max, " bytes"));
  }
  return text;
}

absl::StatusOr<std::string> ReadKeyFile(const std::string& path) {
  absl::Status found = CheckSecretPath("the key (--key or LOCKD_KEY)", path);
  if (!path.empty() && !found.ok()) return found;
  return ReadTlsFile("key", path);
}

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
  absl::StatusOr<std::string> certificate = ReadTlsFile("certificate", files.certificate);
  if (!certificate.ok() && files.certificate != files.key) return certificate.status();
  absl::StatusOr<std::string> key = ReadKeyFile(files.key);
  if (!key.ok()) return key.status();
  if (!certificate.ok()) return certificate.status();
  absl::StatusOr<std::string> authority = ReadTlsFile("authority", files.authority);
  if (!authority.ok()) return authority.status();
  return TlsTexts{*std::move(certificate), *std::move(key), *std::move(authority)};
}

bool IsCertificateFor(const std::string& certificate, const std::string& host) {
  const absl::StatusOr<Certificates> chain = ReadCertificates(certificate);
  return chain.ok() && HasAnyName(chain->front().get(), {host});
}

absl::StatusOr<std::shared_ptr<TlsContext>> TlsContext::Load(const TlsFiles& files) {
  const absl::StatusOr<TlsTexts> texts = ReadTlsFiles(files);
  if (!texts.ok()) return texts.status();
  return Make(*texts, files);
}

absl::StatusOr<std::shared_ptr<TlsContext>> TlsContext::Make(const TlsTexts& texts,
                                                             const TlsFiles& files,
                                                             NodeTrust trust) {
  const OpensslUse use;
  SSL_CTX* const context = use.ok() ? SSL_CTX_new(TLS_method()) : nullptr;
  if (context == nullptr) return use.SetupError();
  std::shared_ptr<TlsContext> made(new TlsContext(context, std::move(trust)));
  absl::Status status = UseAuthority(context, texts, files);
  if (status.ok() && !files.certificate.empty()) {
    status = UseCertificate(context, texts, files, made->trust_.accepts_own_expiry);
    if (status.ok()) IssueTickets(made.get(), texts);
  }
  if (!status.ok()) return status;
  if (made->trust_.revocations != nullptr) {
    made->revoked_authorities_ = FindRevokedAuthorities(context, *made->trust_.revocations);
  }
  return made;
}

TlsContext::TlsContext(SSL_CTX* context, NodeTrust trust)
    : context_(context), trust_(std::move(trust)) {
  SSL_CTX_set_min_proto_version(context_, TLS1_3_VERSION);
  SSL_CTX_set_max_proto_version(context_, TLS1_3_VERSION);
  // Idle connections release their buffers. A read returns after each record without application
  // data, so that the codec can count those records. UseCertificate decides what the chain is.
  SSL_CTX_set_mode(context_, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_clear_mode(context_, SSL_MODE_AUTO_RETRY);
  SSL_CTX_set_timeout(context_, kTicketSeconds);
  SSL_CTX_set_session_cache_mode(context_, SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL);
  SSL_CTX_set_app_data(context_, this);
  SSL_CTX_sess_set_new_cb(context_, OnTicket);
}

TlsContext::~TlsContext() {
  const OpensslUse use;
  if (!use.ok()) return;
  SSL_SESSION_free(ticket_);
  sk_X509_pop_free(ticket_chain_, X509_free);
  SSL_CTX_free(context_);
}

bool TlsContext::IsRevoked(X509* certificate) const {
  if (trust_.revocations == nullptr) return false;
  return trust_.revocations->Contains(certificate) ||
         std::any_of(revoked_authorities_.begin(), revoked_authorities_.end(),
                     [certificate](X509* revoked) { return X509_cmp(revoked, certificate) == 0; });
}

// Connections only get copies of the stored ticket. OpenSSL invalidates a connection's ticket when
// it is used or abandoned, which would force a full handshake on all other connections.
int TlsContext::OnTicket(SSL* connection, SSL_SESSION* ticket) {
  auto* const self = static_cast<TlsContext*>(SSL_CTX_get_app_data(SSL_get_SSL_CTX(connection)));
  const MutexLock lock(&self->mutex_);
  if (SSL_session_reused(connection) != 1) {
    STACK_OF(X509)* const chain = X509_chain_up_ref(SSL_get0_verified_chain(connection));
    sk_X509_pop_free(std::exchange(self->ticket_chain_, chain), X509_free);
  }
  // A resumed connection can end with a renewed ticket for a chain that has since been replaced.
  X509* const node = sk_X509_value(self->ticket_chain_, 0);
  if (node == nullptr || X509_cmp(node, SSL_SESSION_get0_peer(ticket)) != 0) return 0;
  SSL_SESSION_free(std::exchange(self->ticket_, SSL_SESSION_dup(ticket)));
  return 0;
}

void TlsContext::OfferTicket(SSL* connection, const std::vector<std::string>& names) {
  const MutexLock lock(&mutex_);
  if (ticket_ == nullptr || SSL_SESSION_is_resumable(ticket_) != 1) return;
  // A resumed handshake carries no certificate. If a link of the ticket's chain has expired, only a
  // full handshake can fetch the node's new one.
  const Certificates chain = Share(ticket_chain_);
  const auto has_expired = [](const Certificate& link) { return HasExpired(link.get()); };
  if (chain.empty() || std::any_of(chain.begin(), chain.end(), has_expired)) return;
  if (!names.empty() && !HasAnyName(chain.front().get(), names)) return;
  const Ticket copy(SSL_SESSION_dup(ticket_));
  SSL_set_session(connection, copy.get());
}

}  // namespace lockd::tls
