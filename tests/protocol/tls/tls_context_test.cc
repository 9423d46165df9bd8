#include "protocol/tls/tls_context.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "protocol/tls/node_certificate.h"
#include "tests/support/test_certificates.h"

namespace lockd::tls {
namespace {

using ::testing::HasSubstr;

TEST(TlsContext, SaysWhichFileIsWrongAndWhy) {
  const testing::TestCertificates certificates;
  const CertifiedKey node = certificates.Node();
  const CertifiedKey expired = certificates.Make({.common_name = "old", .valid_seconds = -60});
  const std::string& authority = certificates.authority().certificate;
  const TlsFiles files{"n.crt", "n.key", "a.crt"};
  const struct {
    TlsTexts texts;
    const char* message;
  } rows[] = {
      {{"", node.key, authority}, "certificate n.crt: contains no certificate"},
      {{node.certificate, "rubbish", authority}, "key n.key: contains no private key"},
      {{node.certificate, expired.key, authority}, "key n.key: does not belong to n.crt"},
      {{authority + node.certificate, node.key, authority},
       "certificate n.crt: the key's certificate must be the first"},
      {{node.certificate, node.key, node.key}, "authority a.crt: contains no certificate"},
      {{node.certificate, node.key, node.certificate}, "a.crt: contains a certificate, but not"},
      {{node.certificate, node.key, authority + authority.substr(0, 100)},
       "authority a.crt: contains an incomplete or damaged certificate"},
      {{expired.certificate, expired.key, authority}, "certificate n.crt: has expired"},
  };
  for (const auto& row : rows) {
    EXPECT_THAT(TlsContext::Make(row.texts, files).status().ToString(), HasSubstr(row.message));
  }
  EXPECT_THAT(TlsContext::Load({"", "", "/nowhere/a.crt"}).status().ToString(),
              HasSubstr("authority /nowhere/a.crt: No such file"));
  EXPECT_THAT(TlsContext::Load({"n.crt", "", "a.crt"}).status().ToString(),
              HasSubstr("a certificate was given without its key"));
  EXPECT_THAT(TlsContext::Load({"n.crt", "n.key", ""}).status().ToString(),
              HasSubstr("a certificate was given without a CA certificate"));
}

TEST(IsCertificateFor, TheCommonNameIsNoHostName) {
  const testing::TestCertificates certificates;
  const CertifiedKey node = certificates.Make({.kind = CertificateRequest::Kind::kNode,
                                               .common_name = "node-a",
                                               .hosts = {"127.0.0.1"},
                                               .uris = {"lockd:node"}});
  EXPECT_TRUE(IsCertificateFor(node.certificate, "127.0.0.1"));
  EXPECT_FALSE(IsCertificateFor(node.certificate, "node-a"));
}

TEST(CheckNodeCertificate, RefusesWhatNobodyWouldBelieve) {
  const testing::TestCertificates certificates;
  const testing::TestCertificates others;
  const auto check = [&certificates](const CertifiedKey& own) {
    const TlsFiles files{"n.crt", "n.key", "a.crt"};
    const auto context =
        TlsContext::Make({own.certificate, own.key, certificates.authority().certificate}, files);
    return CheckNodeCertificate(*context, files, {.cluster_name = "blue", .node_id = 2}).ToString();
  };
  const auto node_with = [](std::vector<std::string> uris) {
    return CertificateRequest{
        .kind = CertificateRequest::Kind::kNode, .common_name = "n", .uris = std::move(uris)};
  };
  EXPECT_EQ(check(certificates.Node()), "OK");
  EXPECT_EQ(check(certificates.Make(node_with({"lockd:node", "lockd:cluster:blue"}))), "OK");
  EXPECT_THAT(check(certificates.Make({.common_name = "billing"})),
              HasSubstr("certificate n.crt: is a client certificate (billing)"));
  EXPECT_THAT(check(certificates.Make({.common_name = "billing", .uris = {"lockd:node"}})),
              HasSubstr("needs the extended key usages serverAuth and clientAuth"));
  EXPECT_THAT(check(others.Node()), HasSubstr("n.crt: is not signed by a CA in a.crt"));
  EXPECT_THAT(check(certificates.Make(node_with({"lockd:node", "lockd:cluster:green"}))),
              HasSubstr("is for nodes of cluster green, but this cluster is blue"));
  EXPECT_EQ(check(certificates.Make(node_with({"lockd:node:2"}))), "OK");
  EXPECT_THAT(check(certificates.Make(node_with({"lockd:node:3"}))),
              HasSubstr("is for node 3, but this is node 2"));
}

}  // namespace
}  // namespace lockd::tls
