#include "server/state/lock_changes.h"

#include <algorithm>
#include <cstring>
#include <type_traits>

#include "protocol/base/check.h"

namespace lockd::state {
namespace {

// The header of an encoded change, which its strings follow. The encoding never leaves the process.
struct Head {
  uint64_t session;
  uint64_t acquire;
  uint64_t token;
  uint64_t permits;
  uint64_t converts;
  uint32_t duration_ms;
  uint16_t name_size;
  uint16_t owner_id_size;
  uint16_t value_size;
  LockChangeKind kind;
  LockMode mode;
  HoldEnd end;
};
static_assert(std::is_trivially_copyable_v<Head>);

uint16_t SizeOf(absl::string_view text) {
  LOCKD_CHECK(text.size() <= 0xffff, "a text of ", text.size(), " bytes");
  return static_cast<uint16_t>(text.size());
}

absl::string_view Take(absl::string_view* from, size_t size) {
  LOCKD_CHECK(from->size() >= size, "changes that apply has not written");
  const absl::string_view taken = from->substr(0, size);
  from->remove_prefix(size);
  return taken;
}

}  // namespace

void AppendLockChange(std::string* changes, const LockChange& change) {
  Head head{};
  head.session = change.session.value();
  head.acquire = change.acquire.value();
  head.token = change.token.value();
  head.permits = change.permits;
  head.converts = change.converts.value();
  head.duration_ms = change.duration_ms;
  head.name_size = SizeOf(change.name);
  head.owner_id_size = SizeOf(change.owner_id);
  head.value_size = SizeOf(change.value);
  head.kind = change.kind;
  head.mode = change.mode;
  head.end = change.end;
  const size_t begin = changes->size();
  changes->append(sizeof(head) + head.name_size + head.owner_id_size + head.value_size, '\0');
  char* to = changes->data() + begin;
  std::memcpy(to, &head, sizeof(head));
  to += sizeof(head);
  to = std::copy(change.name.begin(), change.name.end(), to);
  to = std::copy(change.owner_id.begin(), change.owner_id.end(), to);
  std::copy(change.value.begin(), change.value.end(), to);
}

bool NextLockChange(absl::string_view* changes, LockChange* change) {
  if (changes->empty()) return false;
  Head head;
  std::memcpy(&head, Take(changes, sizeof(head)).data(), sizeof(head));
  change->session = SessionId(head.session);
  change->acquire = Sequence(head.acquire);
  change->token = FencingToken(head.token);
  change->permits = head.permits;
  change->converts = Sequence(head.converts);
  change->duration_ms = head.duration_ms;
  change->kind = head.kind;
  change->mode = head.mode;
  change->end = head.end;
  change->name = Take(changes, head.name_size);
  change->owner_id = Take(changes, head.owner_id_size);
  change->value = Take(changes, head.value_size);
  return true;
}

}  // namespace lockd::state
