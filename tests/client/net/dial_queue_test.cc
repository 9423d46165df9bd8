// The order in which dials begin.
#include "client/net/dial_queue.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <string>
#include <vector>

namespace lockd::client {
namespace {

TEST(DialQueue, BeginsSparesLastAndOnlyAFewForEachAddress) {
  boost::asio::io_context context;
  const auto queue = std::make_shared<DialQueue>(Strand(context.get_executor()), 8);
  std::string begun;
  std::vector<DialQueue::Start> starts(DialQueue::kSparesMax + 2);
  for (DialQueue::Start& start : starts) start = queue->AddSpare("a:1", [&] { begun += 'a'; });
  starts.push_back(queue->AddSpare("b:1", [&] { begun += 'b'; }));
  starts.push_back(queue->Add([&] { begun += '!'; }));
  context.run();
  EXPECT_EQ(begun, "!" + std::string(DialQueue::kSparesMax, 'a') + "b");

  begun.clear();
  starts.front() = nullptr;
  queue->Schedule();
  context.restart();
  context.run();
  EXPECT_EQ(begun, "a");
}

}  // namespace
}  // namespace lockd::client
