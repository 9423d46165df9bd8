// lockctl snapshot take, save: asks the endpoints in turn until one has done it.
// lockctl snapshot verify: checks a backup without a cluster.
//
// Threading: as command.h says.
#ifndef LOCKD_TOOLS_LOCKCTL_SNAPSHOT_SNAPSHOT_COMMAND_H_
#define LOCKD_TOOLS_LOCKCTL_SNAPSHOT_SNAPSHOT_COMMAND_H_

#include <cstdint>
#include <string>

#include "server/recovery/backup_file.h"
#include "tools/lockctl/command.h"

namespace lockd::lockctl {

struct SnapshotCommand : Command {
  CLI::App& AddTo(CLI::App& lockctl, Arguments* arguments) override;
  int Run(const Arguments& arguments) const override;

  std::string file;  // empty: take
  bool is_verify = false;
  BackupFile::Existing existing = BackupFile::Existing::kRefused;
  uint64_t keep = 0;  // not 0: `file` is a directory of backups, and so many stay
};

}  // namespace lockd::lockctl

#endif  // LOCKD_TOOLS_LOCKCTL_SNAPSHOT_SNAPSHOT_COMMAND_H_
