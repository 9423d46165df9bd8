// OtherProcess is a second process, for tests that need to kill or pause a client.
//
//   OtherProcess other([](const std::string& address) { ... });
//   LoopbackNode node;
//   const pid_t child = other.Start(node.address());
//
// The constructor forks, so call it before any thread is started. Sanitizers do not work in the
// child of a multi-threaded process.
//
// Threading: the test's thread only.
#ifndef LOCKD_TESTS_CLIENT_OTHER_PROCESS_H_
#define LOCKD_TESTS_CLIENT_OTHER_PROCESS_H_

#include <sys/types.h>

#include <functional>
#include <string>

namespace lockd {

class OtherProcess {
 public:
  // The child runs this after Start. It exits with status 100 if the function returns, and gets
  // SIGALRM after one minute.
  using Main = std::function<void(const std::string& address)>;

  explicit OtherProcess(const Main& main);
  // Ends the child if it was never started.
  ~OtherProcess();
  OtherProcess(const OtherProcess&) = delete;
  OtherProcess& operator=(const OtherProcess&) = delete;

  // Call this at most once. The caller must reap the child.
  [[nodiscard]] pid_t Start(const std::string& address);

 private:
  pid_t child_;
  int start_;  // the pipe that passes the address to the child; -1 after Start
};

}  // namespace lockd

#endif  // LOCKD_TESTS_CLIENT_OTHER_PROCESS_H_
