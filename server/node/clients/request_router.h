// RequestRouter: a client's frame after the hello becomes a message, passes the gates, and goes to
// the handler that answers it.
//
// That is the one handler which has a function `On(const RequestRef&, const Request&)` for this
// kind of request; it may want the weight of the request as a third argument. A kind of request
// that no handler answers, or more than one, does not compile.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_NODE_CLIENTS_REQUEST_ROUTER_H_
#define LOCKD_SERVER_NODE_CLIENTS_REQUEST_ROUTER_H_

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <tuple>
#include <type_traits>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "protocol/base/check.h"
#include "protocol/base/ids.h"
#include "protocol/frame.h"
#include "protocol/frame_kinds.h"
#include "protocol/limits.h"
#include "protocol/lock.pb.h"
#include "server/node/clients/access/gate.h"
#include "server/node/clients/access/quota_gate.h"
#include "server/node/clients/client_links.h"
#include "server/node/clients/requests/command_requests.h"
#include "server/node/clients/requests/keep_alive_collector.h"
#include "server/node/context.h"
#include "server/node/types.h"

namespace lockd::node {

// A smaller payload cannot have too many fields.
inline constexpr size_t kScannedPayloadBytesMin = 8 * 1'024;

enum class PayloadScan : uint8_t { kParsable, kMalformed, kTooManyFields };

// Finds requests that would be expensive to parse, without allocating memory. A frame has room for
// 32,000 empty nested messages or unknown fields, and the parser allocates each of them. No valid
// request comes close to that. The parser may still refuse a payload that is kParsable.
[[nodiscard]] PayloadScan ScanPayload(absl::string_view payload,
                                      const google::protobuf::Descriptor& type);

template <typename Handler, typename Request>
concept WeighsAndTakes = requires(Handler& handler, const RequestRef& request,
                                  const Request& wire) {
  handler.On(request, wire, size_t{});
};

template <typename Handler, typename Request>
concept Takes = WeighsAndTakes<Handler, Request> ||
    requires(Handler& handler, const RequestRef& request, const Request& wire) {
  handler.On(request, wire);
};

class RequestRouter {
 public:
  // All must outlive this.
  RequestRouter(const NodeContext& context, ClientLinks& links, QuotaGate& quota_gate, Gate& gate,
                const KeepAliveCollector& keep_alives, CommandRequests& commands)
      : context_(context),
        links_(links),
        quota_gate_(quota_gate),
        gate_(gate),
        keep_alives_(keep_alives),
        commands_(commands) {}

  // The frame is a request other than the hello. `handlers` is a tuple of references.
  template <typename Handlers>
  void OnRequest(ConnectionId connection, const FrameView& frame, const Handlers& handlers) {
    const bool is_known = VisitFrameKind(
        kClientRequests, frame.header.opcode, [&]<typename Kind>(const Kind& /*kind*/) {
          Handle<typename Kind::Request>(connection, frame, handlers);
        });
    LOCKD_CHECK(is_known, "opcode ", static_cast<int>(frame.header.opcode));
  }

 private:
  // Estimates for the TurnBudget. A slow byte belongs to a payload that may consist of empty nested
  // messages, each of which the parser allocates.
  static constexpr uint64_t kSlowByteInstructions = 200;
  static constexpr uint64_t kClaimInstructions = 2'000;
  static constexpr uint64_t kOperatorRequestInstructions = 30'000;
  static constexpr int kListEntriesMax = 1'024;

  // The frequent requests are parsed into the memory of the one before.
  using Kept = std::tuple<pb::AcquireRequest, pb::ReleaseRequest>;
  template <typename Request>
  static constexpr bool kIsKept =
      std::is_same_v<Request, pb::AcquireRequest> || std::is_same_v<Request, pb::ReleaseRequest>;

  template <typename Request, typename Handlers>
  void Handle(ConnectionId connection, const FrameView& frame, const Handlers& handlers) {
    if constexpr (kIsKept<Request>) {
      Handle(connection, frame, std::get<Request>(kept_), handlers);
    } else {
      Request wire;
      Handle(connection, frame, wire, handlers);
    }
  }

  template <typename Request, typename... Handlers>
  void Handle(ConnectionId connection, const FrameView& frame, Request& wire,
              const std::tuple<Handlers&...>& handlers) {
    if (frame.payload.size() >= kScannedPayloadBytesMin) [[unlikely]] {
      if (RefuseBeforeParsing(connection, frame, *Request::descriptor())) return;
    }
    if (!wire.ParseFromArray(frame.payload.data(), static_cast<int>(frame.payload.size()))) {
      return RefuseMalformed(connection, frame);
    }
    context_.budget.Spend(ExtraInstructionsOf(frame, wire));
    RequestRef request{.connection = connection,
                       .request_id = frame.header.request_id,
                       .opcode = frame.header.opcode,
                       .is_counted = true,
                       .session = {},
                       .target = {}};
    if constexpr (std::is_same_v<Request, pb::KeepAliveRequest>) {
      // The first one of a session has a slot of its own, whatever else is in flight.
      request.is_counted = keep_alives_.Has(SessionId{wire.session_id()});
    }
    if (!Begin(request)) return;
    if (!std::is_same_v<Request, pb::StatusRequest> && context_.is_stray) [[unlikely]]
      return links_.ReplyNotServing(request);
    if constexpr (std::is_same_v<Request, pb::AcquireRequest>) {
      if (RefuseIfOversized(request, wire)) return;
    } else if constexpr (std::is_same_v<Request, pb::OpenSessionRequest>) {
      if (RefuseIfOversized(request, wire.acquire())) return;
    }
    if (HasUnknownFields(wire)) {
      context_.budget.Spend(kSlowByteInstructions * frame.payload.size());
      links_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT,
                        "the request has fields that this node does not know");
      return;
    }
    if (!quota_gate_.Admits(frame, request, wire)) return;
    if (!gate_.Admits(frame, &request, &wire)) {
      if constexpr (requires { wire.mutation(); }) {
        commands_.SubmitAcknowledgements(connection, wire.mutation());
      }
      return;
    }
    static_assert((Takes<Handlers, Request> + ...) == 1);
    (Offer(std::get<Handlers&>(handlers), request, wire, frame.payload.size()), ...);
  }

  void RefuseMalformed(ConnectionId connection, const FrameView& frame) {
    context_.budget.Spend(kSlowByteInstructions * frame.payload.size());
    links_.Refuse(connection, pb::ERROR_CODE_PROTOCOL,
                  absl::StrCat("a malformed ", OpcodeName(frame.header.opcode), " frame"));
  }

  [[nodiscard]] bool RefuseBeforeParsing(ConnectionId connection, const FrameView& frame,
                                         const google::protobuf::Descriptor& type) {
    const PayloadScan scan = ScanPayload(frame.payload, type);
    if (scan == PayloadScan::kMalformed) {
      RefuseMalformed(connection, frame);
    } else if (scan == PayloadScan::kTooManyFields) {
      const RequestRef request{.connection = connection,
                               .request_id = frame.header.request_id,
                               .opcode = frame.header.opcode,
                               .is_counted = true,
                               .session = {},
                               .target = {}};
      if (!Begin(request)) return true;
      links_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT,
                        "the request has more list entries than any limit allows, or thousands of "
                        "fields that this node does not know");
    }
    return scan != PayloadScan::kParsable;
  }

  // Counts the request as in flight. If the connection has too many, replies and returns false.
  [[nodiscard]] bool Begin(const RequestRef& request) {
    if (links_.Begin(request)) [[likely]]
      return true;
    RequestRef refused = request;
    refused.is_counted = false;
    links_.ReplyError(refused, pb::ERROR_CODE_RESOURCE_EXHAUSTED,
                      absl::StrCat("more than ", context_.options.requests_in_flight_max,
                                   " requests in flight on this connection"),
                      context_.options.retry_after_ms);
    return false;
  }

  // Returns what the request costs in addition to the charge for every frame of its size.
  template <typename Request>
  [[nodiscard]] static uint64_t ExtraInstructionsOf(const FrameView& frame, const Request& wire) {
    if constexpr (std::is_same_v<Request, pb::AcquireRequest>) {
      return kClaimInstructions *
             static_cast<uint64_t>(wire.also_size() + wire.waited_for_by_size());
    } else if constexpr (std::is_same_v<Request, pb::OpenSessionRequest>) {
      return ExtraInstructionsOf(frame, wire.acquire());
    }
    if (frame.header.opcode < Opcode::kTransferLeadership) return 0;
    return kOperatorRequestInstructions + kSlowByteInstructions * frame.payload.size();
  }

  // A request may have 4,000 empty list entries. Such a request is refused before the policy is
  // checked for each entry. Validation refuses a request that exceeds a limit by less.
  [[nodiscard]] bool RefuseIfOversized(const RequestRef& request, const pb::AcquireRequest& wire) {
    if (wire.also_size() + wire.waited_for_by_size() <= kListEntriesMax) return false;
    links_.ReplyError(request, pb::ERROR_CODE_INVALID_ARGUMENT,
                      absl::StrCat("the request has ", 1 + wire.also_size(), " names and ",
                                   wire.waited_for_by_size(), " holds in waited_for_by; allowed: ",
                                   kNamesMax, " and ", kWaitedForByMax));
    return true;
  }

  // A newer client's field must not be dropped in silence: it may change what the request means.
  // This names each kind of message that stands inside a request, because a walk through all fields
  // would cost every request; a test finds one that is missing.
  template <typename Request>
  [[nodiscard]] static bool HasUnknownFields(const Request& wire) {
    const auto has_own = [](const auto& message) {
      static const google::protobuf::Reflection* const reflection = message.GetReflection();
      return !reflection->GetUnknownFields(message).empty();
    };
    if (has_own(wire)) return true;
    if constexpr (requires { wire.mutation(); }) {
      if (has_own(wire.mutation())) return true;
    }
    [[maybe_unused]] const auto any_has = [&](const auto& list) {
      return std::any_of(list.begin(), list.end(), has_own);
    };
    [[maybe_unused]] const auto policy_has = [&](const auto& policy) {
      return has_own(policy) || any_has(policy.rules()) || any_has(policy.quotas()) ||
             any_has(policy.tokens());
    };
    if constexpr (std::is_same_v<Request, pb::AcquireRequest>) {
      return any_has(wire.also()) || any_has(wire.waited_for_by());
    } else if constexpr (std::is_same_v<Request, pb::OpenSessionRequest>) {
      return HasUnknownFields(wire.acquire());
    } else if constexpr (std::is_same_v<Request, pb::ChangeSettingsRequest>) {
      return any_has(wire.settings());
    } else if constexpr (std::is_same_v<Request, pb::SetPolicyRequest>) {
      return policy_has(wire.policy());
    } else if constexpr (std::is_same_v<Request, pb::StagePolicyRequest>) {
      return policy_has(wire.chunk());
    }
    return false;
  }

  template <typename Handler, typename Request>
  static void Offer(Handler& handler, const RequestRef& request, const Request& wire,
                    size_t bytes) {
    if constexpr (WeighsAndTakes<Handler, Request>) {
      handler.On(request, wire, bytes);
    } else if constexpr (Takes<Handler, Request>) {
      handler.On(request, wire);
    }
  }

  const NodeContext& context_;
  ClientLinks& links_;
  QuotaGate& quota_gate_;
  Gate& gate_;
  const KeepAliveCollector& keep_alives_;
  CommandRequests& commands_;
  Kept kept_;
};

}  // namespace lockd::node

#endif  // LOCKD_SERVER_NODE_CLIENTS_REQUEST_ROUTER_H_
