// HttpPorts gives the nodes of a test cluster HTTP ports.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SERVER_HTTP_HTTP_PORTS_H_
#define LOCKD_TESTS_SERVER_HTTP_HTTP_PORTS_H_

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/cluster.h"
#include "tests/support/http_get.h"

namespace lockd::e2e {

class HttpPorts : public ::testing::Test {
 protected:
  explicit HttpPorts(size_t nodes = 3) : cluster_(nodes, SteadyElections()) {
    for (size_t node = 0; node < nodes; ++node) {
      ports_.push_back(PickPort());
      cluster_.set_environment(node, {absl::StrCat("LOCKD_HTTP_LISTEN=127.0.0.1:", ports_[node])});
    }
    leader_ = cluster_.StartAllAlike();
  }

  [[nodiscard]] testing::HttpReply Get(size_t node, const std::string& target) const {
    return testing::HttpGet(ports_[node], target);
  }
  [[nodiscard]] nlohmann::json GetJson(size_t node, const std::string& target) const {
    const testing::HttpReply reply = Get(node, target);
    EXPECT_EQ(reply.status, 200) << target << ": " << reply.body;
    return nlohmann::json::parse(reply.body, nullptr, false);
  }
  [[nodiscard]] Process StartLockctl(const testing::Words& words) const {
    return Process::Start("lockctl", words,
                          {.environment = {"LOCKD_ENDPOINTS=" + cluster_.endpoints()}});
  }
  [[nodiscard]] Process Hold(const std::string& name) const {
    Process holder = StartLockctl(
        {"lock", name, "--ttl", "120s", "--", "/bin/sh", "-c", "echo held; exec sleep 3600"});
    EXPECT_EQ(holder.AwaitOutput("held"), "held") << holder.error();
    return holder;
  }
  [[nodiscard]] nlohmann::json FromLockctl(testing::Words words) const {
    words.insert(words.end(), {"--json", "--stale"});
    Process lockctl = StartLockctl(words);
    EXPECT_EQ(lockctl.Await(), 0) << lockctl.error();
    return nlohmann::json::parse(lockctl.output(), nullptr, false);
  }

  Cluster cluster_;
  std::vector<uint16_t> ports_;
  size_t leader_ = 0;
};

class HttpPort : public HttpPorts {
 protected:
  HttpPort() : HttpPorts(1) {}
};

}  // namespace lockd::e2e

#endif  // LOCKD_TESTS_SERVER_HTTP_HTTP_PORTS_H_
