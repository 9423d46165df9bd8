// Tests the client in client/examples/python with /usr/bin/python3.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "tests/support/cluster.h"
#include "tests/support/program_path.h"

namespace lockd::e2e {
namespace {

class PythonClient {
 public:
  explicit PythonClient(const std::string& endpoints)
      : process_(Process::Start("/usr/bin/python3",
                                {testing::ProgramPath("../python/simple_client.py"), endpoints},
                                {.has_input = true})) {
    EXPECT_EQ(process_.AwaitOutput("opened"), "opened") << process_.error();
  }
  void Say(const std::string& line) const { process_.WriteLine(line); }
  std::string Await(const std::string& start) { return process_.AwaitOutput(start); }
  uint64_t AwaitToken(const std::string& lock) {
    const std::string start = absl::StrCat("acquired ", lock, " ");
    const std::string line = Await(start);
    uint64_t token = 0;
    EXPECT_TRUE(line.size() > start.size() && absl::SimpleAtoi(line.substr(start.size()), &token))
        << line;
    return token;
  }

 private:
  Process process_;
};

TEST(SimpleClient, KeepsItsLockAndItsPlaceInTheQueueWhenTheLeaderDies) {
  Cluster cluster(3);
  cluster.StartAll();
  const size_t leader = cluster.WaitForLeader();
  const std::string others =
      absl::StrCat(cluster.endpoint((leader + 1) % 3), ",", cluster.endpoint((leader + 2) % 3));
  PythonClient holder(others);
  PythonClient waiter(absl::StrCat(cluster.endpoint(leader), ",", others));
  holder.Say("acquire a");
  const uint64_t token = holder.AwaitToken("a");
  waiter.Say("acquire a");
  BlockingClient client(cluster.client_options());
  ASSERT_TRUE(Eventually([&] {
    const auto record = client.GetLock("a");
    return record.ok() && record->waiters == 1;
  }));

  cluster.Kill(leader);
  holder.Say("renew");
  EXPECT_EQ(holder.Await("renewed"), "renewed True");
  const auto record = client.GetLock("a");
  ASSERT_TRUE(record.ok()) << record.status();
  EXPECT_EQ(record->token, FencingToken(token));
  holder.Say(absl::StrCat("release a ", token));
  EXPECT_EQ(holder.Await("released"), "released a");
  EXPECT_GT(waiter.AwaitToken("a"), token);
}

}  // namespace
}  // namespace lockd::e2e
