#include "tests/sim/sim_http_caller.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "server/api/acquire_exchange.h"
#include "server/api/lease_exchanges.h"
#include "tests/sim/swarm.h"

namespace lockd::sim {
namespace {

constexpr Time kLeaseCallTimeout = 2 * kSeconds;

// Returns the value of a member of a response, which must be a number or a plain string.
absl::string_view MemberOf(const http::Response& response, absl::string_view name) {
  const std::string key = absl::StrCat("\"", name, "\":");
  const absl::string_view body = response.body;
  const size_t at = body.find(key);
  LOCKD_CHECK(at != absl::string_view::npos, "no ", name, " in ", body);
  const absl::string_view value = absl::StripPrefix(body.substr(at + key.size()), "\"");
  return value.substr(0, value.find_first_of("\",}"));
}

int64_t NumberOf(const http::Response& response, absl::string_view name) {
  int64_t number = 0;
  LOCKD_CHECK(absl::SimpleAtoi(MemberOf(response, name), &number), "a bad ", name, " in ",
              response.body);
  return number;
}

}  // namespace

SimHttpCaller::SimHttpCaller(Scheduler* scheduler, Options options)
    : scheduler_(scheduler), options_(std::move(options)), random_(options_.seed) {}

void SimHttpCaller::Trace(const std::string& text) const {
  if (options_.trace) options_.trace(absl::StrCat(call_.owner, " ", text));
}

std::string SimHttpCaller::Describe() const {
  return absl::StrCat("HTTP caller ", options_.number, " session ", lease_.session_id, " at node ",
                      node_ + 1);
}

std::vector<FencingToken> SimHttpCaller::BelievedHolds(const std::string& lock) const {
  if (!BelievesInSession() || lock != call_.acquire.name()) return {};
  return {token_};
}

void SimHttpCaller::AfterUpTo(Time longest, void (SimHttpCaller::*step)()) {
  scheduler_->After(static_cast<Time>(random_.Between(1, static_cast<uint64_t>(longest))),
                    [this, step] { (this->*step)(); });
}

void SimHttpCaller::Send(SimHttpRequest::Options request, Time timeout, Handler handler) {
  node_ = (node_ + 1) % options_.nodes->size();
  sent_at_ = scheduler_->now();
  const uint64_t number = finished_;
  request.on_response = [this, number, handler, observe = request.on_response](
                            const http::Response& response, Time took) {
    if (observe) observe(response, took);
    if (number != finished_) return;
    ++finished_;
    LOCKD_CHECK(response.status != 400, "RequestsAreLawful: ", call_.owner, ": ", response.body);
    (this->*handler)(response);
  };
  if (options_.trace) {
    request.trace = [this, name = absl::StrCat(call_.owner, " request ", number, " at node ",
                                               node_ + 1, " ")](const std::string& text) {
      options_.trace(name + text);
    };
  }
  auto sent = SimHttpRequest::Send(scheduler_, (*options_.nodes)[node_].get(), random_.Next(),
                                   std::move(request));
  scheduler_->After(timeout, [this, number, handler, sent = std::move(sent)] {
    if (number != finished_) return;
    ++finished_;
    Trace("hangs up");
    sent->HangUp();
    (this->*handler)(http::Refusal(504, "no response"));
  });
}

void SimHttpCaller::Think() {
  call_ = {};
  lease_ = {};
  is_finished_ = is_finishing_;
  if (!is_finished_) AfterUpTo(2 * kSeconds, &SimHttpCaller::ChooseCall);
}

void SimHttpCaller::ChooseCall() {
  called_at_ = scheduler_->now();
  call_.owner = absl::StrCat(Swarm::kHttpOwnerPrefix, options_.number, "-", ++counts_.acquires);
  if (random_.Chance(2, 3)) call_.secret = call_.owner;
  call_.acquire.set_name(absl::StrCat("lease-", random_.Below(random_.Chance(1, 2) ? 2 : 16)));
  call_.acquire.set_mode(client::pb::LOCK_MODE_EXCLUSIVE);
  if (random_.Chance(1, 2)) {
    call_.acquire.set_wait_ms(
        random_.Chance(1, 2) ? -1 : static_cast<int64_t>(random_.Between(1, 8'000)));
    if (!call_.secret.empty() && random_.Chance(1, 2)) call_.poll_ms = 1'000;
  }
  if (random_.Chance(3, 4)) {
    call_.ttl_ms = Swarm::kLongLeaseMs;
    // A short lease can expire, with its delays, before a node that is cut off can withdraw it.
    if (random_.Chance(1, 5)) {
      call_.confirm_within_ms = 10'000;
    } else if (random_.Chance(1, 10)) {
      call_.acquire.set_at_least_ms(Swarm::kLeaseAtLeastMs);
    }
  }
  Trace(absl::StrCat("acquires ", call_.acquire.name(), " wait ", call_.acquire.wait_ms(), " ttl ",
                     call_.unconfirmed_ttl_ms(), " at least ", call_.acquire.at_least_ms(),
                     " poll ", call_.poll_ms, call_.secret.empty() ? "" : " with a secret"));
  Acquire();
}

void SimHttpCaller::Acquire() {
  std::string nonce;
  AppendLittle(nonce, random_.Next());
  AppendLittle(nonce, random_.Next());
  SimHttpRequest::Options request;
  request.make_exchange = [call = call_, nonce](api::LinkState* link) {
    return std::make_unique<api::AcquireExchange>(link, call, nonce);
  };
  request.on_node_gone = [this, owner = call_.owner] { options_.ledger->Excuse(owner); };
  request.on_response = [this, call = call_, number = finished_](const http::Response& response,
                                                                 Time took) {
    // The caller of a try may close its side and still read, so the node ignores a hang-up. With a
    // secret it must not do so for long, because a retry may have been served.
    const bool may_ignore_hang_up =
        call.acquire.wait_ms() == 0 && (call.secret.empty() || took <= kSeconds + kMillis);
    const bool is_on_its_way = response.status == 201 && number != finished_ && may_ignore_hang_up;
    const bool keeps_place =
        response.status == 202 || absl::StrContains(response.body, "superseded");
    if (is_on_its_way || keeps_place) options_.ledger->Excuse(call.owner);
  };
  if (!call_.secret.empty()) {
    request.has_secret = true;
    request.on_epoch = [this](SessionId session, uint64_t count) {
      options_.ledger->Shares(session, count);
    };
  }
  const Time timeout = random_.Chance(1, 2) ? 1'500 * kMillis : 10 * kSeconds;
  Send(std::move(request), timeout, &SimHttpCaller::OnAcquired);
}

void SimHttpCaller::OnAcquired(const http::Response& response) {
  if (response.status == 201) {
    const std::optional<LeaseHandle> lease = ParseHandle(MemberOf(response, "lease"));
    LOCKD_CHECK(lease.has_value(), "a bad lease in ", response.body);
    lease_ = lease.value_or(LeaseHandle());
    token_ = FencingToken(static_cast<uint64_t>(NumberOf(response, "token")));
    ++counts_.grants;
    seen_.reset();
    options_.ledger->Known(token_, scheduler_->now());
    return OnRenewed(response);
  }
  if (is_finishing_) return Think();
  if (response.status == 202) return AfterUpTo(2 * kSeconds, &SimHttpCaller::Acquire);
  if (response.status < 500 || call_.secret.empty() || random_.Chance(1, 3)) return Think();
  called_at_ = 0;
  // A late retry races with the withdrawal.
  AfterUpTo(random_.Chance(1, 4) ? 8 * kSeconds : 100 * kMillis, &SimHttpCaller::Acquire);
}

void SimHttpCaller::OnRenewed(const http::Response& response) {
  if (response.status == 410) {
    LOCKD_CHECK(!BelievesInSession(), "NeverEarly: ", call_.owner,
                " is told that its valid lease is lost");
    ++counts_.losses;
    return Think();
  }
  if (response.status < 300) valid_until_ = sent_at_ + NumberOf(response, "ttl_ms") * kMillis;
  AfterUpTo(kSeconds, &SimHttpCaller::Work);
}

void SimHttpCaller::Work() {
  const std::string& lock = call_.acquire.name();
  if (BelievesInSession()) {
    options_.listener->OnHoldBelieved(*this, lock, token_);
    if (!seen_.has_value()) {
      seen_ = options_.listener->Read(lock, token_, true);
    } else if (options_.listener->Write(lock, token_, *seen_, true)) {
      ++*seen_;
    }
  }
  if (is_finishing_ || random_.Chance(1, 2)) {
    ++counts_.releases;
    return Release();
  }
  SimHttpRequest::Options request;
  request.make_exchange = [lease = lease_](api::LinkState* link) {
    return std::make_unique<api::RenewExchange>(link, api::HandleRequest{.lease = lease});
  };
  Send(std::move(request), kLeaseCallTimeout, &SimHttpCaller::OnRenewed);
}

void SimHttpCaller::Release() {
  valid_until_ = 0;
  SimHttpRequest::Options request;
  request.make_exchange = [lease = lease_](api::LinkState* link) {
    return std::make_unique<api::ReleaseExchange>(link, api::HandleRequest{.lease = lease});
  };
  Send(std::move(request), kLeaseCallTimeout, &SimHttpCaller::OnReleased);
}

void SimHttpCaller::OnReleased(const http::Response& response) {
  if (response.status == 200 || response.status == 410) return Think();
  AfterUpTo(100 * kMillis, &SimHttpCaller::Release);
}

}  // namespace lockd::sim
