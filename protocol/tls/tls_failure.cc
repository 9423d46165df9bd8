#include "protocol/tls/tls_failure.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509_vfy.h>

#include "absl/strings/str_cat.h"

namespace lockd::tls {

std::string DescribeCertificate(long verification) {
  if (IsOfAnotherAuthority(verification)) {
    return "has a certificate from an untrusted CA (check the authority option)";
  }
  switch (verification) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return "has a certificate that has expired (or this machine's clock is wrong)";
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return "has a certificate that is not valid yet (or this machine's clock is wrong)";
    case X509_V_ERR_CERT_REVOKED:
      return "has a certificate that is revoked";
    case X509_V_ERR_INVALID_PURPOSE:
      return "has a certificate for the wrong purpose: a client certificate on a node, or the "
             "reverse";
    default:
      return absl::StrCat("has an invalid certificate: ",
                          X509_verify_cert_error_string(verification));
  }
}

bool IsOfAnotherAuthority(long verification) {
  switch (verification) {
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
      return true;
    default:
      return false;
  }
}

std::string DescribeTlsFailure(unsigned long error, long verification) {
  switch (ERR_GET_REASON(error)) {
    case SSL_R_CERTIFICATE_VERIFY_FAILED:
      return DescribeCertificate(verification);
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
      return "presented no certificate";
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_WRONG_SSL_VERSION:
    case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
      return "does not speak TLS 1.3, which lockd requires";
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
      return "requires a certificate (set the certificate and key options)";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
      return "refuses this program's certificate: it does not trust the CA";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      return "refuses this program's certificate: it has expired";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
      return "refuses this program's certificate: it is revoked";
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
      return "refuses this program's certificate; see its log for the reason";
    default:
      break;
  }
  const char* const reason = ERR_reason_error_string(error);
  return absl::StrCat("violated the TLS protocol: ",
                      reason == nullptr ? "no reason given" : reason);
}

}  // namespace lockd::tls
