// Runs the endpoint cases that all clients share, through the C++ and C interfaces.
#include <gtest/gtest.h>

#include <cstdlib>
#include <string>

#include <lockd/lockd.h>
#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_join.h"
#include "client/c/arguments.h"
#include "tests/client/blocking_fixture.h"
#include "tests/support/setting_cases.h"

namespace lockd {
namespace {

class CommonEndpoints : public BlockingFixture {};

TEST_F(CommonEndpoints, InCpp) {
  for (const auto& [text, result] : testing::SettingCases({"endpoints", "addresses"})) {
    BlockingClient client({.endpoints = {text}});
    if (result == "refused") {
      EXPECT_EQ(client.GetLock("a").status().code(), absl::StatusCode::kInvalidArgument) << text;
    } else {
      EXPECT_EQ(absl::StrJoin(client.endpoints(), ","), result);
    }
  }
}

TEST_F(CommonEndpoints, OnlyUnsetEndpointsLeadToTheEnvironment) {
  EXPECT_EQ(absl::StrJoin(BlockingClient().endpoints(), ","), kDefaultEndpoint);
  const absl::Cleanup unset = [] {
    unsetenv("LOCKD_ENDPOINTS");
    unsetenv("LOCKD_AUTHORITY");
  };
  setenv("LOCKD_ENDPOINTS", absl::StrJoin(cluster_.client_options().endpoints, ",").c_str(), 1);
  EXPECT_EQ(BlockingClient().endpoints(), client_->endpoints());
  EXPECT_TRUE(BlockingClient().GetLock("a").ok());
  EXPECT_TRUE(absl::IsInvalidArgument(BlockingClient({.endpoints = {}}).GetLock("a").status()));

  setenv("LOCKD_AUTHORITY", "no-such-authority.crt", 1);
  const absl::Status status = BlockingClient().GetLock("a").status();
  EXPECT_NE(status.message().find("no-such-authority.crt"), absl::string_view::npos) << status;
  EXPECT_TRUE(BlockingClient(cluster_.client_options()).GetLock("a").ok());
}

TEST_F(CommonEndpoints, InC) {
  for (const auto& [text, result] : testing::SettingCases({"endpoints", "addresses"})) {
    lockd_client_options options{};
    options.size = sizeof options;
    options.endpoints = text.c_str();
    options.authority = options.certificate = options.key = options.token_file = "";
    lockd_client* client = nullptr;
    EXPECT_EQ(lockd_client_new(&options, &client), result == "refused" ? LOCKD_INVALID : LOCKD_OK)
        << text;
    lockd_client_close(client);
    if (result == "refused") continue;
    ClientOptions read;
    ASSERT_TRUE(c::ReadClientOptions(&options, &read).ok());
    EXPECT_EQ(absl::StrJoin(BlockingClient(read).endpoints(), ","), result);
  }
}

TEST_F(CommonEndpoints, ACallToOneNodeAddsTheDefaultPort) {
  const absl::Status status = client_->GetStatus("no-such-node").status();
  EXPECT_EQ(status.code(), absl::StatusCode::kUnavailable);
  EXPECT_NE(status.message().find("no-such-node:7420"), absl::string_view::npos) << status;
}

}  // namespace
}  // namespace lockd
