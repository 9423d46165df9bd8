#include "tools/lockctl/watch/event_view.h"

#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "protocol/base/check.h"
#include "protocol/base/text.h"
#include "protocol/view/json.h"
#include "tools/lockctl/view/lock_view.h"
#include "tools/lockctl/view/render.h"

namespace lockd::lockctl {
namespace {

// ", token 77, 2 permits, value x"
std::string Details(const LockEvent& event, const cli::Screen& screen) {
  std::string text;
  if (!event.token.is_zero()) absl::StrAppend(&text, ", token ", event.token);
  if (event.mode != LockMode::kExclusive) {
    absl::StrAppend(&text, ", ", ShownMode(event.mode, event.permits));
  }
  if (!event.value.empty()) absl::StrAppend(&text, ", value ", cli::Shown(event.value, screen));
  return text;
}

std::string WhatHappened(const LockEvent& event, const std::string& owner) {
  switch (event.kind) {
    case LockEventKind::kState:
      return absl::StrCat("held by ", owner, " since ", ShownTime(event.timestamp));
    case LockEventKind::kQueued:
      return absl::StrCat(owner, " waits");
    case LockEventKind::kLeft:
      return absl::StrCat(owner, " left the queue");
    case LockEventKind::kGranted:
      return absl::StrCat("granted to ", owner);
    case LockEventKind::kConverted:
      return absl::StrCat("converted by ", owner);
    case LockEventKind::kValue:
      return absl::StrCat("value changed by ", owner);
    case LockEventKind::kReleased:
      return absl::StrCat("released by ", owner);
    case LockEventKind::kEnded:
      return absl::StrCat("lost by ", owner, " (", std::string(ToString(event.reason)), ")");
  }
  LOCKD_UNREACHABLE("event ", static_cast<int>(event.kind));
}

bool IsFree(const LockEvent& event) {
  return event.kind == LockEventKind::kState && event.token.is_zero();
}

}  // namespace

std::string ToText(const LockEvent& event, const cli::Screen& screen) {
  std::string text = absl::StrCat(event.index, " ");
  if (event.lock_id.empty()) return absl::StrCat(text, "no lock is held\n");
  absl::StrAppend(&text, cli::Shown(event.lock_id, screen), ": ");
  if (IsFree(event)) return absl::StrCat(text, event.is_delayed ? "delayed\n" : "free\n");
  const std::string owner = ShownOwner(event.owner_id, event.session_id, screen);
  return absl::StrCat(text, WhatHappened(event, owner), Details(event, screen), "\n");
}

std::string ToLeaderText(const LockEvent& event, const cli::Screen& screen) {
  if (IsFree(event)) return "no leader\n";
  const std::string owner = ShownOwner(event.owner_id, event.session_id, screen);
  if (event.kind == LockEventKind::kReleased) {
    return absl::StrCat("no leader: ", owner, " has resigned\n");
  }
  if (event.kind == LockEventKind::kEnded) {
    return absl::StrCat("no leader: ", owner, " has lost the leadership (",
                        std::string(ToString(event.reason)), ")\n");
  }
  return absl::StrCat(
      owner, " leads ",
      event.timestamp == 0 ? "" : absl::StrCat("since ", ShownTime(event.timestamp), " "),
      "with token ", event.token,
      event.value.empty() ? "" : absl::StrCat(", value ", cli::Shown(event.value, screen)), "\n");
}

}  // namespace lockd::lockctl
