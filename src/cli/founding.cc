#include "cli/founding.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <vector>

#include "base/last_words.h"
#include "base/log.h"
#include "base/parse.h"
#include "cli/empty_member.h"
#include "cli/restore_at_start.h"
#include "cli/unused_directory.h"
#include "disk/data_directory.h"
#include "disk/file.h"
#include "net/listener.h"
#include "net/peer/join.h"
#include "raft/membership.h"
#include "raft/mixed_copies.h"
#include "replica/peers/known_peers.h"
#include "replica/recovery.h"

namespace metastore {
namespace {

constexpr int kJoinTimeoutMs = 30'000;
// A member answers at once if it has nobody to add.
constexpr int kGreetingTimeoutMs = 5000;
constexpr int kSecretsTimeoutMs = 2000;
constexpr int kJoinRetryMs = 1000;

// Nodes that are started with the same list form the cluster of this name.
std::string ClusterName(const std::vector<std::string>& cluster) {
  std::string name;
  for (const std::string& url : cluster) name += (name.empty() ? "" : ",") + url;
  return name;
}

std::vector<std::string> Urls(const raft::Membership& membership) {
  std::vector<std::string> urls;
  for (const raft::Peer& peer : membership.peers) urls.push_back(peer.url);
  return urls;
}

// Asks one member after the other until one answers or the wait is interrupted.
Result<net::JoinAnswer> AskUntilAnswered(const std::vector<std::string>& members,
                                         const std::string& own_url,
                                         const net::JoinCredentials& credentials,
                                         StartupWait* wait) {
  std::string told;
  for (size_t i = 0;; ++i) {
    Result<net::JoinAnswer> answer =
        net::AskToJoin(members[i % members.size()], own_url, credentials,
                       own_url.empty() ? kGreetingTimeoutMs : kJoinTimeoutMs);
    if (answer.code() != Code::kUnavailable || !wait->Sleep(0)) return answer;
    if (answer.status().message() != told) {
      told = answer.status().message();
      log::warn("{}; asking again", told);
    }
    if (!wait->Sleep(kJoinRetryMs)) return answer;
  }
}

Status TryPort(const std::vector<std::string>& hosts, int64_t port, const std::string& flag) {
  if (port <= 0) return Status::Ok();
  int bound = static_cast<int>(port);
  const Result<std::vector<int>> sockets = net::OpenListeningSockets(hosts, &bound, 1);
  if (!sockets.ok()) {
    return Status::IoError(sockets.status().message() + "; see " + flag +
                           ". This node has not joined");
  }
  for (const int fd : *sockets) close(fd);
  return Status::Ok();
}

// A node that has itself added and then fails to start would stay behind as a dead learner.
Status CheckCanRun(const server::Settings& settings, const std::string& url) {
  RETURN_IF_ERROR(TryPort(settings.bind, settings.redis_port, "--redis-port"));
  RETURN_IF_ERROR(TryPort(settings.bind, settings.tls_port, "--tls-port"));
  RETURN_IF_ERROR(TryPort(settings.bind, settings.http_port, "--port"));
  std::string host;
  uint16_t port = 0;
  RETURN_IF_ERROR(PeerListenAddress(settings, url, &host, &port));
  RETURN_IF_ERROR(TryPort({host}, port, settings.join_url().empty() ? "--cluster" : "--peer-url"));
  RETURN_IF_ERROR(engine::CreateDirectories(settings.data_dir));
  if (access(settings.data_dir.c_str(), W_OK) == 0) return Status::Ok();
  return engine::ErrnoStatus("write to", settings.data_dir, errno);
}

// Member 1 restores once all members are known to be empty, and the others join it.
Status RestoreOrJoin(const server::Settings& settings, const net::JoinCredentials& credentials,
                     StartupWait* wait, Founding* founding) {
  if (SaysOwnUrl(settings)) {
    RETURN_IF_ERROR(CheckCanRun(settings, founding->url));
    RETURN_IF_ERROR(FoundOrReplace(settings, credentials, wait, founding));
    if (wait->interrupted()) return Status::Ok();
  }
  RETURN_IF_ERROR(MarkRestored(settings));
  if (founding->joins) return Status::Ok();
  founding->cluster.clear();
  return RestoreFirstMember(settings, wait);
}

// Whether the cluster has yet to add the configured id. Fails if it is at odds with a member.
Result<bool> LacksConfiguredId(const server::Settings& settings, const net::JoinAnswer& cluster) {
  const auto own = static_cast<raft::NodeId>(settings.id);
  for (const auto& [id, url] : cluster.members) {
    if ((id == own) == (url == settings.peer_url)) continue;
    return Status::InvalidArgument(fmt::format(
        "cannot join as node {} at {}: node {} is a member at {}; correct id, or remove "
        "it to get the next free one",
        own, settings.peer_url, id, url));
  }
  return !cluster.members.contains(own);
}

}  // namespace

bool SaysOwnUrl(const server::Settings& settings) {
  return !settings.join_url().empty() ||
         settings.cluster != std::vector<std::string>{server::kDefaultPeerUrl};
}

Status FindCluster(const server::Settings& settings, const net::JoinCredentials& credentials,
                   const FoundedMark& mark, StartupWait* wait, Founding* founding) {
  const std::vector<std::string>& list = settings.cluster;
  const bool asks_for_id = !settings.join_url().empty();
  founding->id = static_cast<raft::NodeId>(settings.id);
  founding->url = asks_for_id ? settings.peer_url : list[founding->id - 1];
  for (size_t i = 0; i < list.size() && !asks_for_id; ++i) founding->seeds[i + 1] = list[i];
  RETURN_IF_ERROR(UndoInterruptedRestore(settings));
  if (SaysOwnUrl(settings) && settings.restore_from.empty()) {
    RETURN_IF_ERROR(DiscardUnusedDirectory(settings, ClusterName(list), credentials));
  }
  Result<engine::Identity> known = engine::DataDirectory::Peek(settings.data_dir);
  if (known.ok()) {
    // Who names no cluster starts what the directory holds.
    if (!SaysOwnUrl(settings) || asks_for_id) founding->id = known->node_id;
    return settings.restore_from.empty() ? Status::Ok() : CheckWasRestored(settings);
  }
  if (known.code() != Code::kNotFound) return known.status();
  founding->joins = settings.joins();
  if (!settings.joins()) founding->cluster = ClusterName(list);
  if (!AwaitOwnNames(settings, founding->url, wait)) return Status::Ok();
  if (!settings.restore_from.empty()) return RestoreOrJoin(settings, credentials, wait, founding);
  RETURN_IF_ERROR(ForgetRestore(settings));
  const bool was_member = !settings.joins() && mark.Read(&founding->seeds);
  if (was_member) {
    log::warn(
        "this node has been a member of a cluster, and {} is empty, so it waits to rejoin. If the "
        "whole cluster is lost, put a data directory back or set restore-from. To found a new, "
        "empty cluster instead, stop all nodes and delete {} and its counterparts on the others",
        settings.data_dir, mark.path());
    founding->joins = true;
  }
  const bool asks_first =
      settings.replace_empty_member || HasOwn(settings.data_dir, engine::Part::kReplacing);
  if (was_member || (asks_first && SaysOwnUrl(settings))) {
    RETURN_IF_ERROR(CheckCanRun(settings, founding->url));
    return FoundOrReplace(settings, credentials, wait, founding);
  }
  RETURN_IF_ERROR(ForgetReplacement(settings.data_dir));
  if (!settings.joins()) return Status::Ok();
  std::vector<std::string> members = {settings.join_url()};
  if (!asks_for_id) {
    members = list;
    members.erase(members.begin() + static_cast<ptrdiff_t>(founding->id) - 1);
    if (members.empty()) {
      return Status::InvalidArgument(
          "--join needs a member to contact: list the members in --cluster");
    }
  }
  if (asks_for_id) RETURN_IF_ERROR(CheckCanRun(settings, founding->url));
  // The first request adds nobody, and shows whether the two sides accept each other.
  Result<net::JoinAnswer> answer = AskUntilAnswered(members, "", credentials, wait);
  if (answer.ok() && answer->met_urls.contains(founding->url)) {
    return FoundOrReplace(settings, credentials, wait, founding);
  }
  if (asks_for_id && answer.ok() && settings.id_is_set) {
    const Result<bool> lacks_id = LacksConfiguredId(settings, *answer);
    if (!lacks_id.ok()) return lacks_id.status();
    if (*lacks_id) return FoundOrReplace(settings, credentials, wait, founding);
  }
  if (asks_for_id && answer.ok())
    answer = AskUntilAnswered(members, settings.peer_url, credentials, wait);
  if (!answer.ok()) return answer.status();
  founding->cluster = answer->cluster;
  if (asks_for_id) founding->id = answer->id;
  for (const auto& [id, url] : answer->members) founding->seeds[id] = url;
  return Status::Ok();
}

bool IsFounder(const engine::LogStore& log) {
  return !log.GetRecord(replica::kJoinedRecord) && !log.GetRecord(replica::kSeparatedRecord);
}

void ExitIfSuperseded(const engine::LogStore& log, const std::string& data_dir) {
  const std::optional<std::string> peer = log.GetRecord(kSupersededRecord);
  if (!peer || !IsFounder(log)) return;
  EndProcess(
      raft::kExitMixedCopies,
      fmt::format(
          "node {0} counts this node as a member of another cluster than the one that it has "
          "founded, "
          "and knows it with another disk. {1} keeps all that this node has acknowledged. To "
          "rejoin, move that directory away, and start the node with all members in "
          "--cluster. To serve that data instead, run metaStore new-cluster --data-dir {1}",
          *peer, data_dir));
}

void AskForSecrets(const server::Settings& settings, const net::JoinCredentials& credentials,
                   const Founding& founding, const server::GeneratedSecrets& secrets) {
  std::map<raft::NodeId, std::string> members = founding.seeds;
  if (members.empty()) members[raft::kNoNode] = settings.join_url();
  for (const auto& [id, url] : members) {
    if (id == founding.id || secrets.was_admitted() || credentials.guard->NeedsProof()) continue;
    const Status asked = net::AskToJoin(url, "", credentials, kSecretsTimeoutMs).status();
    if (asked.code() == Code::kInvalidArgument) log::warn("{}", asked.message());
  }
}

// A new cluster begins with the list as its membership. Later the log says who is a member. A list
// that says otherwise may be newer than what this node has heard of its own move, or older than the
// last change; only one that names nobody of this cluster is a mistake.
Status EnterCluster(const server::Settings& settings, const Founding& founding,
                    const engine::Engine& engine, engine::LogStore* log) {
  RETURN_IF_ERROR(FinishReplacement(settings.data_dir, log));
  // new-cluster writes this record first, and the entry that it names last.
  if (uint64_t index = 0;
      ParseUint64(log->GetRecord(replica::kSeparatedRecord).value_or(""), &index) &&
      index > log->last_index()) {
    return Status::InvalidArgument("metaStore new-cluster was interrupted in " + settings.data_dir +
                                   "; run it again");
  }
  if (founding.joins) return log->PutRecord(replica::kJoinedRecord, "1");
  raft::Membership known = replica::KnownMembership(engine, *log);
  if (known.voters.empty() && log->last_index() == 0 && !log->GetRecord(replica::kJoinedRecord)) {
    // The first start was interrupted.
    if (settings.joins()) return log->PutRecord(replica::kJoinedRecord, "1");
    for (raft::NodeId id = 1; id <= settings.cluster.size(); ++id) {
      known.voters.push_back(id);
      known.peers.push_back({id, settings.cluster[id - 1], false, {}});
    }
    return log->Bootstrap(known);
  }
  const raft::Peer* own = raft::FindPeer(known, founding.id);
  if (own == nullptr || !SaysOwnUrl(settings)) return Status::Ok();
  const std::vector<std::string> urls = Urls(known);
  const std::vector<std::string> named = settings.join_url().empty()
                                             ? settings.cluster
                                             : std::vector<std::string>{settings.join_url()};
  if (own->url != founding.url &&
      std::none_of(named.begin(), named.end(), [&urls](const std::string& url) {
        return std::find(urls.begin(), urls.end(), url) != urls.end();
      })) {
    return Status::InvalidArgument(
        "data directory " + settings.data_dir + " belongs to cluster " + ClusterName(urls) +
        ", where node " + std::to_string(founding.id) + " is at " + own->url + " and not at " +
        founding.url + "; correct --cluster or choose another --data-dir");
  }
  if (own->url != founding.url) {
    log::warn(
        "this node serves its peers at {}; when it last ran, the cluster knew it at {}: unless "
        "that has been done, update the address (RAFT ADD {} {})",
        founding.url, own->url, founding.id, founding.url);
  } else if (settings.join_url().empty() && urls != settings.cluster) {
    log::info("--cluster applies only when a cluster is founded; the members are {}",
              ClusterName(urls));
  }
  return Status::Ok();
}

}  // namespace metastore
