#include "server/state/command.h"

#include <algorithm>
#include <tuple>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "server/state/fields.h"

namespace lockd::state {
namespace {

constexpr uint16_t kBatchVersion = 1;
constexpr size_t kBatchHeaderBytes = 2 + 8 + 4;
constexpr size_t kEnvelopeHeaderBytes = 2 + 1 + 4;
constexpr size_t kCountOffset = 2 + 8;

// Numbers in the log; never re-used.
enum class CommandKind : uint8_t {
  kOpenSession = 1,
  kAttachSession = 2,
  kKeepAlives = 3,
  kCloseSession = 4,
  kDisconnect = 5,
  kTakeOverSession = 6,
  kAbandonSession = 7,
  kOpenAndAcquire = 8,
  kMarkAbsent = 9,
  kAcquire = 16,
  kRelease = 17,
  kCancel = 18,
  kReconcile = 19,
  kSetValue = 20,
  kUnlock = 32,
  kEndSession = 33,
  kBootstrap = 64,
  kRegisterMember = 65,
  kSetSettings = 66,
  kSetFeatureLevel = 67,
  kChangeMembers = 68,
  kRefound = 69,
  kSetPolicy = 70,
  kStagePolicy = 71,
  kCommitPolicy = 72,
  kRaiseTokenFloor = 73,
};

// One list of fields for each struct, in the order of types.h. `T` is const when writing.

template <typename IO, typename T>
void MutationFields(IO& io, T& m) {
  io.Number(m.session);
  io.Number(m.epoch);
  io.Number(m.sequence);
  io.Number(m.acknowledged_through);
  NumberList(io, m.acknowledged_acquires);
}

template <typename IO, typename T>
void BootstrapFields(IO& io, T& b) {
  io.Number(b.cluster_id);
  io.Level(b.feature_level);
  SettingsFields(io, b.settings);
  io.List(b.members, [&io](auto& member) { MemberFields(io, member); });
}

// What feature level 2 has added, as in HoldSpecFields: only there when it says something.
struct ReleaseExtras {
  Sequence acquire;
  bool is_unused = false;
  friend bool operator==(const ReleaseExtras&, const ReleaseExtras&) = default;
};
template <typename IO, typename T>
void ReleaseTail(IO& io, T& release) {
  Sparse<ReleaseExtras> extras;
  if (std::is_const_v<T> && (!release.acquire.is_zero() || release.is_unused)) {
    extras.Set({release.acquire, release.is_unused});
  }
  io.Tail(extras, [&io](auto& fields) {
    io.Number(fields.acquire);
    io.Flag(fields.is_unused);
  });
  if constexpr (!std::is_const_v<T>) {
    release.acquire = extras->acquire;
    release.is_unused = extras->is_unused;
  }
}

template <typename IO, typename T>
void FlagTail(IO& io, T& flag) {
  Sparse<bool> tail(flag);
  io.Tail(tail, [&io](auto& value) { io.Flag(value); });
  if constexpr (!std::is_const_v<T>) flag = *tail;
}

template <typename IO, typename T>
void OpenFields(IO& io, T& open) {
  io.Bytes(open.nonce);
  io.Number(open.ttl_ms);
  io.Number(open.grace_ms);
  io.Bytes(open.owner_id);
}

// A field is there if it or a later one is set, so older commands keep their bytes.
template <typename IO, typename T>
void OpenSessionTail(IO& io, T& open) {
  using Later = std::pair<int64_t, bool>;
  using Extras = std::pair<std::string, Sparse<Later>>;
  Sparse<Extras> extras(
      Extras(*open.principal, Later(open.confirm_within_ms, open.follows_unanswered)));
  io.Tail(extras, [&io](auto& fields) {
    io.Bytes(fields.first);
    io.Tail(fields.second, [&io](auto& later) {
      io.Number(later.first);
      FlagTail(io, later.second);
    });
  });
  if constexpr (!std::is_const_v<T>) {
    open.principal = extras->first;
    open.confirm_within_ms = extras->second->first;
    open.follows_unanswered = extras->second->second;
  }
}

// The open has all its fields here, because only the end of a payload can be a tail.
template <typename IO, typename T>
void OpenAndAcquireFields(IO& io, T& c) {
  OpenFields(io, c.open);
  std::string principal = *c.open.principal;
  io.Bytes(principal);
  if constexpr (!std::is_const_v<T>) c.open.principal = std::move(principal);
  io.Number(c.open.confirm_within_ms);
  io.Flag(c.open.follows_unanswered);
  io.Number(c.open_index);
  io.Bytes(c.acquire.name);
  HoldSpecFields(io, c.acquire.spec, c.acquire.wait_ms);
}

template <typename IO, typename T>
void CloseSessionTail(IO& io, T& close) {
  using Extras = std::tuple<std::string, bool, bool>;
  Sparse<Extras> extras(Extras(close.nonce, close.is_unused, close.is_cut_off));
  io.Tail(extras, [&io](auto& fields) {
    io.Bytes(std::get<0>(fields));
    io.Flag(std::get<1>(fields));
    FlagTail(io, std::get<2>(fields));
  });
  if constexpr (!std::is_const_v<T>) {
    std::tie(close.nonce, close.is_unused, close.is_cut_off) = *extras;
  }
}

// Calls `fields(io, command)` for the struct; selected by the command's type.
struct CommandFields {
  template <typename IO, typename T>
  static void Of(IO& io, T& c) {
    using C = std::remove_const_t<T>;
    if constexpr (std::is_same_v<C, OpenSession>) {
      OpenFields(io, c);
      OpenSessionTail(io, c);
    } else if constexpr (std::is_same_v<C, OpenAndAcquire>) {
      OpenAndAcquireFields(io, c);
    } else if constexpr (std::is_same_v<C, AttachSession>) {
      io.Number(c.session);
      io.Bytes(c.nonce);
      FlagTail(io, c.skips_confirmation);
    } else if constexpr (std::is_same_v<C, TakeOverSession>) {
      io.Number(c.session);
      io.Bytes(c.nonce);
      io.Bytes(c.new_nonce);
    } else if constexpr (std::is_same_v<C, AbandonSession>) {
      io.Number(c.session);
      io.Bytes(c.nonce);
      io.Number(c.grace_ms);
      FlagTail(io, c.is_lost);
    } else if constexpr (std::is_same_v<C, KeepAlives>) {
      io.List(c.sessions, [&io](auto& one) {
        io.Number(one.session);
        io.Number(one.epoch);
        NumberList(io, one.acknowledged_acquires);
      });
    } else if constexpr (std::is_same_v<C, CloseSession> || std::is_same_v<C, Disconnect> ||
                         std::is_same_v<C, MarkAbsent>) {
      io.Number(c.session);
      io.Number(c.epoch);
      if constexpr (std::is_same_v<C, CloseSession>) CloseSessionTail(io, c);
    } else if constexpr (std::is_same_v<C, Acquire>) {
      MutationFields(io, c.mutation);
      io.Bytes(c.name);
      HoldSpecFields(io, c.spec, c.wait_ms);
    } else if constexpr (std::is_same_v<C, Release>) {
      MutationFields(io, c.mutation);
      io.Bytes(c.name);
      io.Number(c.token);
      ReleaseTail(io, c);
    } else if constexpr (std::is_same_v<C, SetValue>) {
      MutationFields(io, c.mutation);
      io.Number(c.acquire);
      io.Bytes(c.value);
    } else if constexpr (std::is_same_v<C, Cancel>) {
      MutationFields(io, c.mutation);
      io.Number(c.acquire);
    } else if constexpr (std::is_same_v<C, Reconcile>) {
      MutationFields(io, c.mutation);
      io.Number(c.after);
      io.Number(c.watermark);
      NumberList(io, c.live_acquires);
    } else if constexpr (std::is_same_v<C, Unlock>) {
      io.Bytes(c.name);
      io.Number(c.token);
      io.Flag(c.is_now);
      io.Bytes(c.by);
      io.Bytes(c.reason);
    } else if constexpr (std::is_same_v<C, EndSession>) {
      io.Number(c.session);
      io.Flag(c.is_now);
      io.Bytes(c.by);
      io.Bytes(c.reason);
    } else if constexpr (std::is_same_v<C, Bootstrap>) {
      BootstrapFields(io, c);
      SettingsTail(io, c.settings);
    } else if constexpr (std::is_same_v<C, RegisterMember>) {
      MemberFields(io, c.member);
    } else if constexpr (std::is_same_v<C, SetSettings>) {
      SettingsFields(io, c.settings);
      SettingsTail(io, c.settings);
    } else if constexpr (std::is_same_v<C, SetFeatureLevel>) {
      io.Level(c.feature_level);
    } else if constexpr (std::is_same_v<C, RaiseTokenFloor>) {
      io.Number(c.token);
    } else if constexpr (std::is_same_v<C, SetPolicy>) {
      PolicyFields(io, c.policy);
      io.Number(c.file_hash);
      PolicyTail(io, c.policy);
    } else if constexpr (std::is_same_v<C, StagePolicy>) {
      StagePolicyFields(io, c);
    } else if constexpr (std::is_same_v<C, CommitPolicy>) {
      io.Number(c.upload_id);
      io.Number(c.chunk_count);
      io.Number(c.file_hash);
    } else if constexpr (std::is_same_v<C, ChangeMembers>) {
      NumberList(io, c.voters);
      NumberList(io, c.outgoing);
      NumberList(io, c.learners);
      io.List(c.added, [&io](auto& member) { MemberFields(io, member); });
    } else {
      static_assert(std::is_same_v<C, Refound>);
      BootstrapFields(io, c.bootstrap);
      io.Number(c.numbers_from);
      SettingsTail(io, c.bootstrap.settings);
    }
  }
};

CommandKind KindOf(const OpenSession&) {
  return CommandKind::kOpenSession;
}
CommandKind KindOf(const OpenAndAcquire&) {
  return CommandKind::kOpenAndAcquire;
}
CommandKind KindOf(const AttachSession&) {
  return CommandKind::kAttachSession;
}
CommandKind KindOf(const TakeOverSession&) {
  return CommandKind::kTakeOverSession;
}
CommandKind KindOf(const AbandonSession&) {
  return CommandKind::kAbandonSession;
}
CommandKind KindOf(const KeepAlives&) {
  return CommandKind::kKeepAlives;
}
CommandKind KindOf(const CloseSession&) {
  return CommandKind::kCloseSession;
}
CommandKind KindOf(const Disconnect&) {
  return CommandKind::kDisconnect;
}
CommandKind KindOf(const MarkAbsent&) {
  return CommandKind::kMarkAbsent;
}
CommandKind KindOf(const Acquire&) {
  return CommandKind::kAcquire;
}
CommandKind KindOf(const Release&) {
  return CommandKind::kRelease;
}
CommandKind KindOf(const SetValue&) {
  return CommandKind::kSetValue;
}
CommandKind KindOf(const Cancel&) {
  return CommandKind::kCancel;
}
CommandKind KindOf(const Reconcile&) {
  return CommandKind::kReconcile;
}
CommandKind KindOf(const Unlock&) {
  return CommandKind::kUnlock;
}
CommandKind KindOf(const EndSession&) {
  return CommandKind::kEndSession;
}
CommandKind KindOf(const Bootstrap&) {
  return CommandKind::kBootstrap;
}
CommandKind KindOf(const RegisterMember&) {
  return CommandKind::kRegisterMember;
}
CommandKind KindOf(const SetSettings&) {
  return CommandKind::kSetSettings;
}
CommandKind KindOf(const SetFeatureLevel&) {
  return CommandKind::kSetFeatureLevel;
}
CommandKind KindOf(const ChangeMembers&) {
  return CommandKind::kChangeMembers;
}
CommandKind KindOf(const SetPolicy&) {
  return CommandKind::kSetPolicy;
}
CommandKind KindOf(const StagePolicy&) {
  return CommandKind::kStagePolicy;
}
CommandKind KindOf(const CommitPolicy&) {
  return CommandKind::kCommitPolicy;
}
CommandKind KindOf(const RaiseTokenFloor&) {
  return CommandKind::kRaiseTokenFloor;
}
CommandKind KindOf(const Refound&) {
  return CommandKind::kRefound;
}

template <typename T>
const Command* DecodeAs(absl::string_view payload, CommandRoom* room) {
  FieldReader reader(payload);
  Command& command = room->For<T>();
  CommandFields::Of(reader, std::get<T>(command));
  return reader.AtEnd() ? &command : nullptr;
}

absl::Status TooNew(absl::string_view what, uint16_t version, uint16_t known) {
  return absl::FailedPreconditionError(absl::StrCat(
      what, " version ", version, ", this build knows ", known,
      ": run a version of lockd at least as new as the newest that this cluster has run"));
}

// Null: not the bytes of any command of this version.
const Command* DecodePayload(CommandKind kind, absl::string_view payload, CommandRoom* room) {
  switch (kind) {
    case CommandKind::kOpenSession:
      return DecodeAs<OpenSession>(payload, room);
    case CommandKind::kOpenAndAcquire:
      return DecodeAs<OpenAndAcquire>(payload, room);
    case CommandKind::kAttachSession:
      return DecodeAs<AttachSession>(payload, room);
    case CommandKind::kTakeOverSession:
      return DecodeAs<TakeOverSession>(payload, room);
    case CommandKind::kAbandonSession:
      return DecodeAs<AbandonSession>(payload, room);
    case CommandKind::kKeepAlives:
      return DecodeAs<KeepAlives>(payload, room);
    case CommandKind::kCloseSession:
      return DecodeAs<CloseSession>(payload, room);
    case CommandKind::kDisconnect:
      return DecodeAs<Disconnect>(payload, room);
    case CommandKind::kMarkAbsent:
      return DecodeAs<MarkAbsent>(payload, room);
    case CommandKind::kAcquire:
      return DecodeAs<Acquire>(payload, room);
    case CommandKind::kRelease:
      return DecodeAs<Release>(payload, room);
    case CommandKind::kSetValue:
      return DecodeAs<SetValue>(payload, room);
    case CommandKind::kCancel:
      return DecodeAs<Cancel>(payload, room);
    case CommandKind::kReconcile:
      return DecodeAs<Reconcile>(payload, room);
    case CommandKind::kUnlock:
      return DecodeAs<Unlock>(payload, room);
    case CommandKind::kEndSession:
      return DecodeAs<EndSession>(payload, room);
    case CommandKind::kBootstrap:
      return DecodeAs<Bootstrap>(payload, room);
    case CommandKind::kRegisterMember:
      return DecodeAs<RegisterMember>(payload, room);
    case CommandKind::kSetSettings:
      return DecodeAs<SetSettings>(payload, room);
    case CommandKind::kSetFeatureLevel:
      return DecodeAs<SetFeatureLevel>(payload, room);
    case CommandKind::kChangeMembers:
      return DecodeAs<ChangeMembers>(payload, room);
    case CommandKind::kSetPolicy:
      return DecodeAs<SetPolicy>(payload, room);
    case CommandKind::kStagePolicy:
      return DecodeAs<StagePolicy>(payload, room);
    case CommandKind::kCommitPolicy:
      return DecodeAs<CommitPolicy>(payload, room);
    case CommandKind::kRaiseTokenFloor:
      return DecodeAs<RaiseTokenFloor>(payload, room);
    case CommandKind::kRefound:
      return DecodeAs<Refound>(payload, room);
  }
  return nullptr;
}

}  // namespace

void AppendEnvelope(std::string* to, const Command& command) {
  std::visit(
      [to](const auto& c) {
        FieldCounter counter;
        CommandFields::Of(counter, c);
        const size_t start = to->size();
        to->resize(start + kEnvelopeHeaderBytes + counter.sink().bytes);
        char* const header = to->data() + start;
        StoreLittle(header, kCommandVersion);
        StoreLittle(header + 2, static_cast<uint8_t>(KindOf(c)));
        StoreLittle(header + 3, static_cast<uint32_t>(counter.sink().bytes));
        FieldStorer storer({header + kEnvelopeHeaderBytes});
        CommandFields::Of(storer, c);
      },
      command);
}

BatchBuilder::BatchBuilder(size_t bytes) {
  bytes_.reserve(kBatchHeaderBytes + bytes);
  bytes_.resize(kBatchHeaderBytes);
  StoreLittle(bytes_.data(), kBatchVersion);
}

uint32_t BatchBuilder::Add(const Command& command) {
  AppendEnvelope(&bytes_, command);
  return count_++;
}

void BatchBuilder::AddEnvelopes(absl::string_view envelopes, uint32_t count) {
  bytes_.append(envelopes.data(), envelopes.size());
  count_ += count;
}

std::string BatchBuilder::Take(WallTime wall_time) {
  StoreLittle(bytes_.data() + 2, static_cast<uint64_t>(wall_time.value()));
  StoreLittle(bytes_.data() + kCountOffset, count_);
  return std::exchange(*this, BatchBuilder()).bytes_;
}

size_t BatchReader::Begin(absl::string_view payload) {
  rest_ = ByteReader(payload);
  status_ = absl::OkStatus();
  const uint16_t version = rest_.U16();
  const bool is_known = !rest_.ok() || version == kBatchVersion;
  wall_time_ = WallTime(static_cast<int64_t>(rest_.U64()));
  count_ = rest_.U32();
  read_ = 0;
  if (!is_known) Fail(TooNew("a log entry has batch", version, kBatchVersion));
  // A count alone must not make anybody allocate much.
  return std::min<size_t>(count_, rest_.remaining() / kEnvelopeHeaderBytes);
}

const Command* BatchReader::Next() {
  if (read_ == count_ && rest_.AtEnd()) return nullptr;
  const uint16_t version = rest_.U16();
  const uint8_t kind = rest_.U8();
  const absl::string_view fields = rest_.Bytes(rest_.U32());
  if (read_ == count_ || !rest_.ok()) {
    return Fail(
        absl::DataLossError(absl::StrCat("a log entry is not a batch of ", count_, " commands")));
  }
  if (version != kCommandVersion) {
    return Fail(
        TooNew(absl::StrCat("command ", read_, " of a log entry has"), version, kCommandVersion));
  }
  const Command* const command = DecodePayload(static_cast<CommandKind>(kind), fields, &room_);
  if (command == nullptr) {
    return Fail(
        absl::DataLossError(absl::StrCat("command ", read_, " of a log entry (kind ", kind, ", ",
                                         fields.size(), " bytes) cannot be decoded")));
  }
  ++read_;
  return command;
}

// The walk is at its end afterwards.
const Command* BatchReader::Fail(absl::Status status) {
  status_ = std::move(status);
  rest_ = ByteReader({});
  read_ = count_;
  return nullptr;
}

absl::StatusOr<Batch> DecodeBatch(absl::string_view payload) {
  BatchReader reader;
  reader.Begin(payload);
  Batch batch{.wall_time = reader.wall_time(), .commands = {}};
  while (const Command* const command = reader.Next()) batch.commands.push_back(*command);
  if (!reader.status().ok()) return reader.status();
  return batch;
}

}  // namespace lockd::state
