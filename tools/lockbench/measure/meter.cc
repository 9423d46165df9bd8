#include "tools/lockbench/measure/meter.h"

#include <string>

#include "absl/strings/str_cat.h"

namespace lockd::lockbench {

Meter::Meter(const Arguments& arguments)
    : has_details_(arguments.timeline || arguments.readers_percent > 0) {
  if (arguments.rate > 0) start_delay_.emplace();
  if (arguments.workload == Workload::kContended) hand_over_.emplace();
  if (arguments.readers_percent > 0) {
    read_acquire_.emplace();
    write_acquire_.emplace();
  }
  if (arguments.timeline) {
    timeline_.emplace(arguments.interval, std::chrono::seconds(arguments.seconds));
  }
}

void Meter::Begin(Time now) {
  is_measuring_ = true;
  began_ = now;
}

void Meter::Prolong(Duration time) {
  if (timeline_.has_value()) timeline_->Prolong(time);
}

void Meter::End(Time now) {
  is_measuring_ = false;
  if (timeline_.has_value()) timeline_->End(now - began_);
}

void Meter::Began(Duration late) {
  if (is_measuring_) start_delay_->Record(late.count());
}

void Meter::AddDetailsOfGrant(Time now, Duration latency, LockMode mode) {
  if (read_acquire_.has_value()) {
    (mode == LockMode::kShared ? read_acquire_ : write_acquire_)->Record(latency.count());
  }
  if (timeline_.has_value()) timeline_->Granted(now - began_, latency);
}

void Meter::HandedOver(Duration latency) {
  if (is_measuring_) hand_over_->Record(latency.count());
}

void Meter::Failed(Time now, const absl::Status& why) {
  if (absl::IsPermissionDenied(why)) denial_ = why;
  if (!is_measuring_) return;
  ++errors_;
  first_error_.Update(why);
  if (timeline_.has_value()) timeline_->Failed(now - began_);
}

uint64_t Meter::Lost(Time now, const absl::Status& why, uint64_t locks) {
  if (!is_measuring_) return 0;
  const absl::Status loss = absl::AbortedError(absl::StrCat("a lock was lost: ", why.message()));
  for (uint64_t i = 0; i < locks; ++i) Failed(now, loss);
  lost_locks_ += locks;
  return locks;
}

void Meter::SawTwoOwners(Time now) {
  ++two_owners_;
  ++errors_;
  first_error_.Update(absl::InternalError("a lock had two owners at once"));
  if (is_measuring_ && timeline_.has_value()) timeline_->Failed(now - began_);
}

void Meter::Add(Time now, const Sections& sections) {
  cycles_ += sections.quick + sections.slow.size();
  for (const absl::Status& why : sections.failures) Failed(now, why);
  if (sections.lost_locks > 0) {
    Lost(now, absl::AbortedError("it ended before its hold did"), sections.lost_locks);
  }
  for (uint64_t i = 0; i < sections.two_owners; ++i) SawTwoOwners(now);
  if (!is_measuring_) return;
  grants_ += sections.quick + sections.slow.size();
  cached_grants_ += sections.grants;
  for (const Duration latency : sections.hand_overs) HandedOver(latency);
  part_->acquire.Record(0, sections.quick);
  recent_.Record(0, sections.quick);
  part_->release.Record(0, sections.quick);
  for (const Sections::Slow& slow : sections.slow) {
    part_->acquire.Record(slow.lock.count());
    recent_.Record(slow.lock.count());
    part_->release.Record(slow.unlock.count());
  }
}

void Meter::Note(Time now, const NodeEvent& event) {
  if (is_measuring_) timeline_->Note(now - began_, event);
}

LatencySummary Meter::TakeRecent() {
  const LatencySummary summary = recent_.Summarize();
  recent_.Clear();
  return summary;
}

const std::vector<Interval>& Meter::IntervalsAt(Time now) {
  if (is_measuring_) timeline_->AdvanceTo(now - began_);
  return timeline_->record().intervals;
}

void Meter::Summarize(Measurement* measurement) const {
  const auto summary = [](const std::optional<LatencyRecorder>& recorder) {
    return recorder.has_value() ? recorder->Summarize() : LatencySummary{};
  };
  measurement->errors = errors_;
  measurement->first_error = std::string(first_error_.message());
  measurement->two_owners = two_owners_;
  measurement->lost_locks = lost_locks_;
  measurement->was_denied = !denial_.ok();
  measurement->grants = grants_;
  measurement->cached_grants = cached_grants_;
  measurement->acquire = usual_.acquire.Summarize();
  measurement->release = usual_.release.Summarize();
  if (measurement->snapshot.has_value()) {
    measurement->snapshot->acquire = snapshot_.acquire.Summarize();
    measurement->snapshot->release = snapshot_.release.Summarize();
    LatencyRecorder all = usual_.acquire;
    all.Add(snapshot_.acquire);
    measurement->snapshot->run_p99_us = all.Summarize().p99_us;
  }
  measurement->start_delay = summary(start_delay_);
  measurement->hand_over = summary(hand_over_);
  measurement->read_acquire = summary(read_acquire_);
  measurement->write_acquire = summary(write_acquire_);
  if (timeline_.has_value()) measurement->timeline = timeline_->record();
}

}  // namespace lockd::lockbench
