// One session machine, a clock by hand, and a server that only builds frames.
//
//   SessionHarness harness;
//   harness.Open();                                         // connected, greeted, opened
//   const OperationId acquire = harness.Acquire("a", 0);
//   const Sent<pb::AcquireRequest> request = harness.Take<pb::AcquireRequest>();
//   harness.Grant(request, 7);
//   EXPECT_EQ(harness.Done(acquire).status, AcquireStatus::kGranted);
//
// Each verb ends with a turn: what the machine sends is decoded into a queue, what it completes is
// collected. Take() takes the next frame and fails the test when it is of another kind.
#ifndef LOCKD_TESTS_CLIENT_SESSION_SESSION_HARNESS_H_
#define LOCKD_TESTS_CLIENT_SESSION_SESSION_HARNESS_H_

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/session/session_fsm.h"
#include "protocol/client_messages.h"
#include "protocol/frame.h"
#include "protocol/frame_decoder.h"
#include "tests/support/acquire_options.h"

namespace lockd::client {

template <typename Message>
struct Sent {
  uint32_t request_id = 0;
  Message message;
};

template <typename Message>
struct OpcodeOf;
#define LOCKD_OPCODE_OF(Message, code)             \
  template <>                                      \
  struct OpcodeOf<pb::Message> {                   \
    static constexpr Opcode kValue = Opcode::code; \
  }
LOCKD_OPCODE_OF(ClientHello, kHello);
LOCKD_OPCODE_OF(OpenSessionRequest, kOpenSession);
LOCKD_OPCODE_OF(AttachSessionRequest, kAttachSession);
LOCKD_OPCODE_OF(KeepAliveRequest, kKeepAlive);
LOCKD_OPCODE_OF(CloseSessionRequest, kCloseSession);
LOCKD_OPCODE_OF(PingRequest, kPing);
LOCKD_OPCODE_OF(ReconcileRequest, kReconcile);
LOCKD_OPCODE_OF(AcquireRequest, kAcquire);
LOCKD_OPCODE_OF(ReleaseRequest, kRelease);
LOCKD_OPCODE_OF(CancelRequest, kCancel);
LOCKD_OPCODE_OF(SetValueRequest, kSetValue);
#undef LOCKD_OPCODE_OF

class SessionHarness {
 public:
  static constexpr uint64_t kSession = 77;
  static constexpr uint64_t kCluster = 5;

  static SessionConfig Config();
  explicit SessionHarness(SessionConfig config = Config(), const UsedNumbers& used = {});

  // A session machine that takes over the session of a ticket. Its nonce is another one.
  explicit SessionHarness(const pb::SessionTicket& ticket);

  // -- time --
  [[nodiscard]] LocalTime now() const { return now_; }
  void Advance(int64_t ms);  // to that time at once, then what is due
  void AdvanceNs(int64_t ns);
  void AdvanceToWakeup();  // to the time that the machine asked for

  // -- the link --
  void Connect();                                                   // dialed() succeeds
  void Disconnect(Permanence permanence = Permanence::kTransient);  // from the server's side
  void Hello(uint64_t node_id = 1, uint64_t leader_id = 1, const std::string& leader = {});
  void OpenReply(uint64_t epoch = 1, bool found = false);
  void Focus(const Dial& dial);  // makes this open link the one that the verbs use
  // All of the above, with a fresh session.
  void Open();
  // After a disconnect or a silence: dial, connect, hello, and the attach is taken. Not yet answered.
  Sent<pb::AttachSessionRequest> Redial(uint64_t node_id = 1);
  void AttachReply(const Sent<pb::AttachSessionRequest>& attach, uint64_t epoch,
                   const std::vector<pb::AcquireOutcome>& outcomes = {},
                   const pb::HoldMarks& marks = {});

  // -- frames --
  template <typename Message>
  Sent<Message> Take() {
    Sent<Message> taken;
    if (frames_.empty()) {
      ADD_FAILURE() << "nothing sent where " << OpcodeName(OpcodeOf<Message>::kValue)
                    << " was expected";
      return taken;
    }
    const Frame frame = frames_.front();
    frames_.pop_front();
    EXPECT_EQ(OpcodeName(frame.header.opcode), OpcodeName(OpcodeOf<Message>::kValue));
    taken.request_id = frame.header.request_id;
    EXPECT_TRUE(taken.message.ParseFromString(frame.payload));
    return taken;
  }
  // Takes frames off the queue until one of this kind.
  template <typename Message>
  Sent<Message> TakeNext() {
    while (!frames_.empty() && frames_.front().header.opcode != OpcodeOf<Message>::kValue) {
      frames_.pop_front();
    }
    return Take<Message>();
  }
  template <typename Message>
  [[nodiscard]] bool IsNext() const {
    return !frames_.empty() && frames_.front().header.opcode == OpcodeOf<Message>::kValue;
  }
  [[nodiscard]] bool NothingSent() const { return frames_.empty(); }
  [[nodiscard]] size_t sent_count() const { return frames_.size(); }

  template <typename Message>
  void Reply(Opcode opcode, uint32_t request_id, const Message& message) {
    Feed({.opcode = opcode, .flags = kFlagReply, .group = GroupId(0), .request_id = request_id},
         message);
  }
  void Error(Opcode opcode, uint32_t request_id, pb::ErrorCode code, const std::string& leader = {},
             uint32_t retry_after_ms = 0);
  template <typename Message>
  void Push(Opcode opcode, const Message& message) {
    Feed({.opcode = opcode, .flags = 0, .group = GroupId(0), .request_id = 0}, message);
  }
  void Feed(const FrameHeader& header, const google::protobuf::MessageLite& message);
  void FeedRaw(absl::string_view bytes);

  // The last question who the members are, which is no frame to Take; zero: none was asked.
  [[nodiscard]] uint32_t members_request_id() const { return members_request_id_; }

  void KeepAliveReply(const Sent<pb::KeepAliveRequest>& keep_alive,
                      const pb::HoldMarks& marks = {});
  void PingReply(const Sent<pb::PingRequest>& ping);
  void Grant(const Sent<pb::AcquireRequest>& request, uint64_t token);
  void AcquireReply(const Sent<pb::AcquireRequest>& request, pb::AcquireResult result);
  void ReleaseReply(const Sent<pb::ReleaseRequest>& request,
                    pb::ReleaseResult result = pb::RELEASE_RESULT_RELEASED);
  void SetValueReply(const Sent<pb::SetValueRequest>& request,
                     pb::SetValueResult result = pb::SET_VALUE_RESULT_DONE);
  // `token`: not 0 when it was too late, and the acquire is granted.
  void CancelReply(const Sent<pb::CancelRequest>& request, uint64_t token = 0);
  static pb::HoldMarks Revoked(uint64_t acquire_id);
  static pb::HoldMarks Wanted(uint64_t acquire_id);
  // Pushes.
  void Marked(const pb::HoldMarks& marks);
  void Outcome(uint64_t acquire_id, pb::AcquireResult result, uint64_t token = 0);
  static pb::AcquireOutcome MakeOutcome(uint64_t acquire_id, pb::AcquireResult result,
                                        uint64_t token = 0);

  // The stamp of replies: each is one index and 1 ms newer. A test may change it.
  pb::Stamp& stamp() { return stamp_; }

  // What later hellos and replies to pings contain.
  uint64_t open_index = 0;
  uint64_t features = 0;
  uint32_t waiter_interval_ms = 0;

  // -- operations --
  OperationId Acquire(absl::string_view name, int64_t wait_ms, int64_t max_hold_ms = 0);
  OperationId Acquire(const LockRequest& request);
  OperationId AcquireAndGrant(absl::string_view name, uint64_t token);
  OperationId AcquireAndGrant(const LockRequest& request, uint64_t token);
  OperationId SetValue(OperationId hold, const std::string& value);
  bool Release(OperationId hold);
  OperationId Convert(OperationId hold, LockMode mode, int64_t wait_ms = kWaitForever,
                      std::vector<HoldId> waited_for_by = {});
  void Cancel(OperationId acquire);
  void Close();

  // -- what came out --
  [[nodiscard]] bool IsDone(OperationId acquire) const { return acquires_.count(acquire) > 0; }
  [[nodiscard]] const std::map<OperationId, AcquireDone>& completed() const { return acquires_; }
  [[nodiscard]] AcquireDone Done(OperationId acquire) const;
  [[nodiscard]] std::optional<ReleaseStatus> ReleaseDone(OperationId hold) const;
  [[nodiscard]] std::optional<SetValueStatus> ValueDone(OperationId change) const;
  [[nodiscard]] const std::string& last_value_message() const { return last_value_message_; }
  [[nodiscard]] std::optional<ConvertStatus> Converted(OperationId conversion) const;
  [[nodiscard]] const std::string& ConvertMessage(OperationId conversion) const {
    return conversions_.at(conversion).message;
  }
  // As its handle would show it; nullopt: as it was granted.
  [[nodiscard]] std::optional<HoldChanged> Changed(OperationId hold) const;
  [[nodiscard]] bool HoldIsLost(OperationId hold) const { return lost_.count(hold) > 0; }
  [[nodiscard]] bool HoldIsRevoked(OperationId hold) const { return revoked_.count(hold) > 0; }
  // How often that was told.
  [[nodiscard]] size_t TimesWanted(OperationId hold) const { return wanted_.count(hold); }
  [[nodiscard]] bool session_lost() const { return session_lost_; }
  [[nodiscard]] const std::optional<OpenDone>& opened() const { return opened_; }
  [[nodiscard]] const std::optional<CloseDone>& closed() const { return closed_; }
  // The link that the verbs use. Without Focus, it is the oldest open one.
  [[nodiscard]] const std::optional<Dial>& dialed() const { return dial_; }
  [[nodiscard]] const std::vector<Dial>& links() const { return links_; }  // all open ones
  [[nodiscard]] size_t dials() const { return dials_; }
  [[nodiscard]] LocalTime next_wakeup() const { return next_wakeup_; }
  [[nodiscard]] SessionState state() const { return fsm_.state(now_); }
  [[nodiscard]] bool IsHeld(OperationId hold) const { return fsm_.IsHeld(hold, now_); }

  SessionFsm& fsm() { return fsm_; }
  void Turn();

 private:
  struct Frame {
    FrameHeader header;
    std::string payload;
  };

  void OnSent(absl::string_view bytes);
  void Forget(LinkId link);

  LocalTime now_{1'000'000'000};
  SessionFsm fsm_;
  pb::Stamp stamp_;
  FrameDecoder decoder_{kPeerFrameBytesMax};
  std::deque<Frame> frames_;
  uint32_t members_request_id_ = 0;
  std::optional<Dial> dial_;
  LinkId used_link_;
  std::vector<Dial> links_;
  size_t dials_ = 0;
  std::map<OperationId, AcquireDone> acquires_;
  std::map<OperationId, ReleaseStatus> releases_;
  std::map<OperationId, SetValueStatus> values_;
  std::string last_value_message_;
  std::map<OperationId, client::ConvertDone> conversions_;
  std::map<OperationId, HoldChanged> changed_;
  std::map<OperationId, int> lost_;
  std::set<OperationId> revoked_;
  std::multiset<OperationId> wanted_;
  std::optional<OpenDone> opened_;
  std::optional<CloseDone> closed_;
  bool session_lost_ = false;
  LocalTime next_wakeup_ = kNeverLocal;
};

}  // namespace lockd::client

#endif  // LOCKD_TESTS_CLIENT_SESSION_SESSION_HARNESS_H_
