// Acquires and releases a lock with the blocking client. Then reads the lock with the asynchronous
// client, on an io_context that also runs the program's own work.
//
//   program host:port
#include <boost/asio.hpp>
#include <iostream>
#include <utility>

#include <lockd/blocking_client.h>
#include <lockd/client.h>
#include <lockd/fence_gate.h>
#include <lockd/lockable.h>

#include "client/options.h"

namespace asio = boost::asio;

namespace {

// Returns whether a read from a socket whose peer has closed reports end of file. If it does not,
// the program and the library were built with different definitions of Asio's functions.
bool ReadsToTheEnd(asio::io_context& context) {
  asio::local::stream_protocol::socket reader(context);
  asio::local::stream_protocol::socket writer(context);
  asio::local::connect_pair(reader, writer);
  writer.close();
  char byte = 0;
  bool is_end = false;
  reader.async_read_some(asio::buffer(&byte, 1), [&](boost::system::error_code error, std::size_t) {
    is_end = error == asio::error::eof;
  });
  context.restart();
  context.run();
  return is_end;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const ProgramOptions mine;
  lockd::ClientOptions options;
  options.endpoints = {argv[1]};

  lockd::BlockingClient blocking(options);
  auto session = blocking.OpenSession();
  if (!session.ok()) {
    std::cerr << session.status() << '\n';
    return 1;
  }
  lockd::AcquireResult result = session->Acquire(mine.lock);
  lockd::FenceGate gate;
  if (!result.granted() || !gate.Admit(result.lock.token())) return 1;
  std::cout << "token " << result.lock.token() << '\n';
  session->Release(std::move(result.lock));

  asio::io_context context;
  lockd::Client client(context, options);
  bool is_free = false;
  client.GetLock(mine.lock, {}, [&is_free](absl::StatusOr<lockd::LockRecord> lock) {
    is_free = lock.ok() && !lock->held;
  });
  asio::post(context, [] { std::cout << "the program's own work\n"; });
  context.run();
  if (!is_free || !ReadsToTheEnd(context)) return 1;
  std::cout << "free again\n";
  return 0;
}
