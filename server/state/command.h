// Log bytes of command batches. One log entry of kind kCommand holds one batch:
//
//   batch:    u16 batch version (1) | i64 wall time ms | u32 count | count x envelope
//   envelope: u16 command version | u8 kind | u32 payload length | payload (fixed-width fields,
//             lengths before bytes)
//
// Payload fields are in the order of the structs in types.h; a number is u64 (times and durations
// as their two's complement), an enum u8, a string u16 length + bytes, a list u16 count + elements.
//
// An empty batch is a time entry. A leader makes the envelope of each command as its request comes
// in, and every node reads one at a time, so that no list of commands is ever built.
//
// Threading: pure value.
#ifndef LOCKD_SERVER_STATE_COMMAND_H_
#define LOCKD_SERVER_STATE_COMMAND_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <type_traits>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "protocol/base/bytes.h"
#include "server/state/types.h"

namespace lockd::state {

void AppendEnvelope(std::string* to, const Command& command);

// Builds the payload of one log entry.
class BatchBuilder {
 public:
  // `bytes`: what its envelopes are expected to have.
  explicit BatchBuilder(size_t bytes = 0);

  // Returns the ordinal of the command within the batch: its place in ApplyResult::results.
  uint32_t Add(const Command& command);
  // So many, made by AppendEnvelope.
  void AddEnvelopes(absl::string_view envelopes, uint32_t count);

  [[nodiscard]] uint32_t count() const { return count_; }
  [[nodiscard]] size_t bytes() const { return bytes_.size(); }
  // The finished payload; the builder is empty afterwards.
  [[nodiscard]] std::string Take(WallTime wall_time);

 private:
  std::string bytes_;
  uint32_t count_ = 0;
};

// Room for one command at a time. The frequent kinds keep their memory from one use to the next, so
// whoever uses the room sets every field.
class CommandRoom {
 public:
  // Holds a Kind.
  template <typename Kind>
  [[nodiscard]] Command& For() {
    Command& room = std::is_same_v<Kind, Acquire>      ? acquire_
                    : std::is_same_v<Kind, Release>    ? release_
                    : std::is_same_v<Kind, KeepAlives> ? keep_alives_
                                                       : other_;
    if (!std::holds_alternative<Kind>(room)) room.emplace<Kind>();
    return room;
  }

 private:
  Command acquire_;
  Command release_;
  Command keep_alives_;
  Command other_;
};

// Walks over the payload of a log entry where it lies. One reader serves any number of entries, and
// then allocates nothing for plain acquires and releases.
class BatchReader {
 public:
  // `payload` outlives the walk. Returns about how many commands there are.
  size_t Begin(absl::string_view payload);
  [[nodiscard]] WallTime wall_time() const { return wall_time_; }
  // The command lives until the next call. Null: at the end, or `status` says why not.
  [[nodiscard]] const Command* Next();
  // FailedPrecondition: a version this build does not know (the caller ends the process with a
  // message that says to upgrade). DataLoss: bytes that no version wrote.
  [[nodiscard]] const absl::Status& status() const { return status_; }

 private:
  const Command* Fail(absl::Status status);

  ByteReader rest_{{}};
  WallTime wall_time_;
  uint32_t count_ = 0;
  uint32_t read_ = 0;
  absl::Status status_;
  CommandRoom room_;
};

struct Batch {
  WallTime wall_time;
  std::vector<Command> commands;
};

// All at once. Fails as BatchReader does.
[[nodiscard]] absl::StatusOr<Batch> DecodeBatch(absl::string_view payload);

// What the leader checks before proposing: the cluster's feature level, sizes, ranges, the right
// kind of numbers. The message names the field, the value and the allowed range. Apply refuses
// (kInvalid) exactly what this refuses under the settings and the level at that point of the log.
// So a change of these rules changes what logged commands mean, and needs a new feature level.
// (Some commands may be refused because of the state; for a ChangeMembers,
// LockDatabase::CheckChange says so.)
[[nodiscard]] absl::Status ValidateCommand(const Command& command, const Settings& settings,
                                           uint32_t feature_level);

}  // namespace lockd::state

#endif  // LOCKD_SERVER_STATE_COMMAND_H_
