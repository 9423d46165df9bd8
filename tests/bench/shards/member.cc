// One member for measure.py. It prints "+ SHARD NS" when it gets a shard and "- SHARD NS" when it
// gives one up, with the time of the machine's boot clock. TERM makes it hand its shards over.
//
//   shard_member PREFIX SHARDS ADDRESS
#include <pthread.h>

#include <csignal>
#include <cstdint>
#include <iostream>
#include <stop_token>
#include <string>
#include <thread>

#include <lockd/shard_set.h>

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  sigset_t term;
  sigemptyset(&term);
  sigaddset(&term, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &term, nullptr);
  const std::stop_source stopping;
  std::thread([term, stop = stopping]() mutable {
    int number = 0;
    sigwait(&term, &number);
    stop.request_stop();
  }).detach();

  const auto print = [](char sign) {
    return [sign](const lockd::Shard& shard) {
      std::cout << sign << ' ' << shard.number() << ' '
                << lockd::BootClock::now().time_since_epoch().count() << '\n'
                << std::flush;
    };
  };
  lockd::BlockingClient client;
  lockd::ShardSet shards(client, {.prefix = argv[1],
                                  .shards = static_cast<uint32_t>(std::stoul(argv[2])),
                                  .address = argv[3],
                                  .on_acquired = print('+'),
                                  .on_give_up = print('-')});
  const absl::Status ended = shards.Run(stopping.get_token());
  if (!ended.ok()) std::cerr << ended << '\n';
  return ended.ok() ? 0 : 1;
}
