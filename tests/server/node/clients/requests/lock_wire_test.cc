// Tests of the conversions from lock requests to commands, and from holds to wire records.
#include "server/node/clients/requests/lock_wire.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "protocol/frame.h"
#include "protocol/limits.h"

namespace lockd::node {
namespace {

using state::Claim;
using state::HoldState;
using state::LockMode;

void AddClaim(pb::AcquireRequest* request, const Claim& claim, pb::LockMode mode) {
  pb::Claim* const wire = request->add_also();
  wire->set_name(claim.name);
  wire->set_mode(mode);
  wire->set_permits(claim.permits);
  wire->set_of(claim.of);
}

// Returns all claims of the command, including the first.
std::vector<Claim> ClaimsIn(const state::Acquire& command) {
  const state::HoldExtras& more = *command.spec.more;
  std::vector<Claim> claims = {{command.name, command.spec.mode, more.permits, more.of}};
  claims.insert(claims.end(), more.also.begin(), more.also.end());
  return claims;
}

// Converts into a command whose fields are all set, to detect values that are not overwritten.
state::Acquire CommandOf(const pb::AcquireRequest& request, ConnectionEpoch epoch) {
  state::Acquire command;
  command.name = "before";
  command.spec = {
      .max_hold_ms = 9, .mode = LockMode::kUpdate, .more = state::HoldExtras{.value = "before"}};
  ReadCommand(request, epoch, &command);
  return command;
}

TEST(LockWire, ARequestOfBeforeLevel2IsACommandOfBeforeLevel2) {
  pb::AcquireRequest request;
  request.set_name("a");
  request.set_mode(pb::LOCK_MODE_EXCLUSIVE);
  request.set_max_hold_ms(7);
  const state::HoldSpec spec = CommandOf(request, ConnectionEpoch{1}).spec;
  EXPECT_EQ(spec, (state::HoldSpec{.max_hold_ms = 7, .mode = LockMode::kExclusive, .more = {}}));
  EXPECT_FALSE(spec.more);
}

// Sorting the names keeps each name's mode and permits with it.
TEST(LockWire, NamesAscendByTheirBytesInTheCommand) {
  const std::vector<Claim> ascending = {{"", LockMode::kShared, 0, 0},
                                        {"a", LockMode::kPermits, 2, 5},
                                        {"ab", LockMode::kExclusive, 0, 0},
                                        {"\xff", LockMode::kUpdate, 0, 0}};
  const std::vector<pb::LockMode> modes = {pb::LOCK_MODE_SHARED, pb::LOCK_MODE_PERMITS,
                                           pb::LOCK_MODE_EXCLUSIVE, pb::LOCK_MODE_UPDATE};
  std::vector<size_t> order = {0, 1, 2, 3};
  do {
    pb::AcquireRequest request;
    request.set_name(ascending[order[0]].name);
    request.set_mode(modes[order[0]]);
    request.set_permits(ascending[order[0]].permits);
    request.set_of(ascending[order[0]].of);
    for (size_t i = 1; i < order.size(); ++i) {
      AddClaim(&request, ascending[order[i]], modes[order[i]]);
    }
    EXPECT_EQ(ClaimsIn(CommandOf(request, ConnectionEpoch{1})), ascending)
        << order[0] << order[1] << order[2] << order[3];
  } while (std::next_permutation(order.begin(), order.end()));
}

TEST(LockWire, ANameThatStandsTwiceIsLeftForValidation) {
  pb::AcquireRequest request;
  request.set_name("b");
  request.set_mode(pb::LOCK_MODE_SHARED);
  AddClaim(&request, {.name = "a"}, pb::LOCK_MODE_SHARED);
  AddClaim(&request, {.name = "b"}, pb::LOCK_MODE_SHARED);
  std::vector<std::string> names;
  for (const Claim& claim : ClaimsIn(CommandOf(request, ConnectionEpoch{1}))) {
    names.push_back(claim.name);
  }
  EXPECT_EQ(names, (std::vector<std::string>{"a", "b", "b"}));
}

TEST(LockWire, ANumberThatIsNoModeBecomesNone) {
  for (const int number : {-1, 0, 8, 256 + 1, 256 + 2}) {
    pb::AcquireRequest request;
    request.set_mode(static_cast<pb::LockMode>(number));
    AddClaim(&request, {.name = "b"}, static_cast<pb::LockMode>(number));
    for (const Claim& claim : ClaimsIn(CommandOf(request, ConnectionEpoch{1}))) {
      EXPECT_EQ(FindLockMode(claim.mode), nullptr) << number;
    }
  }
}

// ---- Records

state::LockView SharedByThree() {
  state::LockView lock;
  lock.name = "a";
  lock.held = true;
  lock.holds = 3;
  lock.session = SessionId{1};
  lock.owner_id = "first";
  lock.token = FencingToken{11};
  lock.mode = LockMode::kShared;
  lock.value = std::string(1'000, 'v');
  state::HoldView other = lock;
  other.token = FencingToken{12};
  lock.others.push_back(other);
  other.token = FencingToken{13};
  other.state = HoldState::kClosed;
  lock.others.push_back(other);
  return lock;
}

TEST(LockWire, TheOldestHoldsThatFitAreShownAndAllAreCounted) {
  const state::LockView lock = SharedByThree();
  pb::LockRecord all;
  FillLock(lock, kClientFrameBytesMax, &all);
  ASSERT_EQ(all.holds_size(), 3);
  EXPECT_FALSE(all.holds(0).is_closed());
  EXPECT_TRUE(all.holds(2).is_closed());
  EXPECT_EQ(all.holds(1).value(), lock.value);
  for (int fitting = 0; fitting < 3; ++fitting) {
    pb::LockRecord some;
    FillLock(lock, static_cast<size_t>(fitting) * 1'100 + 500, &some);
    ASSERT_EQ(some.holds_size(), fitting);
    for (int i = 0; i < fitting; ++i)
      EXPECT_EQ(some.holds(i).token(), 11u + static_cast<uint64_t>(i));
    EXPECT_EQ(some.hold_count(), 3u);
    EXPECT_EQ(some.token(), 11u) << "the top-level fields are always there";
  }
}

TEST(LockWire, AListShowsOneHoldAndNoValue) {
  pb::LockRecord record;
  FillListedLock(SharedByThree(), &record);
  ASSERT_EQ(record.holds_size(), 1);
  EXPECT_EQ(record.holds(0).token(), 11u);
  EXPECT_EQ(record.holds(0).mode(), pb::LOCK_MODE_SHARED);
  EXPECT_TRUE(record.holds(0).value().empty());
  EXPECT_EQ(record.hold_count(), 3u);
}

TEST(LockWire, AFreeLockHasNoHolds) {
  state::LockView lock;
  lock.name = "a";
  pb::LockRecord record;
  FillLock(lock, kClientFrameBytesMax, &record);
  EXPECT_EQ(record.status(), pb::LOCK_STATUS_FREE);
  EXPECT_EQ(record.holds_size(), 0);
  EXPECT_EQ(record.hold_count(), 0u);
}

}  // namespace
}  // namespace lockd::node
