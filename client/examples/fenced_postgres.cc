// Moves money between two rows of PostgreSQL under a lock, and shows that the database rejects the
// late transfer of an earlier holder. Link it with libpq.
//
// Create the procedure `fence` of docs/fencing.md and these accounts first:
//
//   CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance BIGINT NOT NULL);
//   INSERT INTO accounts VALUES (1, 100), (2, 100);
//
// PGHOST, PGDATABASE and libpq's other variables select the database.
//
//   fenced_postgres [--endpoints host:port,...] [--lock NAME] [--wait MS]
#include <libpq-fe.h>

#include <chrono>
#include <cstdint>
#include <initializer_list>
#include <iostream>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "client/examples/arguments.h"

#include <lockd/blocking_client.h>

namespace {

// Returns FailedPrecondition for a stale token, and Aborted if the transaction should be repeated.
absl::Status Execute(PGconn* db, const char* sql, std::initializer_list<const char*> values = {}) {
  const std::unique_ptr<PGresult, decltype(&PQclear)> result(
      PQexecParams(db, sql, static_cast<int>(values.size()), nullptr, values.begin(), nullptr,
                   nullptr, 0),
      PQclear);
  const ExecStatusType status = PQresultStatus(result.get());
  if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK) return absl::OkStatus();
  const char* field = PQresultErrorField(result.get(), PG_DIAG_SQLSTATE);
  const std::string_view state = field == nullptr ? "" : field;
  if (state == "LK001") return absl::FailedPreconditionError(PQerrorMessage(db));
  if (state == "40001") return absl::AbortedError(PQerrorMessage(db));
  return absl::UnknownError(PQerrorMessage(db));
}

// Moves `amount` from account 1 to account 2, in one fenced transaction.
absl::Status Transfer(PGconn* db, const std::string& lock, lockd::FencingToken token,
                      int64_t amount) {
  constexpr char kWithdraw[] = "UPDATE accounts SET balance = balance - $1 WHERE id = 1";
  constexpr char kDeposit[] = "UPDATE accounts SET balance = balance + $1 WHERE id = 2";
  const std::string token_text = std::to_string(token.value());
  const std::string amount_text = std::to_string(amount);
  absl::Status status;
  do {
    status = Execute(db, "BEGIN");
    if (status.ok()) status = Execute(db, "CALL fence($1, $2)", {lock.c_str(), token_text.c_str()});
    if (status.ok()) status = Execute(db, kWithdraw, {amount_text.c_str()});
    if (status.ok()) status = Execute(db, kDeposit, {amount_text.c_str()});
    status.Update(Execute(db, status.ok() ? "COMMIT" : "ROLLBACK"));
  } while (absl::IsAborted(status));
  return status;
}

absl::Status TransferAsTwoHolders(const examples::Arguments& arguments) {
  const std::unique_ptr<PGconn, decltype(&PQfinish)> db(PQconnectdb(""), PQfinish);
  if (PQstatus(db.get()) != CONNECTION_OK) return absl::UnavailableError(PQerrorMessage(db.get()));

  lockd::BlockingClient client(arguments.client);

  const lockd::AcquireResult first =
      client.Acquire(arguments.lock, {.wait = arguments.wait, .max_hold = std::chrono::seconds(2)});
  if (!first.granted()) return first.ToStatus();
  absl::Status status = Transfer(db.get(), arguments.lock, first.lock.token(), 10);
  if (!status.ok()) return status;
  // Suppose that the first holder is paused here. Its max_hold ends, and the lock is granted again.
  const lockd::AcquireResult second = client.Acquire(arguments.lock, {.wait = arguments.wait});
  if (!second.granted()) return second.ToStatus();
  status = Transfer(db.get(), arguments.lock, second.lock.token(), 20);
  if (!status.ok()) return status;
  // The first holder resumes, unaware that it has lost the lock.
  status = Transfer(db.get(), arguments.lock, first.lock.token(), 40);
  if (status.ok()) return absl::InternalError("the late transfer was accepted");
  if (!absl::IsFailedPrecondition(status)) return status;
  std::cout << "the late transfer was rejected\n";
  return absl::OkStatus();
}

}  // namespace

int main(int argc, char** argv) {
  const absl::Status status = TransferAsTwoHolders(examples::Arguments(argc, argv));
  if (!status.ok()) std::cerr << "fenced_postgres: " << status << '\n';
  return status.ok() ? 0 : 1;
}
