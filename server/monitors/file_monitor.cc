#include "server/monitors/file_monitor.h"

#include <unistd.h>

#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "server/logging/log_writer.h"

namespace lockd {

FileMonitor::FileMonitor(TrackedFileSystem* files, AuditLog* audit)
    : files_(files),
      audit_(audit),
      was_log_named_(!IsDeletedFile(STDERR_FILENO)),
      thread_([this] { Run(); }) {}

FileMonitor::~FileMonitor() {
  {
    const MutexLock lock(&mutex_);
    is_ending_ = true;
    wake_.NotifyAll();
  }
  thread_.join();
}

void FileMonitor::SetProblems(Problems* problems) {
  const MutexLock lock(&mutex_);
  problems->Set("files_missing", findings_.files);
  problems->Set("log_deleted", findings_.log);
  problems->Set("audit_failing",
                audit_ != nullptr && audit_->is_failing()
                    ? "the audit log is losing lines; check its disk, or the program that reads it"
                    : findings_.audit);
}

void FileMonitor::Run() {
  for (;;) {
    Findings findings = Check();
    const auto next = std::chrono::steady_clock::now() + std::chrono::seconds(1);
    const MutexLock lock(&mutex_);
    findings_ = std::move(findings);
    while (!is_ending_ && std::chrono::steady_clock::now() < next) wake_.WaitUntil(&mutex_, next);
    if (is_ending_) return;
  }
}

FileMonitor::Findings FileMonitor::Check() const {
  Findings findings;
  if (const std::vector<std::string> missing = files_->FindMissing(); !missing.empty()) {
    findings.files = absl::StrCat(
        missing.front(), missing.size() == 1 ? " was" : " and other files were",
        " deleted or replaced, so a restart may lose data; take a backup, and replace this node");
  }
  if (audit_ != nullptr) findings.audit = std::string(audit_->FollowPath().message());
  if (was_log_named_ && IsDeletedFile(STDERR_FILENO)) {
    findings.log = "standard error goes to a file that was deleted; restart this node";
  }
  return findings;
}

}  // namespace lockd
