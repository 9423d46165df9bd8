#include "tests/client/scripted_node.h"

#include <array>
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>
#include <optional>
#include <set>
#include <thread>
#include <utility>

#include "protocol/base/mutex.h"
#include "protocol/frame.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"
#include "protocol/opcode.h"

namespace lockd {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

struct ScriptedNode::Impl {
  struct Peer {
    explicit Peer(tcp::socket accepted) : socket(std::move(accepted)) {}
    tcp::socket socket;
    FrameDecoder decoder{kClientFrameBytesMax};
    std::array<char, 16 * 1024> buffer{};
  };
  static constexpr uint64_t kSession = 7;

  Impl(uint32_t the_feature_level, std::string the_version)
      : feature_level(the_feature_level),
        version(std::move(the_version)),
        acceptor(context, tcp::endpoint(asio::ip::address_v4::loopback(), 0)) {
    Accept();
    thread = std::thread([this] { context.run(); });
  }

  void Accept() {
    acceptor.async_accept([this](const error_code& error, tcp::socket socket) {
      if (error) return;
      auto peer = std::make_shared<Peer>(std::move(socket));
      peers.insert(peer);
      Read(peer);
      Accept();
    });
  }

  void Read(const std::shared_ptr<Peer>& peer) {
    peer->socket.async_read_some(
        asio::buffer(peer->buffer), [this, peer](const error_code& error, size_t count) {
          if (error) {
            peers.erase(peer);
            return;
          }
          peer->decoder.Feed(absl::string_view(peer->buffer.data(), count));
          FrameView frame;
          std::string answers;
          while (peer->decoder.Next(&frame) == FrameDecoder::Result::kFrame) {
            if (!is_silent) Answer(frame, &answers);
          }
          Send(*peer, answers);
          Read(peer);
        });
  }

  static void Send(Peer& peer, const std::string& bytes) {
    error_code ignored;
    if (!bytes.empty()) asio::write(peer.socket, asio::buffer(bytes), ignored);
  }

  template <typename Request>
  static Request Parsed(const FrameView& frame) {
    Request request;
    (void)request.ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size()));
    return request;
  }

  void Stamp(pb::Stamp* stamp) {
    stamp->set_term(1);
    stamp->set_applied_index(++index);
    stamp->set_cluster_time_ms(static_cast<int64_t>(index));
  }

  template <typename Reply>
  void Add(const FrameView& frame, Reply reply, std::string* answers) {
    Stamp(reply.mutable_stamp());
    FrameHeader header = frame.header;
    header.flags = kFlagReply;
    AppendFrame(*answers, header, reply);
  }

  void Answer(const FrameView& frame, std::string* answers) {
    switch (frame.header.opcode) {
      case Opcode::kHello: {
        pb::ServerHello hello;
        hello.set_magic(kClientMagic);
        hello.set_version(kProtocolVersionMax);
        hello.set_feature_level(feature_level);
        hello.set_cluster_id(has_many_clusters ? ++cluster_id : cluster_id);
        hello.set_node_id(1);
        hello.mutable_leader()->set_node_id(1);
        hello.set_requests_in_flight_max(1'000);
        FrameHeader header = frame.header;
        header.flags = kFlagReply;
        AppendFrame(*answers, header, hello);
        return;
      }
      case Opcode::kOpenSession: {
        nonce = Parsed<pb::OpenSessionRequest>(frame).nonce();
        pb::OpenSessionReply reply;
        reply.set_session_id(kSession);
        reply.set_epoch(++epoch);
        Add(frame, reply, answers);
        return;
      }
      case Opcode::kAttachSession: {
        const auto attach = Parsed<pb::AttachSessionRequest>(frame);
        if (attach.nonce() != nonce) {
          pb::Error error;
          error.set_code(pb::ERROR_CODE_WRONG_SECRET);
          FrameHeader header = frame.header;
          header.flags = kFlagReply | kFlagError;
          AppendFrame(*answers, header, error);
          return;
        }
        if (!attach.new_nonce().empty()) nonce = attach.new_nonce();
        pb::AttachSessionReply reply;
        reply.set_epoch(++epoch);
        Add(frame, reply, answers);
        return;
      }
      case Opcode::kKeepAlive: {
        pb::KeepAliveReply reply;
        reply.set_transmission(Parsed<pb::KeepAliveRequest>(frame).transmission());
        Add(frame, reply, answers);
        return;
      }
      case Opcode::kPing: {
        const auto ping = Parsed<pb::PingRequest>(frame);
        pb::PingReply reply;
        reply.set_transmission(ping.transmission());
        reply.set_epoch(ping.epoch());
        Add(frame, reply, answers);
        return;
      }
      case Opcode::kCloseSession:
        Add(frame, pb::CloseSessionReply(), answers);
        return;
      case Opcode::kReconcile:
        Add(frame, pb::ReconcileReply(), answers);
        return;
      case Opcode::kAcquire: {
        last_acquire = Parsed<pb::AcquireRequest>(frame).mutation().sequence();
        pb::AcquireReply reply;
        reply.set_result(pb::ACQUIRE_RESULT_GRANTED);
        reply.mutable_grant()->set_token(++token);
        reply.mutable_grant()->set_is_wanted(grants_wanted);
        Add(frame, reply, answers);
        if (grant_mark.has_value()) AddMark(*grant_mark, answers);
        const MutexLock lock(&mutex);
        ++counts.acquires;
        return;
      }
      case Opcode::kRelease: {
        pb::ReleaseReply reply;
        reply.set_result(pb::RELEASE_RESULT_RELEASED);
        Add(frame, reply, answers);
        const MutexLock lock(&mutex);
        ++counts.releases;
        released.NotifyAll();
        return;
      }
      case Opcode::kStatus: {
        FrameHeader header = frame.header;
        header.flags = kFlagReply;
        pb::StatusReply status;
        status.set_node_id(1);
        status.set_leader_id(1);
        status.set_version(version);
        AppendFrame(*answers, header, status);
        return;
      }
      default:
        return;
    }
  }

  void AddMark(bool is_revoked, std::string* to) {
    pb::HoldMarked marked;
    Stamp(marked.mutable_stamp());
    marked.set_session_id(kSession);
    if (is_revoked) {
      marked.mutable_marks()->add_revoked_acquire_ids(last_acquire);
    } else {
      marked.mutable_marks()->add_wanted_acquire_ids(last_acquire);
    }
    AppendFrame(*to, {.opcode = Opcode::kHoldMarked, .group = GroupId(0)}, marked);
  }

  void Mark(bool is_revoked) {
    std::string bytes;
    AddMark(is_revoked, &bytes);
    for (const std::shared_ptr<Peer>& peer : peers) Send(*peer, bytes);
  }

  const uint32_t feature_level;
  const std::string version;
  asio::io_context context{1};
  tcp::acceptor acceptor;
  std::set<std::shared_ptr<Peer>> peers;
  uint64_t cluster_id = 1;
  std::atomic<bool> has_many_clusters{false};
  uint64_t index = 0;
  uint64_t epoch = 0;
  uint64_t token = 0;
  uint64_t last_acquire = 0;
  std::string nonce;  // of the session that was opened last
  bool grants_wanted = false;
  std::optional<bool> grant_mark;  // true for "revoked", false for "wanted"
  bool is_silent = false;
  Mutex mutex;
  CondVar released;
  Counts counts ABSL_GUARDED_BY(mutex);
  std::thread thread;
};

ScriptedNode::ScriptedNode(uint32_t feature_level, std::string version)
    : impl_(std::make_unique<Impl>(feature_level, std::move(version))) {
  address_ = "127.0.0.1:" + std::to_string(impl_->acceptor.local_endpoint().port());
}

ScriptedNode::~ScriptedNode() {
  impl_->context.stop();
  impl_->thread.join();
}

void ScriptedNode::Mark(bool is_revoked) {
  asio::post(impl_->context, [impl = impl_.get(), is_revoked] { impl->Mark(is_revoked); });
}

void ScriptedNode::GrantWanted(bool is_wanted) {
  asio::post(impl_->context, [impl = impl_.get(), is_wanted] { impl->grants_wanted = is_wanted; });
}

void ScriptedNode::MarkGrants(bool is_revoked) {
  asio::post(impl_->context, [impl = impl_.get(), is_revoked] { impl->grant_mark = is_revoked; });
}

void ScriptedNode::AnswerForManyClusters() {
  impl_->has_many_clusters = true;
}

void ScriptedNode::SetSilent(bool is_silent) {
  asio::post(impl_->context, [impl = impl_.get(), is_silent] { impl->is_silent = is_silent; });
}

ScriptedNode::Counts ScriptedNode::counts() const {
  const MutexLock lock(&impl_->mutex);
  return impl_->counts;
}

void ScriptedNode::AwaitReleases(uint64_t releases) {
  const MutexLock lock(&impl_->mutex);
  while (impl_->counts.releases < releases) impl_->released.Wait(&impl_->mutex);
}

}  // namespace lockd
