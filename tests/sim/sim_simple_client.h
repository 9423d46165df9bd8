// SimSimpleClient: a client process that follows docs/reference/protocol.md and nothing else. It
// sends one request at a time, to any node that responds. It shares only the frame code with the
// C++ client.
//
// Its program pauses, acquires a lock (with a try, a timeout or an unlimited wait), reads and
// writes the protected resource, releases the lock, and repeats. Occasionally it replaces its
// session, or crashes and restarts. Some sessions are *cold*: the open carries their only acquire,
// and a close by nonce releases the lock.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SIM_SIM_SIMPLE_CLIENT_H_
#define LOCKD_TESTS_SIM_SIM_SIMPLE_CLIENT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "protocol/base/ids.h"
#include "protocol/base/random.h"
#include "protocol/base/time.h"
#include "protocol/frame_decoder.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"
#include "tests/sim/client_process.h"
#include "tests/sim/fault_book.h"
#include "tests/sim/scheduler.h"
#include "tests/sim/sim_clock.h"
#include "tests/sim/sim_network.h"
#include "tests/sim/swarm.h"

namespace lockd::sim {

class SimSimpleClient : public ClientProcess, public Host {
 public:
  struct Options {
    HostId host;
    uint64_t seed = 0;
    Swarm swarm;
    uint64_t nodes = 0;  // hosts 1..nodes
    ClientListener* listener = nullptr;
    Omissions omitted_operations;                   // acquires to skip when shrinking a failing run
    uint64_t* operations = nullptr;                 // counts the acquires of the whole run
    std::function<void(const std::string&)> trace;  // may be empty
  };

  SimSimpleClient(Scheduler* scheduler, SimNetwork* network, FaultBook* faults, Options options);

  void Start() override;
  void Crash();
  void Finish() override { is_finishing_ = true; }

  [[nodiscard]] bool is_up() const override { return is_up_; }
  [[nodiscard]] bool is_finished() const override { return is_finished_; }
  [[nodiscard]] HostId host() const override { return options_.host; }
  [[nodiscard]] SessionId session_id() const override { return session_; }
  [[nodiscard]] std::vector<FencingToken> BelievedHolds(const std::string& lock) const override;
  [[nodiscard]] bool BelievesInSession() const override;
  [[nodiscard]] std::string Describe() const override;
  [[nodiscard]] const Counts& counts() const override { return counts_; }

  void OnDialed(LinkId link) override;
  void OnDialFailed(LinkId link, bool refused) override;
  void OnAccepted(LinkId link, bool is_peer_port) override;
  void OnBytes(LinkId link, std::string bytes) override;
  void OnLinkClosed(LinkId link) override;

 private:
  enum class Step : uint8_t { kThinking, kAcquiring, kHolding, kReleasing, kClosing };
  struct SentRequest {
    Opcode opcode = Opcode::kHello;
    Time at = 0;
    LocalTime local;     // `at` by the client's own clock
    int64_t ttl_ms = 0;  // what the client may count on if the request renews its session
  };

  // Run `action` after `delay`, unless the session or the connection has been replaced by then.
  void InSession(Time delay, std::function<void()> action);
  void OnConnection(Time delay, std::function<void()> action);
  [[nodiscard]] Time ReplyTimeout() const { return options_.swarm.simple_ttl_ms * kMillis / 6; }
  [[nodiscard]] Time DrawUpTo(Time longest);

  // -- sessions --
  void OpenSession(int64_t confirm_ms);
  void LoseSession(const std::string& why);
  void EndSession();
  void OnRenewed(const SentRequest& sent_request);

  // -- connections --
  void Connect();
  void Disconnect();
  // Connects to the next node after a pause.
  void Retry(const std::string& why);
  void Ask(Opcode opcode, const google::protobuf::MessageLite& request, bool may_wait = false);
  void OnFrame(const FrameView& frame);
  void OnError(const pb::Error& error);
  void OnReply(const SentRequest& sent_request, const FrameView& frame);
  void OnHello(const pb::ServerHello& hello);
  void SendOpen();
  void OnOpened(const SentRequest& sent_request, const pb::OpenSessionReply& reply);
  void OnAttached();
  void KeepAliveSoon();

  // -- the program --
  // Sends the pending request. It is called again after each attach.
  void SendRequest();
  [[nodiscard]] pb::Mutation NewMutation() const;
  void Think();
  void BeginAcquire();
  // Chooses the next acquire. Returns false if it is to be omitted.
  [[nodiscard]] bool ChooseAcquire();
  [[nodiscard]] pb::AcquireRequest AcquireRequest() const;
  void OnAcquired(const pb::AcquireReply& reply);
  void Work();
  void OnReleased(const pb::ReleaseReply& reply);
  void OnClosed(const pb::CloseSessionReply& reply);
  void Trace(const std::string& text) const;

  Scheduler* const scheduler_;
  SimNetwork* const network_;
  const Options options_;
  Random random_;
  SimClock clock_;

  bool is_up_ = false;
  bool is_finishing_ = false;
  bool is_finished_ = false;
  Counts counts_;

  uint64_t sessions_ = 0;  // counted across restarts
  std::string nonce_;
  SessionId session_;     // zero: not open yet
  uint64_t cluster_ = 0;  // that of the session
  uint64_t sequence_ = 0;
  uint64_t open_index_ = 0;  // of the last hello
  uint64_t opens_ = 0;       // sent with this nonce
  bool is_cold_ = false;
  LocalTime safe_until_;
  int64_t confirm_ms_ = 0;  // 0 from the connection on whose attach confirms the session

  uint64_t node_ = 0;  // the node that was dialled last
  LinkId link_;        // zero: none
  bool is_attached_ = false;
  FrameDecoder decoder_{kClientFrameBytesMax};
  uint32_t next_request_id_ = 0;
  std::map<uint32_t, SentRequest> sent_requests_;  // unanswered, by request id

  Step step_ = Step::kThinking;
  std::string lock_;
  int64_t wait_ms_ = 0;
  FencingToken token_;
  std::optional<uint64_t> seen_;  // what it has read under this hold
};

// Creates a run's simple clients, on consecutive hosts from `common.host`. They have their own
// random stream, so they do not change the draws of the rest of the simulation.
[[nodiscard]] std::vector<std::unique_ptr<SimSimpleClient>> MakeSimpleClients(
    Scheduler* scheduler, SimNetwork* network, FaultBook* faults, uint64_t run_seed,
    const SimSimpleClient::Options& common);

}  // namespace lockd::sim

#endif  // LOCKD_TESTS_SIM_SIM_SIMPLE_CLIENT_H_
