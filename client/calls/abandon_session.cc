#include "client/calls/abandon_session.h"

#include <boost/asio/awaitable.hpp>
#include <boost/asio/io_context.hpp>
#include <memory>
#include <utility>

#include "client/calls/call.h"
#include "protocol/base/system.h"
#include "protocol/client_messages.h"

namespace lockd::internal {
namespace {

// It needs no cluster id probe, because another cluster does not know the nonce.
struct AbandonSessionCall : NodeCall {
  static boost::asio::awaitable<absl::Status> Run(CallContext& call,
                                                  pb::AbandonSessionRequest request) {
    const ReadOptions options;
    pb::AbandonSessionReply reply;
    const absl::Status status =
        co_await call.Ask(options, Opcode::kAbandonSession, request, &reply);
    co_return status;
  }
};

}  // namespace

absl::Status AbandonSession(const ClientShared& origin, SessionId session, const std::string& nonce,
                            std::chrono::milliseconds grace) {
  pb::AbandonSessionRequest request;
  request.set_session_id(session.value());
  request.set_nonce(nonce);
  request.set_grace_ms(grace.count());
  boost::asio::io_context context(1);
  Client client(std::make_shared<ClientShared>(context.get_executor(), origin.options,
                                               origin.loop.tls, origin.options_status, nullptr,
                                               sys::RandomNumber()));
  absl::Status result;
  client.InitiateCall<AbandonSessionCall, absl::Status>(
      [&result](absl::Status status) { result = std::move(status); }, std::move(request));
  context.run();
  return result;
}

}  // namespace lockd::internal
