#include "client/net/kept_connections.h"

#include <boost/asio/post.hpp>
#include <utility>

namespace lockd::client {

KeptConnections::~KeptConnections() {
  for (Entry& entry : entries_) {
    if (process_.IsInherited()) {
      NeverDestroy(std::move(entry.connection));
      continue;
    }
    const Strand strand = entry.connection->loop().strand;
    boost::asio::post(strand, [connection = std::move(entry.connection)] { connection->Close(); });
  }
}

void KeptConnections::Keep(std::shared_ptr<Connection> connection, bool wants_relay) {
  if (entries_.size() == kConnectionsMax) {
    entries_.front().connection->Close();
    entries_.erase(entries_.begin());
  }
  connection->Suspend();
  entries_.push_back({std::move(connection), wants_relay, BootClock::now()});
}

std::shared_ptr<Connection> KeptConnections::Take(absl::string_view address, bool wants_relay,
                                                  BootClock::duration idle_max) {
  for (auto entry = entries_.end(); entry != entries_.begin();) {
    --entry;
    if (entry->connection->address() != address || entry->wants_relay != wants_relay) continue;
    std::shared_ptr<Connection> connection = std::move(entry->connection);
    const bool is_recent = BootClock::now() - entry->kept_at < idle_max;
    entry = entries_.erase(entry);
    if (is_recent && connection->IsResumable()) return connection;
    connection->Close();
  }
  return nullptr;
}

void KeptConnections::CloseAll() {
  for (const Entry& entry : std::exchange(entries_, {})) entry.connection->Close();
}

}  // namespace lockd::client
