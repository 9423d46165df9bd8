#include "client/calls/node_line.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "client/session/replies.h"
#include "client/session/request_encoder.h"
#include "protocol/frame.h"

namespace lockd::client {
namespace {

// A reader that has attached a session receives its pushes, and a spare further hellos. The replies
// have the same information.
bool IsPush(Opcode opcode) {
  return opcode == Opcode::kAcquireOutcome || opcode == Opcode::kSessionEnded ||
         opcode == Opcode::kHoldMarked || opcode == Opcode::kNotLeader || opcode == Opcode::kHello;
}

}  // namespace

NodeLine::NodeLine(const Loop& loop, NodeLineOptions options)
    : options_(std::move(options)),
      loop_(loop),
      pool_(options_, options_.seed, actions_, errors_),
      decoder_(kClientFrameBytesMax) {}

NodeLine::~NodeLine() {
  users_.clear();
  Close(generation_);
}

NodeLine::Place NodeLine::Join(User* user) {
  if (users_.empty()) errors_.Clear();
  return users_.insert(users_.end(), user);
}

void NodeLine::Leave(Place user) {
  users_.erase(user);
  if (users_.empty() && !is_connected()) Close(generation_);
}

void NodeLine::Notify(bool has_failed) {
  for (User* const user : users_) user->OnChange(has_failed);
}

// ---- The search

BootClock::time_point NodeLine::Search() {
  if (!std::exchange(is_searching_, true)) {
    ++generation_;
    pool_.Start(BootClock::Read());
  }
  // Otherwise the pool stays with the cluster of its first hello.
  if (!cluster_id().is_zero()) pool_.set_cluster_id(cluster_id());
  const BootClock::duration handshake =
      loop_.cluster->handshake().value_or(BootClock::duration::zero());
  pool_.set_round_trip_ns(
      std::min(std::chrono::nanoseconds(handshake).count() / 3, kRoundTripNsMax));
  pool_.OnTime(BootClock::Read());
  CarryOut();
  const LocalTime wakeup = pool_.NextWakeup();
  return wakeup == kNeverLocal ? BootClock::time_point::max() : BootClock::ToTimePoint(wakeup);
}

bool NodeLine::IsMisconfigured() const {
  return !loop_.cluster->was_reached() && errors_.AreAllPermanent(options_.endpoints);
}

void NodeLine::OnFound(ConnectionPool::Found found) {
  connection_ = dials_.extract(found.link).mapped();
  credentials_ = connection_->credentials();
  address_ = std::move(found.address);
  hello_ = std::move(found.hello);
  decoder_ = std::move(found.decoder);
  unsent_.clear();
  requests_.clear();
  is_used_ = false;
  is_searching_ = false;
  pool_.Stop();
  const ClusterId cluster = pool_.cluster_id();
  ClusterId& wanted = *options_.cluster_id;
  if (!options_.once) {
    loop_.cluster->OnReply(address_, cluster);
    if (!connection_->was_resumed())
      loop_.cluster->set_handshake(std::chrono::nanoseconds(found.handshake_ns));
    if (wanted.is_zero()) wanted = loop_.cluster->id();
  }
  if (wanted.is_zero()) wanted = cluster;
  // A concurrent call may have selected another cluster since the dial.
  if (!cluster.is_zero() && cluster != wanted) {
    pool_.set_cluster_id(wanted);
    Break(WrongCluster(cluster, wanted));
  }
}

void NodeLine::OnServed() {
  errors_.Clear();
  pool_.OnServed();
  if (!options_.any_node) loop_.cluster->set_first_endpoint(pool_.found_endpoint());
  if (loop_.tls != nullptr) loop_.tls->OnAccepted(credentials_);
}

void NodeLine::SearchAgain(Generation of, const std::string& hint) {
  if (of != generation_) return;
  if (options_.kept != nullptr) options_.kept->CloseAll();  // They probably lead to the same node.
  Close(of);
  is_searching_ = true;
  pool_.Search(BootClock::Read(), {.hint = hint == address_ ? "" : hint});
}

void NodeLine::Break(absl::string_view why) {
  errors_.Note(address_, why);
  SearchAgain(generation_, "");
  Notify(/*has_failed=*/true);
}

void NodeLine::Close(Generation of) {
  if (of != generation_) return;
  ++generation_;
  if (connection_ != nullptr) std::exchange(connection_, nullptr)->Close();
  is_searching_ = false;
  pool_.Stop();
  CarryOut();
  Notify(/*has_failed=*/false);
}

void NodeLine::KeepConnection() {
  if (options_.kept == nullptr || !is_connected() || !users_.empty() || !requests_.empty()) return;
  // The hello of a node without a leader would make the next reader look elsewhere.
  if (hello_.leader.is_zero() || hello_.is_repeated) return;
  options_.kept->Keep(std::exchange(connection_, nullptr), !options_.any_node);
}

void NodeLine::CarryOut() {
  constexpr std::chrono::minutes kIdleMax{
      1};  // Firewalls forget connections that are idle for long.
  const LinkActions actions = std::exchange(actions_, {});
  for (const LinkId link : actions.close) dials_.extract(link).mapped()->Close();
  for (const Poll& poll : actions.poll) dials_.at(poll.link)->Send(poll.bytes);
  for (const Dial& dial : actions.dial) {
    std::shared_ptr<Connection>& connection = dials_[dial.link];
    if (options_.kept != nullptr) {
      connection = options_.kept->Take(dial.address, !options_.any_node, kIdleMax);
    }
    if (connection != nullptr) {
      connection->Resume(this, dial.link);
    } else {
      connection = std::make_shared<Connection>(loop_, this, dial.link);
      connection->Dial(dial.address);
    }
  }
}

// ---- Requests

uint32_t NodeLine::Send(User* user, Opcode opcode, const google::protobuf::MessageLite& request) {
  const uint32_t request_id = last_request_id_ = NextRequestId(last_request_id_);
  std::string bytes;
  AppendFrame(bytes, {.opcode = opcode, .group = GroupId(0), .request_id = request_id}, request);
  Write(bytes);
  is_used_ = true;
  requests_[request_id] = {opcode, user};
  PassFrames();
  return request_id;
}

void NodeLine::Abandon(uint32_t request_id) {
  const auto request = requests_.find(request_id);
  if (request != requests_.end()) request->second.user = nullptr;
}

// Without a session the reply is an error, but it shows that the leader is alive.
void NodeLine::SendPing() {
  last_request_id_ = NextRequestId(last_request_id_);
  std::string bytes;
  RequestEncoder().Ping(bytes, last_request_id_, SessionId{0}, ConnectionEpoch{0}, 0);
  Write(bytes);
}

void NodeLine::Write(absl::string_view bytes) {
  if (unsent_.empty()) {
    loop_.Schedule([weak = weak_from_this()] {
      const std::shared_ptr<NodeLine> self = weak.lock();
      if (self != nullptr && self->is_connected())
        self->connection_->Send(std::exchange(self->unsent_, {}));
    });
  }
  unsent_.append(bytes.data(), bytes.size());
}

// A frame that arrives between two requests waits for the next one.
void NodeLine::PassFrames() {
  FrameView frame;
  while (!requests_.empty()) {
    const FrameDecoder::Result result = decoder_.Next(&frame);
    if (result == FrameDecoder::Result::kError) return Break(decoder_.status().message());
    if (result != FrameDecoder::Result::kFrame) return;
    if (IsPush(frame.header.opcode)) continue;
    heard_at_ = BootClock::now();
    if (frame.header.opcode == Opcode::kPing) continue;
    if (frame.header.opcode == Opcode::kReason) {
      for (const auto& [id, request] : std::exchange(requests_, {})) {
        if (request.user != nullptr) request.user->OnFrame(frame);
      }
      return;
    }
    const auto request = requests_.extract(frame.header.request_id);
    if (request.empty() || request.mapped().opcode != frame.header.opcode ||
        (frame.header.flags & kFlagReply) == 0) {
      return Break("sent a reply that matches no request");
    }
    if (request.mapped().user != nullptr) request.mapped().user->OnFrame(frame);
  }
}

// ---- The connections

void NodeLine::OnConnected(Connection& connection) {
  connection.Send(pool_.OnConnected(BootClock::Read(), connection.link(),
                                    {.access_token = connection.access_token()}));
}

void NodeLine::OnHandshake(Connection& connection) {
  pool_.OnHandshake(BootClock::Read(), connection.link(), /*has_holds=*/false);
}

void NodeLine::OnBytes(Connection& connection, absl::string_view bytes) {
  if (&connection == connection_.get()) {
    decoder_.Feed(bytes);
    return PassFrames();
  }
  std::optional<ConnectionPool::Found> found =
      pool_.OnBytes(BootClock::Read(), connection.link(), bytes);
  if (found) OnFound(*std::move(found));
  CarryOut();
  Notify(/*has_failed=*/false);
}

void NodeLine::OnClosed(Connection& connection) {
  if (&connection == connection_.get()) {
    errors_.Note(address_, connection.failure(), connection.failure_permanence());
    connection_ = nullptr;
    if (!users_.empty() && !is_used_) SearchAgain(generation_, "");
  } else {
    const LinkId link = connection.link();
    pool_.OnClosed(BootClock::Read(), link, connection.failure(), connection.failure_permanence());
    dials_.erase(link);
  }
  Notify(/*has_failed=*/true);
}

}  // namespace lockd::client
