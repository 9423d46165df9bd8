// WatchRequests: validates watch requests, passes them to Watches, and sends the replies.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_HISTORY_WATCH_REQUESTS_H_
#define LOCKD_SERVER_NODE_CLIENTS_HISTORY_WATCH_REQUESTS_H_

#include "protocol/base/time.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/access/gate.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/history/watches.h"
#include "server/node/clients/requests/pending_requests.h"
#include "server/node/context.h"
#include "server/node/peers/formation.h"

namespace lockd::node {

class WatchRequests {
 public:
  // All arguments must outlive this object.
  WatchRequests(NodeContext& context, const Formation& formation, ClientLinks& links, Gate& gate,
                Watches& watches)
      : context_(context), formation_(formation), links_(links), gate_(gate), watches_(watches) {}

  void On(const RequestRef& request, const pb::WatchRequest& wire);
  // Call after the entries of a loop iteration are applied.
  void OnTime(LocalTime now);

 private:
  void SendReplies(LocalTime now);

  NodeContext& context_;
  const Formation& formation_;
  ClientLinks& links_;
  Gate& gate_;
  Watches& watches_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_HISTORY_WATCH_REQUESTS_H_
