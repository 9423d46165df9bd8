#include "client/groups/assignment.h"

#include <algorithm>
#include <numeric>

#include "protocol/base/crc32c.h"
#include "protocol/base/random.h"

namespace lockd::client {

std::vector<size_t> AssignShards(const std::vector<std::string>& addresses, uint32_t shards) {
  std::vector<size_t> turns(addresses.size());
  std::iota(turns.begin(), turns.end(), 0);
  std::stable_sort(turns.begin(), turns.end(),
                   [&](size_t a, size_t b) { return addresses[a] < addresses[b]; });

  std::vector<Random> sequences;
  uint64_t repetition = 0;
  for (size_t turn = 0; turn < turns.size(); ++turn) {
    const std::string& address = addresses[turns[turn]];
    repetition = turn > 0 && address == addresses[turns[turn - 1]] ? repetition + 1 : 0;
    sequences.emplace_back(repetition << 32 | Crc32c(address));
  }

  const size_t none = addresses.size();
  std::vector<size_t> owners(shards, none);
  for (size_t taken = 0; taken < shards; ++taken) {
    const size_t turn = taken % turns.size();
    uint64_t shard = sequences[turn].Below(shards);
    while (owners[shard] != none) shard = sequences[turn].Below(shards);
    owners[shard] = turns[turn];
  }
  return owners;
}

}  // namespace lockd::client
