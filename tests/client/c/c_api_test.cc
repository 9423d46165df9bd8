// Tests the C API against a FakeCluster. tests/client/c tests the shared library.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <latch>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <lockd/lockd.h>
#include "absl/strings/str_join.h"
#include "tests/client/blocking_fixture.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

class CApi : public BlockingFixture {
 protected:
  void SetUp() override {
    lockd_client_options options = ClientDefaults();
    options.owner = "c program";
    ASSERT_EQ(lockd_client_new(&options, &c_), LOCKD_OK) << lockd_last_error();
  }
  void TearDown() override {
    lockd_client_close(c_);
    for (lockd_lock* lock : locks_) lockd_release(lock);
  }

  lockd_client_options ClientDefaults() const {
    lockd_client_options options{};
    options.size = sizeof options;
    options.endpoints = endpoints_.c_str();
    options.authority = options.certificate = options.key = options.token_file = "";
    return options;
  }
  static lockd_acquire_options InMode(lockd_mode mode = LOCKD_EXCLUSIVE) {
    lockd_acquire_options options{};
    options.size = sizeof options;
    options.mode = mode;
    return options;
  }
  lockd_lock* Lock(const char* name, const lockd_acquire_options& options = InMode()) {
    lockd_lock* lock = nullptr;
    EXPECT_EQ(lockd_acquire(c_, name, LOCKD_TRY, &options, &lock), LOCKD_OK) << lockd_last_error();
    return locks_.emplace_back(lock);
  }
  // Returns the status of an acquire that is expected to fail.
  lockd_status Fail(const char* name, int64_t wait_ms,
                    const lockd_acquire_options& options = InMode()) {
    auto* lock = reinterpret_cast<lockd_lock*>(this);
    const lockd_status status = lockd_acquire(c_, name, wait_ms, &options, &lock);
    EXPECT_EQ(lock, nullptr);
    return status;
  }
  // Returns once another thread waits for the name.
  std::future<lockd_status> StartWait(const char* name,
                                      const lockd_acquire_options& options = InMode()) {
    auto result = std::async(std::launch::async,
                             [this, name, options] { return Fail(name, LOCKD_FOREVER, options); });
    Await([&] { return CountWaiters(name) == 1; });
    return result;
  }
  static void ExpectError(lockd_status status, lockd_status expected, const std::string& text) {
    EXPECT_EQ(status, expected) << text;
    EXPECT_THAT(lockd_last_error(), ::testing::HasSubstr(text));
  }

  using Action = std::function<void(lockd_lock*)>;
  static void RunAction(lockd_lock* lock, void* action) { (*static_cast<Action*>(action))(lock); }
  static void Count(lockd_lock*, void* count) { ++*static_cast<std::atomic<int>*>(count); }

  const std::string endpoints_ = absl::StrJoin(cluster_.client_options().endpoints, ",");
  lockd_client* c_ = nullptr;
  std::vector<lockd_lock*> locks_;
  std::atomic<int> calls_{0};
};

TEST_F(CApi, AcquiresChecksAndReleases) {
  ASSERT_EQ(lockd_client_connect(c_, nullptr), LOCKD_OK);
  lockd_acquire_options options = InMode();
  options.value = "10.0.0.1";
  lockd_lock* const lock = Lock("a", options);
  const HoldRecord holder = observer_.GetLock("a")->holders.at(0);
  EXPECT_EQ(holder.owner_id, "c program");
  EXPECT_EQ(holder.value, "10.0.0.1");
  EXPECT_EQ(lockd_token(lock), holder.token.value());
  EXPECT_EQ(lockd_held(lock), 1);
  EXPECT_THAT(lockd_safe_ms(lock), ::testing::AllOf(::testing::Gt(5'000), ::testing::Le(10'000)));
  EXPECT_EQ(lockd_previous(lock), LOCKD_END_RELEASED);
  EXPECT_EQ(Fail("a", LOCKD_TRY), LOCKD_BUSY);
  EXPECT_EQ(Fail("a", 2'000), LOCKD_TIMED_OUT);
  EXPECT_EQ(lockd_release(lock), LOCKD_OK);
  EXPECT_TRUE(IsUnused("a"));
}

TEST_F(CApi, AcquiresEveryModeAndSeveralNames) {
  for (lockd_mode mode = LOCKD_EXCLUSIVE; mode < LOCKD_PERMITS; ++mode) {
    lockd_lock* const lock = Lock("a", InMode(mode));
    EXPECT_EQ(observer_.GetLock("a")->holders.at(0).mode, static_cast<LockMode>(mode));
    lockd_release(lock);
  }
  lockd_acquire_options permit = InMode();
  permit.permits = 1;
  permit.of = 2;
  lockd_lock* const first = Lock("slots", permit);
  EXPECT_EQ(lockd_fence_floor(Lock("slots", permit)), lockd_token(first));
  EXPECT_EQ(Fail("slots", LOCKD_TRY, permit), LOCKD_BUSY);

  const lockd_claim claims[] = {{"to", LOCKD_EXCLUSIVE, 0, 0}, {"from", LOCKD_SHARED, 0, 0}};
  lockd_lock* both = nullptr;
  ASSERT_EQ(lockd_acquire_all(c_, claims, 2, LOCKD_TRY, nullptr, &both), LOCKD_OK);
  Lock("from", InMode(LOCKD_SHARED));
  EXPECT_EQ(Fail("to", LOCKD_TRY, InMode(LOCKD_SHARED)), LOCKD_BUSY);
  ExpectError(lockd_convert(both, LOCKD_SHARED, LOCKD_TRY, nullptr), LOCKD_INVALID, "one name");
  EXPECT_EQ(lockd_release(both), LOCKD_OK);
}

TEST_F(CApi, PassesOnTheLimitsOfAHold) {
  lockd_acquire_options options = InMode();
  options.max_hold_ms = 2'000;
  options.lock_delay_ms = 20'000;
  lockd_lock* const lock = Lock("a", options);
  options = InMode();
  options.at_least_ms = 20'000;
  lockd_release(Lock("b", options));
  cluster_.Advance(10s);
  ExpectError(lockd_release(lock), LOCKD_LOST, "maximum hold time");
  EXPECT_EQ(Fail("b", LOCKD_TRY), LOCKD_BUSY);

  options = InMode();
  options.lock_delay_ms = 60'000;
  Lock("c", options);
  cluster_.SetUnreachable(true);
  cluster_.Advance(20s);
  cluster_.SetUnreachable(false);
  EXPECT_EQ(Fail("c", LOCKD_TRY), LOCKD_BUSY);
  cluster_.Advance(60s);
  EXPECT_EQ(lockd_previous(Lock("c")), LOCKD_END_EXPIRED);
}

TEST_F(CApi, AnUpgradeWaitsForReadersAndChangesTheToken) {
  AcquireResult reader = rival_.Acquire("a", {.mode = LockMode::kShared});
  lockd_lock* const lock = Lock("a", InMode(LOCKD_UPDATE));
  const uint64_t token = lockd_token(lock);
  EXPECT_EQ(lockd_convert(lock, LOCKD_EXCLUSIVE, LOCKD_TRY, nullptr), LOCKD_BUSY);
  EXPECT_EQ(lockd_convert(lock, LOCKD_EXCLUSIVE, 1'000, nullptr), LOCKD_TIMED_OUT);
  reader.lock.Release();
  EXPECT_EQ(lockd_convert(lock, LOCKD_EXCLUSIVE, LOCKD_FOREVER, nullptr), LOCKD_OK);
  EXPECT_GT(lockd_token(lock), token);
  cluster_.TakeLock("a");
  EXPECT_EQ(lockd_convert(lock, LOCKD_SHARED, LOCKD_TRY, nullptr), LOCKD_LOST);
}

TEST_F(CApi, AReleaseEndsAConversionOfAnotherThread) {
  const AcquireResult reader = rival_.Acquire("a", {.mode = LockMode::kShared});
  lockd_lock* const lock = Lock("a", InMode(LOCKD_UPDATE));
  auto converted = std::async(std::launch::async, [&] {
    return lockd_convert(lock, LOCKD_EXCLUSIVE, LOCKD_FOREVER, nullptr);
  });
  Await([&] { return CountWaiters("a") == 1; });
  EXPECT_EQ(lockd_held(lock), 1);
  auto released = std::async(std::launch::async, [&] { return lockd_release(lock); });
  EXPECT_EQ(Get(converted), LOCKD_CANCELLED);
  EXPECT_EQ(Get(released), LOCKD_OK);
}

TEST_F(CApi, AThreadDoesNotWaitForItselfForEver) {
  Lock("a", InMode(LOCKD_SHARED));
  ExpectError(Fail("a", LOCKD_FOREVER), LOCKD_DEADLOCK, "this thread has acquired");
  lockd_lock* const update = Lock("a", InMode(LOCKD_UPDATE));
  ExpectError(lockd_convert(update, LOCKD_EXCLUSIVE, LOCKD_FOREVER, nullptr), LOCKD_DEADLOCK,
              "this thread has acquired");
  EXPECT_EQ(lockd_held(update), 1);
}

TEST_F(CApi, AThreadWaitsForALockThatItHasHandedOn) {
  lockd_acquire_options options = InMode();
  options.max_hold_ms = 30'000;
  lockd_lock* const first = Lock("a", options);
  ExpectError(Fail("a", LOCKD_FOREVER), LOCKD_DEADLOCK, "lockd_hand_on");
  EXPECT_EQ(lockd_hand_on(first), LOCKD_OK);
  EXPECT_EQ(lockd_acquire(c_, "a", LOCKD_FOREVER, nullptr, &locks_.emplace_back()), LOCKD_OK);
  EXPECT_EQ(lockd_hand_on(nullptr), LOCKD_INVALID);
}

TEST_F(CApi, ACancelEndsPresentAndLaterWaits) {
  AcquireResult held = rival_.Acquire("a");
  lockd_acquire_options options = InMode();
  ASSERT_EQ(lockd_cancel_new(&options.cancel), LOCKD_OK);
  lockd_lock* const earlier = Lock("b", options);
  auto waiting = StartWait("a", options);
  EXPECT_EQ(lockd_cancel_request(options.cancel), LOCKD_OK);
  EXPECT_EQ(Get(waiting), LOCKD_CANCELLED);
  held.lock.Release();
  EXPECT_EQ(Fail("a", LOCKD_FOREVER, options), LOCKD_CANCELLED);
  EXPECT_EQ(lockd_client_connect(c_, options.cancel), LOCKD_CANCELLED);
  EXPECT_EQ(lockd_convert(earlier, LOCKD_SHARED, LOCKD_TRY, options.cancel), LOCKD_CANCELLED);
  EXPECT_TRUE(IsUnused("a"));
  EXPECT_EQ(lockd_held(earlier), 1);
  EXPECT_EQ(lockd_cancel_free(options.cancel), LOCKD_OK);
  ExpectError(Fail("a", LOCKD_TRY, options), LOCKD_INVALID, "cancel object was already freed");
}

TEST_F(CApi, HandlesMayBeFreedInAnyOrder) {
  const AcquireResult held = rival_.Acquire("a");
  lockd_lock* const lock = Lock("b");
  ASSERT_EQ(lockd_on_loss(lock, Count, &calls_), LOCKD_OK);
  lockd_acquire_options options = InMode();
  ASSERT_EQ(lockd_cancel_new(&options.cancel), LOCKD_OK);
  auto waiting = StartWait("a", options);
  EXPECT_EQ(lockd_cancel_free(options.cancel), LOCKD_OK);
  EXPECT_EQ(lockd_client_close(c_), LOCKD_OK);
  EXPECT_EQ(Get(waiting), LOCKD_CLOSED);
  EXPECT_EQ(calls_, 1);
  EXPECT_EQ(lockd_held(lock), 0);
  EXPECT_EQ(lockd_convert(lock, LOCKD_SHARED, LOCKD_TRY, nullptr), LOCKD_LOST);
  EXPECT_EQ(lockd_release(lock), LOCKD_LOST);
  EXPECT_FALSE(IsUnused("b"));
  cluster_.Advance(11s);
  EXPECT_TRUE(IsUnused("b"));
}

TEST_F(CApi, AnOutageIsReportedInEveryWay) {
  lockd_lock* const lock = Lock("a");
  std::atomic<int> warnings{0};
  ASSERT_EQ(lockd_on_jeopardy(lock, Count, &warnings), LOCKD_OK);
  ASSERT_EQ(lockd_on_loss(lock, Count, &calls_), LOCKD_OK);
  cluster_.SetUnreachable(true);
  cluster_.Advance(7s);
  Await([&] { return warnings == 1; });
  EXPECT_EQ(lockd_held(lock), 1);
  EXPECT_EQ(calls_, 0);
  cluster_.Advance(4s);
  Await([&] { return calls_ == 1; });
  ExpectError(lockd_held(lock), 0, "lockd_held: the session was lost");
  EXPECT_EQ(lockd_safe_ms(lock), 0);
  EXPECT_NE(lockd_token(lock), 0);
  ASSERT_EQ(lockd_on_loss(lock, Count, &calls_), LOCKD_OK);
  EXPECT_EQ(calls_, 2) << "a late callback runs at once";
  EXPECT_EQ(lockd_release(lock), LOCKD_LOST);
  EXPECT_EQ(lockd_client_connect(c_, nullptr), LOCKD_UNAVAILABLE);
  cluster_.SetUnreachable(false);
  EXPECT_EQ(lockd_held(Lock("b")), 1) << "in a new session";
}

TEST_F(CApi, AnUnconfirmedReleaseIsNotALoss) {
  lockd_lock* const lock = Lock("a");
  cluster_.SetUnreachable(true);
  ExpectError(lockd_release(lock), LOCKD_UNAVAILABLE, "continues in the background");
  cluster_.SetUnreachable(false);
}

TEST_F(CApi, RemovedCallbacksDoNotRun) {
  lockd_lock* const released = Lock("a");
  lockd_lock* const cleared = Lock("b");
  ASSERT_EQ(lockd_on_loss(released, Count, &calls_), LOCKD_OK);
  ASSERT_EQ(lockd_on_jeopardy(released, Count, &calls_), LOCKD_OK);
  ASSERT_EQ(lockd_on_loss(cleared, Count, &calls_), LOCKD_OK);
  ASSERT_EQ(lockd_on_loss(cleared, nullptr, nullptr), LOCKD_OK);
  lockd_release(released);
  lockd_client_close(c_);
  EXPECT_EQ(calls_, 0);
}

TEST_F(CApi, ACallbackMayReleaseAcquireAndClose) {
  std::promise<std::vector<lockd_status>> statuses;
  Action action = [&](lockd_lock* lock) {
    lockd_lock* other = nullptr;
    statuses.set_value({lockd_release(lock), lockd_acquire(c_, "b", LOCKD_FOREVER, nullptr, &other),
                        lockd_release(other), lockd_client_close(c_)});
  };
  ASSERT_EQ(lockd_on_loss(Lock("a"), RunAction, &action), LOCKD_OK);
  ASSERT_TRUE(observer_.Unlock("a").ok());
  auto result = statuses.get_future();
  EXPECT_THAT(Get(result), ::testing::ElementsAre(LOCKD_LOST, LOCKD_OK, LOCKD_OK, LOCKD_OK));
}

// Closing the client makes the locks lost, so the callbacks run in the threads that set them.
TEST_F(CApi, AReleaseWaitsForTheCallback) {
  lockd_lock* const lock = Lock("a");
  lockd_client_close(c_);
  std::latch started(1);
  Action action = [&](lockd_lock*) {
    started.count_down();
    while (lockd_token(lock) != 0) std::this_thread::yield();  // until the release has begun
    for (int i = 0; i < 100; ++i) std::this_thread::yield();
    ++calls_;
  };
  const std::jthread setter([&] { EXPECT_EQ(lockd_on_loss(lock, RunAction, &action), LOCKD_OK); });
  started.wait();
  EXPECT_EQ(lockd_release(lock), LOCKD_LOST);
  EXPECT_EQ(calls_, 1);
}

TEST_F(CApi, TwoCallbacksMayReleaseEachOthersLocks) {
  lockd_lock* const a = Lock("a");
  lockd_lock* const b = Lock("b");
  std::latch both_run(2);
  Action action = [&](lockd_lock* lock) {
    both_run.arrive_and_wait();
    EXPECT_EQ(lockd_release(lock == a ? b : a), LOCKD_LOST);
    ++calls_;
  };
  ASSERT_EQ(lockd_on_loss(a, RunAction, &action), LOCKD_OK);
  ASSERT_EQ(lockd_on_loss(b, RunAction, &action), LOCKD_OK);
  lockd_client_close(c_);
  EXPECT_EQ(calls_, 2);
}

TEST_F(CApi, RejectsNullFreedAndWrongHandles) {
  lockd_lock* const freed = Lock("a");
  lockd_release(freed);
  lockd_lock* const live = Lock("a");
  for (lockd_lock* lock :
       {freed, reinterpret_cast<lockd_lock*>(c_), static_cast<lockd_lock*>(nullptr)}) {
    EXPECT_EQ(lockd_held(lock), 0);
    EXPECT_EQ(lockd_token(lock) + lockd_fence_floor(lock), 0);
    EXPECT_EQ(lockd_safe_ms(lock), 0);
    EXPECT_EQ(lockd_previous(lock), LOCKD_END_UNKNOWN);
    EXPECT_EQ(lockd_on_loss(lock, Count, &calls_), LOCKD_INVALID);
    EXPECT_EQ(lockd_on_jeopardy(lock, Count, &calls_), LOCKD_INVALID);
    EXPECT_EQ(lockd_convert(lock, LOCKD_SHARED, LOCKD_TRY, nullptr), LOCKD_INVALID);
    ExpectError(lockd_release(lock), LOCKD_INVALID, "lockd_release: the lock ");
  }
  EXPECT_EQ(lockd_held(live), 1);
  EXPECT_EQ(lockd_client_close(nullptr), LOCKD_OK);
  EXPECT_EQ(lockd_cancel_free(nullptr), LOCKD_OK);
  EXPECT_EQ(lockd_cancel_request(nullptr), LOCKD_INVALID);
  EXPECT_EQ(lockd_cancel_new(nullptr), LOCKD_INVALID);
  EXPECT_EQ(lockd_client_new(nullptr, nullptr), LOCKD_INVALID);
  EXPECT_EQ(lockd_client_connect(nullptr, nullptr), LOCKD_INVALID);
  EXPECT_EQ(lockd_acquire(c_, "b", LOCKD_TRY, nullptr, nullptr), LOCKD_INVALID);
  EXPECT_TRUE(IsUnused("b"));
  lockd_client_close(c_);
  ExpectError(lockd_client_close(c_), LOCKD_INVALID, "the client was already freed");
  EXPECT_EQ(Fail("b", LOCKD_TRY), LOCKD_INVALID);
}

TEST_F(CApi, RejectsWrongArguments) {
  ExpectError(Fail(nullptr, LOCKD_TRY), LOCKD_INVALID, "lockd_acquire: a lock name is NULL");
  ExpectError(Fail("", LOCKD_FOREVER), LOCKD_INVALID, "1 to 1024 bytes");
  ExpectError(Fail("a", -1), LOCKD_INVALID, "wait_ms is -1");
  ExpectError(Fail("a", LOCKD_TRY, InMode(256)), LOCKD_INVALID, "unknown lock mode 256");
  ExpectError(Fail("a", LOCKD_TRY, InMode(-1)), LOCKD_INVALID, "unknown lock mode -1");
  ExpectError(Fail("a", LOCKD_TRY, InMode(LOCKD_PERMITS)), LOCKD_INVALID, "not 0 of 0");
  ExpectError(Fail("a", LOCKD_TRY, {}), LOCKD_INVALID, "options.size is 0");

  const lockd_claim twice[] = {{"a", LOCKD_SHARED, 0, 0}, {"a", LOCKD_SHARED, 0, 0}};
  const lockd_acquire_options shared = InMode(LOCKD_SHARED);
  lockd_lock* lock = nullptr;
  ExpectError(lockd_acquire_all(c_, nullptr, 1, 0, nullptr, &lock), LOCKD_INVALID, "is NULL");
  ExpectError(lockd_acquire_all(c_, twice, 0, 0, nullptr, &lock), LOCKD_INVALID, "not 0");
  ExpectError(lockd_acquire_all(c_, twice, SIZE_MAX, 0, nullptr, &lock), LOCKD_INVALID, "1 to 128");
  ExpectError(lockd_acquire_all(c_, twice, 1, 0, &shared, &lock), LOCKD_INVALID, "in the claims");
  EXPECT_EQ(lockd_acquire_all(c_, twice, 2, 0, nullptr, &lock), LOCKD_INVALID);
  ExpectError(lockd_convert(Lock("a"), 7, 0, nullptr), LOCKD_INVALID, "unknown lock mode 7");
  ExpectError(lockd_convert(Lock("b"), 1, INT64_MIN, nullptr), LOCKD_INVALID, "wait_ms");
  EXPECT_STREQ(lockd_status_name(LOCKD_TIMED_OUT), "timed out");
  EXPECT_STREQ(lockd_status_name(-1), "unknown status");
  std::jthread([] { EXPECT_STREQ(lockd_last_error(), ""); }).join();
}

TEST_F(CApi, RejectsWrongClientOptions) {
  const auto expect_invalid = [&](auto lockd_client_options::*field, auto value, const char* text) {
    lockd_client_options options = ClientDefaults();
    options.*field = value;
    lockd_client* client = c_;
    ExpectError(lockd_client_new(&options, &client), LOCKD_INVALID, text);
    EXPECT_EQ(client, nullptr);
  };
  expect_invalid(&lockd_client_options::size, sizeof(void*), "options.size");
  expect_invalid(&lockd_client_options::size, SIZE_MAX, "options.size");
  expect_invalid(&lockd_client_options::endpoints, "", "must not be empty");
  expect_invalid(&lockd_client_options::endpoints, "no port", "no port");
  expect_invalid(&lockd_client_options::ttl_ms, -1, "negative");
  expect_invalid(&lockd_client_options::ttl_ms, 30, "ttl_ms is 30; pass 1000 to 3600000 millis");
  expect_invalid(&lockd_client_options::ttl_ms, 3'600'001, "ttl_ms is 3600001");
  expect_invalid(&lockd_client_options::grace_ms, 2'999, "grace_ms is 2999; pass at least 3000");
  expect_invalid(&lockd_client_options::owner, std::string(257, 'x').c_str(), "at most 256");
  expect_invalid(&lockd_client_options::authority, "missing.crt", "missing.crt");
  expect_invalid(&lockd_client_options::token_file, "a.token",
                 "needs TLS: set the client's authority option");

  lockd_client_close(c_);
  lockd_client_options options = ClientDefaults();
  options.ttl_ms = 3'600'000;
  options.grace_ms = 3'000;
  ASSERT_EQ(lockd_client_new(&options, &c_), LOCKD_OK);
  EXPECT_EQ(lockd_held(Lock("a")), 1);
}

TEST_F(CApi, AcceptsTheOptionsOfALaterVersionUnlessTheyAreUsed) {
  struct {
    lockd_acquire_options known = InMode();
    uint64_t added = 0;
  } later;
  later.known.size = sizeof later;
  EXPECT_EQ(lockd_held(Lock("a", later.known)), 1);
  later.added = 1;
  ExpectError(Fail("b", LOCKD_TRY, later.known), LOCKD_INVALID, "does not know");
}

TEST_F(CApi, ReportsEveryChangeAndWarnsThroughTheProgramsFunction) {
  std::vector<lockd_state> states;
  std::string warning;
  lockd_client_options options = ClientDefaults();
  options.on_warning = [](const char* text, void* to) { *static_cast<std::string*>(to) = text; };
  options.warning_context = &warning;
  lockd_client_close(c_);
  ASSERT_EQ(lockd_client_new(&options, &c_), LOCKD_OK);
  const auto record = [](lockd_lock*, lockd_state state, void* to) {
    static_cast<std::vector<lockd_state>*>(to)->push_back(state);
  };
  ASSERT_EQ(lockd_on_change(Lock("a"), record, &states), LOCKD_OK);
  for (const auto outage : {6s, 20s}) {
    cluster_.SetUnreachable(true);
    cluster_.Advance(outage);
    cluster_.SetUnreachable(false);
    cluster_.Advance(2s);
  }
  lockd_client_close(std::exchange(c_, nullptr));
  EXPECT_THAT(states, ::testing::ElementsAre(LOCKD_STATE_JEOPARDY, LOCKD_STATE_HEALTHY,
                                             LOCKD_STATE_JEOPARDY, LOCKD_STATE_LOST));
  EXPECT_THAT(warning, ::testing::HasSubstr("lost the lock"));
}

TEST_F(CApi, ARevokedLockWaitsForItsRelease) {
  lockd_lock* const lock = Lock("a");
  ASSERT_TRUE(observer_.Unlock("a").ok());
  cluster_.Advance(5s);
  EXPECT_EQ(lockd_held(lock), 0);
  EXPECT_FALSE(IsUnused("a"));
  EXPECT_EQ(lockd_release(lock), LOCKD_LOST);
  EXPECT_TRUE(IsUnused("a"));
}

}  // namespace
}  // namespace lockd
