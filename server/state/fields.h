// Fields: the bytes of the structs of server/state, for log commands and snapshots.
//
// A struct's fields are listed once, in a function `...Fields(io, struct)`; FieldWriter and
// FieldReader both walk that one list, so that they cannot disagree. Everything is little-endian
// and of fixed width: a number is u64 (times and durations as their two's complement), an enum or a
// flag u8, a string u16 length + bytes, a list u16 count + elements. There is one encoding for each
// value: a reader refuses any other.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_FIELDS_H_
#define LOCKD_SERVER_STATE_FIELDS_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/base/lock_mode.h"
#include "protocol/base/policy.h"
#include "protocol/base/strong_int.h"
#include "server/state/containers/sparse.h"

namespace lockd::state {

// Where bytes go: to the end of a string, which outlives the sink; to memory that has room for
// them; or nowhere, to find out how much room that takes.
struct StringSink {
  std::string& to;
  void Put(const char* bytes, size_t count) const { to.append(bytes, count); }
};
struct MemorySink {
  char* at;
  void Put(const char* bytes, size_t count) { at = std::copy_n(bytes, count, at); }
};
struct CountingSink {
  size_t bytes = 0;
  void Put(const char* /*bytes*/, size_t count) { bytes += count; }
};

template <typename Sink>
class BasicFieldWriter {
 public:
  explicit BasicFieldWriter(Sink sink = {}) : sink_(sink) {}
  [[nodiscard]] const Sink& sink() const { return sink_; }

  void Number(const uint64_t& value) { Put(value); }
  void Number(const int64_t& value) { Put(static_cast<uint64_t>(value)); }
  void Level(const uint32_t& value) { Put(value); }
  template <typename Tag, typename Rep>
  void Number(const StrongInt<Tag, Rep>& value) {
    Number(value.value());
  }
  template <typename E>
  void Enum(const E& value) {
    static_assert(std::is_enum_v<E> && sizeof(E) == 1);
    Put(static_cast<uint8_t>(value));
  }
  void Enum(const LockMode& mode) { Put(EncodeLockMode(mode)); }
  void Flag(const bool& value) { Put(static_cast<uint8_t>(value ? 1 : 0)); }
  void Bytes(absl::string_view bytes) {
    Count(bytes.size());
    sink_.Put(bytes.data(), bytes.size());
  }
  template <size_t kSize>
  void Array(const std::array<char, kSize>& bytes) {
    sink_.Put(bytes.data(), bytes.size());
  }
  template <typename T, typename Each>
  void List(const std::vector<T>& list, Each each) {
    Count(list.size());
    for (const T& item : list) each(item);
  }
  // At the end of a payload: all fields of the value, or nothing if it is the default.
  template <typename T, typename Fields>
  void Tail(const Sparse<T>& value, Fields fields) {
    if (value) fields(*value);
  }

 private:
  void Count(size_t count) {
    LOCKD_CHECK(count <= 0xffff, "a field of ", count, " elements");
    Put(static_cast<uint16_t>(count));
  }

  template <typename T>
  void Put(T value) {
    std::array<char, sizeof(T)> bytes;
    StoreLittle(bytes.data(), value);
    sink_.Put(bytes.data(), bytes.size());
  }

  Sink sink_;
};

struct FieldWriter : BasicFieldWriter<StringSink> {
  explicit FieldWriter(std::string& to) : BasicFieldWriter({to}) {}
};
using FieldStorer = BasicFieldWriter<MemorySink>;
using FieldCounter = BasicFieldWriter<CountingSink>;

class FieldReader {
 public:
  explicit FieldReader(absl::string_view bytes) : reader_(bytes) {}

  void Number(uint64_t& value) { value = reader_.U64(); }
  void Number(int64_t& value) { value = static_cast<int64_t>(reader_.U64()); }
  void Level(uint32_t& value) { value = reader_.U32(); }
  template <typename Tag, typename Rep>
  void Number(StrongInt<Tag, Rep>& value) {
    Rep rep{};
    Number(rep);
    value = StrongInt<Tag, Rep>(rep);
  }
  // Any byte: whether it names a value is for the caller to say.
  template <typename E>
  void Enum(E& value) {
    static_assert(std::is_enum_v<E> && sizeof(E) == 1);
    value = static_cast<E>(reader_.U8());
  }
  void Enum(LockMode& mode) { mode = DecodeLockMode(reader_.U8()); }
  void Flag(bool& value) {
    const uint8_t byte = reader_.U8();
    value = byte == 1;
    if (byte > 1) is_canonical_ = false;
  }
  void Bytes(std::string& bytes) {
    absl::string_view taken;
    Bytes(taken);
    bytes.assign(taken.data(), taken.size());
  }
  // A view of the bytes that are read.
  void Bytes(absl::string_view& bytes) { bytes = reader_.Bytes(reader_.U16()); }
  template <size_t kSize>
  void Array(std::array<char, kSize>& bytes) {
    const absl::string_view taken = reader_.Bytes(kSize);
    if (reader_.ok()) std::memcpy(bytes.data(), taken.data(), kSize);
  }
  template <typename T, typename Each>
  void List(std::vector<T>& list, Each each) {
    const size_t count = reader_.U16();
    list.clear();
    // Grows as elements turn out to be there, so that a count alone allocates nothing.
    for (size_t i = 0; i < count && reader_.ok(); ++i) each(list.emplace_back());
  }
  template <typename T, typename Fields>
  void Tail(Sparse<T>& value, Fields fields) {
    if (reader_.AtEnd()) {
      value = Sparse<T>();
      return;
    }
    T read{};
    fields(read);
    value.Set(std::move(read));
    if (!value) is_canonical_ = false;
  }

  void Require(bool is_canonical) { is_canonical_ = is_canonical_ && is_canonical; }

  // Every field was there, in its one encoding, and nothing is left.
  [[nodiscard]] bool AtEnd() const { return is_canonical_ && reader_.AtEnd(); }

 private:
  ByteReader reader_;
  bool is_canonical_ = true;
};

// Lists of fields that more than one format has; `T` is const when writing.

template <typename IO, typename List>
void NumberList(IO& io, List& list) {
  io.List(list, [&io](auto& number) { io.Number(number); });
}

template <typename IO, typename T>
void SettingsFields(IO& io, T& s) {
  io.Number(s.session_ttl_ms_min);
  io.Number(s.session_ttl_ms_max);
  io.Number(s.grace_ms_min);
  io.Number(s.sessions_max);
  io.Number(s.locks_max);
  io.Number(s.waiters_max);
  io.Number(s.locks_per_session_max);
  io.Number(s.waiters_per_session_max);
  io.Number(s.cleanup_holds_max);
}

// The setting of feature level 3. It ends the payload that has the other settings.
template <typename IO, typename T>
void SettingsTail(IO& io, T& settings) {
  Sparse<uint64_t> modern_principals(settings.modern_principals);
  io.Tail(modern_principals, [&io](auto& value) { io.Number(value); });
  if constexpr (!std::is_const_v<T>) settings.modern_principals = *modern_principals;
}

// All but the role.
template <typename IO, typename T>
void MemberFields(IO& io, T& m) {
  io.Number(m.node_id);
  io.Bytes(m.peer_address);
  io.Bytes(m.client_address);
  io.Number(m.incarnation);
}

template <typename IO, typename T>
void PolicyFields(IO& io, T& policy) {
  const auto texts = [&io](auto& list) { io.List(list, [&io](auto& text) { io.Bytes(text); }); };
  io.List(policy.rules, [&](auto& rule) {
    texts(rule.who);
    io.List(rule.may, [&io](auto& verb) { io.Enum(verb); });
    texts(rule.names);
  });
  io.List(policy.quotas, [&](auto& quota) {
    texts(quota.who);
    io.Number(quota.limits.sessions);
    io.Number(quota.limits.locks);
    io.Number(quota.limits.waiters);
  });
  io.List(policy.tokens, [&io](auto& token) {
    io.Bytes(token.principal);
    io.Bytes(token.sha256);
  });
}

// The limits of feature level 3, for the quotas that set one. They end the payload that has the
// policy, so a policy without them has the bytes and the digest of feature level 2.
template <typename IO, typename T>
void PolicyTail(IO& io, T& policy) {
  // The position of a quota, and its three limits.
  using Row = std::array<uint64_t, 4>;
  const auto rows_of_policy = [&policy] {
    std::vector<Row> rows;
    for (size_t i = 0; i < policy.quotas.size(); ++i) {
      const QuotaLimits& limits = policy.quotas[i].limits;
      if (!HasLevel3Limits(limits)) continue;
      rows.push_back({i, limits.connections, limits.requests_per_s, limits.value_bytes});
    }
    return rows;
  };
  Sparse<std::vector<Row>> tail(rows_of_policy());
  io.Tail(tail, [&io](auto& rows) {
    io.List(rows, [&io](auto& row) {
      for (auto& number : row) io.Number(number);
    });
  });
  if constexpr (!std::is_const_v<T>) {
    for (const auto& [position, connections, requests_per_s, value_bytes] : *tail) {
      if (position >= policy.quotas.size()) break;
      QuotaLimits& limits = policy.quotas[position].limits;
      limits.connections = connections;
      limits.requests_per_s = requests_per_s;
      limits.value_bytes = value_bytes;
    }
    io.Require(*tail == rows_of_policy());
  }
}

template <typename IO, typename T>
void StagePolicyFields(IO& io, T& command) {
  io.Number(command.upload_id);
  io.Number(command.number);
  PolicyFields(io, command.chunk);
  PolicyTail(io, command.chunk);
}

// These two describe a PolicyRecord, for snapshots and the digest. The first names the upload of a
// CommitPolicy, whose chunks are stored separately. The second has the policy of a SetPolicy.
template <typename IO, typename Id, typename T>
void CommittedPolicyFields(IO& io, Id& upload_id, T& record) {
  io.Number(upload_id);
  io.Number(record.version);
  NumberList(io, record.used_overrides);
}

template <typename IO, typename P, typename T>
void PolicyRecordFields(IO& io, P& policy, T& record) {
  PolicyFields(io, policy);
  io.Number(record.version);
  NumberList(io, record.used_overrides);
  PolicyTail(io, policy);
}

// Ends what it is in. What is anonymous has the bytes and the digest of feature level 1.
template <typename IO, typename T>
void PrincipalTail(IO& io, T& principal) {
  io.Tail(principal, [&io](auto& name) { io.Bytes(name); });
}

template <typename IO, typename T>
void RestoreDelayFields(IO& io, T& delay) {
  auto& [longest_ttl_ms, until, token] = delay;
  io.Number(longest_ttl_ms);
  io.Number(until);
  io.Number(token);
}

template <typename IO, typename T>
void ClaimFields(IO& io, T& claim) {
  auto& [name, mode, permits, of] = claim;
  io.Bytes(name);
  io.Enum(mode);
  io.Number(permits);
  io.Number(of);
}

template <typename IO, typename T>
void HoldExtrasFields(IO& io, T& extras) {
  auto& [permits, of, at_least_ms, lock_delay_ms, value, also, state, is_part, closed_until,
         wants_notice, is_wanted, converts, waited_for_by, is_inherited, first_token, revoked_until,
         delayed_by, delayed_owner] = extras;
  io.Number(permits);
  io.Number(of);
  io.Number(at_least_ms);
  io.Number(lock_delay_ms);
  io.Bytes(value);
  io.List(also, [&io](auto& claim) { ClaimFields(io, claim); });
  io.Enum(state);
  io.Flag(is_part);
  io.Number(closed_until);
  io.Flag(wants_notice);
  io.Flag(is_wanted);
  io.Number(converts);
  io.List(waited_for_by, [&io](auto& name) {
    io.Number(name.session);
    io.Number(name.acquire);
  });
  io.Flag(is_inherited);
  io.Number(first_token);
  io.Number(revoked_until);
  PrincipalTail(io, delayed_by);
  io.Tail(delayed_owner, [&io](auto& owner) { io.Bytes(owner); });  // only after a principal
}

// The fields of a HoldSpec, for snapshots and the digest; and for an Acquire in the log, with its
// `wait_ms`, which stands among them there. The binding names all fields: one that is forgotten
// here does not compile.
//
// What feature level 1 can say keeps its bytes and its digest. So what came with a later level
// stands after these, for all three, and is there only when it is not the default: a writer and the
// digest leave a default out; a reader takes it if there are bytes left (a HoldSpec ends each
// payload that it is in), and refuses a default that is spelled out.
template <typename IO, typename T, typename... Wait>
void HoldSpecFields(IO& io, T& spec, Wait&... wait_ms) {
  auto& [max_hold_ms, mode, more] = spec;
  if constexpr (sizeof...(wait_ms) == 0) {
    io.Number(max_hold_ms);
    io.Enum(mode);
  } else {
    io.Enum(mode);
    io.Number(wait_ms...);
    io.Number(max_hold_ms);
  }
  io.Tail(more, [&io](auto& extras) { HoldExtrasFields(io, extras); });
}

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_FIELDS_H_
