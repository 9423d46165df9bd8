// SessionLinks has the connections of one session: the dials that SessionFsm asks for, the
// connection that carries the session, and the standbys. It passes their events to the SessionFsm.
//
// Each dial first waits for its turn in the client's DialQueue. It may then take a standby instead,
// or wait for one to announce a new leader.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_DRIVER_SESSION_LINKS_H_
#define LOCKD_CLIENT_DRIVER_SESSION_LINKS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "client/driver/session_credentials.h"
#include "client/driver/standbys.h"
#include "client/net/connection.h"
#include "client/net/dial_queue.h"
#include "client/net/forks.h"
#include "client/net/loop.h"
#include "client/session/session_fsm.h"

namespace lockd::client {

class SessionLinks final : public Connection::Listener {
 public:
  class Owner {
   public:
    // These take and carry out the session's actions, now or soon. Flush may destroy the owner.
    virtual void Flush(LocalTime now) = 0;
    virtual void ScheduleFlush() = 0;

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
  // Call after each event of the session, and again at the time that it returns.
  [[nodiscard]] LocalTime TendStandbys();

  // Returns true if a standby would announce a new leader.
  [[nodiscard]] bool AwaitsNotice() const {
    return standbys_ != nullptr && standbys_->AwaitsNotice();
  }
  // Until this is true, the cluster knows nothing of the session.
  [[nodiscard]] bool was_answered() const { return was_answered_; }

 private:
  struct Entry {
    DialQueue::Start turn;                   // set until the session is attached on this link
    std::shared_ptr<Connection> connection;  // null until the turn has come
    bool awaits_standby = false;
    bool is_answered = false;
    bool is_attached = false;
  };

  void OnConnected(Connection& connection) override;
  void OnHandshake(Connection& connection) override;
  void OnBytes(Connection& connection, absl::string_view bytes) override;
  void OnClosed(Connection& connection) override;

  void Enqueue(const Dial& dial);
  void OnTurn(LinkId link);
  // Returns false if the standbys are of no help.
  [[nodiscard]] bool TakeOrAwaitStandby(LinkId link, absl::string_view leader);
  void OnAttached(Entry& entry);
  void Close(LinkId link);

  const Loop& loop_;
  SessionFsm& session_;
  Owner& owner_;
  const ProcessMark process_;
  SessionCredentials credentials_;
  std::map<LinkId, Entry> entries_;
  std::unique_ptr<Standbys> standbys_;  // null if they are not wanted, or the session is over
  uint64_t finds_ = 0;                  // Loop::Leader::finds when the last dial was queued
  bool is_searching_ = false;           // the session has dialled, and is not attached yet
  bool was_answered_ = false;
  LinkId send_link_;
  std::string to_send_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_DRIVER_SESSION_LINKS_H_
