// A C++17 program that holds a lock while it uses its own Asio, Abseil and protobuf. The test
// generates its message, includes the generated code, and defines PACKAGE.
#include <lockd/lockd.h>

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/version.hpp>
#include <chrono>
#include <iostream>

#include "absl/status/status.h"

int main() {
  lockd_client_options options{};
  options.size = sizeof options;
  options.ttl_ms = options.timeout_ms = 60000;
  lockd_client* client = nullptr;
  lockd_lock* lock = nullptr;
  if (lockd_client_new(&options, &client) != LOCKD_OK ||
      lockd_acquire(client, "own libraries", LOCKD_FOREVER, nullptr, &lock) != LOCKD_OK) {
    std::cerr << lockd_last_error() << '\n';
    return 1;
  }

  boost::asio::io_context context;
  boost::asio::steady_timer timer(context, std::chrono::milliseconds(1));
  timer.async_wait([&](const boost::system::error_code&) {
    PACKAGE::pb::ClientHello sent;
    PACKAGE::pb::ClientHello received;
    sent.set_door("front");
    if (!received.ParseFromString(sent.SerializeAsString()) || !lockd_held(lock)) return;
    std::cout << absl::NotFoundError(received.door()).message() << ' '
              << received.GetDescriptor()->field(0)->name() << " with Boost " << BOOST_VERSION
              << " and protobuf " << GOOGLE_PROTOBUF_VERSION << '\n';
  });
  context.run();
  return lockd_release(lock) != LOCKD_OK || lockd_client_close(client) != LOCKD_OK;
}
