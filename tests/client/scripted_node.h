// ScriptedNode is a fake node on a loopback port. It grants every lock, and the test controls the
// rest of its behaviour. It counts requests, but has no lock table.
//
//   ScriptedNode node;
//   lockd::BlockingClient client({.endpoints = {node.address()}});
//   ...
//   node.Mark(false);     // another client wants the newest hold
//   node.AwaitReleases(1);
//
// Threading: any; it runs in a thread of its own.
#ifndef LOCKD_TESTS_CLIENT_SCRIPTED_NODE_H_
#define LOCKD_TESTS_CLIENT_SCRIPTED_NODE_H_

#include <cstdint>
#include <memory>
#include <string>

namespace lockd {

class ScriptedNode {
 public:
  // The arguments are what it reports in its hello and in its status.
  explicit ScriptedNode(uint32_t feature_level = 6, std::string version = "0.8.0");
  ~ScriptedNode();

  [[nodiscard]] const std::string& address() const { return address_; }

  // Notifies the client that its newest hold is revoked or, with false, wanted.
  void Mark(bool is_revoked);
  // Sets whether later grants report that the hold is already wanted.
  void GrantWanted(bool is_wanted);
  // Appends a mark to each later grant, in the same write: revoked or, with false, wanted.
  void MarkGrants(bool is_revoked);
  // Makes each later hello name another cluster, like a balancer in front of several.
  void AnswerForManyClusters();
  // While this is set, the node neither reads nor replies.
  void SetSilent(bool is_silent);

  struct Counts {
    uint64_t acquires = 0;
    uint64_t releases = 0;
  };
  [[nodiscard]] Counts counts() const;
  // Blocks until this many releases have arrived.
  void AwaitReleases(uint64_t releases);

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
  std::string address_;
};

}  // namespace lockd

#endif  // LOCKD_TESTS_CLIENT_SCRIPTED_NODE_H_
