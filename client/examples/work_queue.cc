// A work queue: several workers share a list of jobs. Each job has at most one worker at a time. If
// that worker dies, another one takes the job over. Here each worker is a thread. In practice, they
// usually run on different machines.
//
//   work_queue [--endpoints host:port,...] [--lock NAME] [--wait MS]
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdio>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>
#include <lockd/fence_gate.h>

namespace {

constexpr size_t kJobs = 6;

// Records which jobs are done. In practice, this is a table in the database that holds the results.
// lockd only decides which worker runs a job.
class JobTable {
 public:
  bool IsDone(size_t job) {
    const std::scoped_lock guard(mutex_);
    return jobs_.at(job).times_done > 0;
  }
  // Returns whether the holder should run the job. This read raises the fence, or else the previous
  // holder could still finish the job afterwards, and it would count twice.
  bool Start(size_t job, lockd::FencingToken token) {
    const std::scoped_lock guard(mutex_);
    return jobs_.at(job).gate.Admit(token) && jobs_.at(job).times_done == 0;
  }
  void Finish(size_t job, lockd::FencingToken token) {
    const std::scoped_lock guard(mutex_);
    if (jobs_.at(job).gate.Admit(token)) ++jobs_.at(job).times_done;
  }
  bool IsEachDoneOnce() {
    const std::scoped_lock guard(mutex_);
    for (const Job& job : jobs_) {
      if (job.times_done != 1) return false;
    }
    return true;
  }

 private:
  struct Job {
    int times_done = 0;
    lockd::FenceGate gate;
  };
  std::mutex mutex_;
  std::array<Job, kJobs> jobs_;
};

void Work(lockd::BlockingClient& client, const examples::Arguments& arguments, JobTable& table,
          int worker, bool dies) {
  // The first pass takes the jobs that are free. The second waits for the jobs that other workers
  // are running, because those workers may die.
  for (const std::chrono::milliseconds wait : {lockd::kTry, arguments.wait}) {
    for (size_t job = 0; job < kJobs; ++job) {
      if (table.IsDone(job)) continue;
      const lockd::AcquireResult mine =
          client.Acquire(arguments.lock + "/job-" + std::to_string(job), {.wait = wait});
      // Check again, because the previous holder may have just finished the job.
      if (!mine.granted() || !table.Start(job, mine.lock.token())) continue;
      std::printf("worker %d has job %zu\n", worker, job);
      if (dies) return;  // releases the lock, as the end of its session would
      table.Finish(job, mine.lock.token());
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  lockd::BlockingClient client(arguments.client);
  JobTable table;
  std::vector<std::jthread> workers;
  workers.reserve(3);
  for (int i = 1; i <= 3; ++i) {
    workers.emplace_back([&, i] { Work(client, arguments, table, i, i == 1); });
  }
  for (std::jthread& worker : workers) worker.join();
  const bool is_right = table.IsEachDoneOnce();
  std::printf("each job is done once: %s\n", is_right ? "yes" : "no");
  return is_right ? 0 : 1;
}
