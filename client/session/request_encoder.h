// RequestEncoder: appends the frames that a session sends. It owns the messages that it fills, so
// that a request costs no allocation once they have grown.
//
// Threading: pure value.
#ifndef LOCKD_CLIENT_SESSION_REQUEST_ENCODER_H_
#define LOCKD_CLIENT_SESSION_REQUEST_ENCODER_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "client/session/operations/acquire_spec.h"
#include "client/session/types.h"
#include "protocol/base/ids.h"
#include "protocol/client_messages.h"

namespace lockd::client {

// The head of every mutating request.
struct MutationHead {
  SessionId session;
  Sequence sequence;
  Sequence acknowledged_through;
  // Taken from the back, at most 1,024 for each request.
  std::vector<Sequence>* acknowledgements = nullptr;
};

// What it asks for, without wait and mutation.
void FillAsked(const AcquireSpec& asked, pb::AcquireRequest* wire);

// An acquire that travels with the open.
struct FirstAcquire {
  const AcquireSpec* spec = nullptr;  // null: none
  std::chrono::milliseconds wait{0};  // what is left of that in `spec`
};

class RequestEncoder {
 public:
  void Hello(std::string& to, const Greeting& greeting, uint64_t cluster_id,
             absl::string_view access_token = {}, bool wants_relay = false);
  [[nodiscard]] static std::string LeaderPoll();
  void Open(std::string& to, uint32_t request_id, const SessionConfig& config,
            absl::string_view nonce, bool follows_unanswered, const FirstAcquire& first,
            uint64_t open_index);
  // `new_nonce`: empty, or what only this client knows from then on.
  void Attach(std::string& to, uint32_t request_id, SessionId session, absl::string_view nonce,
              absl::string_view new_nonce, bool skips_confirmation);
  void KeepAlive(std::string& to, uint32_t request_id, SessionId session, uint64_t transmission,
                 std::vector<Sequence>* acknowledgements);
  void Ping(std::string& to, uint32_t request_id, SessionId session, ConnectionEpoch epoch,
            uint64_t transmission);
  void Close(std::string& to, uint32_t request_id, SessionId session, HoldUse use);
  static void Status(std::string& to, uint32_t request_id);

  // `wait`: what is left of that in `asked`. `converts`: the acquire whose hold gets this mode;
  // zero: it makes a hold of its own.
  void Acquire(std::string& to, const MutationHead& head, const AcquireSpec& asked,
               std::chrono::milliseconds wait, Sequence converts = {});
  void Release(std::string& to, const MutationHead& head, absl::string_view name,
               FencingToken token);
  void Release(std::string& to, const MutationHead& head, Sequence acquire, bool is_unused);
  void SetValue(std::string& to, const MutationHead& head, Sequence acquire,
                absl::string_view value);
  void Cancel(std::string& to, const MutationHead& head, Sequence acquire);
  void Reconcile(std::string& to, const MutationHead& head, Sequence after, Sequence watermark,
                 const std::vector<Sequence>& live);

 private:
  pb::AcquireRequest acquire_;
  pb::ReleaseRequest release_;
  pb::CancelRequest cancel_;
  pb::SetValueRequest set_value_;
  pb::KeepAliveRequest keep_alive_;
  pb::PingRequest ping_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_SESSION_REQUEST_ENCODER_H_
