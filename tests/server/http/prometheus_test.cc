// Validates lockd's metrics and the Grafana dashboard with promtool.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>
#include <regex>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/server/http/http_ports.h"
#include "tests/support/cluster.h"

namespace lockd::e2e {
namespace {

using Json = nlohmann::json;
using ::testing::HasSubstr;
using ::testing::Not;
using testing::ProcessResult;

using PrometheusOfANode = HttpPort;
using PrometheusOfACluster = HttpPorts;

std::string ReadFile(const std::filesystem::path& path) {
  std::ifstream file(path);
  EXPECT_TRUE(file.good()) << path;
  return {std::istreambuf_iterator<char>(file), {}};
}

TEST_F(PrometheusOfANode, PrometheusLikesTheMetrics) {
  const Process holder = Hold("secret-name");
  const TempDirectory directory;
  const std::string path = directory.path() / "metrics";
  std::ofstream(path) << Get(0, "/metrics").body;
  const ProcessResult result = testing::RunProcess(
      "/bin/sh", {"-c", "exec \"$0\" check metrics <\"$1\"", LOCKD_PROMTOOL, path});
  EXPECT_EQ(result.exit_status, 0) << result.output << result.error;
  EXPECT_EQ(result.output + result.error, "");
  const std::string text = ReadFile(path);
  EXPECT_THAT(text, Not(HasSubstr("secret-name")));
  // The metrics reflect the operations above.
  for (const char* const name : {"acquire", "commit", "sync"}) {
    EXPECT_THAT(text, Not(HasSubstr(absl::StrCat("\nlockd_", name, "_seconds_count 0\n"))));
  }
}

// Wraps every expression of the dashboard in a rule, so that promtool can check it.
std::string RulesOf(const Json& dashboard) {
  std::string rules = "groups:\n- name: dashboard\n  rules:\n";
  int count = 0;
  for (const Json& panel : dashboard["panels"]) {
    for (const Json& target : panel["targets"]) {
      std::string expression = target["expr"];
      expression = std::regex_replace(expression, std::regex(R"(\$__rate_interval)"), "1m");
      expression = std::regex_replace(expression, std::regex(R"(\$\w+)"), "x");
      absl::StrAppend(&rules, "  - record: panel:", ++count,
                      "\n    expr: ", Json(expression).dump(), "\n");
    }
  }
  EXPECT_GT(count, 0);
  return std::regex_replace(rules, std::regex("panel:"), "panel:n");
}

std::set<std::string> MetricsIn(const std::string& text) {
  const std::regex name(R"(\blockd_\w+)");
  return {std::sregex_token_iterator(text.begin(), text.end(), name), {}};
}

TEST_F(PrometheusOfACluster, DashboardAndAlertsNameWhatThereIs) {
  const std::filesystem::path package = LOCKD_PACKAGE_DIR;
  const Json dashboard = Json::parse(ReadFile(package / "grafana-dashboard.json"));
  const TempDirectory directory;
  const std::string panels = directory.path() / "dashboard.yml";
  std::ofstream(panels) << RulesOf(dashboard);
  const std::string alerts = package / "prometheus-alerts.yml";
  for (const std::string& rules : {panels, alerts}) {
    const ProcessResult result = testing::RunProcess(LOCKD_PROMTOOL, {"check", "rules", rules});
    EXPECT_EQ(result.exit_status, 0) << result.output << result.error;
    const std::set<std::string> there = MetricsIn(Get(leader_, "/metrics").body);
    for (const std::string& name : MetricsIn(ReadFile(rules))) {
      EXPECT_TRUE(there.contains(name)) << rules << " asks for " << name;
    }
  }
}

}  // namespace
}  // namespace lockd::e2e
