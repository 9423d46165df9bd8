// Tests of AcquireSpec: its normalisation, its validation, and its encoding on the wire.
#include "client/session/operations/acquire_spec.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <set>
#include <string>

#include "client/session/operations/request_window.h"
#include "client/session/operations/ticket.h"
#include "client/session/request_encoder.h"
#include "protocol/frame.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"

namespace lockd::client {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using namespace std::chrono_literals;

constexpr MutationHead kHead{
    .session = SessionId(7), .sequence = Sequence(3), .acknowledged_through = Sequence(2)};

LockRequest Everything() {
  return {.claims = {{.name = "b", .permits = 2, .of = 3}, {"c", LockMode::kShared}, {"a"}},
          .options = {.wait = 5s, .max_hold = 1min, .at_least = 2s, .lock_delay = 3s},
          .value = "here"};
}

template <typename Message>
Message Decode(const std::string& bytes) {
  FrameDecoder decoder(kClientFrameBytesMax);
  decoder.Feed(bytes);
  FrameView frame;
  EXPECT_EQ(decoder.Next(&frame), FrameDecoder::Result::kFrame);
  Message message;
  EXPECT_TRUE(message.ParseFromString(std::string(frame.payload)));
  return message;
}

TEST(AcquireSpec, NamesStandInByteOrder) {
  const AcquireSpec spec = MakeAcquireSpec(
      LockRequest{.claims = {{"b"}, {"\xff", LockMode::kShared}, {"a", LockMode::kUpdate}}});
  EXPECT_EQ(spec.name, "a");
  EXPECT_EQ(spec.options.mode, LockMode::kUpdate);
  ASSERT_EQ(spec.also.size(), 2u);
  EXPECT_EQ(spec.also[0].name, "b");
  EXPECT_EQ(spec.also[1].name, "\xff");
  EXPECT_EQ(spec.last_mode(), LockMode::kShared);
}

TEST(AcquireSpec, PermitsNeedNoMode) {
  EXPECT_EQ(MakeAcquireSpec("a", {.permits = 1, .of = 3}).options.mode, LockMode::kPermits);
  EXPECT_EQ(MakeAcquireSpec(Everything()).also.front().mode, LockMode::kPermits);
}

TEST(AcquireSpec, OnlyAnExclusiveLockWithNothingElseIsPlain) {
  EXPECT_TRUE(MakeAcquireSpec("a", {.wait = 5s, .max_hold = 1min}).is_plain());
  EXPECT_TRUE(MakeAcquireSpec(LockRequest{.claims = {{"a"}}}).is_plain());
  EXPECT_FALSE(MakeAcquireSpec("a", {.mode = LockMode::kShared}).is_plain());
  EXPECT_FALSE(MakeAcquireSpec("a", {.permits = 1, .of = 1}).is_plain());
  EXPECT_FALSE(MakeAcquireSpec("a", {.at_least = 1ms}).is_plain());
  EXPECT_FALSE(MakeAcquireSpec("a", {.lock_delay = 1ms}).is_plain());
  EXPECT_FALSE(MakeAcquireSpec(LockRequest{.claims = {{"a"}, {"b"}}}).is_plain());
  EXPECT_FALSE(MakeAcquireSpec(LockRequest{.claims = {{"a"}}, .value = "v"}).is_plain());
}

// Returns the value or the first element of a field, or "" if the field is not set.
std::string TextOfField(const pb::AcquireRequest& lite,
                        const google::protobuf::FieldDescriptor* field) {
  lockd::pb::AcquireRequest wire;
  EXPECT_TRUE(wire.ParseFromString(lite.SerializeAsString()));
  const auto* const reflection = lockd::pb::AcquireRequest::GetReflection();
  std::string text;
  if (field->is_repeated() ? reflection->FieldSize(wire, field) > 0
                           : reflection->HasField(wire, field)) {
    google::protobuf::TextFormat::PrintFieldValueToString(wire, field,
                                                          field->is_repeated() ? 0 : -1, &text);
  }
  return text;
}

// The encoder, is_plain() and the ticket reader would compile if they lacked a new option.
TEST(AcquireSpec, EveryFieldOfTheRequestIsSentClassifiedAndReadFromATicket) {
  const std::map<std::string, AcquireSpec> examples = {
      {"name", {.name = "a"}},
      {"mode", MakeAcquireSpec("a", {.mode = LockMode::kShared})},
      {"wait_ms", MakeAcquireSpec("a", {.wait = 1s})},
      {"max_hold_ms", MakeAcquireSpec("a", {.max_hold = 1s})},
      {"permits", MakeAcquireSpec("a", {.permits = 2, .of = 3})},
      {"of", MakeAcquireSpec("a", {.permits = 2, .of = 3})},
      {"also", {.name = "a", .also = {{"b", LockMode::kPermits, 2, 3}}}},
      {"at_least_ms", MakeAcquireSpec("a", {.at_least = 1s})},
      {"lock_delay_ms", MakeAcquireSpec("a", {.lock_delay = 1s})},
      {"value", {.name = "a", .value = "v"}},
      {"wants_notice", MakeAcquireSpec("a", {.wants_notice = true})},
      {"waited_for_by", {.name = "a", .waited_for_by = {{1, 2}}}},
      {"is_inherited", {.name = "a", .waited_for_by = {{1, 2}}, .may_deadlock = true}},
      {"trace_id", {.name = "a", .trace_id = "t"}},
  };
  const std::set<std::string> not_options = {"mutation", "converts_acquire_id"};
  const std::set<std::string> plain = {"name", "wait_ms", "max_hold_ms", "trace_id"};
  const std::set<std::string> unused_after_grant = {"wait_ms", "value", "waited_for_by",
                                                    "is_inherited", "trace_id"};

  for (int i = 0; i < lockd::pb::AcquireRequest::descriptor()->field_count(); ++i) {
    const auto* const field = lockd::pb::AcquireRequest::descriptor()->field(i);
    const std::string name(field->name());
    if (not_options.contains(name)) continue;
    SCOPED_TRACE(name);
    ASSERT_TRUE(examples.contains(name)) << "add an example that sets this field";
    const AcquireSpec& spec = examples.at(name);
    EXPECT_EQ(spec.is_plain(), plain.contains(name));
    std::string bytes;
    RequestEncoder().Acquire(bytes, kHead, spec, spec.options.wait);
    const auto sent = Decode<pb::AcquireRequest>(bytes);
    EXPECT_NE(TextOfField(sent, field), "");
    pb::AcquireRequest resumed;
    FillAsked(MakeAcquireSpec(sent), &resumed);
    EXPECT_EQ(TextOfField(resumed, field),
              unused_after_grant.contains(name) ? "" : TextOfField(sent, field));
  }
  EXPECT_EQ(lockd::pb::Claim::descriptor()->field_count(), 4)
      << "set the new field in the example for `also`";
}

TEST(AcquireSpec, WhatNoServerTakesIsRefusedWithItsReason) {
  const auto named = [](size_t count, size_t bytes) {
    LockRequest request;
    request.claims.reserve(count);
    for (size_t i = 0; i < count; ++i) {
      std::string name = std::to_string(1'000 + i);
      name.resize(bytes, 'x');
      request.claims.push_back({std::move(name)});
    }
    return request;
  };
  EXPECT_THAT(WhyInvalid(MakeAcquireSpec(Everything())), IsEmpty());
  EXPECT_THAT(WhyInvalid(MakeAcquireSpec(named(kNamesMax, kNamesBytesMax / kNamesMax))), IsEmpty());
  const std::string longest(kValueBytesMax, 'v');
  EXPECT_THAT(WhyInvalid(MakeAcquireSpec(LockRequest{.claims = {{"a"}}, .value = longest})),
              IsEmpty());
  EXPECT_THAT(WhyInvalid(MakeAcquireSpec("a", {.permits = kPermitsMax, .of = kPermitsMax})),
              IsEmpty());

  const std::pair<AcquireSpec, const char*> refused[] = {
      {MakeAcquireSpec(LockRequest{}), "a lock name must have 1 to 1024 bytes, not 0"},
      {MakeAcquireSpec(LockRequest{.claims = {{"a"}, {std::string(1'025, 'x')}}}),
       "bytes, not 1025"},
      {MakeAcquireSpec(LockRequest{.claims = {{"a"}, {"b\n"}, {"b\n"}}}), "not b\\x0a twice"},
      {MakeAcquireSpec(named(kNamesMax + 1, 4)), "at most 128 names, not 129"},
      {MakeAcquireSpec(named(33, 1'000)), "at most 32768 bytes, not 33000"},
      {MakeAcquireSpec(LockRequest{.claims = {{"a"}}, .value = longest + "v"}),
       "4096 bytes, not 4097"},
      {MakeAcquireSpec("a", {.permits = 1}), "not 1 of 0"},
      {MakeAcquireSpec("a", {.of = 3}), "not 0 of 3"},
      {MakeAcquireSpec("a", {.permits = 4, .of = 3}), "not 4 of 3"},
      {MakeAcquireSpec("a", {.permits = 1, .of = kPermitsMax + 1}), "at most 1000000000"},
      {MakeAcquireSpec("a", {.mode = LockMode::kPermits}), "not 0 of 0"},
      {MakeAcquireSpec("a", {.mode = LockMode::kShared, .permits = 1, .of = 3}),
       "with the mode shared"},
      {MakeAcquireSpec(LockRequest{.claims = {{"a"}, {.name = "b", .permits = 2, .of = 1}}}),
       "not 2 of 1"},
      {MakeAcquireSpec("a", {.wait = -1ms}), "negative"},
      {MakeAcquireSpec("a", {.lock_delay = -1ms}), "negative"},
      {MakeAcquireSpec("a", {.at_least = 32 * 24h}), "at_least must be at most"},
      {MakeAcquireSpec("a", {.mode = static_cast<LockMode>(9)}), "unknown lock mode 9"},
      {MakeAcquireSpec("a", {.lock_delay = 2h}), "at most 1h"},
  };
  for (const auto& [spec, why] : refused) EXPECT_THAT(WhyInvalid(spec), HasSubstr(why));
}

TEST(RequestEncoder, APlainRequestHasOnlyItsOwnFields) {
  RequestEncoder encoder;
  std::string used;  // earlier requests must not affect the encoding
  encoder.Acquire(used, kHead, MakeAcquireSpec(Everything()), 5s);
  encoder.Release(used, kHead, Sequence(1), true);

  std::string bytes;
  encoder.Acquire(bytes, kHead, MakeAcquireSpec("a", {.max_hold = 1min}), 250ms);
  encoder.Release(bytes, kHead, "a", FencingToken(9));

  pb::Mutation head;
  head.set_session_id(7);
  head.set_sequence(3);
  head.set_acknowledged_through(2);
  pb::AcquireRequest acquire;
  *acquire.mutable_mutation() = head;
  acquire.set_name("a");
  acquire.set_mode(pb::LOCK_MODE_EXCLUSIVE);
  acquire.set_wait_ms(250);
  acquire.set_max_hold_ms(60'000);
  pb::ReleaseRequest release;
  *release.mutable_mutation() = head;
  release.set_name("a");
  release.set_token(9);
  const uint32_t id = RequestWindow::RequestId(Sequence(3));
  std::string expected;
  AppendFrame(expected, {.opcode = Opcode::kAcquire, .group = GroupId(0), .request_id = id},
              acquire);
  AppendFrame(expected, {.opcode = Opcode::kRelease, .group = GroupId(0), .request_id = id},
              release);
  EXPECT_EQ(bytes, expected);
}

TEST(RequestEncoder, SendsAllThatWasAskedFor) {
  RequestEncoder encoder;
  std::string bytes;
  encoder.Acquire(bytes, kHead, MakeAcquireSpec(Everything()), kWaitWithoutLimit);
  const auto request = Decode<pb::AcquireRequest>(bytes);
  EXPECT_EQ(request.name(), "a");
  EXPECT_EQ(request.mode(), pb::LOCK_MODE_EXCLUSIVE);
  EXPECT_EQ(request.wait_ms(), -1);
  EXPECT_EQ(request.at_least_ms(), 2'000);
  EXPECT_EQ(request.lock_delay_ms(), 3'000);
  EXPECT_EQ(request.value(), "here");
  ASSERT_EQ(request.also_size(), 2);
  EXPECT_EQ(request.also(0).name(), "b");
  EXPECT_EQ(request.also(0).mode(), pb::LOCK_MODE_PERMITS);
  EXPECT_EQ(request.also(0).permits(), 2u);
  EXPECT_EQ(request.also(0).of(), 3u);
  EXPECT_EQ(request.also(1).name(), "c");
  EXPECT_EQ(request.also(1).mode(), pb::LOCK_MODE_SHARED);
}

TEST(RequestEncoder, EachModeHasItsNumber) {
  const std::pair<LockMode, pb::LockMode> modes[] = {
      {LockMode::kExclusive, pb::LOCK_MODE_EXCLUSIVE},
      {LockMode::kShared, pb::LOCK_MODE_SHARED},
      {LockMode::kUpdate, pb::LOCK_MODE_UPDATE},
      {LockMode::kIntentShared, pb::LOCK_MODE_INTENT_SHARED},
      {LockMode::kIntentExclusive, pb::LOCK_MODE_INTENT_EXCLUSIVE},
      {LockMode::kSharedIntentExclusive, pb::LOCK_MODE_SHARED_INTENT_EXCLUSIVE},
      {LockMode::kPermits, pb::LOCK_MODE_PERMITS},
  };
  RequestEncoder encoder;
  for (const auto& [mode, wire] : modes) {
    std::string bytes;
    encoder.Acquire(bytes, kHead, MakeAcquireSpec("a", {.mode = mode}), kTry);
    EXPECT_EQ(Decode<pb::AcquireRequest>(bytes).mode(), wire) << ToString(mode);
  }
}

}  // namespace
}  // namespace lockd::client
