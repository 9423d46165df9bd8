// The digest of the replicated state: 128 bits that are equal on two replicas which have applied
// the same log, whatever their memory layout, hash seeds and slab order.
//
// Each record contributes the hash of its canonical bytes (fixed-width words, lengths before bytes,
// a tag for its kind, ids and never slots); the digest is the sum of all contributions modulo
// 2^128. A sum has no order, and a record that changes is subtracted as it was and added as it is,
// so that keeping the digest costs a hash or two for each change. Records that come and go quickly
// cost none (young_slots.h).
//
// The hash is SipHash-1-3 with 128 bits of output (Aumasson and Bernstein) under a fixed key: it
// guards against bugs and broken memory, not against an attacker. The key holds kDigestVersion,
// which changes with any canonical form. It stays when there are only new kinds of records for
// what could not be before: all old states keep their digest, and with it their snapshots.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_DIGEST_H_
#define LOCKD_SERVER_STATE_DIGEST_H_

#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/base/sip_hash.h"
#include "server/state/containers/sparse.h"
#include "server/state/types.h"

namespace lockd::state {

inline constexpr uint64_t kDigestVersion = 2;

// What a contribution is the hash of; the first word of its canonical bytes.
enum class DigestTag : uint64_t {
  kCluster = 1,
  kMember,
  kSession,
  kLease,
  kAcknowledgedThrough,
  kReply,
  kOutcome,
  kHold,
  kWaiter,
  // Only of members that are not as a Bootstrap makes them (members.h).
  kRole,
  kLastNodeId,
  // A waiter since feature level 2: it knows since when it waits.
  kTimedWaiter,
  // Since feature level 2: how holds have ended, and what an operator has ended.
  kHoldEnd,
  kRevokedAcquire,
  kPolicy,  // once one was set
  // Since feature level 3.
  kModernPrincipals,  // only if the setting is 1
  kPolicyChunk,
  kCommittedPolicy,
  kStagedPolicy,
  // Since feature level 5.
  kUnansweredOpens,  // only if there was one
  // Since feature level 7.
  kRestoreDelay,  // only if a field is set
  kSiblingEnd,
};

class Hasher {
 public:
  [[gnu::always_inline]] explicit Hasher(DigestTag tag) { Word(static_cast<uint64_t>(tag)); }

  [[gnu::always_inline]] Hasher& Word(uint64_t word) {
    hash_.AddWord(word);
    return *this;
  }
  [[gnu::always_inline]] Hasher& Word(int64_t word) { return Word(static_cast<uint64_t>(word)); }
  template <typename Tag, typename Rep>
  [[gnu::always_inline]] Hasher& Word(StrongInt<Tag, Rep> number) {
    return Word(number.value());
  }
  Hasher& Bytes(absl::string_view bytes);
  // As FieldWriter has them, so that a list of fields (fields.h) serves the digest too.
  template <typename N>
  void Number(const N& value) {
    Word(value);
  }
  template <typename E>
  void Enum(const E& value) {
    Word(static_cast<uint64_t>(value));
  }
  void Enum(const LockMode& mode) { Word(uint64_t{EncodeLockMode(mode)}); }
  void Flag(const bool& value) { Word(uint64_t{value}); }
  template <typename T, typename Each>
  void List(const std::vector<T>& list, Each each) {
    Word(uint64_t{list.size()});
    for (const T& item : list) each(item);
  }
  template <typename T, typename Fields>
  void Tail(const Sparse<T>& value, Fields fields) {
    if (value) fields(*value);
  }

  [[nodiscard]] Digest Finish();

 private:
  // The key is "lockd state dig", followed by the version.
  static constexpr uint64_t kKey0 = 0x74732064'6b636f6cu;
  static constexpr uint64_t kKey1 = 0x00676964'20657461u + (kDigestVersion << 56);
  SipHash<128> hash_{kKey0, kKey1};
};

// The running sum.
class DigestSum {
 public:
  void Add(const Digest& contribution) {
    const uint64_t low = sum_.low + contribution.low;
    sum_.high += contribution.high + (low < sum_.low ? 1 : 0);
    sum_.low = low;
  }
  void Subtract(const Digest& contribution) {
    sum_.high -= contribution.high + (sum_.low < contribution.low ? 1 : 0);
    sum_.low -= contribution.low;
  }
  [[nodiscard]] const Digest& value() const { return sum_; }

 private:
  Digest sum_;
};

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_DIGEST_H_
