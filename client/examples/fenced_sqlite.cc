// Fenced transactions in SQLite: the first statement of each stores the holder's token, and a
// trigger rejects a token that is smaller than the stored one. See docs/fencing.md.
//
//   fenced_sqlite [--endpoints host:port,...] [--lock NAME] [--wait MS]
#include <sqlite3.h>

#include <chrono>
#include <cstdint>
#include <iostream>
#include <string>
#include <utility>

#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>

namespace {

class Database {
 public:
  explicit Database(std::string lock) : lock_(std::move(lock)) {
    sqlite3_open(":memory:", &database_);
    Execute(R"(
      CREATE TABLE fences (name TEXT NOT NULL PRIMARY KEY,
                           token BIGINT NOT NULL CHECK (typeof(token) = 'integer'));
      CREATE TRIGGER fence BEFORE UPDATE ON fences WHEN old.token > new.token
      BEGIN
        SELECT RAISE(ROLLBACK, 'stale fencing token');
      END;
      CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER);
      INSERT INTO accounts VALUES (1, 100))");
  }
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;
  ~Database() { sqlite3_close(database_); }

  // Returns false if the token is stale, or if SQLite fails.
  bool SetBalance(int64_t balance, lockd::FencingToken token) {
    const bool is_done =
        Execute("BEGIN") && Fence(token) &&
        Execute("UPDATE accounts SET balance = " + std::to_string(balance) + " WHERE id = 1") &&
        Execute("COMMIT");
    if (sqlite3_get_autocommit(database_) == 0) Execute("ROLLBACK");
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
  bool Execute(const std::string& sql) {
    return sqlite3_exec(database_, sql.c_str(), nullptr, nullptr, nullptr) == SQLITE_OK;
  }
  bool Fence(lockd::FencingToken token) {
    constexpr char kUpsert[] =
        "INSERT INTO fences VALUES (?, ?) ON CONFLICT (name) DO UPDATE SET token = excluded.token";
    sqlite3_stmt* upsert = nullptr;
    if (sqlite3_prepare_v2(database_, kUpsert, -1, &upsert, nullptr) != SQLITE_OK) return false;
    sqlite3_bind_text(upsert, 1, lock_.data(), static_cast<int>(lock_.size()), nullptr);
    sqlite3_bind_int64(upsert, 2, static_cast<int64_t>(token.value()));  // tokens are below 2^63
    const bool has_passed = sqlite3_step(upsert) == SQLITE_DONE;
    sqlite3_finalize(upsert);
    return has_passed;
  }

  const std::string lock_;
  sqlite3* database_ = nullptr;
};

int Fail(const std::string& what) {
  std::cerr << "fenced_sqlite: " << what << '\n';
  return 1;
}

}  // namespace

int main(int argc, char** argv) {
  const examples::Arguments arguments(argc, argv);
  lockd::BlockingClient client(arguments.client);
  Database database(arguments.lock);

  const lockd::AcquireResult first = client.Acquire(
      arguments.lock, {.wait = arguments.wait, .max_hold = std::chrono::milliseconds(200)});
  if (!first.granted()) return Fail(first.ToStatus().ToString());
  if (!database.SetBalance(90, first.lock.token())) return Fail("the first write was refused");
  // Suppose that the first holder is paused here. Its max_hold ends, and the lock is granted again.
  const lockd::AcquireResult second = client.Acquire(arguments.lock, {.wait = arguments.wait});
  if (!second.granted()) return Fail(second.ToStatus().ToString());
  if (!database.SetBalance(50, second.lock.token())) return Fail("the second was refused");
  // The first holder resumes, unaware that it has lost the lock.
  if (database.SetBalance(80, first.lock.token())) return Fail("a late write got through");
  std::cout << "the late write was refused, the balance is " << database.balance() << '\n';
  return 0;
}
