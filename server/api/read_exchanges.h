// The linearizable reads: GET /v1/locks/NAME and GET /v1/locks. Also the health checks.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_API_READ_EXCHANGES_H_
#define LOCKD_SERVER_API_READ_EXCHANGES_H_

#include <cstdint>
#include <string>
#include <utility>

#include "server/api/exchange.h"
#include "server/http/lock_reads.h"

namespace lockd::api {

class HealthExchange final : public Exchange {
 public:
  // If `is_liveness` is set, any reply of the node is a success.
  HealthExchange(LinkState* link, bool is_liveness) : Exchange(link), is_liveness_(is_liveness) {}

 private:
  void Begin() override;
  void OnReply(Opcode opcode, absl::string_view payload) override;
  void OnError(Opcode opcode, const pb::Error& error) override;

  const bool is_liveness_;
};

class ExplainExchange final : public Exchange {
 public:
  ExplainExchange(LinkState* link, std::string name) : Exchange(link), name_(std::move(name)) {}

 private:
  void Begin() override;
  void OnReply(Opcode opcode, absl::string_view payload) override;

  const std::string name_;
};

// A cursor is a position in one node's memory. At another leader it would skip or repeat locks, so
// it is valid only in the Raft term in which it was returned.
class ListExchange final : public Exchange {
 public:
  // A `cursor` of zero starts a list. Any other continues one that was started in `term`.
  ListExchange(LinkState* link, std::string prefix, uint64_t cursor, uint64_t term);

 private:
  void Begin() override;
  void OnReply(Opcode opcode, absl::string_view payload) override;
  void OnError(Opcode opcode, const pb::Error& error) override;
  void FinishPage();

  const std::string prefix_;
  const bool is_continued_;
  uint64_t term_;
  http::LockListing listing_;
  bool has_page_ = false;
};

}  // namespace lockd::api

#endif  // LOCKD_SERVER_API_READ_EXCHANGES_H_
