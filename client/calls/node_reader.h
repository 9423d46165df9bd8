// NodeReader: one read call, from finding a node that answers to its reply.
//
//   auto reader = std::make_shared<NodeReader>(loop, options);
//   absl::Status status = co_await reader->Read(Opcode::kGetLock, request, &reply);
//
// Asks the node that its NodeLine has found, and searches again until the reply is not "go
// elsewhere", or until the deadline. Asking again is always right: reads change nothing, and what
// operators ask for may be done twice. A connection that has answered is kept for the next Read of
// the same reader (the pages of a list), and with KeepConnection for another reader.
//
// A leader that is slow to reply gets up to three connect timeouts, if it answers pings meanwhile.
//
// Threading: loop only; one Read at a time.
#ifndef LOCKD_CLIENT_CALLS_NODE_READER_H_
#define LOCKD_CLIENT_CALLS_NODE_READER_H_

#include <boost/asio/awaitable.hpp>
#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include <lockd/boot_clock.h>
#include "absl/status/status.h"
#include "client/calls/node_line.h"
#include "client/net/boot_timer.h"
#include "client/net/loop.h"
#include "protocol/base/ids.h"
#include "protocol/client_messages.h"
#include "protocol/frame.h"
#include "protocol/opcode.h"

namespace lockd::client {

struct ReplyTimes {
  std::chrono::milliseconds timeout{5'000};
  // The node replies without delay, so silence for 500 ms plus the network's time ends an attempt.
  bool expects_prompt_reply = false;
  bool expects_slow_reply = false;  // The reply may take the whole timeout.
};

struct NodeReaderOptions : NodeLineOptions, ReplyTimes {};

class NodeReader final : public std::enable_shared_from_this<NodeReader>, private NodeLine::User {
 public:
  // The reader has a line of its own.
  NodeReader(const Loop& loop, const NodeReaderOptions& options);
  // Other readers may use `line` too. Their requests must leave no state on the connection.
  NodeReader(std::shared_ptr<NodeLine> line, const ReplyTimes& times);
  NodeReader(const NodeReader&) = delete;
  NodeReader& operator=(const NodeReader&) = delete;

  // `request` and `reply` must live until it has completed. A request that names a session fails
  // with NotFound if the session has ended, with Unauthenticated if its nonce is wrong, and with
  // Aborted if the session is not attached to the current connection. A close by nonce that had to
  // be repeated succeeds if the session is already closed.
  boost::asio::awaitable<absl::Status> Read(Opcode opcode,
                                            const google::protobuf::MessageLite& request,
                                            google::protobuf::MessageLite* reply);
  // Read for a long poll. Its wait does not count for the timeouts, and a retry waits for the rest.
  boost::asio::awaitable<absl::Status> Poll(pb::WatchRequest request, pb::WatchReply* reply);
  // The timeout begins anew: for calls of many Reads, of which each may take that long.
  void RenewDeadline() { deadline_ = BootClock::now() + times_.timeout; }
  // The Read that is under way ends soon, with Cancelled, and so does every later one.
  void Cancel();
  void KeepConnection() { line_->KeepConnection(); }
  // The last answer is not good enough (it goes backwards): close, and try another node next time.
  void Reject() { line_->Close(generation_); }
  [[nodiscard]] NodeId node_id() const { return hello_.node; }
  // Identifies the node that has produced the last reply, whose stamp has this term. The address
  // alone does not, because it may be that of a load balancer or a relay.
  [[nodiscard]] std::string SourceOf(uint64_t term) const;
  // Returns a time just before the transmission that the last successful Read got its reply for.
  [[nodiscard]] BootClock::time_point asked_at() const { return asked_at_; }
  [[nodiscard]] ClusterId cluster_id() const { return line_->cluster_id(); }

 private:
  enum class Attempt : uint8_t {
    kAnswered,
    kFinal,
    kFailed,
    kThrottled,
    kDeniedWithNewCredentials
  };
  struct Frame {
    FrameHeader header;
    std::string payload;
  };

  boost::asio::awaitable<Attempt> TryOnce(Opcode opcode,
                                          const google::protobuf::MessageLite& request,
                                          google::protobuf::MessageLite* reply);
  // False: the line's errors say why.
  boost::asio::awaitable<bool> Connect();
  void StartTimeout(BootClock::time_point from);
  // Waits for `frame_`. Returns false if the connection fails or stays silent.
  boost::asio::awaitable<bool> Receive();
  [[nodiscard]] const NodeLineOptions& options() const { return line_->options(); }
  [[nodiscard]] bool is_relayed() const { return hello_.offers_relay && !hello_.leads(); }
  [[nodiscard]] std::chrono::milliseconds attempt_timeout() const;
  Attempt OnError(absl::string_view payload);
  // Returns true if the denied request should be repeated with other credentials.
  bool FallsBack(absl::string_view denial);
  Attempt Fail(absl::string_view why, Permanence permanence = Permanence::kTransient);
  // The node closes the connection and says why.
  Attempt OnReason(absl::string_view payload);
  // Why there is no answer.
  [[nodiscard]] absl::Status Unreached();
  void CloseOwnLine();

  void OnFrame(const FrameView& frame) override;
  void OnChange(bool has_failed) override;

  const std::shared_ptr<NodeLine> line_;
  const ReplyTimes times_;
  bool owns_line_ = false;
  bool is_cancelled_ = false;
  bool has_tried_leader_ = false;
  BootClock::time_point deadline_;
  BootTimer news_;  // cancelled when something has happened to the line

  // -- of the current Read --
  pb::WatchRequest* poll_ = nullptr;
  BootClock::time_point poll_ends_at_;
  int timeouts_ = 0;          // requests that have timed out
  bool is_repeated_ = false;  // an earlier request may have been executed
  bool has_fallen_back_ = false;
  absl::Status refusal_;  // the last answer, if a node was reached and would not do it

  // -- of the last attempt --
  NodeLine::Generation generation_ = 0;
  std::string address_;
  NodeHello hello_;
  DialCredentials credentials_;
  BootClock::time_point asked_at_;
  std::chrono::milliseconds poll_wait_{0};
  BootClock::time_point timeout_from_;
  BootClock::time_point attempt_deadline_;
  BootClock::time_point ping_at_;
  std::optional<Frame> frame_;
  std::string hint_;  // after Attempt::kFailed: the leader's address, or empty
  std::chrono::milliseconds retry_after_{0};  // after Attempt::kThrottled
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_CALLS_NODE_READER_H_
