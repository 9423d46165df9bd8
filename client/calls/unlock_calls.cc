// The calls with which operators end what is somebody else's.
#include <boost/asio/awaitable.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <memory>
#include <string>
#include <utility>

#include <lockd/client.h>
#include "absl/status/statusor.h"
#include "client/calls/call.h"
#include "client/calls/client_shared.h"
#include "protocol/lock.pb.h"
#include "protocol/view/record_wire.h"

namespace lockd {

namespace asio = boost::asio;
using client::NodeReader;
using client::ToRecord;
using internal::CallCancellation;
using internal::ClientShared;
using internal::Completion;
using internal::MakeReader;
using internal::Spawn;

namespace {

// Of the only hold that this lock has. Zero: it has several, or none that has one.
FencingToken OnlyToken(const pb::LockRecord& lock) {
  const bool has_one = lock.holds_size() == 1 && lock.hold_count() <= 1;
  return FencingToken(has_one ? lock.holds(0).token() : 0);
}

asio::awaitable<void> EndTheHold(std::shared_ptr<ClientShared> shared, std::string name,
                                 UnlockOptions options,
                                 std::shared_ptr<CallCancellation> cancellation,
                                 Completion<absl::StatusOr<UnlockRecord>> done) {
  const std::shared_ptr<NodeReader> reader = MakeReader(*shared, {.timeout = options.timeout});
  cancellation->Attach(reader);
  if (options.token.is_zero()) {
    // If an answer is lost, the same is asked again. With a token this cannot end the hold of the
    // next one.
    pb::GetLockRequest which;
    which.set_name(name);
    pb::GetLockReply lock;
    const absl::Status status = co_await reader->Read(Opcode::kGetLock, which, &lock);
    if (!status.ok()) {
      done(status);
      co_return;
    }
    options.token = OnlyToken(lock.lock());
  }
  pb::UnlockRequest request;
  request.set_name(std::move(name));
  request.set_token(options.token.value());
  request.set_is_now(options.now);
  request.set_by(options.by.empty() ? internal::DefaultOwnerId() : options.by);
  request.set_reason(options.reason);
  pb::UnlockReply reply;
  const absl::Status status = co_await reader->Read(Opcode::kUnlock, request, &reply);
  if (!status.ok()) {
    done(status);
    co_return;
  }
  done(ToRecord(reply));
}

asio::awaitable<void> EndTheSession(std::shared_ptr<ClientShared> shared, SessionId session,
                                    EndSessionOptions options,
                                    std::shared_ptr<CallCancellation> cancellation,
                                    Completion<absl::StatusOr<EndSessionRecord>> done) {
  const std::shared_ptr<NodeReader> reader = MakeReader(*shared, {.timeout = options.timeout});
  cancellation->Attach(reader);
  pb::EndSessionRequest request;
  request.set_session_id(session.value());
  request.set_is_now(options.now);
  request.set_by(options.by.empty() ? internal::DefaultOwnerId() : options.by);
  request.set_reason(options.reason);
  pb::EndSessionReply reply;
  const absl::Status status = co_await reader->Read(Opcode::kEndSession, request, &reply);
  if (!status.ok()) {
    done(status);
    co_return;
  }
  done(ToRecord(reply));
}

}  // namespace

void Client::StartUnlock(std::shared_ptr<Shared> shared, std::string name, UnlockOptions options,
                         asio::cancellation_slot slot,
                         Completion<absl::StatusOr<UnlockRecord>> done) {
  Spawn(std::move(shared), slot, std::move(done), EndTheHold, std::move(name), std::move(options));
}

void Client::StartEndSession(std::shared_ptr<Shared> shared, SessionId session,
                             EndSessionOptions options, asio::cancellation_slot slot,
                             Completion<absl::StatusOr<EndSessionRecord>> done) {
  Spawn(std::move(shared), slot, std::move(done), EndTheSession, session, std::move(options));
}

}  // namespace lockd
