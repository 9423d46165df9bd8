#include "tools/lockctl/view/top_view.h"

#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "protocol/base/text.h"
#include "protocol/view/json.h"
#include "protocol/view/text_keys.h"
#include "tools/cli/cluster_health.h"
#include "tools/lockctl/view/lock_view.h"
#include "tools/lockctl/view/table.h"

namespace lockd::lockctl {
namespace {

struct Rates {
  uint64_t entries_per_s = 0;
  uint64_t cpu_percent = 0;  // of one core
};

uint64_t GrowthOf(uint64_t before, uint64_t now) {
  return now > before ? now - before : 0;
}

// Returns nullopt unless the node replied in both samples.
std::optional<Rates> RatesOf(const TopView& view, const cli::NodeReport& report) {
  const auto old = std::find_if(
      view.before.reports.begin(), view.before.reports.end(),
      [&](const cli::NodeReport& one) { return one.node_id == report.node_id && one.status.ok(); });
  const auto us = static_cast<uint64_t>(
      std::chrono::duration_cast<std::chrono::microseconds>(view.now.at - view.before.at).count());
  if (!report.status.ok() || old == view.before.reports.end() || us == 0) return std::nullopt;
  const NodeStatus& now = *report.status;
  return Rates{
      .entries_per_s = GrowthOf(old->status->applied_index, now.applied_index) * 1'000'000 / us,
      .cpu_percent = GrowthOf(old->status->process_cpu_us, now.process_cpu_us) * 100 / us};
}

std::string ShownNodes(const TopView& view, const cli::Screen& screen) {
  Table table({"NODE", "ROLE", "ENTRIES/S", "CPU", "MEMORY", "APPLIED", "ADDRESS"}, screen, {6});
  for (const cli::NodeReport& report : view.now.reports) {
    const std::string node_id = report.node_id.is_zero() ? "?" : absl::StrCat(report.node_id);
    if (!report.status.ok()) {
      table.Add({node_id, absl::StrCat("no answer at ", EscapeName(report.address))});
      continue;
    }
    const NodeStatus& node = *report.status;
    const std::optional<Rates> rates = RatesOf(view, report);
    table.Add({node_id, EscapeName(node.role),
               rates.has_value() ? absl::StrCat(rates->entries_per_s) : "?",
               rates.has_value() ? absl::StrCat(rates->cpu_percent, "%") : "?",
               absl::StrCat(node.rss_bytes >> 20, " MiB"), absl::StrCat(node.applied_index),
               EscapeName(report.address)});
  }
  return table.Take();
}

std::string ShownSum(const TopView& view) {
  const NodeStatus* const best = cli::BestInformed(view.now.reports);
  if (best == nullptr) return "no node of the cluster responds\n";
  return absl::StrCat(
      EscapeName(best->cluster_name), ": ", best->sessions, " sessions, ", best->locks, " locks, ",
      best->waiters, " waiters; ",
      best->leader_id.is_zero() ? "no leader" : absl::StrCat("node ", best->leader_id, " leads"),
      "\n");
}

std::string FirstLines(const std::string& text, size_t lines_max) {
  std::vector<absl::string_view> lines = absl::StrSplit(absl::StripSuffix(text, "\n"), '\n');
  if (lines_max == 0 || lines.size() <= lines_max) return text;
  lines.resize(lines_max);
  return absl::StrCat(absl::StrJoin(lines, "\n"), "\n");
}

}  // namespace

absl::Status ContendedLocks::Add(std::vector<LockRecord> page) {
  std::move(page.begin(), page.end(), std::back_inserter(locks_));
  KeepMostContended(kKept, &locks_);
  return absl::OkStatus();
}

absl::Status ContendedLocks::StartOver() {
  locks_.clear();
  return absl::OkStatus();
}

std::string ContendedLocks::Caveat() const {
  if (!is_partial()) return "";
  return absl::StrCat("cannot read the locks: ", EscapeName(failure_.message()), "\n");
}

Json ToJson(const ContendedLocks& contended) {
  Json locks = Json::array();
  for (const LockRecord& lock : contended.locks()) {
    locks.push_back(
        WithTextKeys({{"lock_id", EscapeName(lock.lock_id)},
                      {"waiters", lock.waiters},
                      {"token", TextOrNull(!lock.token.is_zero(), absl::StrCat(lock.token))},
                      {"session_id", TextOrNull(lock.held, absl::StrCat(lock.session_id))},
                      {"owner_id", TextOrNull(lock.held, EscapeName(lock.owner_id))}}));
  }
  return locks;
}

std::string ToText(const ContendedLocks& contended, const cli::Screen& screen) {
  if (contended.locks().empty()) {
    return contended.is_partial() ? contended.Caveat() : "no lock has waiters\n";
  }
  Table table({"WAITERS", "LOCK", "HELD BY"}, screen, {2, 1});
  for (const LockRecord& lock : contended.locks()) {
    table.Add({absl::StrCat(lock.waiters), cli::Shown(lock.lock_id, screen),
               lock.held ? ShownOwner(lock.owner_id, lock.session_id, screen) : "no client"});
  }
  return absl::StrCat(contended.Caveat(), table.Take());
}

Json ToJson(const TopView& view) {
  Json nodes = Json::array();
  for (const cli::NodeReport& report : view.now.reports) {
    const std::optional<Rates> rates = RatesOf(view, report);
    const bool has_rates = rates.has_value();
    nodes.push_back(
        {{"node_id", TextOrNull(!report.node_id.is_zero(), absl::StrCat(report.node_id))},
         {"client_address", EscapeName(report.address)},
         {"role", TextOrNull(report.status.ok(),
                             report.status.ok() ? EscapeName(report.status->role) : "")},
         {"entries_per_s",
          NumberOrNull(has_rates, static_cast<int64_t>(rates.value_or(Rates()).entries_per_s))},
         {"cpu_percent",
          NumberOrNull(has_rates, static_cast<int64_t>(rates.value_or(Rates()).cpu_percent))}});
  }
  return {{"nodes", std::move(nodes)},
          {"locks", ToJson(view.now.contended)},
          {"locks_partial", view.now.contended.is_partial()}};
}

std::string ToText(const TopView& view, const cli::Screen& screen, size_t lines_max) {
  return FirstLines(absl::StrCat(ShownSum(view), "\n", ShownNodes(view, screen), "\n",
                                 ToText(view.now.contended, screen)),
                    lines_max);
}

}  // namespace lockd::lockctl
