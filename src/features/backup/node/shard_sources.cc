#include "features/backup/node/shard_sources.h"

#include <utility>

#include "features/backup/node/repository.h"
#include "features/backup/state/survey.h"

namespace metastore::backup {
namespace {

// Leaves damage to the Catalog, which knows what matters.
void SortRepositories(const std::vector<Repository>& repositories, ShardSources* sources) {
  std::map<std::string, uint64_t> history_of_key;
  std::map<uint64_t, shards::ShardId> shard_of_history;
  const auto learn = [&](const Manifest& manifest) {
    history_of_key[manifest.cluster_key()] = manifest.history_id;
    if (const auto survey = Survey::Decode(manifest.shard)) {
      shard_of_history[manifest.history_id] = survey->id();
    }
  };
  for (const Repository& repository : repositories) {
    if (const Result<Manifest> newest = repository.Newest(); newest.ok()) learn(*newest);
  }
  if (shard_of_history.empty() && !sources->set) return;
  for (const Repository& repository : repositories) {
    const Result<std::string> key = repository.ReadClusterKey();
    if (key.code() == Code::kNotFound) continue;
    const auto shard = shard_of_history.find(key.ok() ? history_of_key[*key] : 0);
    if (shard != shard_of_history.end()) {
      sources->by_shard[shard->second].push_back(repository.path());
      continue;
    }
    if (sources->ignored.empty()) sources->ignored = "Ignoring what has no backup of a shard:";
    sources->ignored += "\n  " + repository.path();
  }
}

}  // namespace

Result<ShardSources> ShardSources::Find(const std::vector<std::string>& from,
                                        std::optional<shards::ShardId> only) {
  ShardSources sources{from};
  std::vector<Repository> repositories;
  for (const std::string& path : from) {
    Result<ShardSet> set = ShardSet::Read(path);
    if (set.ok()) {
      if (sources.set) return Status::InvalidArgument("--from names two backups; choose one");
      for (const auto& [id, name] : set->archives) sources.by_shard[id].push_back(set->PathOf(id));
      sources.set = std::move(*set);
      continue;
    }
    if (set.code() != Code::kNotFound) return set.status();
    // A single backup chooses its own repositories.
    if (!IsDirectory(path) || Exists(PathOf(path, engine::Part::kBackupMark)))
      return ShardSources{from};
    const Result<std::vector<Repository>> found = Repository::FindAll(path);
    if (!found.ok() || found->empty()) return ShardSources{from};
    repositories.insert(repositories.end(), found->begin(), found->end());
  }
  SortRepositories(repositories, &sources);
  if (sources.by_shard.empty()) return ShardSources{from};
  if (only) {
    std::erase_if(sources.by_shard, [&only](const auto& shard) { return shard.first != *only; });
    if (sources.by_shard.empty()) {
      return Status::InvalidArgument("--from holds no backup of shard " + std::to_string(*only));
    }
  } else if (!sources.has_several() && !sources.set) {
    return ShardSources{from};
  }
  if (!sources.has_several()) sources.paths = sources.by_shard.begin()->second;
  return sources;
}

}  // namespace metastore::backup
