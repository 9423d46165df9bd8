#include "tests/bench/compare/measure/services.h"

#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <utility>

#include <lockd/blocking_client.h>
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "protocol/base/check.h"
#include "protocol/base/system.h"
#include "tests/bench/compare/ceiling/node.h"
#include "tests/bench/compare/drivers/system.h"
#include "tests/bench/compare/measure/process.h"

namespace lockd::compare {
namespace {

using Cluster = std::vector<NodePorts>;
using Words = std::vector<std::string>;

constexpr char kZooKeeperJar[] = "/usr/share/java/zookeeper.jar";

// "1=127.0.0.1:4001,2=..."
std::string PeerList(const Cluster& cluster, absl::string_view scheme) {
  Words peers;
  for (const NodePorts& ports : cluster) {
    peers.push_back(absl::StrCat(peers.size() + 1, "=", scheme, LoopbackAddress(ports.advertised)));
  }
  return absl::StrJoin(peers, ",");
}

// The last node is the leader, because the others are listening by the time it starts.
Words CeilingCommand(const Cluster& cluster, size_t node) {
  Words words = {"/proc/self/exe", ceiling::kNodeCommand, absl::StrCat(cluster[node].client)};
  if (node + 1 < cluster.size()) return words;
  for (size_t i = 0; i < node; ++i) words.push_back(absl::StrCat(cluster[i].advertised));
  return words;
}

Words LockdCommand(const Build& build, const Cluster& cluster, size_t node) {
  return {build.path,
          absl::StrCat("--node-id=", node + 1),
          "--cluster-name=compare",
          "--data-dir=lockd",
          "--client-listen=" + LoopbackAddress(cluster[node].client),
          "--peer-listen=" + LoopbackAddress(cluster[node].peer),
          "--peer-advertise=" + LoopbackAddress(cluster[node].advertised),
          "--peers=" + PeerList(cluster, "")};
}

std::string RedisProgram(Kind kind) {
  return FindProgram(kind == Kind::kRedis ? "redis-server" : "valkey-server");
}

// The first node is the primary.
Words RedisCommand(Kind kind, const Cluster& cluster, size_t node,
                   const std::filesystem::path& folder) {
  std::ofstream config(folder / "redis.conf");
  config << "bind 127.0.0.1\nport " << cluster[node].client << "\n"
         << "save \"\"\nappendonly yes\nappendfsync always\nrepl-diskless-sync-delay 0\n";
  if (node > 0) config << "replicaof 127.0.0.1 " << cluster.front().advertised << "\n";
  return {RedisProgram(kind), "redis.conf"};
}

Words EtcdCommand(const Cluster& cluster, size_t node) {
  const std::string client = "http://" + LoopbackAddress(cluster[node].client);
  return {FindProgram("etcd"),
          absl::StrCat("--name=", node + 1),
          "--data-dir=etcd",
          "--listen-client-urls=" + client,
          "--advertise-client-urls=" + client,
          "--listen-peer-urls=http://" + LoopbackAddress(cluster[node].peer),
          "--initial-advertise-peer-urls=http://" + LoopbackAddress(cluster[node].advertised),
          "--initial-cluster=" + PeerList(cluster, "http://")};
}

Words ZooKeeperCommand(const Cluster& cluster, size_t node, const std::filesystem::path& folder) {
  std::error_code ignored;  // the server reports any problem
  std::filesystem::create_directory(folder / "zookeeper", ignored);
  std::ofstream(folder / "zookeeper" / "myid") << node + 1 << "\n";
  std::ofstream config(folder / "zoo.cfg");
  config << "tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=./zookeeper\nmaxClientCnxns=0\n"
         << "admin.enableServer=false\nclientPortAddress=127.0.0.1\n"
         << "clientPort=" << cluster[node].client << "\n";
  for (size_t i = 0; i < cluster.size(); ++i) {
    const uint16_t port = i == node ? cluster[i].peer : cluster[i].advertised;
    config << "server." << i + 1 << "=" << LoopbackAddress(port) << ":" << cluster[i].election
           << "\n";
  }
  return {FindProgram("java"),
          "-Xmx1000m",
          "-XX:-UsePerfData",  // a killed JVM would leave that file in /tmp
          absl::StrCat("-Djava.class.path=", kZooKeeperJar, ":/usr/share/java/slf4j-simple.jar"),
          "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
          "org.apache.zookeeper.server.quorum.QuorumPeerMain",
          "./zoo.cfg"};
}

// PostgreSQL refuses to run as root, so root starts it as nobody. It allows as many connections as
// --threads does, and those of the previous measurement that are still closing.
Words PostgresCommand(uint16_t port, const std::filesystem::path& folder) {
  constexpr uid_t kNobody = 65'534;
  Words words;
  if (geteuid() == 0 && chown(folder.c_str(), kNobody, kNobody) == 0) {
    words = {FindProgram("setpriv"), absl::StrCat("--reuid=", kNobody),
             absl::StrCat("--regid=", kNobody), "--clear-groups", "--pdeathsig=keep"};
  }
  words.insert(words.end(),
               {"/bin/sh", "-c",
                R"("${0%/*}/initdb" -D data -U postgres --auth=trust --locale=C && exec "$0" "$@")",
                FindProgram("postgres"), "-Ddata", "-h127.0.0.1", absl::StrCat("-p", port),
                "--unix_socket_directories=", "--max_connections=1024"});
  return words;
}

NodeRole RoleIn(const std::string& answer, absl::string_view leader, absl::string_view follower) {
  if (absl::StrContains(answer, leader)) return NodeRole::kLeader;
  return absl::StrContains(answer, follower) ? NodeRole::kFollower : NodeRole::kNotReady;
}

// Returns the rest of the line that starts with `label`.
std::string ValueIn(const std::string& answer, const std::string& label) {
  const size_t line = answer.find("\n" + label);
  if (line == std::string::npos) return "";
  const size_t begin = line + 1 + label.size();
  return answer.substr(begin, answer.find('\n', begin) - begin);
}

NodeView EtcdRole(uint16_t port) {
  const std::string answer = Ask(port, "GET /metrics HTTP/1.0\r\n\r\n");
  return {RoleIn(answer, "\netcd_server_is_leader 1", "\netcd_server_has_leader 1"),
          ValueIn(answer, "etcd_server_leader_changes_seen_total ")};
}

NodeView ZooKeeperRole(uint16_t port) {
  const std::string answer = Ask(port, "srvr");
  const uint64_t zxid = std::strtoull(ValueIn(answer, "Zxid: ").c_str(), nullptr, 16);
  return {RoleIn(answer, "Mode: leader", "Mode: follower"), absl::StrCat(zxid >> 32)};
}

// A new replica rewrites its log, and confirms no sync until it has finished.
NodeView ValkeyRole(uint16_t port) {
  const std::string answer = Ask(port, "INFO\r\nQUIT\r\n");
  for (const char* busy : {"aof_rewrite_in_progress:1", "aof_rewrite_scheduled:1"}) {
    if (absl::StrContains(answer, "role:slave") && absl::StrContains(answer, busy)) return {};
  }
  return {RoleIn(answer, "connected_slaves:2", "master_link_status:up")};
}

NodeView LockdRole(uint16_t port) {
  const std::string address = LoopbackAddress(port);
  const absl::StatusOr<NodeStatus> status =
      BlockingClient({.endpoints = {address}}).GetStatus(address);
  if (!status.ok() || status->leader_id == NodeId()) return {};
  return {status->leader_id == status->node_id ? NodeRole::kLeader : NodeRole::kFollower,
          absl::StrCat(status->term)};
}

}  // namespace

std::string MissingPackages(Kind kind) {
  const std::string how = " (tools/install_packages compare)";
  if (IsRedisLike(kind) && RedisProgram(kind).empty()) {
    if (kind == Kind::kRedis) return "redis-server" + how;
    return "valkey-server (tools/install_packages valkey, then append build/valkey/bin to PATH)";
  }
  if (kind == Kind::kEtcd && (FindProgram("etcd").empty() || FindProgram("etcdctl").empty())) {
    return "etcd and etcdctl (tools/install_packages compare, then add build/etcd/usr/bin to PATH)";
  }
  if (kind == Kind::kPostgres && FindProgram("postgres").empty()) {
    return "postgres (tools/install_packages postgresql, then append build/postgresql/bin to PATH)";
  }
  if (kind == Kind::kZooKeeper &&
      (FindProgram("java").empty() || access(kZooKeeperJar, R_OK) != 0)) {
    return "libzookeeper-java, default-jre-headless" + how;
  }
  return "";
}

Words PrepareNode(const Target& target, const Cluster& cluster, size_t node,
                  const std::filesystem::path& folder) {
  switch (target.kind) {
    case Kind::kCeiling:
      return CeilingCommand(cluster, node);
    case Kind::kLockd:
    case Kind::kLockdSingle:
    case Kind::kLockdRaw:
      return LockdCommand(target.build, cluster, node);
    case Kind::kRedis:
    case Kind::kValkey:
    case Kind::kValkeyReplicated:
      return RedisCommand(target.kind, cluster, node, folder);
    case Kind::kEtcd:
      return EtcdCommand(cluster, node);
    case Kind::kZooKeeper:
      return ZooKeeperCommand(cluster, node, folder);
    case Kind::kPostgres:
      return PostgresCommand(cluster[node].client, folder);
  }
  LOCKD_UNREACHABLE("kind");
}

Words LockCommand(Kind kind, const Words& endpoints, const std::string& key) {
  return {kind == Kind::kEtcd
              ? FindProgram("etcdctl")
              : std::filesystem::path(sys::OwnProgram()).replace_filename("lockctl").string(),
          "--endpoints=" + absl::StrJoin(endpoints, ","),
          "lock",
          key,
          "--",
          "/bin/true"};
}

NodeView AskRole(Kind kind, const Cluster& cluster, size_t node) {
  const uint16_t port = cluster[node].client;
  switch (kind) {
    case Kind::kCeiling:
    case Kind::kRedis:
    case Kind::kValkey:
    case Kind::kPostgres:
      return {node + 1 == cluster.size() ? NodeRole::kLeader : NodeRole::kFollower};
    case Kind::kLockd:
    case Kind::kLockdSingle:
    case Kind::kLockdRaw:
      return LockdRole(port);
    case Kind::kValkeyReplicated:
      return ValkeyRole(port);
    case Kind::kEtcd:
      return EtcdRole(port);
    case Kind::kZooKeeper:
      return ZooKeeperRole(port);
  }
  LOCKD_UNREACHABLE("kind");
}

std::unique_ptr<Driver> NewDriver(Kind kind, DriverOptions options) {
  switch (kind) {
    case Kind::kCeiling:
      return NewCeilingDriver(std::move(options));
    case Kind::kLockd:
    case Kind::kLockdSingle:
      return NewLockdDriver(std::move(options));
    case Kind::kLockdRaw:
      return NewLockdRawDriver(std::move(options));
    case Kind::kRedis:
    case Kind::kValkey:
    case Kind::kValkeyReplicated:
      return NewRedisDriver(std::move(options));
    case Kind::kEtcd:
      return NewEtcdDriver(std::move(options));
    case Kind::kZooKeeper:
      return NewZooKeeperDriver(std::move(options));
    case Kind::kPostgres:
      return NewPostgresDriver(std::move(options));
  }
  LOCKD_UNREACHABLE("kind");
}

}  // namespace lockd::compare
