// LoopbackNode: one real node, with its disk in memory, behind a socket on an ephemeral port of
// this machine. For tests of client/net; server/net has its own.
//
//   LoopbackNode node;
//   lockd::BlockingClient client(At(node));
//
// Threading: any; it runs in a thread of its own.
#ifndef LOCKD_TESTS_CLIENT_LOOPBACK_NODE_H_
#define LOCKD_TESTS_CLIENT_LOOPBACK_NODE_H_

#include <memory>
#include <string>

#include <lockd/options.h>

namespace lockd {

class LoopbackNode {
 public:
  LoopbackNode();
  ~LoopbackNode();

  [[nodiscard]] const std::string& address() const { return address_; }
  // From here on it reads and answers nothing; connections stay open.
  void Freeze();
  // It goes on, like a machine that was suspended: the time in between has passed, and the
  // connections are broken.
  void Thaw();
  // Breaks all connections; new ones are accepted.
  void DropConnections();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
  std::string address_;
};

inline ClientOptions At(const LoopbackNode& node) {
  return {.endpoints = {node.address()}};
}

}  // namespace lockd

#endif  // LOCKD_TESTS_CLIENT_LOOPBACK_NODE_H_
