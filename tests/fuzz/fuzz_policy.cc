// Parses arbitrary bytes as a policy file and as a policy message.
//
// Checks that nothing crashes, and that an accepted policy survives every round trip unchanged.
#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"
#include "protocol/base/check.h"
#include "protocol/base/policy_chunks.h"
#include "protocol/base/policy_index.h"
#include "protocol/lock.pb.h"
#include "protocol/policy_wire.h"
#include "server/config/policy_file.h"

namespace lockd {
namespace {

void CheckWire(const Policy& policy) {
  pb::Policy wire;
  FillPolicy(policy, &wire);
  LOCKD_CHECK(PolicyOf(wire) == policy && wire.ByteSizeLong() <= SizeOf(policy));
  Policy joined;
  PolicyIndex index;
  for (const Policy& chunk : SplitPolicy(policy)) {
    LOCKD_CHECK(SizeOf(chunk) <= kPolicyChunkBytesMax && ValidateTables(chunk).ok());
    AppendChunk(chunk, &joined);
    index.Add(chunk);
  }
  LOCKD_CHECK(joined == policy);
  for (const Policy::Quota& quota : policy.quotas) {
    LOCKD_CHECK(index.QuotaOf(quota.who[0]) == QuotaOf(policy, quota.who[0]));
  }
}

void RunOne(absl::string_view bytes) {
  pb::Policy wire;
  if (wire.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
      Validate(PolicyOf(wire)).ok())
    CheckWire(PolicyOf(wire));
  const absl::StatusOr<Policy> policy = ParsePolicy("file", bytes);
  if (!policy.ok()) return;
  CheckWire(*policy);
  LOCKD_CHECK(ParsePolicy("again", FormatPolicy(*policy)).value_or(Policy{}) == *policy);
}

}  // namespace
}  // namespace lockd

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  lockd::RunOne(absl::string_view(reinterpret_cast<const char*>(data), size));
  return 0;
}
