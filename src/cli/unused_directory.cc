#include "cli/unused_directory.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <vector>

#include "base/log.h"
#include "base/os/files.h"
#include "disk/data_directory.h"
#include "disk/file.h"
#include "engine/live_state.h"
#include "wal/log_store.h"

namespace metastore {
namespace {

using engine::Part;

constexpr int kPeerAnswerTimeoutMs = 2000;

bool IsAbsentOrEmpty(const std::string& directory, Part part) {
  if (part != Part::kLogSize) {
    const Result<bool> is_vacant = IsVacant(directory, part);
    return is_vacant.ok() && *is_vacant;
  }
  std::error_code error;
  return std::filesystem::is_empty(PathOf(directory, part), error) ||
         error == std::errc::no_such_file_or_directory;
}

// The founders' URLs, if the node has promised nothing. Only a founder's own log proves that: one
// without founders may replace a lost log, or belong to a node that a cluster has just added.
std::optional<std::vector<std::string>> FoundersOfUnused(const std::string& path) {
  if (HasOwn(path, Part::kReplacing) || !CheckOwn(path, Part::kState).ok() ||
      !CheckOwn(path, Part::kLog).ok()) {
    return std::nullopt;
  }
  std::vector<std::string> urls;
  if (IsAbsentOrEmpty(path, Part::kLog)) {
    // A crash in the first start or in the deletion below leaves only the identity.
    const bool is_bare =
        IsAbsentOrEmpty(path, Part::kState) && IsAbsentOrEmpty(path, Part::kLogSize);
    return is_bare ? std::optional(urls) : std::nullopt;
  }
  if (engine::CheckLiveStateReaches(path, 1).ok()) return std::nullopt;
  const auto log = engine::LogStore::Open(
      {.directory = path, .physical_sector_bytes = os::HasLargeSectors(path) ? 4096U : 512U});
  if (!log.ok() || (*log)->hard_state().term > 0 || (*log)->last_index() > 0) return std::nullopt;
  const raft::Membership founders = (*log)->start_membership();
  for (const raft::Peer& peer : founders.peers) urls.push_back(peer.url);
  return urls.empty() ? std::nullopt : std::optional(urls);
}

// The others may have founded the cluster without this node, and then corrected its address. A
// peer that refuses this node's credentials may belong to that cluster.
bool MayBeFounded(const std::string& cluster, const std::vector<std::string>& urls,
                  const net::JoinCredentials& credentials) {
  return std::ranges::any_of(urls, [&](const std::string& url) {
    const auto answer = net::AskToReplace(url, {}, credentials, kPeerAnswerTimeoutMs);
    if (answer.code() == Code::kInvalidArgument) {
      log::warn("keeping the data directory, because {}", answer.status().message());
      return true;
    }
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
  auto urls = locked.ok() ? FoundersOfUnused(path) : std::nullopt;
  if (!urls) return Status::Ok();
  for (const std::string& url :
       settings.join_url().empty() ? settings.cluster : std::vector{settings.join_url()}) {
    if (std::ranges::find(*urls, url) == urls->end()) urls->push_back(url);
  }
  // Beside its running cluster, the node may start afresh only as another member of that cluster.
  const bool changes_member = !is_same_id && (settings.joins() || known->cluster_id == cluster);
  if (!changes_member && MayBeFounded(known->cluster_id, *urls, credentials)) return Status::Ok();
  log::warn("{} was created for node {} of cluster {} and holds no data; starting afresh", path,
            known->node_id, known->cluster_id);
  // After a crash between these steps, the next start repeats them. The size record goes first,
  // because without its log it would report a loss.
  if (HasOwn(path, Part::kLogSize)) RETURN_IF_ERROR(RemoveOwn(path, Part::kLogSize));
  return RemoveParts(path, engine::kUnused);
}

}  // namespace metastore
