// SessionLinks has the connections of one session: those of its pool, and the one that carries the
// session. It passes their events to the SessionFsm. Each dial first waits for its turn in the
// client's DialQueue.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_DRIVER_SESSION_LINKS_H_
#define LOCKD_CLIENT_DRIVER_SESSION_LINKS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "client/driver/session_credentials.h"
#include "client/net/connection.h"
#include "client/net/dial_queue.h"
#include "client/net/forks.h"
#include "client/net/loop.h"
#include "client/net/spare_budget.h"
#include "client/session/session_fsm.h"
#include "protocol/base/random.h"

namespace lockd::client {

class SessionLinks final : public Connection::Listener {
 public:
  class Owner {
   public:
    // Takes and carries out the session's actions. It may destroy the owner.
    virtual void Flush(LocalTime now) = 0;

   protected:
    ~Owner() = default;
  };

  // The first three must outlive this object.
  SessionLinks(const Loop& loop, SessionFsm& session, Owner& owner, uint64_t seed);
  ~SessionLinks();
  SessionLinks(const SessionLinks&) = delete;
  SessionLinks& operator=(const SessionLinks&) = delete;

  // Closes and dials. The bytes of several calls are collected for one Send.
  void CarryOut(const SessionActions& actions);
  void Send();
  // Gives the pool its budget, and replaces spares whose credentials have changed. Call this before
  // taking the session's actions.
  void TendSpares(LocalTime now) {
    if (now >= review_at_) ReviewSpares(now);
  }
  [[nodiscard]] LocalTime NextWakeup() const;

  // Until this is true, the cluster knows nothing of the session.
  [[nodiscard]] bool was_answered() const { return was_answered_; }

 private:
  struct Entry {
    DialQueue::Start turn;                   // set until the node has answered
    std::shared_ptr<Connection> connection;  // null until the turn has come
    bool is_answered = false;
    bool is_attached = false;
    CredentialSet replaced_for{};  // A spare is replaced at most once for each change.
  };

  void OnConnected(Connection& connection) override;
  void OnHandshake(Connection& connection) override;
  void OnBytes(Connection& connection, absl::string_view bytes) override;
  void OnClosed(Connection& connection) override;

  void Enqueue(const Dial& dial);
  void OnTurn(LinkId link);
  void ReviewSpares(LocalTime now);
  void OnFilesChecked(LocalTime now);
  void OnAttached(Entry& entry);
  void Close(LinkId link);

  const Loop& loop_;
  SessionFsm& session_;
  Owner& owner_;
  const ProcessMark process_;
  SessionCredentials credentials_;
  std::map<LinkId, Entry> entries_;
  uint64_t finds_ = 0;         // Loop::Leader::finds when the last dial was queued
  bool is_searching_ = false;  // the session has dialled, and is not attached yet
  bool was_answered_ = false;
  LinkId send_link_;
  std::string to_send_;

  // Only with TLS:
  Random random_;
  SpareBudget budget_;
  std::vector<std::shared_ptr<Connection>> probed_;  // They become spares once the session is open.
  LocalTime review_at_ = kNeverLocal;
  LocalTime check_credentials_at_{};
  bool awaits_check_ = false;
  CredentialSet newest_{};  // at the last check, or the first attach
  LocalTime holder_until_{};
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_DRIVER_SESSION_LINKS_H_
