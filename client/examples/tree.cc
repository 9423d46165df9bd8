// Hierarchical locks for a table and its rows. The writer of a row holds an intent lock on the
// table. Writers of different rows do not wait for each other, and a request for the whole table
// waits for all of them.
//
//   tree [--endpoints host:port,...] [--lock NAME] [--wait MS]
#include <chrono>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>
#include <lockd/lock_tree.h>

namespace {

using lockd::LockMode;

// Acquires the names and their parents atomically, in one request.
lockd::AcquireResult Lock(lockd::BlockingClient& client, const std::vector<lockd::Claim>& claims,
                          std::chrono::milliseconds wait) {
  return client.Acquire(lockd::LockRequest::For(lockd::WithParents(claims), wait));
}

int Fail(const std::string& what) {
  std::cerr << "tree: " << what << '\n';
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  const std::string& table = arguments.lock;
  lockd::BlockingClient client(arguments.client);

  const lockd::Claim write_row_1{table + "/1"};
  const lockd::Claim write_row_2{table + "/2"};
  const lockd::Claim read_row_2{table + "/2", LockMode::kShared};
  const lockd::Claim read_table{table, LockMode::kShared};
  const auto is_busy = [&client](const lockd::Claim& claim) {
    return Lock(client, {claim}, lockd::kTry).status == lockd::AcquireStatus::kBusy;
  };

  lockd::AcquireResult first = Lock(client, {write_row_1}, arguments.wait);
  if (!first.granted()) return Fail(first.ToStatus().ToString());
  lockd::AcquireResult second = Lock(client, {write_row_2}, arguments.wait);
  if (!second.granted()) return Fail(second.ToStatus().ToString());
  std::cout << "rows 1 and 2 are written at the same time\n";
  if (!is_busy(write_row_2)) return Fail("row 2 has two writers");
  if (!is_busy(read_table)) return Fail("the table is read while its rows are written");
  first.lock.Release();
  second.lock.Release();

  // The table is needed as kShared and as kIntentExclusive, which is kSharedIntentExclusive.
  const lockd::AcquireResult whole = Lock(client, {read_table, write_row_1}, arguments.wait);
  if (!whole.granted()) return Fail(whole.ToStatus().ToString());
  if (!is_busy(write_row_2)) return Fail("another row is written while the table is read");
  if (!is_busy(read_table)) return Fail("the table has a reader while row 1 is written");
  const lockd::AcquireResult reader = Lock(client, {read_row_2}, arguments.wait);
  if (!reader.granted()) return Fail(reader.ToStatus().ToString());
  std::cout << "the whole table is read by the writer of row 1, and row 2 by another reader\n";
  return 0;
}
