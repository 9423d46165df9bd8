#include "server/certificates/certificates.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>

#include "protocol/tls/tls_context.h"

namespace lockd {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;

class Certificates : public ::testing::Test {
 protected:
  Certificates() { fs::remove_all(path_); }
  ~Certificates() override { fs::remove_all(path_); }

  std::string Write(std::vector<std::string> hosts, std::vector<std::string> clients) {
    const auto report = WriteCertificates({path_, std::move(hosts), std::move(clients)});
    return report.ok() ? *report : std::string(report.status().message());
  }
  [[nodiscard]] std::map<std::string, std::string> Files() const {
    std::map<std::string, std::string> files;
    for (const auto& entry : fs::directory_iterator(path_)) {
      std::ifstream file(entry.path());
      files[entry.path().filename()] = std::string(std::istreambuf_iterator<char>(file), {});
    }
    return files;
  }

  const std::string path_ = ::testing::TempDir() + "lockd_certificates_" +
                            ::testing::UnitTest::GetInstance()->current_test_info()->name();
};

TEST_F(Certificates, MakesFilesThatFitTogetherWithPrivateKeys) {
  EXPECT_THAT(Write({"node-a", "10.0.0.3"}, {"billing"}), HasSubstr("authority, node, billing"));
  for (const std::string name : {"node", "billing"}) {
    const auto context = tls::TlsContext::Load(
        {path_ + "/" + name + ".crt", path_ + "/" + name + ".key", path_ + "/authority.crt"});
    EXPECT_TRUE(context.ok()) << context.status();
  }
  for (const auto& [name, text] : Files()) {
    struct stat status {};
    ASSERT_EQ(stat((path_ + "/" + name).c_str(), &status), 0);
    const mode_t expected = fs::path(name).extension() == ".key" ? 0600 : 0644;
    EXPECT_EQ(status.st_mode & 0777, expected) << name;
  }
  for (const char* const host : {"node-a", "10.0.0.3", "localhost", "127.0.0.1"}) {
    EXPECT_TRUE(tls::IsCertificateFor(Files()["node.crt"], host)) << host;
  }
}

TEST_F(Certificates, AddsWhatIsMissingAndChangesNothingElse) {
  Write({"node-a"}, {"billing"});
  std::map<std::string, std::string> before = Files();
  EXPECT_THAT(Write({"node-a"}, {"billing"}), HasSubstr("all certificates already exist"));
  Write({"node-a"}, {"billing", "admin"});
  std::map<std::string, std::string> after = Files();
  EXPECT_EQ(after.erase("admin.crt") + after.erase("admin.key"), 2u);
  EXPECT_THAT(after["issued.txt"], HasSubstr(" admin\n"));
  before["issued.txt"] = after["issued.txt"];
  EXPECT_EQ(after, before);
}

TEST_F(Certificates, SaysWhatItCannotDo) {
  EXPECT_THAT(Write({}, {"../x"}), HasSubstr("is not a valid client name"));
  EXPECT_THAT(Write({"a:b c"}, {}), HasSubstr("not a host name"));
  EXPECT_THAT(Write({"me:hunter2", "hunter2@a"}, {}),
              testing::AllOf(HasSubstr("password"), testing::Not(HasSubstr("hunter2"))));
  for (const char* const host : {"node-a:7420", "10.0.0.1:7420", ".lockd.svc", "a..b"}) {
    EXPECT_THAT(Write({host}, {}), HasSubstr("not a host name")) << host;
  }
  for (const char* const host : {"*", "*.lockd", "n*.lockd.svc", "a.*.svc", "*.*.lockd.svc"}) {
    EXPECT_THAT(Write({host}, {}), HasSubstr("would never match a host")) << host;
  }
  EXPECT_FALSE(fs::exists(path_));
  Write({"node-a", "*.lockd.svc", "fd00::1"}, {});
  EXPECT_TRUE(tls::IsCertificateFor(Files()["node.crt"], "lockd-0.lockd.svc"));
  EXPECT_THAT(Write({"node-b"}, {}), HasSubstr("is not valid for node-b"));
  fs::remove(path_ + "/node.key");
  EXPECT_THAT(Write({"node-a"}, {}), HasSubstr("node.key is missing"));
}

}  // namespace
}  // namespace lockd
