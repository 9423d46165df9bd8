// What a Client and its calls share.
//
// Threading: loop only, but for the constant part.
#ifndef LOCKD_CLIENT_CALLS_CLIENT_SHARED_H_
#define LOCKD_CLIENT_CALLS_CLIENT_SHARED_H_

#include <boost/asio/io_context.hpp>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <lockd/client.h>
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "client/calls/cluster_id_probe.h"
#include "client/driver/session_core.h"
#include "client/net/client_tls.h"
#include "client/net/loop.h"
#include "protocol/base/random.h"

namespace lockd::internal {

class CallCancellation;

struct ClientShared {
  ClientShared(boost::asio::io_context& the_context, ClientOptions the_options,
               std::shared_ptr<client::ClientTls> tls, absl::Status checked,
               const std::shared_ptr<BackgroundLoop>& background, uint64_t seed)
      : loop(the_context, std::move(tls), background),
        options(std::move(the_options)),
        options_status(std::move(checked)),
        random(seed) {}

  // Ends all sessions that were opened here; `done` (on the loop) when all are closed or have given
  // up. With `keeps_holds`, a session that has holds is left to expire.
  void CloseAll(bool keeps_holds, absl::AnyInvocable<void()> done);
  // After CloseAll, completes all remaining operations without waiting for the cluster.
  void AbandonAll();

  void Fill(client::FinderOptions* finder) const {
    finder->endpoints = options.endpoints;
    finder->first_endpoint = loop.cluster->first_endpoint();
    finder->greeting = {.client_name = options.client_name, .trace_id = options.trace_id};
    finder->connect_timeout_ms = options.connect_timeout.count();
    finder->backoff_ms_min = options.backoff_min.count();
    finder->backoff_ms_max = options.backoff_max.count();
  }

  // -- constant --
  const client::Loop loop;
  const ClientOptions options;
  const absl::Status options_status;  // every call fails with it

  // -- any thread --
  ThreadHolds thread_holds;  // of the mutexes that were made from this client

  // -- loop --
  const std::shared_ptr<WaitMonitor> waits = std::make_shared<WaitMonitor>();
  Random random;
  bool has_ended = false;  // set by CloseAll; later calls fail
  std::vector<std::weak_ptr<CallCancellation>> calls;
  std::vector<std::weak_ptr<SessionCore>> sessions;
  std::weak_ptr<client::ClusterIdProbe> probe;  // the last one
  // The newest state that a read of the leader has shown.
  ClusterId seen_cluster_id;
  uint64_t seen_term = 0;
  uint64_t seen_applied_index = 0;
};

// Who this process is, for people: host name and number.
[[nodiscard]] std::string DefaultOwnerId();

// Checks the options; draws the seed.
std::shared_ptr<ClientShared> MakeClientShared(boost::asio::io_context& context,
                                               ClientOptions options,
                                               const std::shared_ptr<BackgroundLoop>& background);

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_CALLS_CLIENT_SHARED_H_
