// The common part of all reads and admin calls. Each call is a struct with one coroutine, which
// runs on the client's loop:
//
//   struct GetThingCall : ClusterCall {
//     static Async<Thing> Run(CallContext& call, std::string name, ReadOptions options) {
//       ...
//       const absl::Status status = co_await call.Ask(options, Opcode::kThing, request, &reply);
//       if (!status.ok()) co_return status;
//       co_return ToRecord(reply);
//     }
//   };
//   template struct CallStarter<GetThingCall, absl::StatusOr<Thing>, std::string, ReadOptions>;
//
// A header only declares `struct GetThingCall;` and passes it to Client::InitiateCall, so it does
// not depend on protobuf. The argument types there must match those of the instantiation.
//
// Threading: any thread may use OnLoop, CallStarter and CancellationBy. The rest is loop only.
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
#include <type_traits>
#include <utility>

#include <lockd/client.h>
#include <lockd/detail/completion.h>
#include <lockd/options.h>
#include "absl/status/statusor.h"
#include "client/calls/client_shared.h"
#include "client/calls/cluster_id_probe.h"
#include "client/calls/node_reader.h"
#include "client/driver/session_registry.h"
#include "client/net/loop.h"

namespace lockd::client::pb {
class Stamp;
}

namespace lockd::internal {

// The target of a call. A kCluster call first waits for the cluster id probe. A kNode call skips
// the probe, so it works even if the client's endpoints belong to several clusters.
enum class Asks : uint8_t { kCluster, kNode };

// CallCancellation lets the caller cancel a call in progress. The call then fails with Cancelled.
class CallCancellation {
 public:
  void Request();
  // Registers the reader or the opening session that the call now waits for. If Request has already
  // been called, Attach cancels that reader or session immediately.
  void Attach(const std::shared_ptr<client::NodeReader>& reader);
  void Attach(const std::shared_ptr<SessionCore>& opening);
  // Returns why the attached session has not been opened yet, or an empty string.
  [[nodiscard]] std::string DescribeOpen() const {
    const std::shared_ptr<SessionCore> opening = opening_.lock();
    return opening == nullptr ? "" : opening->DescribeOpen();
  }
  // Forgets the reader, so that a late Request cannot cancel a reader that outlives the call.
  void Detach() { reader_.reset(); }

 private:
  bool is_requested_ = false;
  std::weak_ptr<client::NodeReader> reader_;
  std::weak_ptr<SessionCore> opening_;
};
// Returns a CallCancellation whose Request runs on the loop when any thread signals `slot`. The
// slot holds only a weak reference, so the call must keep the returned pointer until it ends.
[[nodiscard]] std::shared_ptr<CallCancellation> CancellationBy(boost::asio::cancellation_slot slot,
                                                               const client::Loop& loop);

// Runs `start(shared, done)` on the loop. If the client's options are invalid, the client has
// ended, or the cluster id probe of a kCluster call fails, passes the error to `done` instead.
template <Asks asks = Asks::kCluster, typename Result, typename Start>
void OnLoop(std::shared_ptr<ClientShared> shared, Completion<Result> done, Start start) {
  const client::Loop loop = shared->loop;
  loop.Post(
      [shared = std::move(shared), done = std::move(done), start = std::move(start)]() mutable {
        if (!shared->options_status.ok()) {
          done(shared->options_status);
        } else if (absl::Status ended = shared->CheckOpen(); !ended.ok()) {
          done(std::move(ended));
        } else if constexpr (asks == Asks::kNode) {
          start(std::move(shared), std::move(done));
        } else {
          ClientShared& asked = *shared;
          WhenProbed(asked, [shared = std::move(shared), done = std::move(done),
                             start = std::move(start)](const absl::Status& status) mutable {
            if (absl::Status since = shared->CheckOpen(); !since.ok()) {
              done(std::move(since));
            } else if (status.ok()) {
              start(std::move(shared), std::move(done));
            } else {
              done(status);
            }
          });
        }
      });
}

// Returns the reader options for a call. If `endpoint` is not empty, the reader makes one attempt
// at that address, follows no leader hint, and does not expect the client's cluster id.
[[nodiscard]] client::NodeReaderOptions ReaderOptionsOf(ClientShared& shared,
                                                        const ReadOptions& options,
                                                        const std::string& endpoint = {});

// Returns false if `stamp` has a lower term or applied index than an earlier reply from the same
// cluster. Otherwise records the stamp in `shared` and returns true. If `options.stale` is set,
// returns true and records nothing.
[[nodiscard]] bool Accept(ClientShared& shared, const client::NodeReader& reader,
                          const ReadOptions& options, const client::pb::Stamp& stamp);

// Repeats a read until it fails or Accept accepts the reply, so that reads never go back in time.
template <typename Reply>
boost::asio::awaitable<absl::Status> ReadMonotonic(ClientShared& shared, client::NodeReader& reader,
                                                   ReadOptions options, Opcode opcode,
                                                   const google::protobuf::MessageLite& request,
                                                   Reply* reply) {
  for (;;) {
    const absl::Status status = co_await reader.Read(opcode, request, reply);
    if (!status.ok() || Accept(shared, reader, options, reply->stamp())) co_return status;
    reader.Reject();
  }
}

// Returns a log index such that the state at that index includes every change that was committed
// before this call. `reader` must be configured to read from the leader.
[[nodiscard]] boost::asio::awaitable<absl::StatusOr<uint64_t>> ReadCommittedIndex(
    ClientShared& shared, client::NodeReader& reader);

// Asks the leader whether it would serve a read of this lock, which is not audited. Returns
// PermissionDenied or ResourceExhausted if it would not.
// Call this before a read that the user has not asked for.
[[nodiscard]] boost::asio::awaitable<absl::Status> CheckMayRead(client::NodeReader& reader,
                                                                std::string name);

// CallContext gives one call its readers. They can be cancelled, and all use the same cluster.
class CallContext {
 public:
  CallContext(std::shared_ptr<ClientShared> shared, std::shared_ptr<CallCancellation> cancellation,
              bool is_read = false)
      : shared_(std::move(shared)), cancellation_(std::move(cancellation)), is_read_(is_read) {}

  // Returns a new reader, which is valid until the next call of NewReader or Ask.
  client::NodeReader& NewReader(client::NodeReaderOptions options);
  // Sends one request through a new reader that starts at the client's endpoints.
  boost::asio::awaitable<absl::Status> Ask(const ReadOptions& options, Opcode opcode,
                                           const google::protobuf::MessageLite& request,
                                           google::protobuf::MessageLite* reply);

  // Leaves the reader's connection to a later call.
  void KeepConnection() {
    if (reader_ != nullptr && shared_->CheckOpen().ok()) reader_->KeepConnection();
  }

  [[nodiscard]] ClientShared& shared() const { return *shared_; }
  [[nodiscard]] const std::shared_ptr<CallCancellation>& cancellation() const {
    return cancellation_;
  }

 private:
  const std::shared_ptr<ClientShared> shared_;
  const std::shared_ptr<CallCancellation> cancellation_;
  const bool is_read_;
  const std::shared_ptr<ClusterId> cluster_id_ = std::make_shared<ClusterId>();
  std::shared_ptr<client::NodeReader> reader_;
};

// The base classes of calls, and the return type of most Run functions.
struct ClusterCall {
  static constexpr Asks kAsks = Asks::kCluster;
};
// It leaves no state on its connection, and is safe to repeat early, so it uses KeptConnections.
struct ReadCall : ClusterCall {};
struct NodeCall {
  static constexpr Asks kAsks = Asks::kNode;
};
template <typename Value>
using Async = boost::asio::awaitable<absl::StatusOr<Value>>;

template <typename Call, typename Result, typename... Args>
boost::asio::awaitable<void> RunCall(std::shared_ptr<ClientShared> shared,
                                     std::shared_ptr<CallCancellation> cancellation,
                                     Completion<Result> done, Args... args) {
  CallContext context(std::move(shared), std::move(cancellation),
                      std::is_base_of_v<ReadCall, Call>);
  boost::asio::awaitable<Result> run = Call::Run(context, std::move(args)...);
  Result result = co_await std::move(run);
  context.KeepConnection();
  done(std::move(result));
}

template <typename Call, typename Result, typename... Args>
void CallStarter<Call, Result, Args...>::Start(std::shared_ptr<ClientShared> shared, Args... args,
                                               boost::asio::cancellation_slot slot,
                                               Completion<Result> done) {
  std::shared_ptr<CallCancellation> cancellation = CancellationBy(slot, shared->loop);
  OnLoop<Call::kAsks>(
      std::move(shared), std::move(done),
      [cancellation = std::move(cancellation), ... args = std::move(args)](
          std::shared_ptr<ClientShared> on_loop, Completion<Result> on_done) mutable {
        AddWeak(on_loop->calls, cancellation);
        const client::Strand strand = on_loop->loop.strand;
        boost::asio::co_spawn(strand,
                              RunCall<Call, Result>(std::move(on_loop), std::move(cancellation),
                                                    std::move(on_done), std::move(args)...),
                              boost::asio::detached);
      });
}

// BlockingClient starts these calls. If its source shares a translation unit with this header but
// not with the call's definition, the compiler must not instantiate them implicitly.
extern template struct CallStarter<GetLockCall, absl::StatusOr<LockRecord>, std::string,
                                   ReadOptions>;
extern template struct CallStarter<ListLocksCall, absl::StatusOr<std::vector<LockRecord>>,
                                   std::string, ReadOptions>;
extern template struct CallStarter<ListSessionsCall, absl::StatusOr<std::vector<SessionRecord>>,
                                   ReadOptions>;
extern template struct CallStarter<GetStatusCall, absl::StatusOr<NodeStatus>, std::string,
                                   ReadOptions>;
extern template struct CallStarter<UnlockCall, absl::StatusOr<UnlockRecord>, std::string,
                                   UnlockOptions>;
extern template struct CallStarter<EndSessionCall, absl::StatusOr<EndSessionRecord>, SessionId,
                                   EndSessionOptions>;

}  // namespace lockd::internal

#endif  // LOCKD_CLIENT_CALLS_CALL_H_
