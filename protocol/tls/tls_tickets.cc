#include "protocol/tls/tls_tickets.h"

#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/kdf.h>
#include <openssl/params.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <string>
#include <utility>

namespace lockd::tls {
namespace {

// Derives the keys that encrypt TLS session tickets from the node's private key. That is safe,
// because anyone who has the private key can impersonate the node anyway. The CA certificates are
// the salt, so that changing the trusted CAs invalidates all TLS session tickets.
void DeriveTicketKeys(SSL_CTX* context, const TlsTexts& texts) {
  std::array<unsigned char, 80> keys{};           // name, HMAC key, AES key
  std::string label = "lockd session tickets 2";  // version 1 carried no intermediates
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

int OnTicketMade(SSL* connection, void* /*context*/) {
  if (SSL_session_reused(connection) == 1) return 1;  // the data is copied from the old ticket
  const Certificates chain = Share(SSL_get0_verified_chain(connection));
  const Bio der(BIO_new(BIO_s_mem()));
  for (size_t i = 1; i < chain.size(); ++i) {
    if (X509_self_signed(chain[i].get(), 0) != 1) i2d_X509_bio(der.get(), chain[i].get());
  }
  const std::string data = TextOf(der);
  return SSL_SESSION_set1_ticket_appdata(SSL_get0_session(connection), data.data(), data.size());
}

Certificates IntermediatesIn(SSL_SESSION* ticket) {
  void* data = nullptr;
  size_t size = 0;
  SSL_SESSION_get0_ticket_appdata(ticket, &data, &size);
  Certificates intermediates;
  const auto* at = static_cast<const unsigned char*>(data);
  for (const unsigned char* const end = at + size; at != end;) {
    X509* const next = d2i_X509(nullptr, &at, end - at);
    if (next == nullptr) break;
    intermediates.emplace_back(next);
  }
  return intermediates;
}

bool IsStillValid(SSL_SESSION* ticket, const TlsContext& context) {
  Certificates chain = IntermediatesIn(ticket);
  if (X509* const client = SSL_SESSION_get0_peer(ticket)) {
    chain.insert(chain.begin(), Share(client));
    Certificate root = TrustedIssuerOf(context.get(), chain.back().get());
    if (root != nullptr) chain.push_back(std::move(root));
  }
  return std::none_of(chain.begin(), chain.end(), [&context](const Certificate& link) {
    return HasExpired(link.get()) || context.IsRevoked(link.get());
  });
}

std::time_t IssueTime(const SSL_SESSION* ticket) {
#if OPENSSL_VERSION_PREREQ(3, 3)
  return SSL_SESSION_get_time_ex(ticket);
#else
  return SSL_SESSION_get_time(ticket);
#endif
}

// Issuing a ticket costs as much as the rest of a resumed handshake, so a ticket that is less than
// a day old is not renewed.
SSL_TICKET_RETURN OnTicketShown(SSL* /*connection*/, SSL_SESSION* ticket,
                                const unsigned char* /*key_name*/, size_t /*key_name_bytes*/,
                                SSL_TICKET_STATUS status, void* context) {
  const bool is_ours = status == SSL_TICKET_SUCCESS || status == SSL_TICKET_SUCCESS_RENEW;
  if (!is_ours || !IsStillValid(ticket, *static_cast<const TlsContext*>(context))) {
    return SSL_TICKET_RETURN_IGNORE_RENEW;
  }
  const bool is_young = std::time(nullptr) - IssueTime(ticket) < kTicketSeconds / 7;
  return is_young ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

}  // namespace

void IssueTickets(TlsContext* context, const TlsTexts& texts) {
  DeriveTicketKeys(context->get(), texts);
  SSL_CTX_set_session_ticket_cb(context->get(), OnTicketMade, OnTicketShown, context);
}

Certificates IntermediatesOf(const SSL* connection) {
  if (SSL_session_reused(connection) == 1 && SSL_is_server(connection) == 1) {
    return IntermediatesIn(SSL_get0_session(connection));
  }
  Certificates intermediates = Share(SSL_get0_verified_chain(connection));
  for (Certificate& sent : Share(SSL_get_peer_cert_chain(connection))) {
    intermediates.push_back(std::move(sent));
  }
  return intermediates;
}

}  // namespace lockd::tls
