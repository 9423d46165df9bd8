// Splits a policy into chunks that each fit into a frame, a log command and a snapshot record.
//
// A chunk is a Policy with some of the rules, quotas and tokens. Appending the chunks in order
// gives the whole policy. A small policy can also travel and be stored in one piece.
//
// Threading: pure value.
#ifndef LOCKD_PROTOCOL_BASE_POLICY_CHUNKS_H_
#define LOCKD_PROTOCOL_BASE_POLICY_CHUNKS_H_

#include <cstddef>
#include <vector>

#include "absl/status/status.h"
#include "protocol/base/policy.h"

namespace lockd {

// The limit of a chunk, and of a policy in one piece, as measured by SizeOf.
inline constexpr size_t kPolicyChunkBytesMax = 32 * 1'024;
inline constexpr size_t kPolicyChunksMax = 1'024;
// SizeOf(Policy) is kEmptyPolicyBytes plus the sizes of its tables.
inline constexpr size_t kEmptyPolicyBytes = 40;
[[nodiscard]] size_t SizeOf(const Policy::Rule& rule);
[[nodiscard]] size_t SizeOf(const Policy::Quota& quota);
[[nodiscard]] size_t SizeOf(const Policy::Token& token);

// Returns true if `policy` can be stored in one piece, which is the format of feature level 2.
[[nodiscard]] bool FitsLevel2(const Policy& policy);
// `policy` must be valid.
[[nodiscard]] std::vector<Policy> SplitPolicy(const Policy& policy);
void AppendChunk(const Policy& chunk, Policy* policy);

// Checks each table, and that no token is listed twice. Unlike Validate, it accepts a chunk.
[[nodiscard]] absl::Status ValidateTables(const Policy& policy);

}  // namespace lockd

#endif  // LOCKD_PROTOCOL_BASE_POLICY_CHUNKS_H_
