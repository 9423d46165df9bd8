#include "server/recovery/snapshot_file.h"

#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "consensus/storage/failure.h"
#include "consensus/storage/snapshot/snapshot_file_reader.h"
#include "server/recovery/string_file.h"
#include "server/state/snapshot/snapshot_loader.h"

namespace lockd {
namespace {

using storage::Failure;
using storage::File;
using storage::FileSystem;
using storage::MakeFailure;
using storage::SnapshotDamage;
using storage::SnapshotOutline;
using storage::SnapshotVerifier;

constexpr char kMend[] = "; use another copy of the file, or another snapshot";

absl::Status Damaged(const std::string& path, const SnapshotDamage& damage) {
  return MakeFailure(Failure::kDamaged,
                     absl::StrCat(path, " at offset ", damage.offset,
                                  ": incomplete or damaged snapshot: ", damage.what, kMend));
}

absl::Status Unreadable(const std::string& path, const absl::Status& status) {
  return MakeFailure(Failure::kDamaged,
                     absl::StrCat(path, ": cannot be read: ", status.message(), kMend));
}

absl::Status Newer(const std::string& path, absl::string_view what) {
  return MakeFailure(Failure::kUnusable,
                     absl::StrCat(path, ": ", what, "; use a newer version of lockd and lockctl"));
}

absl::StatusOr<std::unique_ptr<File>> Open(FileSystem* file_system, const std::string& path) {
  auto file = file_system->Open(path, FileSystem::OpenMode::kRead);
  if (file.ok() || absl::IsNotFound(file.status())) return file;
  return MakeFailure(Failure::kUnusable, file.status().message());
}

// Returns the program that has compressed the file, or nullptr.
const char* CompressorOf(File* file) {
  constexpr std::pair<const char*, const char*> kSignatures[] = {{"gzip", "\x1f\x8b"},
                                                                 {"zstd", "\x28\xb5\x2f\xfd"},
                                                                 {"xz", "\xfd\x37zXZ"},
                                                                 {"bzip2", "BZh"},
                                                                 {"lz4", "\x04\x22\x4d\x18"}};
  char start[8];
  const size_t count = file->Read(0, sizeof(start), start).value_or(size_t{0});
  for (const auto& [program, signature] : kSignatures) {
    if (absl::StartsWith(absl::string_view(start, count), signature)) return program;
  }
  return nullptr;
}

absl::StatusOr<SnapshotOutline> ReadOutline(File* file, const std::string& path) {
  absl::StatusOr<SnapshotOutline> outline = storage::ReadSnapshotOutline(file);
  if (!outline.ok()) return Unreadable(path, outline.status());
  switch (outline->state) {
    case SnapshotOutline::State::kReadable:
      return outline;
    case SnapshotOutline::State::kDamaged:
      if (const char* const program = CompressorOf(file)) {
        return MakeFailure(Failure::kDamaged,
                           absl::StrCat(path, " is compressed; pipe it through `", program,
                                        " -d`, and give - as the file"));
      }
      if (char first = 0; file->Read(0, 1, &first).value_or(size_t{1}) == 0) {
        return MakeFailure(Failure::kDamaged,
                           absl::StrCat(path,
                                        " is empty, so the backup is incomplete or damaged; check "
                                        "the command that wrote it"));
      }
      return Damaged(path, outline->damage);
    case SnapshotOutline::State::kUnknownVersion:
      break;
  }
  return Newer(path, absl::StrCat("a snapshot file of version ", outline->version,
                                  ", but this build supports version ", storage::kSnapshotVersion));
}

// The content's own bytes are whole where this is called, but not yet known to be all there.
absl::Status RefusedContent(const std::string& path, const absl::Status& status) {
  if (absl::IsFailedPrecondition(status)) return Newer(path, status.message());
  return MakeFailure(Failure::kDamaged,
                     absl::StrCat(path, ": the snapshot does not contain a valid state: ",
                                  status.message(), kMend));
}

}  // namespace

absl::StatusOr<LoadedSnapshot> LoadSnapshotFile(FileSystem* file_system, const std::string& path,
                                                const state::HashKey& hash_key,
                                                NewerContent newer) {
  const absl::StatusOr<std::unique_ptr<File>> file = Open(file_system, path);
  if (!file.ok()) return file.status();
  return LoadSnapshot(file->get(), path, hash_key, newer);
}

absl::StatusOr<LoadedSnapshot> LoadSnapshot(File* file, const std::string& path,
                                            const state::HashKey& hash_key, NewerContent newer) {
  const absl::StatusOr<SnapshotOutline> outline = ReadOutline(file, path);
  if (!outline.ok()) return outline.status();

  SnapshotVerifier verifier(file, *outline);
  state::SnapshotLoader loader(hash_key);
  bool is_skipped = false;
  for (bool is_last = false; !is_last;) {
    const absl::StatusOr<bool> slice = verifier.RunSlice();
    if (!slice.ok()) return Unreadable(path, slice.status());
    if (verifier.damage()) return Damaged(path, *verifier.damage());
    is_last = *slice;
    if (is_skipped) continue;
    const absl::Status added = loader.Add(verifier.last_slice());
    is_skipped = absl::IsFailedPrecondition(added) && newer == NewerContent::kChecksumOnly;
    if (!added.ok() && !is_skipped) return RefusedContent(path, added);
  }
  if (is_skipped) return LoadedSnapshot{.head = outline->head, .id = outline->id, .database = {}};
  absl::StatusOr<std::unique_ptr<state::LockDatabase>> database = loader.Finish();
  if (!database.ok()) return RefusedContent(path, database.status());
  return LoadedSnapshot{.head = outline->head, .id = outline->id, .database = *std::move(database)};
}

absl::StatusOr<LoadedSnapshot> ReadBackup(const std::string& path) {
  const std::string name = path == "-" ? "stdin" : path;
  std::FILE* const input = path == "-" ? stdin : std::fopen(path.c_str(), "rb");
  if (input == nullptr) return absl::ErrnoToStatus(errno, name);
  const absl::Cleanup close_input = [input] { std::fclose(input); };
  if (isatty(fileno(input)) == 1) {
    return absl::InvalidArgumentError(name + " is a terminal; give a file or a pipe");
  }
  std::string bytes;
  // Input that does not begin like a backup may be endless, and its start is enough to reject it.
  do {
    char chunk[64 * 1024];
    const size_t count = std::fread(chunk, 1, sizeof(chunk), input);
    if (std::ferror(input) != 0) return absl::ErrnoToStatus(errno, name);
    bytes.append(chunk, count);
  } while (std::feof(input) == 0 && absl::StartsWith(bytes, storage::kSnapshotMagic));
  StringFile file(&bytes);
  return LoadSnapshot(&file, name);
}

absl::Status CheckIsBackup(const LoadedSnapshot& snapshot, const std::string& path) {
  if (!snapshot.database->cluster_id().is_zero()) return absl::OkStatus();
  return MakeFailure(Failure::kUnusable,
                     absl::StrCat(path,
                                  ": this snapshot was created by a restore and is not a backup; "
                                  "give the original backup file"));
}

}  // namespace lockd
