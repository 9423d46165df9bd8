#include "tools/lockctl/lock/messages.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/text.h"
#include "protocol/view/text_keys.h"

namespace lockd::lockctl {

void PrintMessage(const std::string& message) {
  // A single write keeps the line apart from the command's own output.
  std::cerr << absl::StrCat("lockctl: ", message, "\n");
}

void PrintWithoutWaiting(const std::string& message) {
  pollfd output{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
  if (poll(&output, 1, 0) == 1 && output.revents == POLLOUT) PrintMessage(message);
}

namespace {

// A hold that expires gets its delays.
std::string AndDelay(const LockArguments& lock) {
  const std::chrono::milliseconds delay = std::max(lock.acquire.at_least, lock.acquire.lock_delay);
  if (delay.count() == 0) return "";
  return absl::StrCat(", and a delay of up to ", FormatDurationMs(delay.count()));
}

}  // namespace

void PrintUnconfirmedRelease(const LockArguments& lock) {
  PrintMessage(absl::StrCat(
      "the cluster has not confirmed the release of ", ShownNames(lock.claims),
      ": it is free after ", FormatDurationMs(lock.session.ttl.count()),
      AndDelay(lock).empty() ? " at the latest" : AndDelay(lock) + ", which lockctl unlock ends"));
}

void PrintUnconfirmedWithdrawal(const LockArguments& lock, std::chrono::milliseconds ttl) {
  PrintMessage(absl::StrCat(
      "warning: the cluster has not confirmed the withdrawal, so the request for ",
      ShownNames(lock.claims), " may still be granted, and then blocks the lock for up to ",
      FormatDurationMs(ttl.count()), AndDelay(lock), "; lockctl unlock --now ends such a hold"));
}

void PrintUnmarked(const LockArguments& lock, const std::string& why) {
  PrintMessage(absl::StrCat("the command has succeeded, but ", ShownNames(lock.claims),
                            " could not be marked as done, so the job may run again: ", why));
}

bool ReportsProgress(const Arguments& arguments, const LockArguments& lock) {
  return lock.verbose || (isatty(STDERR_FILENO) == 1 && !lock.quiet && !arguments.json);
}

std::vector<std::string> EscapedNames(const std::vector<Claim>& claims) {
  std::vector<std::string> names;
  names.reserve(claims.size());
  for (const Claim& claim : claims) names.push_back(EscapeName(claim.name));
  return names;
}

std::string ShownNames(const std::vector<Claim>& claims) {
  constexpr size_t kShown = 2;
  std::vector<std::string> names = EscapedNames(claims);
  const size_t others = names.size() - std::min(names.size(), kShown);
  names.resize(names.size() - others);
  return absl::StrCat(absl::StrJoin(names, ", "),
                      others > 0 ? absl::StrCat(" and ", others, " more") : "");
}

Json GrantJson(const std::vector<Claim>& claims, FencingToken token, SessionId session) {
  const std::vector<std::string> names = EscapedNames(claims);
  const Json grant = {{"lock_id", names.front()},
                      {"token", absl::StrCat(token)},
                      {"session_id", absl::StrCat(session)},
                      {"lock_ids", names}};
  return WithTextKeys(grant);
}

}  // namespace lockd::lockctl
