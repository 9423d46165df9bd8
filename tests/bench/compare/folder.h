// Folder: the output directory of a comparison. A file lock excludes other comparisons.
//
// Threading: one thread.
#ifndef LOCKD_TESTS_BENCH_COMPARE_FOLDER_H_
#define LOCKD_TESTS_BENCH_COMPARE_FOLDER_H_

#include <filesystem>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "tests/bench/compare/drivers/system.h"
#include "tests/bench/compare/results.h"

namespace lockd::compare {

class Folder {
 public:
  explicit Folder(std::filesystem::path path) : path_(std::move(path)) {}

  // Creates and locks the directory. Returns the results stored in it, or `fresh` if it was new or
  // empty. Fails if another comparison is using it, or if its results were measured under other
  // conditions than those of `fresh`. Also fails if it has files but no readable results, because
  // the comparison would delete a `data` subdirectory that belongs to something else.
  [[nodiscard]] absl::StatusOr<Results> Open(Results fresh);
  [[nodiscard]] absl::StatusOr<Results> ReadResults() const;
  // Each file is replaced atomically.
  absl::Status SaveResults(const Results& results) const;
  absl::Status SaveReports(const Results& results) const;

  [[nodiscard]] const std::filesystem::path& path() const { return path_; }

 private:
  absl::Status Save(const std::string& name, const std::string& content) const;

  std::filesystem::path path_;
  Descriptor lock_;
};

[[nodiscard]] std::string ReadFile(const std::filesystem::path& path);

}  // namespace lockd::compare

#endif  // LOCKD_TESTS_BENCH_COMPARE_FOLDER_H_
