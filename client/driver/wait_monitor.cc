#include "client/driver/wait_monitor.h"

#include <algorithm>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "client/driver/session_core.h"
#include "client/driver/session_registry.h"
#include "protocol/base/text.h"

namespace lockd::internal {

void WaitMonitor::Add(const std::shared_ptr<SessionCore>& session) {
  AddWeak(sessions_, session);
}

LocalTime WaitMonitor::OnRequest(LocalTime now, std::chrono::milliseconds wait) {
  if (wait <= kLongWait) return kNeverLocal;
  const LocalTime long_at = AddMs(now, kLongWait.count());
  next_search_ = std::min(next_search_, long_at);
  return long_at;
}

void WaitMonitor::OnSearching(LocalTime now, bool is_open, const client::EndpointErrors& errors,
                              const Warnings& warnings) {
  const LocalTime later = AddMs(now, kLongWait.count());
  if (now >= std::exchange(outage_.forget_at, later)) outage_.warn_at = later;
  if (now < outage_.warn_at || errors.empty()) return;
  outage_.warn_at = kNeverLocal;
  const std::string text = "still waiting for the cluster: " + EscapeName(errors.ToString());
  warnings.WarnUnlessQuiet(text);
  if (is_open && on_outage_) on_outage_(text);
}

LocalTime WaitMonitor::Poll(LocalTime now) {
  if (now < next_search_) return next_search_;
  std::vector<std::shared_ptr<SessionCore>> sessions;
  for (const std::weak_ptr<SessionCore>& weak : sessions_) {
    if (auto session = weak.lock()) sessions.push_back(session);
  }

  absl::flat_hash_map<std::string, const HoldState*> wanted;
  next_search_ = kNeverLocal;
  for (const auto& session : sessions) {
    session->ForEachWait([&](const HoldState& request, LocalTime long_at) {
      if (long_at > now) {
        next_search_ = std::min(next_search_, std::max(long_at, AddMs(now, 1'000)));
      } else if (long_at > searched_at_) {
        request.ForEachName([&](const std::string& name) { wanted[name] = &request; });
      }
    });
  }
  searched_at_ = now;

  for (const auto& session : sessions) {
    if (wanted.empty()) break;
    session->holds().ForEach([&](const HoldState& hold) {
      bool is_reported = false;
      hold.ForEachName([&](const std::string& name) {
        const auto found = wanted.find(name);
        // A conversion does not wait for the hold that it converts.
        if (found == wanted.end() || found->second == &hold) return;
        wanted.erase(found);
        if (!is_reported) session->loop().warnings->WarnOfLongWait(name);
        is_reported = true;
      });
    });
  }
  return next_search_;
}

}  // namespace lockd::internal
