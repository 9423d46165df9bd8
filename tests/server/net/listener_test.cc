#include "server/net/listener.h"

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <future>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "protocol/net/names.h"

namespace lockd::net {
namespace {

TEST(ListenerTest, SaysWhatIsWrongWithAnAddress) {
  boost::asio::io_context io;
  Listener first(&io);
  ASSERT_TRUE(first.Open({"127.0.0.1", 0}).ok());
  Listener second(&io);
  EXPECT_TRUE(absl::IsUnavailable(second.Open({"127.0.0.1", first.port()})));
  // This address is reserved for documentation, so no machine has it.
  EXPECT_TRUE(absl::IsFailedPrecondition(Listener(&io).Open({"192.0.2.1", 0})));
}

TEST(ListenerTest, ShowsTheAddressBehindAName) {
  boost::asio::io_context io;
  Listener numeric(&io);
  ASSERT_TRUE(numeric.Open({"127.0.0.1", 0}).ok());
  EXPECT_EQ(numeric.ToString(), absl::StrCat("127.0.0.1:", numeric.port()));
  Listener named(&io);
  ASSERT_TRUE(named.Open({"localhost", 0}).ok());
  EXPECT_TRUE(named.ToString() == absl::StrCat("localhost:", named.port(), " (127.0.0.1)") ||
              named.ToString() == absl::StrCat("localhost:", named.port(), " (::1)"))
      << named.ToString();
}

TEST(ResolveTest, NumbersAreNotLookedUp) {
  const auto names = std::make_shared<Names>([](const std::string&, Names::Addresses*) {
    return boost::system::error_code(boost::asio::error::host_not_found);
  });
  EXPECT_TRUE(Resolve({"127.0.0.1", 1}, names).ok());
  EXPECT_TRUE(Resolve({"::1", 1}, names).ok());
}

TEST(ResolveTest, ALookUpThatHangsIsGivenUp) {
  std::promise<void> end;
  const auto names = std::make_shared<Names>(
      [ended = end.get_future().share()](const std::string&, Names::Addresses*) {
        ended.wait();
        return boost::system::error_code();
      },
      std::chrono::milliseconds(1));
  EXPECT_TRUE(absl::IsUnavailable(Resolve({"node.test", 1}, names).status()));
  end.set_value();
}

}  // namespace
}  // namespace lockd::net
