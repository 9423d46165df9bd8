// A unit test of another project: it takes a lock in a FakeCluster, and then loses it.
#include <boost/asio/bind_executor.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/strand.hpp>
#include <optional>
#include <utility>

#include <lockd/client.h>
#include <lockd/testing/fake_cluster.h>

int main() {
  lockd::testing::FakeCluster cluster;
  boost::asio::io_context io;
  cluster.Drive(io);
  lockd::Client client(io, cluster.client_options());

  std::optional<lockd::AcquireResult> result;
  const auto store = [&](lockd::AcquireResult acquired) { result = std::move(acquired); };
  client.Acquire("invoice", {}, boost::asio::bind_executor(boost::asio::make_strand(io), store));
  if (!cluster.AdvanceUntil([&] { return result.has_value(); }) || !result->lock.held()) return 1;

  cluster.TakeLock("invoice");
  return result->lock.held() ? 2 : 0;
}
