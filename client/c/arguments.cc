#include "client/c/arguments.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <string>

#include <lockd/base/hold_end.h>
#include "absl/strings/str_cat.h"
#include "protocol/limits.h"

namespace lockd::c {
namespace {

using std::chrono::milliseconds;

// The C constants have the numbers of the C++ enums.
static_assert(kLockModes.size() == LOCKD_PERMITS + 1 &&
              kLockModes[LOCKD_EXCLUSIVE].mode == LockMode::kExclusive &&
              kLockModes[LOCKD_SHARED].mode == LockMode::kShared &&
              kLockModes[LOCKD_UPDATE].mode == LockMode::kUpdate &&
              kLockModes[LOCKD_INTENT_SHARED].mode == LockMode::kIntentShared &&
              kLockModes[LOCKD_INTENT_EXCLUSIVE].mode == LockMode::kIntentExclusive &&
              kLockModes[LOCKD_SHARED_INTENT_EXCLUSIVE].mode == LockMode::kSharedIntentExclusive &&
              kLockModes[LOCKD_PERMITS].mode == LockMode::kPermits);
static_assert(kHoldEnds.size() == LOCKD_END_UNKNOWN + 1 &&
              kHoldEnds[LOCKD_END_RELEASED].end == HoldEnd::kReleased &&
              kHoldEnds[LOCKD_END_EXPIRED].end == HoldEnd::kExpired &&
              kHoldEnds[LOCKD_END_DISCONNECTED].end == HoldEnd::kDisconnected &&
              kHoldEnds[LOCKD_END_REVOKED].end == HoldEnd::kRevoked &&
              kHoldEnds[LOCKD_END_MAX_HOLD].end == HoldEnd::kMaxHold &&
              kHoldEnds[LOCKD_END_UNKNOWN].end == HoldEnd::kUnknown);

// The smallest sizes that a program may pass. They stay the same when a field is added.
constexpr size_t kClientOptionsSizeMin =
    offsetof(lockd_client_options, timeout_ms) + sizeof(int64_t);
constexpr size_t kAcquireOptionsSizeMin = offsetof(lockd_acquire_options, cancel) + sizeof(void*);
// A larger size is taken for uninitialized memory.
constexpr size_t kOptionsSizeMax = 1024;
// The ranges that lockd.h documents. A cluster's settings may differ.
constexpr int64_t kTtlMsMin = 1'000;
constexpr int64_t kTtlMsMax = 3'600'000;
constexpr int64_t kGraceMsMin = 3'000;

template <typename Options>
Outcome CopyOptions(const Options* given, size_t size_min, Options* options) {
  *options = {};
  if (given == nullptr) return {};
  const size_t size = given->size;
  if (size < size_min || size > kOptionsSizeMax) {
    return {LOCKD_INVALID,
            absl::StrCat("options.size is ", size,
                         "; fill the options with zeros, and set size to sizeof(options)")};
  }
  const size_t known = std::min(size, sizeof(Options));
  const char* const bytes = reinterpret_cast<const char*>(given);
  if (std::any_of(bytes + known, bytes + size, [](char byte) { return byte != 0; })) {
    return {LOCKD_INVALID, "an option is set that this version of the library does not know"};
  }
  std::memcpy(options, given, known);
  return {};
}

std::string TextOr(const char* given, const std::string& otherwise) {
  return given == nullptr ? otherwise : given;
}

// The client opens its session later, so the cluster would report these mistakes far from their
// cause.
Outcome CheckSessionFields(const lockd_client_options& options) {
  if (options.ttl_ms < 0 || options.grace_ms < 0 || options.timeout_ms < 0) {
    return {LOCKD_INVALID, "ttl_ms, grace_ms and timeout_ms must not be negative"};
  }
  if (options.ttl_ms != 0 && (options.ttl_ms < kTtlMsMin || options.ttl_ms > kTtlMsMax)) {
    return {LOCKD_INVALID, absl::StrCat("ttl_ms is ", options.ttl_ms, "; pass ", kTtlMsMin, " to ",
                                        kTtlMsMax, " milliseconds, or 0 for the default")};
  }
  if (options.grace_ms != 0 && options.grace_ms < kGraceMsMin) {
    return {LOCKD_INVALID, absl::StrCat("grace_ms is ", options.grace_ms, "; pass at least ",
                                        kGraceMsMin, " milliseconds, or 0 for no grace")};
  }
  if (const size_t bytes = TextOr(options.owner, "").size(); bytes > kOwnerIdBytesMax) {
    return {LOCKD_INVALID,
            absl::StrCat("owner has ", bytes, " bytes; pass at most ", kOwnerIdBytesMax)};
  }
  return {};
}

}  // namespace

Outcome ReadClientOptions(const lockd_client_options* given, ClientOptions* client) {
  lockd_client_options options;
  if (Outcome copied = CopyOptions(given, kClientOptionsSizeMin, &options); !copied.ok()) {
    return copied;
  }
  if (Outcome checked = CheckSessionFields(options); !checked.ok()) return checked;
  if (options.endpoints == nullptr) {
    client->endpoints = EndpointsFrom("");
  } else {  // An empty list is an error, so that it cannot lead to another cluster.
    client->endpoints = {options.endpoints};
  }
  const TlsOptions environment = TlsFrom();
  client->tls = {.authority = TextOr(options.authority, environment.authority),
                 .certificate = TextOr(options.certificate, environment.certificate),
                 .key = TextOr(options.key, environment.key),
                 .token_file = TextOr(options.token_file, environment.token_file)};
  if (options.on_warning != nullptr) {
    client->on_warning = [warn = options.on_warning, context = options.warning_context](
                             const std::string& text) { warn(text.c_str(), context); };
  }
  SessionOptions* const session = &client->session;
  session->owner_id = TextOr(options.owner, "");
  session->grace = milliseconds(options.grace_ms);
  if (options.ttl_ms != 0) session->ttl = milliseconds(options.ttl_ms);
  if (options.timeout_ms != 0) session->operation_timeout = milliseconds(options.timeout_ms);
  return {};
}

Outcome ReadAcquireOptions(const lockd_acquire_options* given, lockd_acquire_options* options) {
  return CopyOptions(given, kAcquireOptionsSizeMin, options);
}

Outcome ReadRequest(const lockd_claim* claims, size_t count, int64_t wait_ms,
                    const lockd_acquire_options& options, LockRequest* request) {
  if (Outcome checked = CheckWait(wait_ms); !checked.ok()) return checked;
  if (claims == nullptr) return {LOCKD_INVALID, "claims is NULL"};
  if (count == 0 || count > kNamesMax) {
    return {LOCKD_INVALID, absl::StrCat("count must be 1 to ", kNamesMax, ", not ", count)};
  }
  for (size_t i = 0; i < count; ++i) {
    if (claims[i].name == nullptr) return {LOCKD_INVALID, "a lock name is NULL"};
    request->claims.push_back(
        {.name = claims[i].name, .permits = claims[i].permits, .of = claims[i].of});
    if (Outcome read = ReadMode(claims[i].mode, &request->claims.back().mode); !read.ok()) {
      return read;
    }
  }
  request->options = {.wait = milliseconds(wait_ms),
                      .max_hold = milliseconds(options.max_hold_ms),
                      .at_least = milliseconds(options.at_least_ms),
                      .lock_delay = milliseconds(options.lock_delay_ms)};
  request->value = TextOr(options.value, "");
  return {};
}

Outcome ReadMode(lockd_mode given, LockMode* mode) {
  if (static_cast<size_t>(given) >= kLockModes.size()) {
    return {LOCKD_INVALID, absl::StrCat("unknown lock mode ", given)};
  }
  *mode = static_cast<LockMode>(given);
  return {};
}

Outcome CheckWait(int64_t wait_ms) {
  if (wait_ms >= 0) return {};
  return {LOCKD_INVALID, absl::StrCat("wait_ms is ", wait_ms,
                                      "; pass LOCKD_TRY, LOCKD_FOREVER or a positive number")};
}

}  // namespace lockd::c
