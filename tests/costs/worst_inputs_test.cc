// Sends a node the most expensive input of each kind. budgets.py runs this in callgrind with a
// million locks, and checks the instructions of every loop iteration. Without callgrind, the test
// checks that each input has the intended effect and holds up no keep-alive.
#include "tests/costs/worst_inputs.h"

#include <cstdlib>
#include <fstream>
#include <iterator>
#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "protocol/frame_kinds.h"
#include "protocol/limits.h"

namespace lockd::costs {
namespace {

using ::testing::HasSubstr;

std::vector<Opcode> ClientOpcodes() {
  return std::apply(
      [](auto... kinds) {
        return std::vector{Opcode::kHello, kinds.opcode...};
      },
      kClientRequests);
}

TEST(CostsPage, HasARowForEveryRequest) {
  std::ifstream file(LOCKD_COSTS_PAGE);
  const std::string page(std::istreambuf_iterator<char>(file), {});
  for (const Opcode opcode : ClientOpcodes()) {
    EXPECT_TRUE(page.find(absl::StrCat("\n| `", OpcodeName(opcode), "` |")) != std::string::npos)
        << OpcodeName(opcode) << " has no row in " << LOCKD_COSTS_PAGE;
  }
}

std::string Repeated(const std::string& bytes, size_t count) {
  std::string all;
  for (size_t i = 0; i < count; ++i) all += bytes;
  return all;
}

class WorstInput : public ::testing::Test, public WorstInputs {
 protected:
  static constexpr size_t kSessionsOfConnection = 65'536;
  static constexpr size_t kWaitsOfSession = 32'768;
  static constexpr size_t kBulky = 1'100;  // more holds than one entry may clean up
  static constexpr size_t kTurnsOfLongWork = 24;

  void BuildState() {
    const char* const locks = std::getenv("LOCKD_COSTS_LOCKS");
    huge_ = Open();
    AcquireAll(huge_, (locks == nullptr ? 50'000 : std::stoul(locks)) / 125,
               [](size_t i) { return GroupOf("teams/none/", i, 125); });
    // All these locks have waiters, whose outcomes are later not acknowledged.
    waiting_ = Open();
    blocker_ = Open();
    AcquireAll(blocker_, kWaitsOfSession, [](size_t i) {
      pb::AcquireRequest request = GroupOf("wanted/", i, 1);
      request.set_wants_notice(true);
      return request;
    });
    AcquireAll(waiting_, kWaitsOfSession, [](size_t i) { return GroupOf("wanted/", i, 1); });
    BuildCrowdedLock();
    crowd_ = &Connect("admin");
    for (size_t i = 1; i <= kSessionsOfConnection; ++i) {
      pb::OpenSessionRequest request = NewSessionRequest();
      request.set_grace_ms(3'000'000);
      Send(*crowd_, Opcode::kOpenSession, request);
      if (i % 2'048 == 0) Settle();
    }
    last_of_crowd_ = crowd_->Last<pb::OpenSessionReply>().session_id();
  }

  // One lock with 2,000 holders and 2,000 waiters, all with the largest values.
  void BuildCrowdedLock() {
    LoadSession session = Open();
    AcquireAll(session, 4'000, [](size_t i) {
      pb::AcquireRequest request = BulkyOf("crowded/", 0);
      if (i < 2'000) request.set_mode(pb::LOCK_MODE_SHARED);
      return request;
    });
  }

  // Floods the node with a request that must succeed.
  void FloodWith(const std::string& row, Opcode opcode, const google::protobuf::Message& request,
                 const std::string& principal = "admin") {
    const Client client = Flood(row, principal, opcode, request.SerializeAsString());
    EXPECT_FALSE(client.replies.empty()) << row << ": " << client.last_error;
  }

  // Measures what `send` has queued on the session's connection, which must all succeed.
  void Commands(const std::string& row, LoadSession& session, size_t count,
                absl::FunctionRef<void(size_t)> send) {
    for (size_t i = 0; i < count; ++i) send(i);
    Measure(row, [&] { Settle(); });
    EXPECT_EQ(session.client->replies.size(), count) << row << ": " << session.client->last_error;
  }

  void Acquires(const std::string& row, LoadSession& session, size_t count,
                absl::FunctionRef<pb::AcquireRequest(size_t)> make) {
    Commands(row, session, count, [&](size_t i) { Mutate(session, Opcode::kAcquire, make(i)); });
  }

  // Sends one request for each of the session's first `count` acquires.
  template <typename Request>
  void ForAcquires(const std::string& row, LoadSession& session, size_t count, Opcode opcode) {
    Commands(row, session, count, [&](size_t i) {
      Request request;
      request.set_acquire_id(i + 1);
      Mutate(session, opcode, request);
    });
  }

  LoadSession WithBulkyHolds(const std::string& prefix, int64_t ttl_ms = 3'600'000) {
    LoadSession session = Open(ttl_ms);
    AcquireAll(session, kBulky, [&](size_t i) { return BulkyOf(prefix, i); });
    return session;
  }

  void MeasureConnections();
  void MeasureReads();
  void MeasureLists();
  void MeasureWatches();
  void MeasureAcquires();
  void MeasureEnds();
  void MeasureAbsences();
  void MeasureHandOvers();
  void MeasureKeepAlives();
  void MeasureAttach();
  void MeasureMalformed();
  void MeasureOperators();
  void MeasurePolicy();
  void MeasureSnapshots();
  void MeasureLossOfLeadership();

  LoadSession huge_;
  LoadSession blocker_;
  LoadSession waiting_;
  Client* crowd_ = nullptr;
  uint64_t last_of_crowd_ = 0;
};

void WorstInput::MeasureConnections() {
  std::vector<Client*> clients;
  for (size_t i = 0; i < 1'000; ++i) {
    clients.push_back(&Connect(absl::StrCat("team-", i)));
    Send(*clients.back(), Opcode::kOpenSession, NewSessionRequest());
  }
  Measure("hello and open-session of 1,000 principals", [&] { Settle(); });
  EXPECT_EQ(clients.front()->replies.size(), 1U) << clients.front()->last_error;
  for (Client* const client : clients) Close(*client);

  LoadSession session = Open();
  Commands("open-session", session, 2'000,
           [&](size_t) { Send(*session.client, Opcode::kOpenSession, NewSessionRequest()); });
  pb::PingRequest ping;
  ping.set_session_id(session.id);
  ping.set_epoch(1);
  Commands("ping", session, 10'000, [&](size_t) { Send(*session.client, Opcode::kPing, ping); });
}

void WorstInput::MeasureReads() {
  pb::GetLockRequest get;
  get.set_name("free");
  FloodWith("get-lock, free", Opcode::kGetLock, get);
  get.set_name(BulkyOf("crowded/", 0).name());
  get.set_queue_max(100);
  FloodWith("get-lock, many holders and waiters", Opcode::kGetLock, get);
  get.set_ends_max(10);
  get.set_stale(true);
  FloodWith("get-lock, last ends", Opcode::kGetLock, get);
  pb::GetLockRequest events;
  events.set_name("free");
  events.set_events_max(100);
  FloodWith("get-lock, recent events", Opcode::kGetLock, events);
  FloodWith("status", Opcode::kStatus, pb::StatusRequest());
  FloodWith("get-settings", Opcode::kGetSettings, pb::GetSettingsRequest());
  FloodWith("who-am-i, most prefixes", Opcode::kWhoAmI, pb::WhoAmIRequest(), "reader");
  FloodWith("list-usage", Opcode::kListUsage, pb::ListUsageRequest());
}

void WorstInput::MeasureLists() {
  pb::ListLocksRequest list;
  list.set_count_max(1'000);
  for (const bool each_hold : {false, true}) {
    const std::string row = each_hold ? "list-locks, each hold" : "list-locks";
    list.set_each_hold(each_hold);
    FloodWith(row + ", full pages", Opcode::kListLocks, list);
    FloodWith(row + ", most prefixes and no match", Opcode::kListLocks, list, "reader");
  }
  list.set_whole_name(true);
  list.set_prefix(BulkyOf("crowded/", 0).name());
  FloodWith("list-locks, the holds of one name", Opcode::kListLocks, list);
  list.Clear();
  list.set_as_folder(true);
  list.set_prefix("teams/");
  FloodWith("list-locks, folder", Opcode::kListLocks, list);
  FloodWith("list-locks, folder with most prefixes", Opcode::kListLocks, list, "reader");
  list.Clear();
  list.set_most_contended(true);
  for (const std::string principal : {"admin", "reader"}) {
    Client& client = Connect(principal);
    Send(client, Opcode::kListLocks, list);
    Measure("list-locks, most contended, as " + principal, [&] { Settle(); });
    EXPECT_EQ(client.Last<pb::ListLocksReply>().locks_size(), principal == "admin" ? 32 : 0);
  }
  pb::ListSessionsRequest sessions;
  sessions.set_count_max(1'000);
  FloodWith("list-sessions, full pages", Opcode::kListSessions, sessions);
  FloodWith("list-sessions, no match", Opcode::kListSessions, sessions, "reader");
}

void WorstInput::MeasureWatches() {
  LoadSession session = Open();
  pb::WatchRequest watch;
  watch.set_wait_ms(kWatchWaitMsMax);
  watch.set_after_index(session.client->Last<pb::OpenSessionReply>().stamp().applied_index());
  // The most watches, with the most prefix lengths. A quarter of them match one name.
  std::vector<Client*> watchers;
  for (size_t i = 0; i < 16; ++i) {
    watchers.push_back(&Connect("admin"));
    for (size_t k = 0; k < 1'024; ++k) {
      watch.set_prefix(std::string(1 + i * 4 + k % 4, i % 4 == 0 ? 'w' : 'x'));
      Send(*watchers.back(), Opcode::kWatch, watch);
    }
  }
  Measure("watch, the most waiting", [&] { Settle(); });
  Acquires("watch, changes against the most prefix lengths", session, 1'000,
           [](size_t i) { return AcquireOf({PaddedName("y", i, 64)}); });
  Acquires("watch, one change for thousands", session, 1,
           [](size_t) { return AcquireOf({std::string(64, 'w')}); });
  EXPECT_EQ(watchers.front()->replies.size(), 1'024U) << watchers.front()->last_error;
  for (Client* const watcher : watchers) {
    Measure("watch, a closed connection", [&] {
      Close(*watcher);
      Settle();
    });
  }
  watch.set_prefix("");
  FloodWith("watch, full pages", Opcode::kWatch, watch);
  watch.set_name("never");
  watch.set_wait_ms(0);
  FloodWith("watch, no match in the history", Opcode::kWatch, watch);
}

void WorstInput::MeasureAcquires() {
  LoadSession small = Open();
  Acquires("acquire, shortest", small, 4'000, [](size_t i) { return GroupOf("", i, 1); });
  LoadSession queued = Open();
  Acquires("acquire, queued", queued, 4'000, [](size_t i) { return GroupOf("", i % 3'000, 1); });
  ForAcquires<pb::CancelRequest>("cancel", queued, 2'000, Opcode::kCancel);
  ForAcquires<pb::ReleaseRequest>("release, with hand-overs", small, 4'000, Opcode::kRelease);

  LoadSession groups = Open();
  const auto group = [](size_t i) { return GroupOf("group/", i, kNamesMax); };
  Acquires("acquire, most names", groups, 60, group);
  LoadSession next = Open();
  Acquires("acquire, most names, queued", next, 60, group);
  ForAcquires<pb::ReleaseRequest>("release, most names", groups, 60, Opcode::kRelease);

  LoadSession bulky = Open();
  Acquires("acquire, largest", bulky, kBulky, [](size_t i) { return BulkyOf("bulky/", i); });
  FloodWith("status, after large changes", Opcode::kStatus, pb::StatusRequest());
  ForAcquires<pb::SetValueRequest>("set-value", bulky, kBulky, Opcode::kSetValue);
  LoadSession released = WithBulkyHolds("released/");
  ForAcquires<pb::ReleaseRequest>("release, largest", released, kBulky, Opcode::kRelease);
}

void WorstInput::MeasureEnds() {
  const uint64_t locks = database().lock_count();
  LoadSession closed = WithBulkyHolds("closed/");
  pb::CloseSessionRequest close;
  close.set_session_id(closed.id);
  pb::AbandonSessionRequest abandon;
  abandon.set_session_id(closed.id);
  abandon.set_nonce(closed.nonce);
  abandon.set_grace_ms(5'000);
  Commands("abandon-session, largest holds", closed, 200,
           [&](size_t) { Send(*closed.client, Opcode::kAbandonSession, abandon); });
  Commands("close-session, largest holds", closed, 1,
           [&](size_t) { Send(*closed.client, Opcode::kCloseSession, close); });

  pb::EndSessionRequest end;
  end.set_session_id(WithBulkyHolds("ended/").id);
  end.set_is_now(true);
  LoadSession admin = Open();
  Commands("end-session, largest holds", admin, 1,
           [&](size_t) { Send(*admin.client, Opcode::kEndSession, end); });

  (void)WithBulkyHolds("expired/", 2'000);
  Measure("expiry, largest holds", [&] { AdvanceMs(2'500); });
  EXPECT_EQ(database().lock_count(), locks);

  (void)WithBulkyHolds("unlocked/");
  Commands("unlock, largest holds", admin, 200, [&](size_t i) {
    pb::UnlockRequest unlock;
    unlock.set_name(BulkyOf("unlocked/", i).name());
    unlock.set_is_now(true);
    Send(*admin.client, Opcode::kUnlock, unlock);
  });

  pb::ReconcileRequest reconcile;
  reconcile.set_watermark(huge_.sequence);
  for (int i = 0; i < 5; ++i) Mutate(huge_, Opcode::kReconcile, reconcile);
  Measure("reconcile, the largest session", [&] { Settle(); });
  EXPECT_THAT(huge_.client->last_error, HasSubstr("send it again"));
  reconcile.set_watermark(kReconcileAcquiresMax);
  for (uint64_t id = 1; id <= kReconcileAcquiresMax; ++id) reconcile.add_live_acquire_ids(id);
  Commands("reconcile, the longest list", blocker_, 20,
           [&](size_t) { Mutate(blocker_, Opcode::kReconcile, reconcile); });
}

void WorstInput::MeasureHandOvers() {
  pb::ReleaseRequest release;
  release.set_acquire_id(1);
  LoadSession holder = Open();
  LoadSession dead = Open();
  LoadSession next = Open();
  const auto contended = [](size_t) { return AcquireOf({"abandoned"}); };
  AcquireAll(holder, 1, contended);
  AcquireAll(dead, kWaitsOfSession, contended);
  AcquireAll(next, 1, contended);
  pb::CloseSessionRequest close;
  close.set_session_id(dead.id);
  Commands("release, a queue of dead waiters", holder, 1, [&](size_t) {
    Send(*dead.client, Opcode::kCloseSession, close);
    Mutate(holder, Opcode::kRelease, release);
  });
  EXPECT_EQ(database().GetLock("abandoned").session.value(), next.id);

  // Each waiter has reserved all names of its group except the last.
  LoadSession last_names = Open();
  LoadSession reserving = Open();
  const auto group = [](size_t i) { return GroupOf("reserved/", i, kNamesMax); };
  AcquireAll(last_names, 200,
             [&](size_t i) { return AcquireOf({group(i).also().rbegin()->name()}); });
  AcquireAll(reserving, 200, group);
  ForAcquires<pb::ReleaseRequest>("release, waiters with the most reservations", last_names, 200,
                                  Opcode::kRelease);
  EXPECT_EQ(reserving.client->pushes, 200U);

  LoadSession eager = Open();
  Commands("release, most names, before the acquires are applied", eager, 400, [&](size_t i) {
    if (i < 200) return Mutate(eager, Opcode::kAcquire, GroupOf("eager/", i, kNamesMax));
    release.set_acquire_id(i - 199);
    Mutate(eager, Opcode::kRelease, release);
  });
}

void WorstInput::MeasureAbsences() {
  const auto request = [](size_t) { return AcquireOf({"deserted"}); };
  LoadSession holder = Open();
  std::vector<LoadSession> large(9);
  Client& many = Connect("admin");
  Uninstrumented([&] {
    AcquireAll(holder, 1, request);
    for (LoadSession& session : large) AcquireAll(session = Open(), 10'000, request);
    for (size_t i = 1; i <= 10'000; ++i) {
      pb::OpenSessionRequest open = NewSessionRequest();
      *open.mutable_acquire() = request(i);
      Send(many, Opcode::kOpenSession, open);
      if (i % 2'000 == 0) Settle();
    }
    for (const LoadSession& session : large) Close(*session.client);
    AdvanceMs(1'500);
  });
  const auto applied_index = [&] {
    Send(*holder.client, Opcode::kGetSettings, pb::GetSettingsRequest());
    Settle();
    return holder.client->Last<pb::GetSettingsReply>().stamp().applied_index();
  };
  Close(many);
  AdvanceMs(1'000);
  const uint64_t before = applied_index();
  Measure("disconnect, 10,000 waiters", [&] { AdvanceMs(200); });
  EXPECT_LE(applied_index() - before, 14U);

  LoadSession present = Open();
  AcquireAll(present, 1'000, request);
  ForAcquires<pb::ReleaseRequest>("release, 100,000 absent waiters", holder, 1, Opcode::kRelease);
  ForAcquires<pb::ReleaseRequest>("releases, 100,000 absent waiters", present, 999,
                                  Opcode::kRelease);
  EXPECT_EQ(present.client->pushes, 999U);

  LoadSession& returning = large.back();
  returning.client = &Connect("admin");
  pb::AttachSessionRequest attach;
  attach.set_session_id(returning.id);
  attach.set_nonce(returning.nonce);
  Commands("attach-session, 10,000 absent waits", returning, 1,
           [&](size_t) { Send(*returning.client, Opcode::kAttachSession, attach); });
  Uninstrumented([&] { EXPECT_FALSE(database().GetQueue("deserted", 90'000).back().is_absent); });
}

void WorstInput::MeasureKeepAlives() {
  pb::KeepAliveRequest keep_alive;
  for (uint64_t i = 0; i < 20'000; ++i) {
    keep_alive.set_session_id(last_of_crowd_ - i);
    Send(*crowd_, Opcode::kKeepAlive, keep_alive);
  }
  Measure("keep-alive, many sessions", [&] {
    Settle();
    AdvanceMs(100);
  });
  EXPECT_EQ(crowd_->replies.size(), 20'000U) << crowd_->last_error;

  keep_alive.set_session_id(blocker_.id);
  for (int i = 0; i < 4'000; ++i) Send(*blocker_.client, Opcode::kKeepAlive, keep_alive);
  Measure("keep-alive, one session with the most marks", [&] {
    Settle();
    AdvanceMs(100);
  });
  EXPECT_EQ(blocker_.client->Last<pb::KeepAliveReply>().marks().wanted_acquire_ids_size(), 1'024);

  Measure("disconnect, the most sessions", [&] {
    Close(*crowd_);
    Settle();
  });
}

void WorstInput::MeasureAttach() {
  pb::CloseSessionRequest close;
  close.set_session_id(blocker_.id);
  Commands("close-session, hand-overs", blocker_, 1,
           [&](size_t) { Send(*blocker_.client, Opcode::kCloseSession, close); });
  pb::AttachSessionRequest attach;
  attach.set_session_id(waiting_.id);
  attach.set_nonce(waiting_.nonce);
  Commands("attach-session, the most outcomes", waiting_, 1,
           [&](size_t) { Send(*waiting_.client, Opcode::kAttachSession, attach); });
  const auto reply = waiting_.client->Last<pb::AttachSessionReply>();
  EXPECT_EQ(static_cast<size_t>(reply.outcomes_size()) + waiting_.client->pushes, kWaitsOfSession);
  Commands("attach-session, repeated", waiting_, 20,
           [&](size_t) { Send(*waiting_.client, Opcode::kAttachSession, attach); });
}

// The parser would allocate a message for every two bytes of these frames.
void WorstInput::MeasureMalformed() {
  constexpr size_t kCount = (kClientFrameBytesMax - kFrameHeaderBytes) / 2;
  const std::string empty_claim("\x42\x00", 2);
  EXPECT_THAT(Flood("acquire, a frame of empty claims", "reader", Opcode::kAcquire,
                    Repeated(empty_claim, kCount))
                  .last_error,
              HasSubstr("more list entries"));
  EXPECT_THAT(Flood("acquire, the most empty claims that are parsed", "reader", Opcode::kAcquire,
                    Repeated(empty_claim, 4'096))
                  .last_error,
              HasSubstr("allowed: 128 and 64"));
  const std::string unknown_field("\x7a\x00", 2);
  EXPECT_THAT(Flood("unknown fields", "reader", Opcode::kStatus, Repeated(unknown_field, kCount))
                  .last_error,
              HasSubstr("does not know"));
  pb::SetPolicyRequest policy;
  for (size_t i = 0; i < kCount - 4; ++i) policy.mutable_policy()->add_rules();
  EXPECT_THAT(Flood("set-policy, a frame of empty rules", "admin", Opcode::kSetPolicy,
                    policy.SerializeAsString())
                  .last_error,
              HasSubstr("more list entries"));
  policy.mutable_policy()->mutable_rules()->DeleteSubrange(4'095,
                                                           policy.policy().rules_size() - 4'095);
  EXPECT_THAT(Flood("set-policy, the most empty rules that are parsed", "admin", Opcode::kSetPolicy,
                    policy.SerializeAsString())
                  .last_error,
              ::testing::Not(HasSubstr("more list entries")));
}

void WorstInput::MeasureOperators() {
  FloodWith("transfer-leadership", Opcode::kTransferLeadership, pb::TransferLeadershipRequest());
  FloodWith("raise-feature-level", Opcode::kRaiseFeatureLevel, pb::RaiseFeatureLevelRequest());
  FloodWith("raise-token-floor", Opcode::kRaiseTokenFloor, pb::RaiseTokenFloorRequest());
  pb::ChangeMembersRequest members;
  members.set_action(pb::MEMBER_ACTION_REMOVE);
  members.set_node_id(7);
  FloodWith("change-members", Opcode::kChangeMembers, members);
  pb::ChangeSettingsRequest settings;
  pb::Setting& setting = *settings.add_settings();
  setting.set_name("locks_max");
  setting.set_value(15'000'000);
  FloodWith("change-settings", Opcode::kChangeSettings, settings);
}

void WorstInput::MeasurePolicy() {
  const Policy policy = LargestPolicy();
  Measure("stage-policy and set-policy, largest", [&] { SetPolicy(policy); });
  EXPECT_GT(Flood("get-policy", "admin", Opcode::kGetPolicy, "").errors, 0U) << "it is too large";
  FloodWith("get-policy-chunk", Opcode::kGetPolicyChunk, pb::GetPolicyChunkRequest());
}

void WorstInput::MeasureSnapshots() {
  Client& admin = Connect("admin");
  Send(admin, Opcode::kTakeSnapshot, pb::TakeSnapshotRequest());
  Measure("take-snapshot", [&] { Settle(kTurnsOfLongWork); });
  Uninstrumented([&] { Settle(); });
  const pb::SnapshotDescription snapshot = admin.Last<pb::TakeSnapshotReply>().snapshot();
  pb::ReadSnapshotRequest read;
  read.set_index(snapshot.index());
  read.set_term(snapshot.term());
  read.set_checksum(snapshot.checksum());
  FloodWith("read-snapshot", Opcode::kReadSnapshot, read);
}

// A node that stops fails its pending requests in the same way as a deposed leader.
void WorstInput::MeasureLossOfLeadership() {
  std::vector<LoadSession> sessions(30);
  for (LoadSession& session : sessions) session = Open();
  set_disk_is_held(true);
  for (LoadSession& session : sessions) {
    for (size_t i = 0; i < 4'000; ++i) Mutate(session, Opcode::kAcquire, GroupOf("p", i, 1));
  }
  Uninstrumented([&] { Settle(); });
  ASSERT_EQ(sessions.back().client->errors, 0U) << sessions.back().client->last_error;
  Measure("loss of leadership, 120,000 pending requests", [&] {
    Stop();
    Settle(kTurnsOfLongWork);
  });
  EXPECT_THAT(sessions.front().client->last_error, HasSubstr("no longer the leader"));
}

TEST_F(WorstInput, OfEveryRequest) {
  Uninstrumented([&] { BuildState(); });
  MeasurePolicy();
  MeasureConnections();
  MeasureReads();
  MeasureLists();
  MeasureWatches();
  MeasureAcquires();
  MeasureEnds();
  MeasureHandOvers();
  MeasureAbsences();
  MeasureKeepAlives();
  MeasureAttach();
  MeasureMalformed();
  MeasureOperators();
  MeasureSnapshots();
  MeasureLossOfLeadership();
  for (const Opcode opcode : ClientOpcodes()) {
    EXPECT_TRUE(measured().contains(opcode)) << OpcodeName(opcode) << " was not measured";
  }
}

}  // namespace
}  // namespace lockd::costs
