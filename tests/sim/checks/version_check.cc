#include "tests/sim/checks/version_check.h"

#include "absl/strings/str_cat.h"

namespace lockd::sim {

std::string CheckVersion(NodeId node, uint64_t peer_features, Opcode opcode) {
  const bool is_of_digests = opcode == Opcode::kDigestReport || opcode == Opcode::kDigestVerdict;
  const uint64_t needed = (is_of_digests ? kPeerFeatureDigests : 0) |
                          (opcode == Opcode::kProbe ? kPeerFeatureProbes : 0);
  if ((peer_features & needed) == needed) return "";
  return absl::StrCat("FramesAreKnown: ", OpcodeName(opcode), " from or to node ", node,
                      ", whose version does not know it");
}

std::string CheckLevel(NodeId member, uint32_t known, uint32_t level) {
  if (known >= level) return "";
  return absl::StrCat("LevelIsKnown: the cluster is at feature level ", level, ", node ", member,
                      " knows levels up to ", known);
}

}  // namespace lockd::sim
