// TestCertificates: an in-memory CA for one test, and the certificates that it issues.
//
// Threading: any.
#ifndef LOCKD_TESTS_SUPPORT_TEST_CERTIFICATES_H_
#define LOCKD_TESTS_SUPPORT_TEST_CERTIFICATES_H_

#include <memory>
#include <string>

#include "protocol/base/check.h"
#include "protocol/tls/tls_context.h"
#include "server/certificates/certificate_maker.h"

namespace lockd::testing {

class TestCertificates {
 public:
  using Kind = CertificateRequest::Kind;

  TestCertificates()
      : authority_(*MakeCertificate({.kind = Kind::kAuthority, .common_name = "tests"}, {})) {}

  [[nodiscard]] CertifiedKey Make(const CertificateRequest& request) const {
    return *MakeCertificate(request, authority_);
  }
  [[nodiscard]] CertifiedKey Node() const {
    return Make({.kind = Kind::kNode,
                 .common_name = "lockd node",
                 .hosts = {"node-a", "127.0.0.1"},
                 .uris = {"lockd:node"}});
  }
  [[nodiscard]] std::shared_ptr<tls::TlsContext> Context(const CertifiedKey& own) const {
    const tls::TlsFiles files{"own.crt", "own.key", "authority.crt"};
    auto context = tls::TlsContext::Make({own.certificate, own.key, authority_.certificate}, files);
    LOCKD_CHECK(context.ok(), context.status().ToString());
    return *context;
  }
  // Returns the context of a client without a certificate.
  [[nodiscard]] std::shared_ptr<tls::TlsContext> Stranger() const {
    return *tls::TlsContext::Make({"", "", authority_.certificate}, {"", "", "authority.crt"});
  }
  [[nodiscard]] const CertifiedKey& authority() const { return authority_; }

 private:
  const CertifiedKey authority_;
};

}  // namespace lockd::testing

#endif  // LOCKD_TESTS_SUPPORT_TEST_CERTIFICATES_H_
