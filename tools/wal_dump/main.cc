// wal_dump: prints a node's log and snapshots and says whether they are whole.
#include <CLI/CLI.hpp>
#include <iostream>
#include <string>

#include "consensus/storage/posix_file_system.h"
#include "protocol/base/output.h"
#include "server/config/help_text.h"
#include "tools/wal_dump/dump.h"

namespace {

int Main(int argc, char** argv) {
  CLI::App app(
      "wal_dump: prints and verifies the log and the snapshots of a lockd node.\n\n"
      "It checks these files as the node does at startup, and never writes.\n"
      "You can run it while the node is running, but the last write may then\n"
      "appear torn.\n\n"
      "  wal_dump lockd-data              all records and blocks\n"
      "  wal_dump --verify lockd-data     one line for each file\n"
      "  wal_dump --json lockd-data/wal/wal-000000000001",
      "wal_dump");
  lockd::UseHelpLayout(app);
  app.footer(
      "Exit status:\n"
      "  0  the files are intact\n"
      "  1  torn tail: a crash interrupted the last write; the node discards it\n"
      "     at its next start\n"
      "  2  damaged, or not a log; stderr names the file and the offset\n\n"
      "The format is described in docs/internals/storage.md.");
  std::string path;
  lockd::wal_dump::DumpOptions options;
  app.add_option("PATH", path,
                 "a data directory, its wal or snapshots directory, one file in them, or a backup")
      ->required();
  app.add_flag("--verify", options.verify, "check everything, but omit records and blocks");
  app.add_flag("--json", options.json, "print one JSON object instead of text");
  app.set_help_flag("-h,--help", "print this help and exit");
  app.set_version_flag("--version", std::string("wal_dump " LOCKD_VERSION));
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? 0 : 2;
  }
  lockd::storage::PosixFileSystem file_system;
  return lockd::wal_dump::Dump(&file_system, path, options, &std::cout, &std::cerr);
}

}  // namespace

int main(int argc, char** argv) {
  return lockd::Finish("wal_dump", Main(argc, argv));
}
