// A fenced row: a column stores the token of the last write, and an UPDATE with a smaller token
// matches no row. The example uses SQLite in memory. The column is a BIGINT, because INTEGER has
// only 32 bits in PostgreSQL and MySQL.
//
//   fenced_sqlite [--endpoints host:port,...] [--lock NAME] [--wait MS]
#include <sqlite3.h>

#include <chrono>
#include <cstdint>
#include <iostream>
#include <string>

#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>

namespace {

class Database {
 public:
  Database() {
    sqlite3_open(":memory:", &database_);
    sqlite3_exec(database_,
                 "CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER,"
                 "                       token BIGINT NOT NULL);"
                 "INSERT INTO accounts VALUES (1, 100, 0)",
                 nullptr, nullptr, nullptr);
  }
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;
  ~Database() { sqlite3_close(database_); }

  // One statement both checks and writes. Tokens are below 2^63, so they fit into a BIGINT.
  bool SetBalance(int64_t balance, lockd::FencingToken token) {
    sqlite3_stmt* update = nullptr;
    sqlite3_prepare_v2(database_,
                       "UPDATE accounts SET balance = ?1, token = ?2 WHERE id = 1 AND token <= ?2",
                       -1, &update, nullptr);
    sqlite3_bind_int64(update, 1, balance);
    sqlite3_bind_int64(update, 2, static_cast<int64_t>(token.value()));
    const bool is_done = sqlite3_step(update) == SQLITE_DONE && sqlite3_changes(database_) == 1;
    sqlite3_finalize(update);
    return is_done;
  }
  int64_t balance() {
    sqlite3_stmt* query = nullptr;
    sqlite3_prepare_v2(database_, "SELECT balance FROM accounts WHERE id = 1", -1, &query, nullptr);
    sqlite3_step(query);
    const int64_t balance = sqlite3_column_int64(query, 0);
    sqlite3_finalize(query);
    return balance;
  }

 private:
  sqlite3* database_ = nullptr;
};

int Fail(const std::string& what) {
  std::cerr << "fenced_sqlite: " << what << '\n';
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  lockd::BlockingClient client({.endpoints = arguments.endpoints});
  const absl::StatusOr<lockd::BlockingSession> session =
      client.OpenSession({.owner_id = "fenced-sqlite-example"});
  if (!session.ok()) return Fail(std::string(session.status().message()));
  Database database;

  const lockd::AcquireResult first = session->Acquire(
      arguments.lock, {.wait = arguments.wait, .max_hold = std::chrono::milliseconds(200)});
  if (!first.granted()) return Fail(first.ToStatus().ToString());
  if (!database.SetBalance(90, first.lock.token())) return Fail("the first write was refused");
  // Suppose that the first holder is paused here. Its max_hold ends, and the lock is granted again.
  const lockd::AcquireResult second = session->Acquire(arguments.lock, {.wait = arguments.wait});
  if (!second.granted()) return Fail(second.ToStatus().ToString());
  if (!database.SetBalance(50, second.lock.token())) return Fail("the second was refused");
  // The first holder resumes, unaware that it has lost the lock.
  if (database.SetBalance(80, first.lock.token())) return Fail("a late write got through");
  std::cout << "the late write was refused, the balance is " << database.balance() << '\n';
  return 0;
}
