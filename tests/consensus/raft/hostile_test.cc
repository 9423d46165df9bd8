// Feeds one Raft member random messages whose terms and indexes are mostly close to its own. The
// member may accept false data, because it has no honest peer. However, its invariants
// (invariants.h) must hold, and no message may trigger a LOCKD_CHECK in the Raft core.

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "protocol/base/random.h"
#include "tests/consensus/raft/group.h"
#include "tests/consensus/raft/member.h"

namespace lockd::raft {
namespace {

constexpr NodeId kSelf{2};
constexpr uint64_t kSeeds = 400;
constexpr int kSteps = 400;

class AmongLiars {
 public:
  explicit AmongLiars(uint64_t seed) : random_(seed), at_base_(kMembers) {
    options_.id = kSelf;
    options_.seed = seed;
    options_.heartbeat_ticks = 2;
    options_.election_ticks_min = 5;
    options_.election_ticks_max = 10;
    options_.append_bytes_max = 150;
    options_.inflight_appends_max = 3;
    options_.inflight_bytes_max = 400;
    options_.uncommitted_bytes_max = 2'000;
    options_.tail_bytes_max = 300;
    options_.apply_bytes_max = 200;
    options_.read_bytes_max = 150;
    Start();
  }

  void Run() {
    for (int step = 0; step < kSteps; ++step) {
      Step();
      CheckInvariants(*raft_);
    }
  }
  [[nodiscard]] bool has_led() const { return has_led_; }
  [[nodiscard]] bool has_committed() const { return raft_->commit_index() > Index{0}; }
  [[nodiscard]] uint64_t objections() const { return objections_; }

 private:
  void Start() {
    disk_.Start();
    options_.configuration = at_base_;
    raft_ = std::make_unique<Raft>(options_, disk_.Recover(random_.Below(4)));
    received_.reset();
    applied_ = disk_.snapshot.index > disk_.base.index ? disk_.snapshot : disk_.base;
  }

  void Step() {
    has_led_ |= raft_->is_leader();
    switch (random_.Below(16)) {
      case 0:
        raft_->Tick(random_.Between(1, 12));
        break;
      case 1:
        if (random_.Chance(1, 2)) raft_->Campaign();
        if (random_.Chance(1, 8)) Start();  // a crash
        break;
      case 2:
        (void)raft_->Propose(raft_->last_time(), std::string(random_.Between(1, 90), 'x'));
        raft_->RequestRead(++reads_);
        break;
      case 3:
        (void)raft_->TransferLeadership(NodeId{random_.Below(4)});
        if (random_.Chance(1, 2)) raft_->SuspectLeader();
        break;
      case 4:
        if (!disk_.under_way.empty()) CompleteWrite();
        break;
      case 5:
        Compact();
        break;
      case 6:
        Install();
        break;
      case 7:
      case 8:
        TakeReady();
        break;
      default:
        raft_->Step(Lie());
        break;
    }
  }

  void TakeReady() {
    Ready ready = raft_->TakeReady(random_.Chance(1, 3) ? TakeWrite::kNo : TakeWrite::kYes);
    objections_ += ready.objections.size();
    // Serve the reads first, because the write may advance the log's base past their entries.
    for (const ReadRequest& read : ready.reads) raft_->ReadCompleted(read.id, disk_.Read(read));
    if (ready.write) disk_.under_way.push_back(*std::move(ready.write));
    if (!ready.committed.empty()) {
      const Entry& last = ready.committed.back();
      applied_ = {last.index, last.term, last.time};
      raft_->Applied(last.index);
    }
    for (ReceivedChunk& received : ready.snapshot_chunks) received_ = received.chunk.snapshot;
  }

  void CompleteWrite() {
    const uint64_t id = disk_.under_way.front().id;
    disk_.CompleteOldest();
    raft_->WriteCompleted(id);
  }

  void Compact() {
    if (applied_.index <= raft_->log().base_index() || applied_.index > raft_->durable_index()) {
      return;
    }
    at_base_ = raft_->configurations().At(applied_.index).change.configuration;
    disk_.snapshot = applied_;
    raft_->Compact(applied_);
    // Persist the compaction immediately, so that a restart finds the base that `at_base_`
    // describes.
    Flush();
  }

  void Install() {
    if (!received_) return;
    const SnapshotId snapshot = *std::exchange(received_, std::nullopt);
    const LogBase& base = snapshot.base;
    if (raft_->RestoreSnapshot(base, kMembers)) {
      at_base_ = kMembers;
      applied_ = base;
      disk_.snapshot = base;
      Flush();
    }
    if (raft_->commit_index() >= base.index) {
      raft_->ReplySnapshotChunk(raft_->leader_id(), {snapshot, snapshot.bytes, true});
    }
  }

  void Flush() {
    while (raft_->HasPendingWrite()) {
      Ready ready = raft_->TakeReady();
      for (const ReadRequest& read : ready.reads) raft_->ReadCompleted(read.id, disk_.Read(read));
      if (ready.write) disk_.under_way.push_back(*std::move(ready.write));
      if (!ready.committed.empty()) {
        const Entry& last = ready.committed.back();
        applied_ = {last.index, last.term, last.time};
        raft_->Applied(last.index);
      }
    }
    while (!disk_.under_way.empty()) CompleteWrite();
  }

  // -- random messages --
  uint64_t Near(uint64_t value) {
    if (random_.Chance(1, 30)) return random_.Next();
    if (random_.Chance(1, 60)) return UINT64_MAX - random_.Below(3);
    return std::max<uint64_t>(value + random_.Below(5), 2) - 2;
  }
  Index SomeIndex() {
    const Index near = random_.Chance(1, 2) ? raft_->last_index() : raft_->commit_index();
    return Index{Near(near.value())};
  }
  // Usually returns the entry's real term, because the member would otherwise reject most appends.
  Term TermOf(Index index, Term term) {
    const std::optional<Term> known = raft_->log().TermAt(index);
    if (known.has_value() && !random_.Chance(1, 10)) return *known;
    return Term{Near(term.value())};
  }
  ClusterTime SomeTime() {
    const int64_t step = static_cast<int64_t>(random_.Below(12)) - 1;
    return ClusterTime{raft_->last_time().value() + (random_.Chance(1, 10) ? -step : step)};
  }
  std::vector<Entry> Entries(Index after, Term from, Term term) {
    std::vector<Entry> entries;
    ClusterTime time = SomeTime();
    for (uint64_t count = random_.Below(4); count > 0; --count) {
      ++after;
      from = std::max(from, random_.Chance(1, 2) ? from : term);
      if (random_.Chance(1, 8)) {
        entries.push_back(MakeConfigurationEntry(
            from.value(), after.value(),
            random_.Chance(1, 2) ? kMembers : MakeConfiguration({1, 2, 3, 4}, {1, 2, 3})));
        entries.back().time = time;
      } else {
        entries.push_back(MakeEntry(from.value(), after.value(),
                                    std::string(random_.Below(60), 'y'), time.value()));
      }
      time += static_cast<int64_t>(random_.Below(2));
    }
    return entries;
  }
  SnapshotId Snapshot(Term term) {
    const Index index = SomeIndex();
    return {.base = {index, TermOf(index, term), SomeTime()}, .bytes = 1, .checksum = 0};
  }

  Message Lie() {
    const Term own = raft_->term();
    const Term term = random_.Chance(5, 6) ? own : Term{Near(own.value())};
    Message message{.from = NodeId{random_.Chance(3, 4) ? 1 : random_.Between(1, 4)},
                    .to = kSelf,
                    .term = term,
                    .body = {}};
    const Index index = SomeIndex();
    const Term index_term = TermOf(index, term);
    const bool flag = random_.Chance(1, 2);
    const uint64_t round = random_.Below(12);
    // A candidate mostly receives vote replies, so that the member sometimes becomes the leader.
    const Role role = raft_->role();
    const bool campaigns = role == Role::kPreCandidate || role == Role::kCandidate;
    const uint64_t kinds = role == Role::kLeader ? 5 : 9;
    switch (campaigns && random_.Chance(2, 3) ? 1 : random_.Below(kinds)) {
      case 0:
        message.body = VoteRequest{flag, flag ? term + 1 : term, index, index_term,
                                   !flag && random_.Chance(1, 8)};
        break;
      case 1:
        message.body = VoteReply{flag, flag ? term + 1 : term, !random_.Chance(1, 8)};
        break;
      case 2:
        message.body = AppendReply{.accepted = flag,
                                   .prev_index = std::min(index, SomeIndex()),
                                   .match_index = index,
                                   .hint_index = SomeIndex(),
                                   .hint_term = index_term,
                                   .round = round};
        break;
      case 3:
        message.body = SnapshotChunkReply{Snapshot(term), random_.Below(3), flag};
        break;
      case 4:
        message.body = HeartbeatReply{round};
        break;
      case 5:
        message.body = Heartbeat{SomeIndex(), round};
        break;
      case 6:
        message.body = SnapshotChunk{Snapshot(term), 0, "s"};
        break;
      case 7:
        message.body = TimeoutNow{};
        break;
      default:
        message.body =
            AppendRequest{index, index_term, SomeIndex(), round, Entries(index, index_term, term)};
        break;
    }
    return message;
  }

  Random random_;
  Options options_;
  Configuration at_base_;
  TestDisk disk_;
  std::unique_ptr<Raft> raft_;
  LogBase applied_;
  std::optional<SnapshotId> received_;
  uint64_t reads_ = 0;
  uint64_t objections_ = 0;
  bool has_led_ = false;
};

TEST(Hostile, NoMessageEndsAMember) {
  uint64_t led = 0;
  uint64_t committed = 0;
  uint64_t objections = 0;
  for (uint64_t seed = 1; seed <= kSeeds; ++seed) {
    SCOPED_TRACE(seed);
    AmongLiars member(seed);
    member.Run();
    led += member.has_led() ? 1 : 0;
    committed += member.has_committed() ? 1 : 0;
    objections += member.objections();
  }
  // Check that enough runs reached leadership, commits and protocol violations to be meaningful.
  EXPECT_GT(led, kSeeds / 4);
  EXPECT_GT(committed, kSeeds / 4);
  EXPECT_GT(objections, kSeeds);
}

}  // namespace
}  // namespace lockd::raft
