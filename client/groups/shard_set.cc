#include <lockd/shard_set.h>

#include <boost/asio/post.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/api/process_exit.h"
#include "client/groups/handles.h"
#include "client/groups/shard_core.h"
#include "protocol/base/check.h"
#include "protocol/base/crc32c.h"

namespace lockd {

uint32_t ShardOf(NameRef key, uint32_t shards) {
  LOCKD_CHECK(shards > 0, "ShardOf needs a positive number of shards");
  return Crc32c({key.text.data(), key.text.size()}) % shards;
}

std::string ShardName(NameRef prefix, uint32_t shard) {
  return absl::StrCat(std::string(prefix.text), "shards/", shard);
}

uint32_t Shard::number() const {
  return hold_ == nullptr ? 0 : hold_->number;
}

const DistributedLock& Shard::lock() const {
  static const DistributedLock& none = *new DistributedLock();
  return hold_ == nullptr ? none : hold_->lock;
}

ShardSet::ShardSet(Client& client, ShardSetOptions options)
    : context_(internal::Internals::SharedOf(client)->loop.MakeCompletionContext()) {
  std::shared_ptr<internal::SessionSource> source = internal::SourceFor(client, options.session);
  core_ = std::make_shared<internal::ShardCore>(std::move(source), std::move(options));
}

ShardSet::~ShardSet() {
  core_->slots().EndCallbacks();
  internal::StopOnLoop(context_, std::move(core_));
}

void internal::RunShards(const std::shared_ptr<ShardCore>& core,
                         boost::asio::cancellation_slot slot, Completion<absl::Status> done) {
  if (core->shared()->process.IsInherited()) return done(absl::UnavailableError(kClientEnded));
  const auto run = std::make_shared<bool>();
  if (slot.is_connected()) {
    slot.assign([weak = std::weak_ptr(core), run](boost::asio::cancellation_type) {
      if (const std::shared_ptr<ShardCore> still = weak.lock())
        still->shared()->loop.Schedule([still, run] { still->Cancel(run); });
    });
  }
  core->shared()->loop.Post(
      [core, run, done = std::move(done)]() mutable { core->Run(run, std::move(done)); });
}

absl::Status ShardSet::Run(const std::stop_token& stop) {
  internal::WatchForExit();
  return internal::BlockFor(&internal::RunShards, core_, stop);
}

Shard ShardSet::Find(uint32_t shard) const {
  return core_->slots().Find(shard);
}

}  // namespace lockd
