// A read-write lock: readers hold it together, and a writer holds it alone.
//
//   readers_writer [--endpoints host:port,...] [--lock NAME] [--wait MS]
//
// Here one program plays all roles. In practice, each is usually a separate program.
#include <cstdio>
#include <mutex>
#include <shared_mutex>
#include <string>

#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>
#include <lockd/lockable.h>

namespace {

int Fail(const std::string& what) {
  std::fprintf(stderr, "readers_writer: %s\n", what.c_str());
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  lockd::BlockingClient client(arguments.client);
  lockd::SharedLockable reader(client, arguments.lock);
  lockd::SharedLockable other_reader(client, arguments.lock);
  lockd::SharedLockable writer(client, arguments.lock);
  {
    const std::shared_lock reading(reader, arguments.wait);
    const std::shared_lock also_reading(other_reader, arguments.wait);
    if (!reading.owns_lock() || !also_reading.owns_lock()) return Fail("no lock in time");
    std::printf("two readers read together\n");
    if (writer.try_lock()) return Fail("the writer got in between the readers");
    std::printf("the writer has to wait\n");
  }
  const std::unique_lock writing(writer, arguments.wait);
  if (!writing.owns_lock()) return Fail("no lock in time");
  // As with any lock, send the fencing token with each write.
  std::printf("the writer is alone, token %llu\n",
              static_cast<unsigned long long>(writer.token().value()));
  return reader.try_lock_shared() ? Fail("a reader got in beside the writer") : 0;
}
