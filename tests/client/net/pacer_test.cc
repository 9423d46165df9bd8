// The order in which dials begin.
#include "client/net/pacer.h"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <string>
#include <vector>

namespace lockd::client {
namespace {

TEST(Pacer, BeginsSparesLastAndOnlyAFewForEachAddress) {
  boost::asio::io_context context;
  const auto pacer = std::make_shared<Pacer>(Strand(context.get_executor()), 8);
  std::string begun;
  std::vector<Pacer::Start> starts(Pacer::kSparesMax + 2);
  for (Pacer::Start& start : starts) start = pacer->AddSpare("a:1", [&] { begun += 'a'; });
  starts.push_back(pacer->AddSpare("b:1", [&] { begun += 'b'; }));
  starts.push_back(pacer->Add([&] { begun += '!'; }));
  context.run();
  EXPECT_EQ(begun, "!" + std::string(Pacer::kSparesMax, 'a') + "b");

  begun.clear();
  starts.front() = nullptr;
  pacer->Schedule();
  context.restart();
  context.run();
  EXPECT_EQ(begun, "a");
}

TEST(Pacer, WaitsWhileManyTakenStandbysAreUnanswered) {
  boost::asio::io_context context;
  const auto pacer = std::make_shared<Pacer>(Strand(context.get_executor()), 8);
  size_t begun = 0;
  std::vector<Pacer::Start> starts(Pacer::kTakenMax + 2);
  for (Pacer::Start& start : starts) {
    start = pacer->Add([&] { pacer->OnStandbyTaken(starts[begun++]); });
  }
  context.run();
  EXPECT_EQ(begun, Pacer::kTakenMax);

  starts.front() = nullptr;
  pacer->Schedule();
  context.restart();
  context.run();
  EXPECT_EQ(begun, Pacer::kTakenMax + 1);
}

}  // namespace
}  // namespace lockd::client
