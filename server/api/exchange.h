// Exchange is the state machine that serves one HTTP request. It acts as a simple client
// (docs/reference/protocol.md) on a *link*: the in-process connection to the node that belongs to
// the request's HTTP connection.
//
//   exchange.Start(now);
//   while (!exchange.is_done()) {
//     send exchange.TakeRequests() on the link, and exchange.TakeStream() to the caller
//     send exchange.response() to the caller, as soon as there is one
//     wait for a frame, a hang-up or next_wakeup(), and pass it in
//   }
//
// This base class runs one *call* at a time, with retries and a timeout. Subclasses decide which.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_API_EXCHANGE_H_
#define LOCKD_SERVER_API_EXCHANGE_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "protocol/base/ids.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"
#include "protocol/client_messages.h"
#include "protocol/frame.h"
#include "server/http/response.h"

namespace lockd::api {

// The features in the hello of a link.
inline constexpr uint64_t kLinkFeatures =
    kClientFeatureSimple | kClientFeatureMarks | kClientFeatureDenials;
// An exchange fails with 503 if a call has had no successful reply for this long.
inline constexpr int64_t kCallTimeoutMs = 5'000;

struct ClusterInfo {
  ClusterId id{};           // zero until the node has applied the cluster's first command
  uint64_t open_index = 0;  // as in ServerHello
};

// What the successive exchanges on one link share.
struct LinkState {
  bool has_credentials = false;            // a certificate or an access token
  std::optional<std::string> principal{};  // once an exchange has asked the node
  bool is_over_quota = false;              // the principal has too many connections
  int64_t request_age_ms = 0;              // of the current HTTP request, when its exchange starts
  uint32_t last_request_id = 0;
  Random random{0};       // for jitter
  ClusterInfo cluster{};  // as of the node's latest frames
};

struct NodeRequest {
  FrameHeader header{};
  std::string payload{};
};

enum class Interruption : uint8_t { kHangUp, kStop };

class Exchange {
 public:
  // `link` must outlive this object.
  explicit Exchange(LinkState* link) : link_(*link) {}
  virtual ~Exchange() = default;
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  // Inputs. Those that come when the exchange is done are ignored.
  void Start(LocalTime now);
  void OnFrame(const FrameView& frame, LocalTime now);
  void OnTime(LocalTime now);
  // Has an effect only if may_wait() is true. May be called repeatedly.
  void Interrupt(Interruption why, LocalTime now);

  // Returns true if the exchange can last indefinitely, or is an acquire that has been delayed. All others run to their end.
  [[nodiscard]] virtual bool may_wait() const { return false; }
  // Returns true if a caller that has closed its side together with the request is still served.
  [[nodiscard]] virtual bool allows_half_close() const { return false; }
  [[nodiscard]] LocalTime next_wakeup() const {
    return std::min({send_at_, give_up_at_, wake_at_});
  }
  [[nodiscard]] std::vector<NodeRequest> TakeRequests() { return std::exchange(requests_, {}); }
  // Returns the next server-sent events.
  [[nodiscard]] std::string TakeStream() { return std::exchange(stream_, {}); }
  [[nodiscard]] const std::optional<http::Response>& response() const { return response_; }
  // A failed acquire can continue after its response, and needs the link until it is done. After
  // that, and after any 503, requests may still be in flight, so the caller must close the link.
  [[nodiscard]] bool is_done() const { return is_done_; }

 protected:
  using Message = google::protobuf::MessageLite;

  virtual void Begin() = 0;
  virtual void OnReply(Opcode opcode, absl::string_view payload) = 0;
  // Repeats the call if the error is temporary, and otherwise finishes with it.
  virtual void OnError(Opcode opcode, const pb::Error& error);
  virtual void OnInterrupted(Interruption /*why*/) {}
  // Called after a timeout, and if the node closes the link, in which case is_done() is true.
  virtual void GiveUp(http::Response response) { Finish(std::move(response)); }

  // Each of these replaces the current call, whose reply is then ignored. The node may take
  // `wait_ms` longer than usual to reply. Retry waits for a backoff first, and gives up if it is
  // called too often without a ResetBackoff.
  void Call(Opcode opcode, const Message& message, int64_t wait_ms = 0);
  void CallAt(LocalTime time, Opcode opcode, const Message& message, int64_t wait_ms = 0);
  void Retry(Opcode opcode, const Message& message);
  // Sends the current call again: after a backoff, or when the limit in `error` allows it.
  void Repeat();
  void RepeatAfterLimit(const pb::Error& error);
  // Replaces kCallTimeoutMs, starting now.
  void SetCallTimeout(int64_t timeout_ms) {
    timeout_ms_ = timeout_ms;
    give_up_at_ = AddMs(now_, timeout_ms);
  }
  // Asks for an OnTime, although no call may be due then.
  void WakeAt(LocalTime time) { wake_at_ = time; }
  void ResetBackoff() { retries_ = 0; }
  [[nodiscard]] bool IsInFlight(Opcode opcode) const {
    return call_id_ != 0 && call_.header.opcode == opcode;
  }

  // A *parked* request runs beside the calls, and has no timeout.
  void Park(Opcode opcode, const Message& message);
  void ForgetParked() { parked_id_ = 0; }
  [[nodiscard]] bool has_parked() const { return parked_id_ != 0; }

  void Stream(const std::string& events) { stream_ += events; }
  // Sets the response, unless there is one. Finish also ends the exchange.
  void Respond(http::Response response);
  void Finish(http::Response response);

  // Returns true if the request may have taken effect, and should be sent again.
  [[nodiscard]] static bool IsTemporary(const pb::Error& error);
  [[nodiscard]] http::Response ResponseTo(const pb::Error& error) const;
  // If the payload is malformed, finishes the exchange and returns false.
  [[nodiscard]] bool Parse(absl::string_view payload, Message* message);

  [[nodiscard]] LocalTime now() const { return now_; }
  [[nodiscard]] LinkState& link() { return link_; }

 private:
  void Schedule(LocalTime time);
  uint32_t Send(NodeRequest request);

  LinkState& link_;
  LocalTime now_;
  NodeRequest call_;
  int64_t call_wait_ms_ = 0;
  int64_t timeout_ms_ = kCallTimeoutMs;
  uint32_t call_id_ = 0;  // zero unless the call is in flight
  uint32_t parked_id_ = 0;
  LocalTime send_at_ = kNeverLocal;
  LocalTime give_up_at_ = kNeverLocal;
  LocalTime wake_at_ = kNeverLocal;
  int retries_ = 0;
  std::string last_error_;  // since the last successful call

  std::vector<NodeRequest> requests_;
  std::string stream_;
  std::optional<http::Response> response_;
  bool is_done_ = false;
};

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_EXCHANGE_H_
