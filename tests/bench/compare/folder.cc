#include "tests/bench/compare/folder.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "tests/bench/compare/report/manual.h"
#include "tests/bench/compare/report/page.h"
#include "tests/bench/compare/report/tables.h"

namespace lockd::compare {
namespace {

constexpr char kResultsFile[] = "results.json";

}  // namespace

absl::StatusOr<Results> Folder::Open(Results fresh) {
  const auto refusal = [this](const auto&... why) {
    return absl::FailedPreconditionError(absl::StrCat(path_.string(), why...));
  };
  std::error_code error;
  std::filesystem::create_directories(path_, error);
  if (error) return refusal(": ", error.message());
  lock_ = Descriptor(open(path_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!lock_.is_open()) return SystemError(path_.string());
  if (flock(lock_.fd(), LOCK_EX | LOCK_NB) != 0) return refusal(" is in use by another comparison");

  if (std::filesystem::is_empty(path_, error)) {
    const absl::Status saved = SaveResults(fresh);
    if (!saved.ok()) return saved;
    return fresh;
  }
  absl::StatusOr<Results> results = ReadResults();
  if (!results.ok()) {
    return refusal(" is not empty and has no readable ", kResultsFile, "; choose another --out");
  }
  const absl::Status same = CheckSame(results->conditions, fresh.conditions);
  if (!same.ok()) {
    return refusal(" holds results that were measured with other settings: ", same.message(),
                   "; choose another --out, or remove it");
  }
  return results;
}

absl::StatusOr<Results> Folder::ReadResults() const {
  absl::StatusOr<Results> results = ResultsFromJson(ReadFile(path_ / kResultsFile));
  if (results.ok()) return results;
  return absl::NotFoundError(absl::StrCat(path_.string(), " has no readable ", kResultsFile,
                                          "; give the --out of an earlier comparison"));
}

absl::Status Folder::SaveResults(const Results& results) const {
  return Save(kResultsFile, ToJson(results));
}

absl::Status Folder::SaveReports(const Results& results) const {
  absl::Status status = Save("results.csv", ToCsv(results));
  status.Update(Save("report.md", ToMarkdown(results)));
  status.Update(Save("report.html", ToHtml(results)));
  if (results.conditions.contains("--figures") && results.conditions.at("--figures") == "given") {
    status.Update(Save("manual.json", nlohmann::json(ManualParts(results)).dump(1) + "\n"));
  }
  return status;
}

absl::Status Folder::Save(const std::string& name, const std::string& content) const {
  const std::filesystem::path temporary = path_ / (name + ".new");
  const Descriptor file(open(temporary.c_str(), O_CREAT | O_WRONLY | O_TRUNC | O_CLOEXEC, 0644));
  errno = file.is_open() ? ENOSPC : errno;  // a short write does not set errno
  if (!file.is_open() || write(file.fd(), content.data(), content.size()) != std::ssize(content) ||
      fsync(file.fd()) != 0 || std::rename(temporary.c_str(), (path_ / name).c_str()) != 0) {
    return SystemError(absl::StrCat("cannot write ", (path_ / name).string()));
  }
  return absl::OkStatus();
}

std::string ReadFile(const std::filesystem::path& path) {
  std::ostringstream content;
  content << std::ifstream(path).rdbuf();
  return content.str();
}

}  // namespace lockd::compare
