// Tests that code written for version 0.2.0 compiles and keeps its meaning: braced lists, addresses
// of functions, and operators of the program.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <ostream>
#include <sstream>
#include <stop_token>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <lockd/cached_lock.h>
#include <lockd/leader_election.h>
#include <lockd/lockable.h>
#include <lockd/multi_lock.h>
#include <lockd/run_once.h>
#include <lockd/run_while_held.h>
#include "tests/client/blocking_fixture.h"

// Two programs that print all enums as numbers.
namespace prints_to_any_stream {
template <typename Char, typename Traits, typename Enum,
          std::enable_if_t<std::is_enum_v<Enum>, int> = 0>
std::basic_ostream<Char, Traits>& operator<<(std::basic_ostream<Char, Traits>& out, Enum value) {
  return out << static_cast<int>(value);
}
static void Print(std::ostream& out, lockd::AcquireStatus status) {
  out << status;
}
}  // namespace prints_to_any_stream

namespace prints_to_ostream {
template <typename Enum, std::enable_if_t<std::is_enum_v<Enum>, int> = 0>
std::ostream& operator<<(std::ostream& out, Enum value) {
  return out << static_cast<int>(value);
}
static void Print(std::ostream& out, lockd::AcquireStatus status) {
  out << status;
}
}  // namespace prints_to_ostream

namespace lockd {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;

// ---- Addresses

// The call compiles only if the name is not overloaded, as std::thread and std::async require.
template <typename Signature, typename Class, typename Function>
constexpr bool IsMember(Function /*function*/) {
  return std::is_same_v<Function, Signature Class::*>;
}

template <typename Mutex>
constexpr bool HasTheReleasedMutexFunctions() {
  using Point = std::chrono::steady_clock::time_point;
  const auto takes = [](auto function, auto argument) {
    return std::is_invocable_v<decltype(function), Mutex&, decltype(argument)>;
  };
  return IsMember<void(), Mutex>(&Mutex::lock) && IsMember<bool(), Mutex>(&Mutex::try_lock) &&
         IsMember<void(), Mutex>(&Mutex::unlock) &&
         takes(&Mutex::template try_lock_for<int64_t, std::milli>, 1ms) &&
         takes(&Mutex::template try_lock_until<Point::clock, Point::duration>, Point());
}
static_assert(HasTheReleasedMutexFunctions<Lockable>());
static_assert(HasTheReleasedMutexFunctions<MultiLock>());
static_assert(HasTheReleasedMutexFunctions<CachedLock>());
static_assert(IsMember<void(), SharedLockable>(&SharedLockable::lock_shared));
static_assert(IsMember<bool(std::chrono::milliseconds), SharedLockable>(
    &SharedLockable::try_lock_shared_for<int64_t, std::milli>));

#ifdef __clang__
static_assert(IsMember<bool() const, AcquireResult>(&AcquireResult::granted));
#endif
static_assert(IsMember<absl::Status() const, AcquireResult>(&AcquireResult::ToStatus));
static_assert(IsMember<absl::Status() const, BlockingSession>(&BlockingSession::Close));
static_assert(
    IsMember<ReleaseStatus(DistributedLock) const, BlockingSession>(&BlockingSession::Release));
static_assert(IsMember<SetValueStatus(const DistributedLock&, std::string) const, BlockingSession>(
    &BlockingSession::SetValue));
static_assert(IsMember<ConvertResult(const DistributedLock&, LockMode, ConvertOptions) const,
                       BlockingSession>(&BlockingSession::Convert));
static_assert(IsMember<absl::StatusOr<LockEvent>(std::chrono::milliseconds) const, BlockingWatch>(
    &BlockingWatch::Next));

template <typename Value, typename... Args, typename Function>
constexpr bool IsClientCall(Function function) {
  return IsMember<absl::StatusOr<Value>(Args...), BlockingClient>(function);
}
static_assert(IsClientCall<BlockingSession, SessionOptions>(&BlockingClient::OpenSession));
static_assert(IsClientCall<BlockingResumedSession, std::string>(&BlockingClient::ResumeSession));
static_assert(IsClientCall<LockRecord, std::string, ReadOptions>(&BlockingClient::GetLock));
static_assert(
    IsClientCall<std::vector<LockRecord>, std::string, ReadOptions>(&BlockingClient::ListLocks));
static_assert(IsClientCall<std::vector<SessionRecord>, ReadOptions>(&BlockingClient::ListSessions));
static_assert(IsClientCall<NodeStatus, std::string, ReadOptions>(&BlockingClient::GetStatus));
static_assert(IsClientCall<UnlockRecord, std::string, UnlockOptions>(&BlockingClient::Unlock));
static_assert(
    IsClientCall<EndSessionRecord, SessionId, EndSessionOptions>(&BlockingClient::EndSession));

static_assert(IsMember<SetValueStatus(std::string), LeaderElection>(&LeaderElection::Proclaim));
static_assert(IsMember<absl::StatusOr<std::optional<HoldRecord>>(ReadOptions) const,
                       LeaderElection>(&LeaderElection::Leader));
static_assert(IsMember<absl::Status(std::chrono::milliseconds, const LeaderElection::Step&,
                                    const std::stop_token&),
                       LeaderElection>(&LeaderElection::Run));
static_assert(std::is_invocable_v<decltype(&RunOnce), BlockingClient&, std::string,
                                  std::chrono::hours, std::nullptr_t, RunOnceOptions>);

class ReleasedApi : public BlockingFixture {
 protected:
  BlockingSession session_ = *client_->OpenSession();
};

TEST_F(ReleasedApi, FunctionsCanBeCalledThroughTheirAddresses) {
  constexpr std::launch kHere = std::launch::deferred;
  using ByName = AcquireResult (BlockingSession::*)(std::string, AcquireOptions) const;
  using ByRequest = AcquireResult (BlockingSession::*)(LockRequest) const;
  const ByName by_name = &BlockingSession::Acquire;
  const ByRequest by_request = &BlockingSession::Acquire;
  const AcquireResult held = (session_.*by_name)("a", {});
  EXPECT_TRUE((session_.*by_request)({.claims = {{"b"}}}).ToStatus().ok());

  bool (AcquireResult::*const granted)() const = &AcquireResult::granted;
  EXPECT_TRUE((held.*granted)());

  const auto step = [](const std::stop_token&) { return false; };
  EXPECT_TRUE(
      std::async(kHere, RunWhileHeld, std::cref(held.lock), 10ms, step, std::stop_token()).get());
  EXPECT_TRUE(std::async(kHere, &BlockingSession::Close, &session_).get().ok());
}

// ---- Lists of names

TEST_F(ReleasedApi, TwoPointersAreTheEndsOfOneName) {
  std::string text = "abcdef";
  char* const first = text.data();
  const std::string_view view = text;
  EXPECT_THAT(session_.Acquire({first, first + 1}).lock.names(), ElementsAre("a"));
  EXPECT_THAT(session_.Acquire({view.begin(), view.end()}, {}).lock.names(), ElementsAre("abcdef"));

  std::promise<AcquireResult> promise;
  std::future<AcquireResult> result = promise.get_future();
  session_.async().Acquire({first, first + 2}, {},
                           [promise = std::move(promise)](AcquireResult granted) mutable {
                             promise.set_value(std::move(granted));
                           });
  EXPECT_THAT(Get(result).lock.names(), ElementsAre("ab"));
}

TEST_F(ReleasedApi, OtherArgumentsOfAStringAreOneNameWithoutAWarning) {
  const std::string text = "abc";
  EXPECT_THAT(session_.Acquire({text.begin(), text.end()}).lock.names(), ElementsAre("abc"));
  EXPECT_THAT(session_.Acquire({text.data(), 2}).lock.names(), ElementsAre("ab"));
}

// A linker stores "table" as the tail of "old_table".
TEST_F(ReleasedApi, NamesThatOverlapInMemoryRemainTwoNames) {
  const char* const from = "old_table";
  const char* const to = from + 4;
  const auto names_of = [](MultiLock&& mutex) {
    const std::unique_lock guard(mutex);
    return mutex.distributed_lock().names();
  };
  const auto both = ElementsAre("old_table", "table");
  EXPECT_THAT(names_of(MultiLock(session_, {{from}, {to}})), both);
  EXPECT_THAT(names_of(MultiLock(session_, {from, to})), both);
  EXPECT_THAT(session_.Acquire(LockRequest::For({from, to})).lock.names(), both);
  EXPECT_THAT(session_.Acquire({std::string_view(from), std::string_view(to)}).lock.names(), both);
  EXPECT_THAT(session_.Acquire({"old_table", "table"}).lock.names(), both);
  EXPECT_THAT(session_.Acquire({to}, {}).lock.names(), ElementsAre("table"));
}

// ---- Printing

TEST(ReleasedPrinting, AProgramsOperatorForAllEnumsIsPreferred) {
  std::ostringstream text;
  prints_to_any_stream::Print(text, AcquireStatus::kBusy);
  prints_to_ostream::Print(text, AcquireStatus::kTimedOut);
  text << AcquireStatus::kGranted;
  EXPECT_EQ(text.str(), "12granted");
}

}  // namespace
}  // namespace lockd
