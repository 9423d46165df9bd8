// Tests Names with a fake resolver that the test controls, without DNS or a network.
#include "protocol/net/names.h"

#include <array>
#include <atomic>
#include <boost/asio/error.hpp>
#include <boost/asio/io_context.hpp>
#include <chrono>
#include <future>
#include <memory>
#include <string>

#include "gtest/gtest.h"

namespace lockd::net {
namespace {

namespace asio = boost::asio;
using boost::system::error_code;
using std::chrono::milliseconds;

// The results of the lookups, in order. It is shared because a lookup may outlive the test.
struct NameServer {
  NameServer() {
    for (size_t i = 0; i < answers.size(); ++i) waits[i] = answers[i].get_future().share();
  }
  std::array<std::promise<std::string>, 4> answers;  // an address; empty: no such host
  std::array<std::shared_future<std::string>, 4> waits;
  std::atomic<size_t> asked = 0;
};

class NamesTest : public testing::Test {
 protected:
  NamesTest() : names_(MakeNames(milliseconds(1))) {}
  ~NamesTest() override {
    while (answered_ < server_->answers.size()) Answer("");
  }

  std::shared_ptr<Names> MakeNames(milliseconds timeout) {
    return std::make_shared<Names>(
        [server = server_](const std::string&, Names::Addresses* found) {
          const std::string address = server->waits.at(server->asked++).get();
          if (address.empty()) return error_code(asio::error::host_not_found);
          found->push_back(asio::ip::make_address(address));
          return error_code();
        },
        timeout);
  }
  void Answer(const std::string& address) { server_->answers.at(answered_++).set_value(address); }

  // Returns the resolved address or the error message.
  std::string Find() {
    std::string result = "nothing";
    names_->Find(io_.get_executor(), "host",
                 [&](const error_code& error, const Names::Addresses& found) {
                   EXPECT_EQ(found.empty(), bool{error});
                   result = error ? error.message() : found.front().to_string();
                 });
    io_.restart();
    io_.run_for(std::chrono::seconds(30));
    return result;
  }
  static std::string NobodyKnowsYet() {
    return error_code(asio::error::host_not_found_try_again).message();
  }

  const std::shared_ptr<NameServer> server_ = std::make_shared<NameServer>();
  size_t answered_ = 0;
  asio::io_context io_;
  std::shared_ptr<Names> names_;
};

TEST_F(NamesTest, SaysWhatTheNameServerSays) {
  names_ = MakeNames(std::chrono::seconds(30));
  Answer("10.0.0.1");
  EXPECT_EQ(Find(), "10.0.0.1");
}

TEST_F(NamesTest, AHostThatIsUnknownIsAnError) {
  names_ = MakeNames(std::chrono::seconds(30));
  Answer("");
  EXPECT_EQ(Find(), error_code(asio::error::host_not_found).message());
}

TEST_F(NamesTest, ALookUpThatHangsIsAbandonedAndNotBegunAgain) {
  EXPECT_EQ(Find(), NobodyKnowsYet());
  EXPECT_EQ(Find(), NobodyKnowsYet());
  EXPECT_LE(server_->asked.load(), 1u);
  names_ = nullptr;  // and the test ends while it hangs
}

TEST_F(NamesTest, WhatWasFoundLastIsUsedWhenTheNameServerHangsOrForgets) {
  names_ = MakeNames(std::chrono::seconds(30));
  Answer("10.0.0.1");
  EXPECT_EQ(Find(), "10.0.0.1");
  EXPECT_EQ(Find(), "10.0.0.1");  // hangs
  Answer("");
  EXPECT_EQ(Find(), "10.0.0.1");
}

TEST_F(NamesTest, ALateAnswerIsThereForTheNext) {
  EXPECT_EQ(Find(), NobodyKnowsYet());
  Answer("10.0.0.1");
  std::string found;
  do {
    found = Find();
  } while (found == NobodyKnowsYet());
  EXPECT_EQ(found, "10.0.0.1");
}

TEST_F(NamesTest, NobodyWaitsForACancelledQuery) {
  names_ = MakeNames(std::chrono::hours(1));
  const auto query = names_->Find(io_.get_executor(), "host",
                                  [](const error_code&, const Names::Addresses&) { FAIL(); });
  query->Cancel();
  io_.run();  // ends, although the look-up does not
}

TEST(Names, TheSystemKnowsThisMachine) {
  Names::Addresses found;
  EXPECT_FALSE(Names::LookUpInSystem("localhost", &found));
  ASSERT_FALSE(found.empty());
  EXPECT_TRUE(found.front().is_loopback());
}

}  // namespace
}  // namespace lockd::net
