// Format2Log: writes a log in format 2, as a stored data directory can have it. LogStore only reads
// that format. golden_wal_test.cc compares the bytes with those that lockd once wrote.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_SUPPORT_FORMAT_2_LOG_H_
#define LOCKD_TESTS_SUPPORT_FORMAT_2_LOG_H_

#include <cstdint>
#include <string>

#include "consensus/storage/log_store.h"
#include "consensus/storage/wal_format.h"
#include "tests/support/mem_file_system.h"

namespace lockd::storage {

class Format2Log {
 public:
  // Creates the first segment. `disk` must outlive this object.
  Format2Log(MemFileSystem* disk, const LogStoreOptions& options);

  // The write must fit into a segment, and the log must hold its base. It is durable at once.
  void Write(const LogWrite& write);
  // Fills the file of the next segment with zeros.
  void Prepare();

 private:
  void BeginSegment();
  void Put(uint64_t life, uint64_t offset, const std::string& bytes);

  MemFileSystem& disk_;
  const std::string directory_;
  SegmentHead head_;  // of the newest segment, but with the current state of the log
  WalPosition position_;
};

}  // namespace lockd::storage

#endif  // LOCKD_TESTS_SUPPORT_FORMAT_2_LOG_H_
