// SimWatcher: watches a name or a prefix with the production WatchProgress, moving from node to
// node. Occasionally it changes what it watches, or resumes after an earlier entry as another
// process would. Every event is checked against the committed log (checks/watch_ledger.h).
//
// A violation aborts the process (LOCKD_CHECK).
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_SIM_WATCHER_H_
#define LOCKD_TESTS_SIM_SIM_WATCHER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "protocol/base/random.h"
#include "protocol/frame_decoder.h"
#include "tests/sim/checks/watch_ledger.h"
#include "tests/sim/scheduler.h"
#include "tests/sim/sim_network.h"

namespace lockd::client {
class WatchProgress;
}

namespace lockd::sim {

class SimWatcher : public Host {
 public:
  struct Options {
    HostId host;
    uint64_t seed = 0;
    uint64_t nodes = 0;  // hosts 1..nodes
  };

  // Starts watching immediately, and continues until the run ends.
  SimWatcher(Scheduler* scheduler, SimNetwork* network, const Options& options);
  ~SimWatcher() override;

  void OnCommitted(uint64_t index, absl::string_view changes) { ledger_.Applied(index, changes); }
  // Called when the cluster was replaced by a restored one, which has a different log.
  void OnRestored();
  [[nodiscard]] uint64_t events() const { return events_; }

  void OnDialed(LinkId link) override;
  void OnDialFailed(LinkId link, bool refused) override;
  void OnAccepted(LinkId link, bool is_peer_port) override;
  void OnBytes(LinkId link, std::string bytes) override;
  void OnLinkClosed(LinkId link) override;

 private:
  // If `after_index` is zero, the watch starts with the current state of the locks.
  void BeginWatch(uint64_t after_index);
  void DialSoon();
  // Moves to another node, unless this link is already closed.
  void Leave(LinkId link);
  void Ask();
  // Returns false if the watcher should leave this node.
  [[nodiscard]] bool OnFrame(const FrameView& frame);
  void TakeEvents();

  Scheduler* const scheduler_;
  SimNetwork* const network_;
  const Options options_;
  Random random_;
  WatchLedger ledger_;

  std::string name_;
  std::string prefix_;
  std::unique_ptr<client::WatchProgress> progress_;
  uint64_t kept_index_ = 0;  // of some earlier event with `ends_entry`; zero: none
  LinkId link_;              // zero: the next one is dialled soon
  std::optional<FrameDecoder> decoder_;
  uint32_t request_id_ = 0;
  uint64_t events_ = 0;
};

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_SIM_WATCHER_H_
