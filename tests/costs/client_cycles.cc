// Acquires and releases locks through the C++ client, so that budgets.py can count what that costs.
//
//   client_cycles ENDPOINT SESSIONS IN_FLIGHT CYCLES [CA CERTIFICATE KEY]
//
// Each of IN_FLIGHT callers makes CYCLES cycles on a lock of its own, in RunCounted. Two earlier
// cycles let the buffers grow. Prints the seconds that RunCounted took.
#include <unistd.h>

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include <lockd/client.h>

namespace lockd::costs {
namespace {

void Require(const absl::Status& status) {
  if (status.ok()) return;
  std::fprintf(stderr, "client_cycles: %s\n", status.ToString().c_str());
  std::_Exit(1);
}

class Callers {
 public:
  Callers(const ClientOptions& options, size_t sessions, size_t callers)
      : client_(context_, options), sessions_(sessions), cycles_left_(callers) {
    for (size_t i = 0; i < callers; ++i) {
      names_.push_back("costs/client/" + std::to_string(getpid()) + "/" + std::to_string(i));
    }
    // No keep-alive and no timeout is due, however slow the machine is.
    const SessionOptions patient{.ttl = std::chrono::hours(1),
                                 .operation_timeout = std::chrono::minutes(10)};
    for (Session& session : sessions_) {
      client_.OpenSession(patient, [this, &session](absl::StatusOr<Session> opened) {
        Require(opened.status());
        session = *std::move(opened);
        --busy_;
      });
      Await(1);  // A crowd's slow handshakes would cause further dials.
    }
  }

  void Run(size_t cycles) {
    for (size_t caller = 0; caller < names_.size(); ++caller) {
      cycles_left_[caller] = cycles;
      Acquire(caller);
    }
    Await(names_.size());
  }

 private:
  void Await(size_t count) {
    for (busy_ = count; busy_ > 0;) context_.run_one();
  }

  void Acquire(size_t caller) {
    sessions_[caller % sessions_.size()].Acquire(
        names_[caller], AcquireOptions{.wait = kTry}, [this, caller](AcquireResult result) {
          if (!result.granted()) Require(result.ToStatus());
          result.lock.Release([this, caller](ReleaseStatus status) { OnReleased(caller, status); });
        });
  }

  void OnReleased(size_t caller, ReleaseStatus status) {
    if (status != ReleaseStatus::kReleased) Require(absl::UnavailableError("a release failed"));
    if (--cycles_left_[caller] > 0) return Acquire(caller);
    --busy_;
  }

  boost::asio::io_context context_;
  Client client_;
  std::vector<Session> sessions_;
  std::vector<std::string> names_;
  std::vector<size_t> cycles_left_;
  size_t busy_ = 0;
};

}  // namespace

[[gnu::noinline]] void RunCounted(void* callers, size_t cycles) {
  static_cast<Callers*>(callers)->Run(cycles);
}

}  // namespace lockd::costs

int main(int argc, char** argv) {
  if (argc != 5 && argc != 8) {
    std::fputs("usage: client_cycles ENDPOINT SESSIONS IN_FLIGHT CYCLES [CA CERTIFICATE KEY]\n",
               stderr);
    return 2;
  }
  lockd::ClientOptions options{.endpoints = {argv[1]}};
  if (argc == 8) options.tls = {.authority = argv[5], .certificate = argv[6], .key = argv[7]};
  lockd::costs::Callers callers(options, std::stoul(argv[2]), std::stoul(argv[3]));
  callers.Run(2);
  const auto start = std::chrono::steady_clock::now();
  lockd::costs::RunCounted(&callers, std::stoul(argv[4]));
  const std::chrono::duration<double> elapsed = std::chrono::steady_clock::now() - start;
  std::printf("%f\n", elapsed.count());
}
