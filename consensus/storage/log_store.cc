#include "consensus/storage/log_store.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/storage/failure.h"
#include "consensus/storage/wal_reader.h"
#include "consensus/storage/wal_repair.h"
#include "protocol/base/bytes.h"
#include "protocol/base/check.h"
#include "protocol/base/reach.h"

namespace lockd::storage {
namespace {

// A log within these limits is copied into the first segment of format 3.
constexpr uint64_t kShortLogEntries = 4096;
constexpr size_t kShortLogBytes = 1024 * 1024;

absl::Status WriteFailed(absl::string_view what, const absl::Status& cause) {
  return MakeFailure(Failure::kWriteFailed, absl::StrCat(what, ": ", cause.message()));
}

LogBase PositionOf(const raft::Entry& entry) {
  return {.index = entry.index, .term = entry.term, .time = entry.time};
}

}  // namespace

absl::Status CheckOwner(const LogStoreOptions& options, const Identity& identity) {
  if (identity.node_id == options.node_id && identity.cluster_name == options.cluster_name) {
    return absl::OkStatus();
  }
  return MakeFailure(
      Failure::kWrongOwner,
      absl::StrCat(options.directory, " belongs to node ", identity.node_id, " of cluster \"",
                   identity.cluster_name, "\", not to node ", options.node_id, " of \"",
                   options.cluster_name,
                   "\"; check --node-id and --cluster-name, or use another --data-dir"));
}

LogStore::LogStore(FileSystem* file_system, const LogStoreOptions& options,
                   const Recovery& recovery)
    : file_system_(file_system),
      options_(options),
      identity_(recovery.identity),
      writer_(recovery.identity.incarnation),
      spares_(options.directory, options.segment_bytes, recovery.life_max, recovery.spare) {}

absl::StatusOr<OpenedLog> LogStore::Open(FileSystem* file_system, const LogStoreOptions& options) {
  LOCKD_CHECK(
      options.segment_bytes % kSectorBytes == 0 && options.segment_bytes >= kSegmentBytesMin,
      "segment_bytes ", options.segment_bytes);
  LOCKD_CHECK(!options.cluster_name.empty() && options.cluster_name.size() <= kStoredNameBytesMax,
              "cluster name of ", options.cluster_name.size(), " bytes");
  LOCKD_CHECK(!options.incarnation_draw.is_zero(), "no incarnation");
  if (absl::Status s = EnsureDirectory(file_system, options.directory); !s.ok()) return s;
  absl::StatusOr<std::optional<Recovery>> recovery =
      RecoverLog(file_system, options.directory, RecoveryMode::kOwner);
  if (!recovery.ok()) return recovery.status();
  if (recovery->has_value()) {
    absl::Status owned = CheckOwner(options, (*recovery)->identity);
    if (!owned.ok()) return owned;
    absl::Status repaired = RepairLog(file_system, options.directory, **recovery);
    if (!repaired.ok()) return repaired;
  }
  if (absl::Status s = RemoveUnfinished(file_system, options.directory); !s.ok()) return s;
  return recovery->has_value() ? Resume(file_system, options, **std::move(recovery))
                               : Create(file_system, options);
}

// The first segment gets its name only when its head is on the device, so that there is never a
// segment file without any head: such a directory is damaged, not new.
absl::StatusOr<OpenedLog> LogStore::Create(FileSystem* file_system,
                                           const LogStoreOptions& options) {
  SegmentHead head;
  head.life = 1;
  head.segment_bytes = options.segment_bytes;
  head.sequence = 1;
  head.identity = {.node_id = options.node_id,
                   .cluster_name = options.cluster_name,
                   .incarnation = options.incarnation_draw,
                   .cluster_id = {}};
  head.hard_state.term = options.new_log_base.term;
  head.hard_state.commit = options.new_log_base.index;
  head.base = head.last = options.new_log_base;
  FileJob job{.kind = FileJob::Kind::kPrepare,
              .directory = options.directory,
              .life = head.life,
              .old_life = 0,
              .segment_bytes = options.segment_bytes,
              .done_bytes = 0,
              .in_background = false,
              .head = EncodeHead(head)};
  if (absl::Status s = RunWholeFileJob(file_system, std::move(job)); !s.ok()) {
    return WriteFailed(absl::StrCat(options.directory, ": cannot create the first segment"), s);
  }
  absl::StatusOr<std::optional<Recovery>> recovery =
      RecoverLog(file_system, options.directory, RecoveryMode::kOwner);
  if (!recovery.ok()) return recovery.status();
  LOCKD_CHECK(recovery->has_value(), "the segment just made is not there");
  absl::StatusOr<OpenedLog> opened = Resume(file_system, options, **std::move(recovery));
  if (opened.ok()) opened->created = true;
  return opened;
}

absl::StatusOr<OpenedLog> LogStore::Resume(FileSystem* file_system, const LogStoreOptions& options,
                                           Recovery recovery) {
  std::unique_ptr<LogStore> store(new LogStore(file_system, options, recovery));
  store->hard_state_ = recovery.hard_state;
  store->index_ = std::move(recovery.index);
  store->position_ = recovery.end;
  store->segments_ = std::move(recovery.in_use);
  store->spares_.Begun(recovery.end.life);
  OpenedLog opened;
  if (recovery.seal_missing) {
    if (absl::Status s = store->SealPrevious(recovery.head); !s.ok()) return s;
  }
  opened.notes = RepairNotes(options.directory, recovery);
  opened.tail_was_torn = recovery.tail_was_torn;
  store->RetireSegmentsBelow(store->oldest_needed_life());
  absl::StatusOr<raft::RecoveredLog> log = store->Recovered();
  if (!log.ok()) return log.status();
  opened.log = *std::move(log);
  opened.log.configurations = std::move(recovery.configurations);
  opened.identity = store->identity_;
  opened.store = std::move(store);
  return opened;
}

// The crash came after the newest segment was begun. Nothing in it was acknowledged yet, and
// nothing may be until the previous segment names it.
absl::Status LogStore::SealPrevious(const SegmentHead& head) {
  LOCKD_REACH(kSegmentSealFinishedAtOpen);
  const WalPosition end{.life = head.previous_life,
                        .offset = head.previous_end,
                        .sequence = head.sequence,
                        .chain = head.previous_chain,
                        .format = FormatOf(head.previous_life)};
  const absl::Status sealed = WriteSeal(file_system_, PathOf(end.life), end.offset,
                                        EncodeSeal(identity_.incarnation, end, head.life));
  return sealed.ok() ? sealed : WriteFailed("cannot seal the previous segment", sealed);
}

// Reads the newest entries run by run, newest run first, until the limit is reached and nothing
// from the commit index on is left.
absl::StatusOr<raft::RecoveredLog> LogStore::Recovered() {
  raft::RecoveredLog log;
  log.hard_state = hard_state_;
  log.base_index = base().index;
  log.base_term = base().term;
  log.base_time = base().time;
  log.last_index = last_index();
  std::vector<std::vector<raft::Entry>> runs;
  size_t bytes = 0;
  const auto is_enough = [&](raft::Index last) {
    return last <= base().index || (last < hard_state_.commit && bytes >= options_.tail_bytes_max);
  };
  for (raft::Index last = last_index(); !is_enough(last);) {
    const raft::Index first = std::max(index_.Find(last).mark.first, base().index + 1);
    absl::StatusOr<std::vector<raft::Entry>> run =
        Read({.id = 0, .first = first, .last = last, .bytes_max = ~size_t{0}});
    if (!run.ok()) return run.status();
    for (const raft::Entry& entry : *run) bytes += entry.size_bytes();
    runs.push_back(*std::move(run));
    last = first - 1;
  }
  for (auto run = runs.rbegin(); run != runs.rend(); ++run) {
    std::move(run->begin(), run->end(), std::back_inserter(log.tail));
  }
  auto keep = log.tail.begin();
  while (log.tail.end() - keep > 1 && keep->index < hard_state_.commit &&
         bytes > options_.tail_bytes_max) {
    bytes -= keep->size_bytes();
    ++keep;
  }
  log.tail.erase(log.tail.begin(), keep);
  return log;
}

// -- writing --

// What would damage the log is a bug of the caller, and better stopped before it is on disk.
void LogStore::CheckContract(const LogWrite& write) const {
  if (write.hard_state) {
    LOCKD_CHECK(write.hard_state->term >= hard_state_.term, "term ", write.hard_state->term,
                " after ", hard_state_.term);
  }
  LogBase last = index_.last();
  if (write.base && !index_.Holds(*write.base)) {
    last = *write.base;
  } else if (!write.entries.empty() && write.entries.front().index <= last.index) {
    const raft::Index first = write.entries.front().index;
    const raft::Index kept = std::max(
        {hard_state_.commit, base().index, write.base ? write.base->index : raft::Index()});
    LOCKD_CHECK(first > kept, "a cut from entry ", first, ", but up to ", kept, " is committed");
    last = {.index = first - 1, .term = {}, .time = {}};  // its term is not at hand
  }
  for (const raft::Entry& entry : write.entries) {
    LOCKD_CHECK(entry.index == last.index + 1, "entry ", entry.index, " after ", last.index);
    LOCKD_CHECK(entry.term >= last.term, "term ", entry.term, " after ", last.term);
    last = PositionOf(entry);
  }
  const raft::HardState& state = write.hard_state ? *write.hard_state : hard_state_;
  LOCKD_CHECK(state.commit <= last.index, "commit ", state.commit, " of ", last.index);
  LOCKD_CHECK(state.term >= last.term, "entry of term ", last.term, " in term ", state.term);
}

void LogStore::Encode(const LogWrite& write, bool forgets_all) {
  writer_.Clear();
  if (write.base && (forgets_all || write.base->index > base().index)) {
    writer_.AddBase(*write.base, forgets_all);
  }
  if (write.cluster_id) writer_.AddCluster(*write.cluster_id);
  if (write.hard_state) writer_.AddHardState(*write.hard_state);
  for (const raft::Entry& entry : write.entries) writer_.AddEntry(entry);
}

void LogStore::Remember(const LogWrite& write, bool forgets_all, uint64_t offset) {
  if (write.base) index_.SetBase(*write.base, forgets_all);
  if (write.cluster_id) identity_.cluster_id = *write.cluster_id;
  if (write.hard_state) hard_state_ = *write.hard_state;
  for (const raft::Entry& entry : write.entries) {
    index_.Add(position_.life, offset, PositionOf(entry));
  }
}

bool LogStore::BeginsSegment(const LogWrite& write) const {
  const uint64_t end = position_.offset + BytesOnDisk(write) + kWrittenLayout.seal_bytes();
  return format() == WalFormat::k2 || end > segments_.back().bytes;
}

bool LogStore::is_switching() const {
  return !in_flight_.empty() && in_flight_.front().begins_segment;
}

size_t LogStore::writes_in_flight_max() const {
  return is_switching() ? 1 : kWritesInFlightMax;
}

// A new head states where the previous segment ends, so all of that must be durable first.
bool LogStore::CanPlan(const LogWrite& write) const {
  if (in_flight_.empty() || !failed_.ok()) return true;
  return in_flight_.size() < writes_in_flight_max() && !BeginsSegment(write);
}

std::unique_ptr<WriteJob> LogStore::Plan(const LogWrite& write) {
  if (!failed_.ok()) return std::make_unique<WriteJob>(file_system_, std::string());
  LOCKD_CHECK(CanPlan(write), "write ", write.id, " behind ", in_flight_.size(), " in flight");
  CheckContract(write);
  return format() == WalFormat::k2 ? PlanChecked(WithShortLog(write)) : PlanChecked(write);
}

// Returns `write` preceded by all entries that it keeps, if they are few and readable. The log then
// needs no segment of format 2 any more, where one damaged block can stop the node.
LogWrite LogStore::WithShortLog(const LogWrite& write) {
  LogWrite longer = write;
  if (write.base && !index_.Holds(*write.base)) return longer;
  const raft::Index first = std::max(base().index, write.base.value_or(base()).index) + 1;
  const raft::Index last = write.entries.empty() ? last_index() : write.entries.front().index - 1;
  if (last < first || last - first >= kShortLogEntries) return longer;
  const absl::StatusOr<std::vector<raft::Entry>> kept =
      Read({.id = 0, .first = first, .last = last, .bytes_max = kShortLogBytes});
  if (kept.ok() && kept->back().index == last) {
    longer.entries.insert(longer.entries.begin(), kept->begin(), kept->end());
  }
  return longer;
}

std::unique_ptr<WriteJob> LogStore::PlanChecked(const LogWrite& write) {
  is_disk_low_ = write.is_disk_low;
  InFlight planned{.done = {.id = write.id},
                   .sequence = position_.sequence,
                   .begins_segment = BeginsSegment(write)};
  std::unique_ptr<WriteJob> job = planned.begins_segment ? PlanSwitch(write) : TakeIdleJob();
  job->Reset(write.id, acknowledged_count_ + in_flight_.size(), position_.offset);
  const bool forgets_all = write.base && !index_.Holds(*write.base);
  Encode(write, forgets_all);
  if (!writer_.empty()) {
    spares_.CountWrite();
    const uint64_t earlier =
        in_flight_.empty() ? 0 : planned.sequence - in_flight_.front().sequence;
    writer_.Finish(earlier, &position_, &job->bytes_);
    Remember(write, forgets_all, job->offset_);
  }
  if (!write.entries.empty()) planned.first_entry = write.entries.front().index;
  if (write.base || planned.begins_segment) planned.retires_below = oldest_needed_life();
  in_flight_.push_back(planned);
  return job;
}

std::unique_ptr<WriteJob> LogStore::TakeIdleJob() {
  if (idle_jobs_.empty()) return std::make_unique<WriteJob>(file_system_, PathOf(position_.life));
  std::unique_ptr<WriteJob> job = std::move(idle_jobs_.back());
  idle_jobs_.pop_back();
  return job;
}

// Moves the position to the next segment, and returns the job that begins it.
std::unique_ptr<WriteJob> LogStore::PlanSwitch(const LogWrite& write) {
  const uint64_t bytes_needed =
      kWrittenLayout.first_batch_offset + BytesOnDisk(write) + kWrittenLayout.seal_bytes();
  WriteJob::Switch change;
  std::optional<SegmentFile> next = spares_.Take(bytes_needed);
  if (!next) {
    // The file thread is late, or the write is larger than a segment.
    change.file_job = spares_.MakeNow(bytes_needed);
    next = {.life = change.file_job->life, .bytes = change.file_job->segment_bytes};
  }
  const SegmentHead head{.life = next->life,
                         .previous_life = position_.life,
                         .previous_end = position_.offset,
                         .previous_chain = position_.chain,
                         .segment_bytes = next->bytes,
                         .sequence = position_.sequence,
                         .identity = identity_,
                         .hard_state = hard_state_,
                         .base = index_.base(),
                         .last = index_.last()};
  change.head = EncodeHead(head);
  change.previous_path = PathOf(position_.life);
  change.seal_offset = position_.offset;
  change.seal = EncodeSeal(identity_.incarnation, position_, next->life);
  position_ = FirstPosition(head, LoadLittle<uint32_t>(change.head.data() + head_at::kChecksum));
  segments_.push_back(*next);
  spares_.Begun(position_.life);
  idle_jobs_.clear();
  std::unique_ptr<WriteJob> job = TakeIdleJob();
  job->switch_ = std::move(change);
  return job;
}

absl::Status LogStore::Complete(std::unique_ptr<WriteJob> job, int64_t took_ns) {
  if (!failed_.ok()) return failed_;
  const uint64_t place = job->number_ - acknowledged_count_;
  LOCKD_CHECK(job->has_run_ && place < in_flight_.size(), "write ", job->id(), " has not run");
  if (!job->status().ok()) {
    failed_ = WriteFailed(
        absl::StrCat(job->path_, " at offset ", job->offset_, ": the log cannot be written"),
        job->status());
    return failed_;
  }
  in_flight_[place].is_complete = true;
  in_flight_[place].done.took_ns = took_ns;
  if (job->bytes_.capacity() <= kBufferBytesKept) idle_jobs_.push_back(std::move(job));
  return absl::OkStatus();
}

std::optional<LogWriteDone> LogStore::TakeAcknowledged() {
  if (!failed_.ok() || in_flight_.empty() || !in_flight_.front().is_complete) return std::nullopt;
  const InFlight oldest = in_flight_.front();
  in_flight_.pop_front();
  ++acknowledged_count_;
  if (oldest.retires_below != 0) RetireSegmentsBelow(oldest.retires_below);
  return oldest.done;
}

absl::Status LogStore::Write(const LogWrite& write) {
  if (!failed_.ok()) return failed_;
  LOCKD_CHECK(in_flight_.empty(), in_flight_.size(), " writes are in flight");
  std::unique_ptr<WriteJob> job = Plan(write);
  job->Run();
  absl::Status status = Complete(std::move(job));
  (void)TakeAcknowledged();
  return status;
}

// -- background work --

uint64_t LogStore::oldest_needed_life() const {
  return index_.oldest_life().value_or(position_.life);
}

void LogStore::RetireSegmentsBelow(uint64_t life) {
  auto keep = std::find_if(segments_.begin(), segments_.end(),
                           [life](const SegmentFile& s) { return s.life >= life; });
  std::for_each(segments_.begin(), keep, [this](const SegmentFile& s) { spares_.Retire(s); });
  segments_.erase(segments_.begin(), keep);
  if (read_file_ != nullptr && read_life_ < segments_.front().life) read_file_.reset();
}

// A switch may retire a segment, and recycling that is cheaper than preparing a new one.
std::optional<FileJob> LogStore::TakeFileJob() {
  if (!failed_.ok() || is_switching()) return std::nullopt;
  return spares_.TakeFileJob(is_disk_low_ ? 0 : segments_.size());
}

uint64_t LogStore::bytes_on_disk() const {
  uint64_t bytes = spares_.bytes_on_disk();
  for (const SegmentFile& segment : segments_) bytes += segment.bytes;
  return bytes;
}

// -- reading --

bool LogStore::CanRead(const LogRead& read) const {
  return !failed_.ok() ||
         std::none_of(in_flight_.begin(), in_flight_.end(), [&read](const InFlight& write) {
           return write.first_entry && *write.first_entry <= read.last;
         });
}

absl::StatusOr<std::vector<raft::Entry>> LogStore::Read(const LogRead& read) {
  if (!failed_.ok()) return failed_;
  LOCKD_CHECK(CanRead(read), "entry ", read.last, " is still being written");
  LOCKD_CHECK(read.first > base().index && read.first <= read.last && read.last <= last_index(),
              "entries ", read.first, "..", read.last, " of ", base().index + 1, "..",
              last_index());
  std::vector<raft::Entry> entries;
  size_t bytes = 0;
  bool full = false;
  for (raft::Index next = read.first; next <= read.last && !full;) {
    const LogIndex::Found run = index_.Find(next);
    if (absl::Status s = ReadRun(run, read, &entries, &bytes, &full); !s.ok()) return s;
    next = run.last + 1;
  }
  return entries;
}

// Appends the entries of one run that `read` wants.
absl::Status LogStore::ReadRun(const LogIndex::Found& run, const LogRead& read,
                               std::vector<raft::Entry>* entries, size_t* bytes, bool* full) {
  absl::StatusOr<File*> file = FileToRead(run.mark.life);
  if (!file.ok()) return file.status();
  absl::StatusOr<uint64_t> file_bytes = (*file)->Size();
  if (!file_bytes.ok()) return file_bytes.status();
  WalReader reader(*file, *file_bytes, identity_.incarnation, run.mark.life, run.mark.offset,
                   FormatOf(run.mark.life));
  if (run.bytes != 0) reader.ReadAheadAtMost(run.bytes);
  const raft::Index last = std::min(run.last, read.last);
  raft::Index next = entries->empty() ? read.first : entries->back().index + 1;
  while (next <= last && reader.Next()) {
    for (const Record& record : reader.records()) {
      if (record.kind != RecordKind::kEntry || record.index < next.value()) continue;
      if (record.index != next.value() || next > last) break;
      raft::Entry entry = record.ToEntry();
      if (!entries->empty() && *bytes + entry.size_bytes() > read.bytes_max) {
        *full = true;
        return absl::OkStatus();
      }
      *bytes += entry.size_bytes();
      entries->push_back(std::move(entry));
      ++next;
    }
  }
  if (next > last) return absl::OkStatus();
  return MakeFailure(
      Failure::kDamaged,
      absl::StrCat(PathOf(run.mark.life), " at offset ", reader.position().offset, ": entry ", next,
                   " no longer exists", reader.status().ok() ? "" : ": ", reader.status().message(),
                   "; check the device, and ", kComeBackAnew));
}

absl::StatusOr<File*> LogStore::FileToRead(uint64_t life) {
  if (read_file_ == nullptr || read_life_ != life) {
    absl::StatusOr<std::unique_ptr<File>> file =
        file_system_->Open(PathOf(life), FileSystem::OpenMode::kRead);
    if (!file.ok()) {
      return MakeFailure(
          Failure::kDamaged,
          absl::StrCat(PathOf(life), " cannot be opened: ", file.status().message()));
    }
    read_file_ = *std::move(file);
    read_life_ = life;
  }
  return read_file_.get();
}

WalFormat LogStore::FormatOf(uint64_t life) const {
  const auto found = std::find_if(segments_.begin(), segments_.end(),
                                  [life](const SegmentFile& s) { return s.life == life; });
  LOCKD_CHECK(found != segments_.end(), "segment ", life, " is not in use");
  return found->format;
}

std::string LogStore::PathOf(uint64_t life) const {
  return JoinPath(options_.directory, SegmentName(life));
}

}  // namespace lockd::storage
