// AcquireExchange serves POST /v1/leases.
//
//   open ──► acquire, with keep-alives beside it ──► granted: 201
//              ▲        │ the leader is gone     ├─► refused: close, 409 or 429
//              │        ▼                        └─► hang-up, or 503 in an outage: withdraw
//           attach ◄── ping ──► a retry has the session: 503
//
// The first open of a short lease carries the acquire. If that is granted or refused at once, the
// request ends there. If the open gets no reply, the next one outdates it.
//
// Requests with the same secret share a session, and all send their acquire with sequence 1. The
// cluster therefore executes it once, and gives each of them the same result. But every open or
// attach takes the session away from the other requests, the *rivals*, and increments its epoch.
// Any rival may have told its caller that it holds the lock. Hence these rules:
//
//  - A session that may hold a lock is closed only if all its epochs were this request's own.
//    Otherwise a withdrawal first cancels the acquire, and stops there if a rival may have heard of
//    its grant. The node refuses both commands if a rival has come meanwhile.
//  - A withdrawal with a secret never opens, because it could not tell whose session it finds. If
//    its unanswered open carried the acquire, that expires soon.
//  - After a 503, a request with a secret takes its session when the cluster is back, and withdraws
//    only if no rival has come 5 s later.
//  - The leader reports the end of a wait only to the request that sent the acquire last. A request
//    that has been displaced by a rival gives up, because its caller has presumably retried.
//  - The queued acquire has the timeout of the request that sent it first. A request with an
//    earlier deadline cancels it then.
//
// With `poll_ms`, a request that still waits ends with 202, and leaves its acquire in the queue for
// a retry. Nothing here confirms the session, because only a renewal shows that the caller has the
// grant.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_API_ACQUIRE_EXCHANGE_H_
#define LOCKD_SERVER_API_ACQUIRE_EXCHANGE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "server/api/exchange.h"
#include "server/api/lease.h"

namespace lockd::api {

class AcquireExchange final : public Exchange {
 public:
  // `random_nonce` is used if the request has no secret.
  AcquireExchange(LinkState* link, LeaseRequest request, std::string random_nonce);

  // If a try is delayed, its caller may give up, or retry elsewhere.
  [[nodiscard]] bool may_wait() const override {
    return !allows_half_close() || now() >= delayed_at_;
  }
  [[nodiscard]] bool allows_half_close() const override {
    return !queues() && !has_met_failover_ && !may_be_overtaken_ && !response().has_value();
  }

 private:
  void Begin() override;
  void OnReply(Opcode opcode, absl::string_view payload) override;
  void OnError(Opcode opcode, const pb::Error& error) override;
  void OnInterrupted(Interruption why) override;
  void GiveUp(http::Response response) override;

  void OnIdentified(absl::string_view payload);
  void OnOpened(absl::string_view payload);
  void OnAttached(absl::string_view payload);
  // `Outcome` is pb::AcquireReply or pb::AcquireOutcome.
  template <typename Outcome>
  void OnOutcome(const Outcome& outcome, const pb::Stamp& stamp);
  void OnGranted(const pb::Grant& grant, const pb::Stamp& stamp);
  void OnCancelled(absl::string_view payload);
  void OnWithdrawalError(Opcode opcode, const pb::Error& error);
  void OnStaleEpoch(Opcode opcode);

  // Forgets the session, and returns the request that opens or finds it.
  [[nodiscard]] pb::OpenSessionRequest StartOver();
  [[nodiscard]] pb::OpenSessionRequest OpenRequest() const;
  // Counts an attach, and returns its request.
  [[nodiscard]] pb::AttachSessionRequest NextAttach();
  void Acquire();
  void Resume();
  // Schedules the next keep-alive, or the end of the wait if that comes first.
  void KeepAliveIn(int64_t delay_ms);
  // Finds out whether there is a leader or a rival. Unlike an attach, a ping has no effect.
  void Probe();
  [[nodiscard]] pb::PingRequest PingRequest() const;
  [[nodiscard]] pb::KeepAliveRequest KeepAliveRequest();
  void BeginWithdrawal(http::Response response, bool retries);
  void Withdraw();
  // Leaves time for a rival to take the session, and then continues with Withdraw. If the link
  // closed at once, a rival that still waits would be absent.
  void AwaitRival();
  void CancelAt(LocalTime time);
  void Close();
  void NoteRival();
  [[nodiscard]] http::Response SupersededResponse() const;
  [[nodiscard]] bool queues() const { return wait_ms_ != 0; }
  [[nodiscard]] bool has_secret() const { return !request_.secret.empty(); }

  LeaseRequest request_;
  const int64_t wait_ms_;
  LocalTime wait_until_;
  LocalTime poll_until_ = kNeverLocal;
  LocalTime delayed_at_ = kNeverLocal;
  LeaseHandle lease_;  // its session id is zero until the session is open
  uint64_t epoch_ = 0;
  uint64_t term_ = 0;          // in which `epoch_` was confirmed
  uint64_t attaches_ = 0;      // sent since `epoch_` was confirmed
  bool is_sole_ = false;       // no other request has ever had the session
  bool has_rival_ = false;     // another one has had it since this one last made progress
  bool has_acquired_ = false;  // the acquire has been sent for this session, or with its open
  // No rival can have heard of a grant that is later than this cluster time.
  std::optional<int64_t> unheard_after_ms_;
  bool has_met_failover_ = false;
  bool may_be_overtaken_ = false;  // After an error, a rival may serve the caller first.
  bool retries_withdrawal_ = false;
  bool expects_retry_ = false;            // the withdrawal has yet to leave time for one
  std::optional<http::Response> ending_;  // the response, once only clean-up remains
};

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_ACQUIRE_EXCHANGE_H_
