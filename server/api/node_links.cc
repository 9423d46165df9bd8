#include "server/api/node_links.h"

#include <algorithm>
#include <boost/asio/post.hpp>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"

namespace lockd::api {
namespace {

// One loop iteration gets inputs up to this weight: 64 small ones, or a fraction of its budget. A
// burst of HTTP requests therefore cannot stall the clients of the binary protocol.
constexpr size_t kFedBytesMax = 20 * 1024;
constexpr size_t kInputOverheadBytes = 320;

}  // namespace

NodeLinks::NodeLinks(boost::asio::io_context* here, boost::asio::io_context* loop,
                     net::InnerClient* client, std::function<size_t()> relays_max,
                     std::function<ClusterInfo()> cluster_info)
    : here_(here), loop_(loop), client_(client), relays_max_(std::move(relays_max)) {
  client_->set_on_batch_end([this, read_info = std::move(cluster_info)] {
    boost::asio::post(*here_, [this, batch = std::exchange(outputs_, {}), info = read_info()] {
      cluster_ = info;
      Deliver(batch);
    });
  });
}

NodeLinks::Id NodeLinks::Open(node::Credentials credentials, OnFrames on_frames, bool is_urgent) {
  const Id link = ++last_link_;
  receivers_[link] = std::move(on_frames);
  Push({.kind = Input::Kind::kOpen,
        .link = link,
        .credentials = std::make_unique<node::Credentials>(std::move(credentials))},
       is_urgent);
  return link;
}

void NodeLinks::Send(Id link, NodeRequest request, bool is_urgent) {
  Push({.kind = Input::Kind::kSend, .link = link, .request = std::move(request)}, is_urgent);
}

void NodeLinks::Close(Id link) {
  if (receivers_.erase(link) == 0) return;
  Push({.kind = Input::Kind::kClose, .link = link}, /*is_urgent=*/false);
}

void NodeLinks::Push(Input input, bool is_urgent) {
  {
    const MutexLock lock(&mutex_);
    const bool overtakes = is_urgent && !queued_.contains(input.link);
    if (!overtakes) ++queued_[input.link];
    (overtakes ? urgent_inputs_ : inputs_).push_back(std::move(input));
    if (inputs_.size() + urgent_inputs_.size() > 1) return;
  }
  // The detour lets the handlers that are ready on this thread add their inputs first.
  boost::asio::post(*here_, [this] { boost::asio::post(*loop_, [this] { FeedInputs(); }); });
}

void NodeLinks::FeedInputs() {
  std::vector<Input> batch;
  bool has_more = false;
  {
    const MutexLock lock(&mutex_);
    size_t bytes = 0;
    for (std::deque<Input>* const queue : {&urgent_inputs_, &inputs_}) {
      for (; bytes < kFedBytesMax && !queue->empty(); queue->pop_front()) {
        const Input& input = batch.emplace_back(std::move(queue->front()));
        bytes += kInputOverheadBytes + input.request.payload.size();
        if (queue == &inputs_ && --queued_[input.link] == 0) queued_.erase(input.link);
      }
    }
    has_more = !inputs_.empty() || !urgent_inputs_.empty();
  }
  for (Input& input : batch) Feed(input);
  // This runs after the iteration that the batch has scheduled.
  if (has_more) boost::asio::post(*loop_, [this] { FeedInputs(); });
}

void NodeLinks::Feed(Input& input) {
  const Id link = input.link;
  if (input.kind == Input::Kind::kOpen) {
    const auto on_output = [this, link](const node::ClientOutput& output) {
      OnOutput(link, output);
    };
    connections_.emplace(link,
                         client_->Connect(std::move(*input.credentials), kLinkFeatures, on_output));
    return;
  }
  const auto found = connections_.find(link);
  if (found == connections_.end()) return;  // The node has closed it.
  if (input.kind == Input::Kind::kSend) {
    if (!ReserveRelay(link, input.request.header)) return;
    client_->Send(found->second,
                  {.header = input.request.header, .payload = input.request.payload});
  } else {
    client_->Close(found->second);
    connections_.erase(found);
    relayed_.erase(link);
  }
}

bool NodeLinks::ReserveRelay(Id link, const FrameHeader& request) {
  const Opcode opcode = request.opcode;
  const size_t limit = std::max<size_t>(relays_max_(), 2);
  if (limit == SIZE_MAX || opcode == Opcode::kWatch || opcode == Opcode::kStatus) return true;
  // An open may start a wait, so it cannot keep a reserved relay that an earlier request got.
  const size_t others = relayed_.size() - relayed_.count(link);
  const bool keeps_relay = relayed_.contains(link) && opcode != Opcode::kOpenSession;
  const bool is_of_holder = opcode == Opcode::kAttachSession || opcode == Opcode::kCloseSession;
  const size_t room = is_of_holder ? limit : limit - (limit + 7) / 8;
  if (keeps_relay || others < room) {
    relayed_.insert(link);
    return true;
  }
  pb::Error error;
  // A reserved relay becomes free soon, so a holder gets an error that its exchange retries.
  error.set_code(is_of_holder ? pb::ERROR_CODE_UNAVAILABLE : pb::ERROR_CODE_RESOURCE_EXHAUSTED);
  error.set_message(absl::StrCat("this follower relays at most ", room,
                                 " such requests at once; try another node, or raise "
                                 "--client-connections-max on all nodes"));
  std::vector<Output> refusal = {{.link = link}};
  AppendFrame(
      refusal[0].frames,
      {.opcode = opcode, .flags = kFlagReply | kFlagError, .request_id = request.request_id},
      error);
  boost::asio::post(*here_, [this, batch = std::move(refusal)] { Deliver(batch); });
  return false;
}

void NodeLinks::OnOutput(Id link, const node::ClientOutput& output) {
  if (output.close) {
    connections_.erase(link);
    relayed_.erase(link);
  }
  outputs_.push_back({.link = link, .frames = output.bytes, .is_closed = output.close});
}

void NodeLinks::Deliver(const std::vector<Output>& outputs) {
  for (const Output& output : outputs) {
    const auto receiver = receivers_.find(output.link);
    if (receiver == receivers_.end()) continue;
    receiver->second(output.frames, output.is_closed);
    if (output.is_closed) receivers_.erase(receiver);
  }
}

}  // namespace lockd::api
