#include "cli/unused_directory.h"

#include <unistd.h>

#include <algorithm>
#include <vector>

#include "base/log.h"
#include "disk/data_directory.h"
#include "disk/file.h"
#include "engine/live_state.h"
#include "replica/peers/known_peers.h"
#include "wal/log_store.h"

namespace metastore {
namespace {

constexpr int kPeerAnswerTimeoutMs = 2000;

// A damaged or lost log does not pass: it fails to open, or there is a state beside it.
bool HasPromisedNothing(const server::Settings& settings) {
  const std::string& path = settings.data_dir;
  if (access((path + "/REPLACING").c_str(), F_OK) == 0) return false;
  if (engine::CheckLiveStateReaches(path, 1).ok()) return false;
  const auto log = engine::LogStore::Open(
      {.directory = path, .physical_sector_bytes = engine::HasLargeSectors(path) ? 4096U : 512U});
  if (!log.ok() || (*log)->hard_state().term > 0 || (*log)->last_index() > 0) return false;
  // Without founders, it may be the log of a node that a cluster has just added.
  return !(*log)->GetRecord(replica::kJoinedRecord) &&
         (!(*log)->start_membership().voters.empty() || !settings.joins());
}

// The others may have founded the cluster without this node, and then corrected its address.
bool IsFounded(const std::string& cluster, const std::vector<std::string>& urls,
               const net::JoinCredentials& credentials) {
  return std::ranges::any_of(urls, [&](const std::string& url) {
    const auto answer = net::AskToReplace(url, {}, credentials, kPeerAnswerTimeoutMs);
    return answer.ok() && answer->cluster == cluster && !answer->is_empty;
  });
}

}  // namespace

Status DiscardUnusedDirectory(const server::Settings& settings, const std::string& cluster,
                              const net::JoinCredentials& credentials) {
  const std::string& path = settings.data_dir;
  const Result<engine::Identity> known = engine::DataDirectory::Peek(path);
  if (!known.ok()) return Status::Ok();
  const bool is_same_id = known->node_id == static_cast<uint64_t>(settings.id);
  if (is_same_id && known->cluster_id == cluster && !settings.joins()) return Status::Ok();
  const auto locked = engine::DataDirectory::OpenStopped(path);
  if (!locked.ok() || !HasPromisedNothing(settings)) return Status::Ok();
  const auto urls =
      settings.join_url().empty() ? settings.cluster : std::vector{settings.join_url()};
  if (is_same_id && IsFounded(known->cluster_id, urls, credentials)) return Status::Ok();
  log::warn("{} was created for node {} of cluster {} and holds no data; starting afresh", path,
            known->node_id, known->cluster_id);
  // After a crash between these steps, the next start repeats them.
  for (const char* name : {"/db", "/raft.size", "/raft", "/IDENTITY"}) {
    RETURN_IF_ERROR(engine::RemoveTree(path + name));
    RETURN_IF_ERROR(engine::SyncDirectory(path));
  }
  return Status::Ok();
}

}  // namespace metastore
