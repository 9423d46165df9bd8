// Survey: which cluster each endpoint belongs to, asked before a new client does anything else.
//
// A node that was first started without --peers founds a cluster of its own, and that one grants
// the same locks as the cluster of the others. A client whose endpoints belong to several clusters
// is refused, whatever it wants.
//
// Endpoints that do not answer are not waited for: once one has answered, the others have kPatience
// left, which is enough for a node on a busy machine, and all together kPatienceMax.
//
// Threading: loop only.
#ifndef LOCKD_CLIENT_CALLS_SURVEY_H_
#define LOCKD_CLIENT_CALLS_SURVEY_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "client/net/boot_timer.h"
#include "client/net/loop.h"
#include "protocol/base/ids.h"

namespace lockd::client {

// What an endpoint said in its hello. A node whose cluster has not formed belongs to none yet.
struct SurveyAnswer {
  std::string endpoint;
  NodeId node_id;
  ClusterId cluster_id;
};

// FailedPrecondition: they belong to several clusters. The message names who belongs to which.
[[nodiscard]] absl::Status CheckOneCluster(const std::vector<SurveyAnswer>& answers);

class Survey final : public std::enable_shared_from_this<Survey> {
 public:
  using Done = absl::AnyInvocable<void(const absl::Status&)>;

  static constexpr std::chrono::milliseconds kPatience{200};
  static constexpr std::chrono::milliseconds kPatienceMax{500};

  explicit Survey(const Loop& loop);
  ~Survey();
  Survey(const Survey&) = delete;
  Survey& operator=(const Survey&) = delete;

  // Lives by itself until all is known. Then loop.cluster has the cluster's id.
  void Start(const std::vector<std::string>& endpoints, const std::string& client_name);
  [[nodiscard]] bool is_over() const { return is_over_; }
  // Calls `done` at the end. Not once it is over.
  void Await(Done done) { waiting_.push_back(std::move(done)); }

 private:
  class Visit;  // one endpoint

  void OnAnswer(const SurveyAnswer& answer);
  void OnVisited();
  void FinishAfter(std::chrono::milliseconds patience);
  void Finish();

  const Loop loop_;
  BootTimer timer_;
  std::vector<std::unique_ptr<Visit>> visits_;
  size_t pending_ = 0;
  bool is_over_ = false;
  std::vector<SurveyAnswer> answers_;
  std::vector<Done> waiting_;
};

}  // namespace lockd::client

#endif  // LOCKD_CLIENT_CALLS_SURVEY_H_
