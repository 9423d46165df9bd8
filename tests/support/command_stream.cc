#include "tests/support/command_stream.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"

namespace lockd::state {
namespace {

constexpr size_t kClientsMax = 6;
constexpr size_t kRememberedMax = 12;

template <typename T>
void Remember(std::vector<T>& list, T item) {
  list.push_back(std::move(item));
  if (list.size() > kRememberedMax) list.erase(list.begin());
}

std::string NonceOf(uint64_t number) {
  std::string nonce = absl::StrCat("nonce-", number);
  nonce.resize(kNonceBytes, '.');
  return nonce;
}

constexpr int64_t kAroundHoldEndKeptMs[] = {kHoldEndKeptBelowLevel5Ms, kHoldEndKeptBelowLevel7Ms,
                                            kHoldEndKeptBelowLevel5Ms - 1,
                                            kHoldEndKeptBelowLevel7Ms - 1};

}  // namespace

CommandStream::CommandStream(Choose choose) : choose_(std::move(choose)) {}

const std::vector<std::string>& CommandStream::Names() {
  static const auto* const names =
      new std::vector<std::string>{"a", "ab", "b", std::string("\0\xff", 2)};
  return *names;
}

LogEntry CommandStream::Next() {
  // Mostly standing still or small steps; now and then beyond every TTL, beyond what is kept of an
  // ended session, and beyond what is remembered of a hold.
  time_ms_ += Duration({0, 0, 0, 1, 2, 5, 10, 30, 100, OneIn(8) ? 1'000 : 3,
                        OneIn(8) ? kEndedSessionKeptMs : 7, OneIn(4) ? kEndedSessionKeptMs / 2 : 7,
                        OneIn(20) ? kAroundHoldEndKeptMs[choose_(4)] : 0});
  LogEntry entry;
  entry.time = ClusterTime(time_ms_);
  if (OneIn(12)) return entry;
  entry.batch.emplace();
  entry.batch->wall_time =
      WallTime(1'800'000'000'000 + time_ms_ + static_cast<int64_t>(choose_(50)));
  for (uint64_t count = choose_(4); count > 0; --count) {
    const Command command = SomeCommand();
    entry.batch->commands.push_back(command);
    const auto* const close = std::get_if<CloseSession>(&command);
    if (close != nullptr && !close->nonce.empty() && OneIn(3))
      entry.batch->commands.push_back(command);
  }
  if (feature_level_ > 1 && !clients_.empty() && OneIn(8)) AddCrowd(&entry.batch->commands);
  if (feature_level_ > 1 && !clients_.empty() && OneIn(6)) AddConverters(&entry.batch->commands);
  if (feature_level_ > 1 && OneIn(60)) AddUpload(&entry.batch->commands);
  return entry;
}

void CommandStream::AddCrowd(std::vector<Command>* commands) {
  for (uint64_t count = 4 + choose_(5); count > 0; --count) {
    Client& client = SomeClient();
    Acquire acquire;
    acquire.mutation = Head(client);
    acquire.name = Names().front();
    acquire.wait_ms = kWaitForever;
    if (commands->empty() || !std::holds_alternative<Acquire>(commands->back())) {
      acquire.spec.max_hold_ms = 5;
    } else {
      acquire.spec.mode = LockMode::kShared;
    }
    Remember(client.acquires, {acquire.mutation.sequence, acquire.name});
    commands->emplace_back(std::move(acquire));
  }
}

void CommandStream::AddConverters(std::vector<Command>* commands) {
  std::vector<std::pair<Client*, Sequence>> known;
  const std::string name = SomeName();
  if (OneIn(2)) commands->emplace_back(Unlock{name, FencingToken(0), true, "", ""});
  for (uint64_t count = 3 + choose_(7); count > 0; --count) {
    auto* const converted = !known.empty() && OneIn(2) ? &known[choose_(known.size())] : nullptr;
    if (converted != nullptr && OneIn(4)) {
      auto& [owner, acquire] = *converted;
      if (OneIn(2)) {
        commands->emplace_back(Release{.mutation = Head(*owner), .acquire = acquire});
      } else {
        commands->emplace_back(Cancel{Head(*owner), acquire});
      }
      continue;
    }
    Acquire acquire;
    acquire.name = name;
    acquire.wait_ms = Duration({kWaitForever, kWaitForever, 30, 5, 0});
    HoldExtras more;
    Client& some = SomeClient();
    Client& client = converted != nullptr ? *converted->first
                     : some.is_over       ? clients_.back()  // the dead are at the front
                                          : some;
    acquire.mutation = Head(client);
    if (converted != nullptr) {
      acquire.spec.mode = OneIn(2) ? LockMode::kExclusive : SomeMode();
      more.converts = converted->second;
      if (OneIn(2)) converted->second = acquire.mutation.sequence;
    } else {
      more.wants_notice = OneIn(3);
      if (!OneIn(6)) acquire.spec.mode = OneIn(5) ? SomeMode() : LockMode::kShared;
      known.emplace_back(&client, acquire.mutation.sequence);
    }
    acquire.spec.more = std::move(more);
    const Sequence id = acquire.mutation.sequence;
    Remember(client.acquires, {id, name});
    commands->emplace_back(std::move(acquire));
    if (converted != nullptr && OneIn(4)) commands->emplace_back(Cancel{Head(client), id});
  }
}

int64_t CommandStream::Duration(std::initializer_list<int64_t> choices) {
  return *(choices.begin() + choose_(choices.size()));
}

CommandStream::Client& CommandStream::SomeClient() {
  // The newest ones more often: the others tend to be dead.
  const size_t last = clients_.size() - 1;
  return clients_[OneIn(4) ? choose_(clients_.size())
                           : last - choose_(std::min<size_t>(3, last + 1))];
}

ConnectionEpoch CommandStream::SomeEpoch(const Client& client) {
  if (!OneIn(12)) return client.epoch;
  return ConnectionEpoch(choose_(client.epoch.value() + 2));
}

Sequence CommandStream::SomeAcquire(const Client& client) {
  if (client.acquires.empty() || OneIn(8)) return Sequence(choose_(client.last.value() + 5));
  const size_t count = client.acquires.size();
  const size_t back = choose_(OneIn(3) ? count : std::min<size_t>(count, 3));  // mostly a new one
  return client.acquires[count - 1 - back].first;
}

std::vector<Sequence> CommandStream::SomeAcquires(const Client& client) {
  std::vector<Sequence> acquires;
  if (OneIn(3)) {
    for (uint64_t count = choose_(4); count > 0; --count) acquires.push_back(SomeAcquire(client));
  }
  return acquires;
}

Sequence CommandStream::NextSequence(Client& client) {
  if (!OneIn(10)) return ++client.last;
  switch (choose_(6)) {
    case 0:  // a hole
      client.last += 1 + choose_(3);
      return client.last;
    case 1:  // into a hole, or one that was used
      return Sequence(choose_(client.last.value() + 1));
    case 2:
      return client.acknowledged_through;
    case 3:  // the last of the window; what comes next is outside until X rises
      client.last = client.acknowledged_through + kSequenceWindow;
      return client.last;
    case 4:
      return client.acknowledged_through + kSequenceWindow + 1;
    default:
      return Sequence(OneIn(2) ? 0 : uint64_t{1} << 62);
  }
}

Mutation CommandStream::Head(Client& client) {
  Mutation head;
  head.session = OneIn(40) ? SessionId(choose_(40)) : client.session;
  head.epoch = SomeEpoch(client);
  head.sequence = NextSequence(client);
  const uint64_t through = client.acknowledged_through.value();
  if (OneIn(4) && client.last.value() > through) {
    const uint64_t raised = through + choose_(client.last.value() - through);
    if (!OneIn(8)) client.acknowledged_through = Sequence(raised);
    head.acknowledged_through = Sequence(raised);
  } else {
    head.acknowledged_through = Sequence(OneIn(12) ? choose_(through + 3) : through);
  }
  head.acknowledged_acquires = SomeAcquires(client);
  return head;
}

Command CommandStream::SomeCommand() {
  ++started_;
  if (started_ == 1 && !OneIn(8)) return SetSettings{SomeSettings()};
  if (started_ == 2 && !OneIn(4))
    return SetFeatureLevel{OneIn(4) ? 2 : kFeatureLevelMax - (OneIn(3) ? 1 : 0)};
  const auto alive = std::count_if(clients_.begin(), clients_.end(),
                                   [](const Client& client) { return !client.is_over; });
  if (clients_.empty() || (alive < 2 && !OneIn(4))) return OpenCommand();
  if (OneIn(4)) return SessionCommand();
  if (OneIn(25)) return ClusterCommand();
  if (OneIn(feature_level_ > 1 ? 12 : 100)) return UnlockCommand();
  Client& client = SomeClient();
  if (OneIn(feature_level_ >= 6 ? 10 : 400)) {
    if (OneIn(3)) return MarkAbsent{client.session, SomeEpoch(client)};
    return AttachSession{client.session, client.nonce};
  }
  if (!client.sent.empty() && OneIn(6)) {
    Command again = client.sent[choose_(client.sent.size())];
    // Usually on the connection that the session is attached to now.
    std::visit(
        [&](auto& command) {
          if constexpr (requires { command.mutation; }) {
            if (!OneIn(4)) command.mutation.epoch = client.epoch;
          }
        },
        again);
    return again;
  }
  Command command = MutatingCommand(client);
  Remember(client.sent, command);
  return command;
}

Command CommandStream::OpenCommand() {
  OpenSession open;
  open.nonce = NonceOf(OneIn(3) && nonces_ > 0 ? choose_(nonces_) + 1 : ++nonces_);
  open.ttl_ms = Duration({1, 5, 20, 60, 200, 200, 2'000, 100'000, 100'000, OneIn(4) ? 0 : 200});
  open.grace_ms = Duration({0, 0, 0, 1, 5, 20, 60, 100, 200});
  open.owner_id = absl::StrCat("owner-", nonces_);
  if (feature_level_ > 1 && !OneIn(3)) open.principal = absl::StrCat("team-", choose_(2));
  if (feature_level_ >= 4 && nonces_ % 3 == 0) open.confirm_within_ms = open.ttl_ms / 2;
  if (clients_.empty() || !OneIn(feature_level_ >= 5 ? 2 : 40)) return open;
  open.follows_unanswered = OneIn(4);
  if (open.follows_unanswered && !OneIn(8)) return open;
  Client fresh;
  return OpenAndAcquire{open, OneIn(4) ? choose_(open_index_ + 2) : open_index_,
                        std::get<Acquire>(AcquireCommand(fresh))};
}

Command CommandStream::SessionCommand() {
  if (OneIn(8)) return OpenCommand();
  Client& client = SomeClient();
  if (OneIn(feature_level_ > 1 ? 6 : 40)) {
    if (OneIn(3)) return EndSession{client.session, OneIn(3), "", ""};
    const std::string fresh = OneIn(4) ? NonceOf(choose_(nonces_ + 1)) : NonceOf(++nonces_);
    return TakeOverSession{client.session, OneIn(6) ? NonceOf(choose_(4)) : client.nonce, fresh};
  }
  switch (choose_(8)) {
    case 0:
    case 1:
      return AttachSession{client.session, OneIn(6) ? NonceOf(choose_(4)) : client.nonce,
                           /*skips_confirmation=*/feature_level_ >= 4 && started_ % 2 == 0};
    case 2:
      if (OneIn(feature_level_ >= 5 ? 2 : 40)) {
        return CloseSession{client.session, SomeEpoch(client),
                            OneIn(4)   ? ""
                            : OneIn(5) ? NonceOf(choose_(4))
                                       : client.nonce,
                            OneIn(2), OneIn(feature_level_ >= 6 ? 2 : 40)};
      }
      return CloseSession{client.session, SomeEpoch(client)};
    case 3:
    case 4:
      if (OneIn(feature_level_ >= 5 ? 3 : 40)) {
        return AbandonSession{client.session, OneIn(6) ? NonceOf(choose_(4)) : client.nonce,
                              Duration({0, 1, 5, 20, 2'000}), OneIn(feature_level_ >= 6 ? 4 : 40)};
      }
      return Disconnect{client.session, SomeEpoch(client)};
    default: {
      KeepAlives keep_alives;
      for (uint64_t count = choose_(4); count > 0; --count) {
        const Client& one = SomeClient();
        keep_alives.sessions.push_back({one.session, SomeEpoch(one), SomeAcquires(one)});
      }
      return keep_alives;
    }
  }
}

Command CommandStream::ReleaseCommand(Client& client) {
  Release release;
  release.mutation = Head(client);
  if (client.tokens.empty() || OneIn(6)) {
    release.name = SomeName();
    release.token = FencingToken(choose_(40));
  } else {
    const auto& [name, token] = client.tokens[choose_(client.tokens.size())];
    release.name = name;
    release.token = OneIn(10) ? token + 1 : token;
  }
  if (!UsesLaterLevel()) return release;
  release.is_unused = OneIn(3);
  if (OneIn(4)) return release;
  release.acquire = SomeAcquire(client);
  if (OneIn(8)) return release;  // with a name and a token too
  release.name.clear();
  release.token = FencingToken(0);
  return release;
}

Command CommandStream::UnlockCommand() {
  Unlock unlock;
  unlock.name = SomeName();
  unlock.is_now = OneIn(3);
  if (OneIn(12)) return Unlock{"", FencingToken(choose_(60)), !OneIn(8), "", ""};
  const Client& client = SomeClient();
  if (client.tokens.empty() || OneIn(2)) return unlock;
  const auto& [name, token] = client.tokens[choose_(client.tokens.size())];
  unlock.name = name;
  unlock.token = OneIn(10) ? token + 1 : token;
  return unlock;
}

LockMode CommandStream::SomeMode() {
  if (OneIn(3)) return LockMode::kShared;
  return kLockModes[choose_(kLockModes.size())].mode;
}

// Mostly as they must be: ascending by name.
std::vector<Claim> CommandStream::SomeClaims() {
  std::vector<std::string> names = Names();
  while (names.size() > 1 && !OneIn(3)) {
    names.erase(names.begin() + static_cast<ptrdiff_t>(choose_(names.size())));
  }
  if (!OneIn(16)) std::sort(names.begin(), names.end());
  if (OneIn(30)) names.push_back(names.back());
  std::vector<Claim> claims;
  claims.reserve(names.size());
  for (std::string& name : names) {
    Claim& claim = claims.emplace_back(Claim{std::move(name), SomeMode(), 0, 0});
    if (claim.mode == LockMode::kPermits) {
      claim.of = 2 + choose_(4);
      claim.permits = 1 + choose_(claim.of);
    }
    if (!OneIn(40)) continue;
    claim.permits = choose_(4);
    claim.of = choose_(4);
  }
  return claims;
}

void CommandStream::MakeExclusive(Acquire* acquire, HoldExtras* more) {
  acquire->spec.mode = LockMode::kExclusive;
  more->permits = 0;
  more->of = 0;
  for (Claim& claim : more->also) claim = {claim.name, LockMode::kExclusive, 0, 0};
}

// Holds of anybody, mostly of the one who asks.
void CommandStream::SayWhoWaits(const Client& client, HoldExtras* more) {
  if (!OneIn(3)) return;
  for (uint64_t count = 1 + choose_(3); count > 0; --count) {
    const Client& one = OneIn(4) ? SomeClient() : client;
    more->waited_for_by.push_back({one.session, SomeAcquire(one)});
  }
  if (!OneIn(20)) {
    auto& names = more->waited_for_by;
    std::sort(names.begin(), names.end());
    names.erase(std::unique(names.begin(), names.end()), names.end());
  }
  more->is_inherited = OneIn(4);
}

void CommandStream::AskForMore(const Client& client, Acquire& acquire) {
  std::vector<Claim> claims = SomeClaims();
  HoldExtras more;
  acquire.name = claims.front().name;
  acquire.spec.mode = claims.front().mode;
  more.permits = claims.front().permits;
  more.of = claims.front().of;
  claims.erase(claims.begin());
  more.also = std::move(claims);
  more.at_least_ms = Duration({0, 0, 0, 0, 1, 5, 30, OneIn(8) ? -1 : 100});
  more.lock_delay_ms = Duration({0, 0, 0, 0, 1, 5, 30, OneIn(8) ? kClosedMsMax + 1 : 100});
  if (OneIn(4)) more.value = absl::StrCat("value-", choose_(9));
  if (OneIn(3)) {
    more.wants_notice = true;
    if (OneIn(2)) MakeExclusive(&acquire, &more);
  }
  SayWhoWaits(client, &more);
  acquire.spec.more = std::move(more);
}

// Another mode for one of its newest holds, or of what it takes for one.
Command CommandStream::ConvertCommand(Client& client) {
  Acquire acquire;
  const size_t back = choose_(std::min<size_t>(client.acquires.size(), 4));
  const auto& [converted, name] = client.acquires[client.acquires.size() - 1 - back];
  acquire.name = OneIn(20) ? SomeName() : name;
  acquire.mutation = Head(client);
  acquire.wait_ms = Duration({0, kWaitForever, kWaitForever, 1, 30, 2'000});
  acquire.spec.mode = SomeMode();
  HoldExtras more;
  more.converts = OneIn(20) ? SomeAcquire(client) : converted;
  SayWhoWaits(client, &more);
  acquire.spec.more = std::move(more);
  Remember(client.acquires, {acquire.mutation.sequence, acquire.name});
  return acquire;
}

Command CommandStream::AcquireCommand(Client& client) {
  if (feature_level_ > 1 && !client.acquires.empty() && OneIn(4)) return ConvertCommand(client);
  Acquire acquire;
  acquire.mutation = Head(client);
  acquire.name = SomeName();
  acquire.wait_ms =
      Duration({0, kWaitForever, kWaitForever, 1, 5, 30, 100, 2'000, OneIn(4) ? -2 : 20});
  acquire.spec.max_hold_ms = Duration({0, 0, 0, 0, 1, 5, 30, 100, 2'000});
  if (OneIn(40)) acquire.name = "";
  if (UsesLaterLevel()) AskForMore(client, acquire);
  // A hold of several names can be released by each of them.
  const std::vector<Claim>& also = acquire.spec.more->also;
  Remember(client.acquires,
           {acquire.mutation.sequence, also.empty() || OneIn(2) ? acquire.name : also.back().name});
  return acquire;
}

Command CommandStream::MutatingCommand(Client& client) {
  switch (choose_(12)) {
    case 0:
    case 1:
    case 2:
      if (!OneIn(4) || !UsesLaterLevel()) return ReleaseCommand(client);
      return SetValue{Head(client), SomeAcquire(client),
                      OneIn(4) ? "" : absl::StrCat("set-", choose_(9))};
    case 3:
    case 4: {
      Cancel cancel;
      cancel.acquire = SomeAcquire(client);
      cancel.mutation = Head(client);
      if (OneIn(8)) cancel.acquire = cancel.mutation.sequence + choose_(3);
      if (OneIn(20))
        cancel.acquire = cancel.mutation.acknowledged_through + kSequenceWindow + choose_(2);
      return cancel;
    }
    case 5: {
      Reconcile reconcile;
      reconcile.mutation = Head(client);
      reconcile.watermark = OneIn(3) ? Sequence(choose_(client.last.value() + 2)) : client.last;
      reconcile.after = Sequence(!OneIn(4) ? 0 : choose_(reconcile.watermark.value() + 1));
      for (const auto& [acquire, name] : client.acquires) {
        if (OneIn(2)) reconcile.live_acquires.push_back(acquire);
      }
      if (!OneIn(6)) {
        auto& live = reconcile.live_acquires;
        std::sort(live.begin(), live.end());
        live.erase(std::unique(live.begin(), live.end()), live.end());
      }
      return reconcile;
    }
    default:
      return AcquireCommand(client);
  }
}

CommandStream::Client* CommandStream::Find(SessionId session) {
  const auto it = std::find_if(clients_.begin(), clients_.end(),
                               [&](const Client& client) { return client.session == session; });
  return it == clients_.end() ? nullptr : &*it;
}

void CommandStream::LearnToken(SessionId session, Sequence acquire, const AcquireResult& result) {
  Client* client = Find(session);
  if (client == nullptr || result.kind != AcquireOutcomeKind::kGranted) return;
  for (const auto& [sequence, name] : client->acquires) {
    if (sequence == acquire) Remember(client->tokens, {name, result.grant.token});
  }
}

void CommandStream::LearnCluster(const Command& accepted) {
  const auto* refound = std::get_if<Refound>(&accepted);
  const auto* bootstrap =
      refound != nullptr ? &refound->bootstrap : std::get_if<Bootstrap>(&accepted);
  if (bootstrap != nullptr) {
    feature_level_ = bootstrap->feature_level;
    for (const Member& member : bootstrap->members) members_.insert(member.node_id);
    last_node_id_ = bootstrap->members.back().node_id;
  }
  if (const auto* level = std::get_if<SetFeatureLevel>(&accepted)) {
    feature_level_ = level->feature_level;
  }
  if (const auto* change = std::get_if<ChangeMembers>(&accepted)) {
    members_.clear();
    for (const auto* list : {&change->voters, &change->outgoing, &change->learners}) {
      members_.insert(list->begin(), list->end());
    }
    if (!change->added.empty()) last_node_id_ = change->added.back().node_id;
  }
}

void CommandStream::Learn(const LogEntry& entry, const ApplyResult& result) {
  for (size_t i = 0; i < result.results.size(); ++i) {
    const Command& command = entry.batch->commands[i];
    if (result.results[i].refusal == Refusal::kNone) LearnCluster(command);
    const auto* const both = std::get_if<OpenAndAcquire>(&command);
    const auto* const open = both != nullptr ? &both->open : std::get_if<OpenSession>(&command);
    const auto* const opened = std::get_if<SessionResult>(&result.results[i].value);
    const bool is_outdated =
        opened != nullptr && opened->session.is_zero() && opened->outcomes.empty();
    if (open != nullptr && open->follows_unanswered && !is_outdated &&
        result.results[i].refusal != Refusal::kInvalid) {
      ++open_index_;
    }
    if (opened != nullptr && !opened->session.is_zero()) {
      Client* client = Find(opened->session);
      if (client == nullptr) {
        if (clients_.size() == kClientsMax) clients_.erase(clients_.begin());
        client = &clients_.emplace_back();
        client->session = opened->session;
        if (open != nullptr) client->nonce = open->nonce;
        if (const auto* a = std::get_if<AttachSession>(&command)) client->nonce = a->nonce;
      }
      client->epoch = opened->epoch;
      if (both != nullptr && !opened->found) {
        client->last = kFirstSequence;
        Remember(client->acquires, {kFirstSequence, both->acquire.name});
        LearnToken(opened->session, kFirstSequence, opened->outcomes.at(0).second);
      }
      if (const auto* t = std::get_if<TakeOverSession>(&command)) client->nonce = t->new_nonce;
    }
    if (const auto* acquired = std::get_if<AcquireResult>(&result.results[i].value)) {
      const Mutation& head = std::get<Acquire>(command).mutation;
      LearnToken(head.session, head.sequence, *acquired);
    }
  }
  for (const Event& event : result.events) {
    if (const auto* done = std::get_if<AcquireDone>(&event)) {
      LearnToken(done->session, done->acquire, done->result);
    }
    if (const auto* ended = std::get_if<SessionEnded>(&event)) {
      // The dead go to the front, where commands seldom find them.
      Client* client = Find(ended->session);
      if (client == nullptr) continue;
      client->is_over = true;
      std::rotate(clients_.data(), client, client + 1);
    }
  }
}

}  // namespace lockd::state
