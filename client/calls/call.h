// What the calls of a Client share. A call is a coroutine on the loop, which asks nodes through a
// NodeReader and ends by calling `done` once:
//
//   asio::awaitable<void> ReadThing(std::shared_ptr<ClientShared> shared, std::string name,
//                                   ReadOptions options,
//                                   std::shared_ptr<CallCancellation> cancellation,
//                                   Completion<absl::StatusOr<Thing>> done) {
//     const std::shared_ptr<NodeReader> reader = MakeReader(*shared, options);
//     cancellation->Attach(reader);
//     ...
//     const absl::Status status = co_await reader->Read(Opcode::kThing, request, &reply);
//
//   void StartReadThing(std::shared_ptr<ClientShared> shared, std::string name,
//                       ReadOptions options, asio::cancellation_slot slot,
//                       Completion<absl::StatusOr<Thing>> done) {
//     Spawn(std::move(shared), slot, std::move(done), ReadThing, std::move(name), options);
//   }
//
// Client::Initiate makes an asynchronous function of StartReadThing. So a call can have a header
// and a source of its own.
//
// Threading: OnLoop, Spawn and CancellationBy any, the rest loop only.
#ifndef LOCKD_CLIENT_CALLS_CALL_H_
#define LOCKD_CLIENT_CALLS_CALL_H_

#include <boost/asio/awaitable.hpp>
#include <boost/asio/cancellation_signal.hpp>
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/detached.hpp>
#include <boost/asio/post.hpp>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include <lockd/completion.h>
#include <lockd/options.h>
#include "absl/status/statusor.h"
#include "client/calls/client_shared.h"
#include "client/calls/node_reader.h"
#include "client/calls/survey.h"
#include "client/net/loop.h"

namespace lockd::pb {
class Stamp;
}

namespace lockd::internal {

// Whom a call asks. What only one node is asked, it is asked whatever cluster it belongs to.
enum class Asks : uint8_t { kCluster, kNode };

// Before the first call of a client: do its endpoints belong to one cluster? Then, or at once.
void WhenSurveyed(ClientShared& shared, client::Survey::Done then);

// Lets whoever has started a call give it up, which then ends with Cancelled.
class CallCancellation {
 public:
  void Request();
  // What the call is waiting for now. Either is given up at once if that was asked for before.
  void Attach(const std::shared_ptr<client::NodeReader>& reader);
  void Attach(const std::shared_ptr<SessionCore>& opening);
  // It has ended, and is too late to be given up.
  void Detach() { reader_.reset(); }

 private:
  bool is_requested_ = false;
  std::weak_ptr<client::NodeReader> reader_;
  std::weak_ptr<SessionCore> opening_;
};
// The slot may be used from any thread. The call keeps the result until it ends.
[[nodiscard]] std::shared_ptr<CallCancellation> CancellationBy(boost::asio::cancellation_slot slot,
                                                               const client::Loop& loop);

// Starts a call on the loop, or fails it there when the client's options are wrong.
template <Asks asks = Asks::kCluster, typename Result, typename Start>
void OnLoop(std::shared_ptr<ClientShared> shared, Completion<Result> done, Start start) {
  const client::Loop loop = shared->loop;
  boost::asio::post(loop.strand, [shared = std::move(shared), done = std::move(done),
                                  start = std::move(start)]() mutable {
    if (!shared->options_status.ok()) {
      done(shared->options_status);
    } else if constexpr (asks == Asks::kNode) {
      start(std::move(shared), std::move(done));
    } else {
      ClientShared& asked = *shared;
      WhenSurveyed(asked, [shared = std::move(shared), done = std::move(done),
                           start = std::move(start)](const absl::Status& status) mutable {
        if (status.ok()) {
          start(std::move(shared), std::move(done));
        } else {
          done(status);
        }
      });
    }
  });
}

// The same for a call that is a coroutine: call(shared, arguments..., cancellation, done).
template <Asks asks = Asks::kCluster, typename Result, typename Call, typename... Arguments>
void Spawn(std::shared_ptr<ClientShared> shared, boost::asio::cancellation_slot slot,
           Completion<Result> done, Call call, Arguments... arguments) {
  std::shared_ptr<CallCancellation> cancellation = CancellationBy(slot, shared->loop);
  OnLoop<asks>(std::move(shared), std::move(done),
               [call, cancellation = std::move(cancellation), ... arguments = std::move(arguments)](
                   std::shared_ptr<ClientShared> on_loop, Completion<Result> on_done) mutable {
                 const client::Loop loop = on_loop->loop;
                 boost::asio::co_spawn(loop.strand,
                                       call(std::move(on_loop), std::move(arguments)...,
                                            std::move(cancellation), std::move(on_done)),
                                       boost::asio::detached);
               });
}

// `endpoint` not empty: of the node at this very address.
[[nodiscard]] client::NodeReaderOptions ReaderOptionsOf(ClientShared& shared,
                                                        const ReadOptions& options,
                                                        const std::string& endpoint = {});
[[nodiscard]] std::shared_ptr<client::NodeReader> MakeReader(ClientShared& shared,
                                                             const ReadOptions& options,
                                                             const std::string& endpoint = {});

// An entry such that all that is committed now is in the state after it. The reader asks the
// leader.
[[nodiscard]] boost::asio::awaitable<absl::StatusOr<uint64_t>> ReadCommittedIndex(
    std::shared_ptr<ClientShared> shared, std::shared_ptr<client::NodeReader> reader);

// Whether the answer of a leader may follow what earlier ones have shown.
[[nodiscard]] bool Accept(ClientShared& shared, const ReadOptions& options, const pb::Stamp& stamp);

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_CALLS_CALL_H_
