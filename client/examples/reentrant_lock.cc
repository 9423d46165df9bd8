// A re-entrant lock: its owner can lock it again, as with std::recursive_mutex. Functions that take
// the lock can therefore call each other.
//
//   reentrant_lock [--endpoints host:port,...] [--lock NAME]
#include <cstdio>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>
#include <lockd/lockable.h>

namespace {

// All threads of the process share one object. The local mutex admits one thread at a time, and
// only its outermost lock() and unlock() reach the cluster.
class ReentrantLock {
 public:
  ReentrantLock(lockd::BlockingClient& client, std::string name) : lock_(client, std::move(name)) {}

  void lock() {
    std::unique_lock<std::recursive_mutex> turn(mutex_);
    if (depth_ == 0) lock_.lock();  // if this throws, `turn` unlocks the mutex
    ++depth_;
    turn.release();
  }
  void unlock() {
    if (--depth_ == 0) lock_.unlock();
    mutex_.unlock();
  }
  [[nodiscard]] lockd::FencingToken token() const { return lock_.token(); }

 private:
  std::recursive_mutex mutex_;
  lockd::Lockable lock_;
  int depth_ = 0;
};

class Accounts {
 public:
  explicit Accounts(ReentrantLock* lock) : lock_(*lock) {}

  void Add(int* account, int amount) {
    const std::scoped_lock guard(lock_);
    *account += amount;
  }
  void Transfer(int amount) {
    const std::scoped_lock guard(lock_);
    Add(&from_, -amount);
    Add(&to_, amount);
    std::printf("%d and %d, token %llu\n", from_, to_,
                static_cast<unsigned long long>(lock_.token().value()));
  }
  [[nodiscard]] int to() const { return to_; }

 private:
  ReentrantLock& lock_;
  int from_ = 100;
  int to_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  lockd::BlockingClient client(arguments.client);
  ReentrantLock lock(client, arguments.lock);
  Accounts accounts(&lock);
  std::vector<std::jthread> threads;
  threads.reserve(4);
  for (int i = 0; i < 4; ++i) threads.emplace_back([&] { accounts.Transfer(10); });
  for (std::jthread& thread : threads) thread.join();
  return accounts.to() == 40 ? 0 : 1;
}
