#include "protocol/tls/x509.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509_vfy.h>
#include <openssl/x509v3.h>

#include <ctime>
#include <utility>

#include "absl/strings/match.h"
#include "protocol/base/check.h"

namespace lockd::tls {
namespace {

// Returns true if the last PEM read failed only because no further entry begins.
bool HasReadAllEntries() {
  const bool is_at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  ERR_clear_error();
  return is_at_end;
}

}  // namespace

Bio Over(const std::string& text) {
  return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

std::string TextOf(const Bio& bio) {
  char* text = nullptr;
  const long size = BIO_get_mem_data(bio.get(), &text);
  return {text, static_cast<size_t>(size)};
}

std::string TextOf(const ASN1_STRING* string) {
  if (string == nullptr) return "";
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(string)),
          static_cast<size_t>(ASN1_STRING_length(string))};
}

int64_t SecondsOf(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
}

Validity ValidityOf(const X509* certificate) {
  return {SecondsOf(X509_get0_notBefore(certificate)), SecondsOf(X509_get0_notAfter(certificate))};
}

bool HasExpired(const X509* certificate) {
  return ValidityOf(certificate).end <= std::time(nullptr);
}

Certificate Share(X509* certificate) {
  X509_up_ref(certificate);
  return Certificate(certificate);
}

Certificates Share(const STACK_OF(X509) * stack) {
  Certificates shared;
  for (int i = 0; i < sk_X509_num(stack); ++i) shared.push_back(Share(sk_X509_value(stack, i)));
  return shared;
}

absl::StatusOr<Certificates> ReadCertificates(const std::string& pem) {
  const Bio bio = Over(pem);
  Certificates certificates;
  while (X509* const next = PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr)) {
    certificates.emplace_back(next);
  }
  if (!HasReadAllEntries()) {
    return absl::InvalidArgumentError("contains an incomplete or damaged certificate");
  }
  if (certificates.empty()) {
    return absl::InvalidArgumentError(
        "contains no certificate (expected PEM, which starts with -----BEGIN)");
  }
  return certificates;
}

absl::StatusOr<std::vector<Crl>> ReadCrls(const std::string& pem_or_der) {
  std::vector<Crl> lists;
  bool is_whole = true;
  if (absl::StrContains(pem_or_der, "-----BEGIN")) {
    const Bio bio = Over(pem_or_der);
    while (X509_CRL* const next = PEM_read_bio_X509_CRL(bio.get(), nullptr, nullptr, nullptr)) {
      lists.emplace_back(next);
    }
    is_whole = HasReadAllEntries();
  } else {
    const auto* at = reinterpret_cast<const unsigned char*>(pem_or_der.data());
    const unsigned char* const end = at + pem_or_der.size();
    while (X509_CRL* const next = d2i_X509_CRL(nullptr, &at, end - at)) lists.emplace_back(next);
    ERR_clear_error();
    is_whole = lists.empty() || at == end;
  }
  if (!is_whole) {
    return absl::InvalidArgumentError("contains an incomplete or damaged revocation list");
  }
  if (lists.empty()) {
    return absl::InvalidArgumentError("contains no revocation list (expected PEM or DER)");
  }
  return lists;
}

Certificate TrustedIssuerOf(SSL_CTX* context, X509* certificate) {
  STACK_OF(X509)* const stack = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
  Certificates all = Share(stack);
  sk_X509_pop_free(stack, X509_free);
  Certificate found;
  for (Certificate& each : all) {
    if (X509_check_issued(each.get(), certificate) != X509_V_OK) continue;
    if (ValidityOf(each.get()).begin > std::time(nullptr)) continue;
    if (found == nullptr || ValidityOf(each.get()).end > ValidityOf(found.get()).end) {
      found = std::move(each);
    }
  }
  return found;
}

Verification Verify(SSL_CTX* context, X509* certificate, const Certificates& intermediates,
                    VerifyOptions options) {
  STACK_OF(X509)* const untrusted = sk_X509_new_null();
  for (const Certificate& each : intermediates) sk_X509_push(untrusted, each.get());
  X509_STORE_CTX* const run = X509_STORE_CTX_new();
  LOCKD_CHECK(
      run != nullptr &&
          X509_STORE_CTX_init(run, SSL_CTX_get_cert_store(context), certificate, untrusted) == 1 &&
          X509_STORE_CTX_set_default(run, options.is_server ? "ssl_server" : "ssl_client") == 1,
      "OpenSSL cannot start a verification");
  X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(run),
                                   SSL_CTX_get_security_level(context));
  if (options.ignores_time) X509_STORE_CTX_set_flags(run, X509_V_FLAG_NO_CHECK_TIME);
  Verification result;
  if (X509_verify_cert(run) == 1) {
    result.chain = Share(X509_STORE_CTX_get0_chain(run));
  } else {
    result.error = X509_STORE_CTX_get_error(run);
  }
  X509_STORE_CTX_free(run);
  sk_X509_free(untrusted);
  ERR_clear_error();
  return result;
}

}  // namespace lockd::tls
