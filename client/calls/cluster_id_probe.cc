#include "client/calls/cluster_id_probe.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/net/connection.h"
#include "client/net/kept_connections.h"
#include "client/session/link/node_hello.h"
#include "client/session/request_encoder.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"

namespace lockd::client {

absl::Status CheckOneCluster(const std::vector<ProbeReply>& answers) {
  std::map<ClusterId, std::string> nodes;
  for (const ProbeReply& answer : answers) {
    if (answer.cluster_id.is_zero()) continue;
    std::string& names = nodes[answer.cluster_id];
    absl::StrAppend(&names, names.empty() ? "" : ", ", answer.endpoint, " (node ", answer.node_id,
                    ")");
  }
  if (nodes.size() < 2) return absl::OkStatus();
  std::string text;
  for (const auto& [cluster, names] : nodes) {
    absl::StrAppend(&text, text.empty() ? "" : "; ", "cluster ", cluster, ": ", names);
  }
  return absl::FailedPreconditionError(
      absl::StrCat("the endpoints belong to ", nodes.size(),
                   " clusters, each of which would grant the same lock: ", text,
                   "; give endpoints of one cluster only (if they should be one cluster, check "
                   "whether a node was first started without --peers)"));
}

class ClusterIdProbe::Visit final : public Connection::Listener {
 public:
  Visit(ClusterIdProbe& probe, std::string endpoint, Greeting greeting)
      : probe_(probe),
        endpoint_(std::move(endpoint)),
        greeting_(std::move(greeting)),
        connection_(std::make_shared<Connection>(probe.loop_, this)) {
    connection_->Dial(endpoint_);
  }
  ~Visit() {
    if (connection_ != nullptr) connection_->Close();
  }
  Visit(const Visit&) = delete;
  Visit& operator=(const Visit&) = delete;

  // Clears `first_endpoint` once it is kept, because it may be listed twice.
  void PassTo(KeptConnections& kept, std::string& first_endpoint) {
    if (!hello_) return;
    if (endpoint_ == first_endpoint) {
      first_endpoint.clear();
      kept.Keep(std::move(connection_), true);
    } else if (hello_->is_spare) {
      kept.offered.push_back(std::move(connection_));
    }
  }

 private:
  void OnConnected(Connection& connection) override {
    std::string hello;
    RequestEncoder().Hello(hello, greeting_, 0, connection.access_token(), /*wants_relay=*/true);
    connection.Send(hello);
    probe_.OnConnected();
  }
  // Both calls on probe_ may end the probe, which destroys this object.
  void OnBytes(Connection& connection, absl::string_view bytes) override {
    decoder_.Feed(bytes);
    FrameView frame;
    const FrameDecoder::Result result = decoder_.Next(&frame);
    if (result == FrameDecoder::Result::kNeedMore) return;
    connection.Suspend();
    if (result == FrameDecoder::Result::kFrame) hello_ = ParseHello(frame);
    if (!hello_) return probe_.OnVisited();
    probe_.OnReply({endpoint_, hello_->node, hello_->cluster_id, hello_->leads()});
  }
  void OnClosed(Connection&) override { probe_.OnVisited(); }

  ClusterIdProbe& probe_;
  const std::string endpoint_;
  const Greeting greeting_;
  std::shared_ptr<Connection> connection_;
  std::optional<NodeHello> hello_;
  FrameDecoder decoder_{kHelloFrameBytesMax};
};

ClusterIdProbe::ClusterIdProbe(const Loop& loop) : loop_(loop), timer_(loop.strand) {}

ClusterIdProbe::~ClusterIdProbe() = default;

void ClusterIdProbe::Start(const std::vector<std::string>& endpoints, const Greeting& greeting) {
  endpoints_ = endpoints;
  pending_ = endpoints.size();
  visits_.reserve(endpoints.size());
  for (const std::string& endpoint : endpoints) {
    visits_.push_back(std::make_unique<Visit>(*this, endpoint, greeting));
  }
  FinishAfter(kConnectTimeout + loop_.cluster->handshake().value_or(BootClock::duration::zero()));
}

void ClusterIdProbe::OnConnected() {
  if (!answers_.empty() || loop_.cluster->handshake().has_value()) return;
  FinishAfter(started_at_ + kHelloTimeout - BootClock::now());
}

void ClusterIdProbe::OnReply(const ProbeReply& answer) {
  answers_.push_back(answer);
  if (answers_.size() == 1) {
    const BootClock::duration handshake = BootClock::now() - started_at_;
    loop_.cluster->set_handshake(handshake);
    FinishAfter(std::max<BootClock::duration>(kStragglerTimeout, handshake / 2));
  }
  OnVisited();
}

void ClusterIdProbe::OnVisited() {
  if (--pending_ == 0) FinishAfter(std::chrono::milliseconds(0));
}

void ClusterIdProbe::FinishAfter(BootClock::duration timeout) {
  timer_.expires_after(timeout);
  timer_.async_wait([self = shared_from_this()](const boost::system::error_code& error) {
    if (!error) self->Finish();
  });
}

void ClusterIdProbe::Finish() {
  if (std::exchange(is_over_, true)) return;
  const absl::Status status = CheckOneCluster(answers_);
  const std::shared_ptr<KeptConnections> kept = loop_.kept.lock();
  if (status.ok()) {
    std::vector<std::string> members;
    ClusterId found;
    for (const ProbeReply& answer : answers_) {
      if (answer.cluster_id.is_zero()) continue;
      if (members.empty() || answer.is_leader) loop_.cluster->set_first_endpoint(answer.endpoint);
      members.push_back(answer.endpoint);
      found = answer.cluster_id;
    }
    loop_.cluster->OnProbe(endpoints_, members, found);
    if (kept != nullptr && !members.empty()) {
      std::string first_endpoint = loop_.cluster->first_endpoint();
      for (const auto& visit : visits_) visit->PassTo(*kept, first_endpoint);
    }
  }
  visits_.clear();
  for (Done& done : std::exchange(waiting_, {})) done(status);
  if (kept == nullptr) return;
  for (const auto& unwanted : std::exchange(kept->offered, {})) unwanted->Close();
}

}  // namespace lockd::client
