// Tests which credentials a client chooses. tests/client/net/client_tls_test.py uses real nodes.
#include "client/net/client_tls.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include "absl/cleanup/cleanup.h"
#include "client/net/credential_versions.h"
#include "gtest/gtest.h"
#include "tests/support/test_certificates.h"

namespace lockd::client {
namespace {

class CredentialVersionsTest : public ::testing::Test {
 protected:
  std::string Chosen(const std::string& node) {
    return versions_.Choose(now_, node, own_)->content.text;
  }
  bool Refuse(const std::string& node) {
    now_ = AddMs(now_, 1);
    return versions_.OnRefused(now_, node, versions_.Choose(now_, node, own_), own_);
  }

  CredentialVersions versions_{{"old"}};
  CredentialVersions::Version own_;
  LocalTime now_{1};
};

TEST_F(CredentialVersionsTest, ARefusedVersionGivesWayAndIsTriedAgainLater) {
  versions_.Add({"new"});
  EXPECT_EQ(Chosen("a"), "new");
  EXPECT_TRUE(Refuse("a"));
  EXPECT_EQ(Chosen("a"), "old");
  EXPECT_EQ(Chosen("b"), "old");
  now_ = now_ + CredentialVersions::kRefusalNs;
  EXPECT_EQ(Chosen("a"), "new");
}

TEST_F(CredentialVersionsTest, EachNodeIsOfferedEveryVersion) {
  versions_.Add({"new"});
  EXPECT_TRUE(Refuse("a"));
  EXPECT_TRUE(Refuse("b"));
  EXPECT_EQ(Chosen("a"), "old");
  EXPECT_EQ(Chosen("b"), "new");
  EXPECT_FALSE(Refuse("a"));
  EXPECT_EQ(Chosen("a"), "new");
}

TEST_F(CredentialVersionsTest, AfterANewVersionHasWorkedOnlyItsSessionsKeepTheOldOne) {
  const CredentialVersions::Version old = versions_.newest();
  versions_.Add({"new"});
  versions_.OnAccepted(versions_.newest());
  versions_.OnAccepted(old);
  EXPECT_FALSE(Refuse("a"));
  EXPECT_EQ(Chosen("a"), "new");
  own_ = old;
  EXPECT_EQ(Chosen("a"), "old");
}

TEST(ClientTlsReload, FindsRelativePathsAfterAChdirAndDropsTheOldContext) {
  std::string directory = ::testing::TempDir() + "lockd-XXXXXX";
  ASSERT_NE(mkdtemp(directory.data()), nullptr);
  const absl::Cleanup remove = [&directory] { std::filesystem::remove_all(directory); };
  const auto write = [&directory](const char* name, const std::string& text) {
    std::ofstream(directory + "/" + name) << text;
  };
  const testing::TestCertificates certificates;
  const auto renew = [&] {
    const CertifiedKey issued = certificates.Make({.common_name = "billing"});
    write("own.crt", issued.certificate);
    write("own.key", issued.key);
    return issued.certificate;
  };
  write("ca.crt", certificates.authority().certificate);
  renew();
  const std::filesystem::path before = std::filesystem::current_path();
  std::filesystem::current_path(directory);
  const auto made =
      ClientTls::Make({.tls = {.authority = "ca.crt", .certificate = "own.crt", .key = "own.key"}});
  std::filesystem::current_path(before);
  ASSERT_TRUE(made.ok()) << made.status();

  DialCredentials dial{.address = "a:1"};
  const auto first = (*made)->Choose(&dial);
  ASSERT_TRUE(first.ok()) << first.status();
  EXPECT_EQ((*made)->Choose(&dial).value_or(nullptr), *first) << "TLS session tickets are kept";
  const std::string renewed = renew();
  EXPECT_NE((*made)->Choose(&dial).value_or(*first), *first);
  EXPECT_EQ(dial.used[kCertificateFile]->content.text, renewed);
}

}  // namespace
}  // namespace lockd::client
