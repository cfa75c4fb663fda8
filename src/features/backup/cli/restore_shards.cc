#include "features/backup/cli/restore_shards.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <set>

#include "disk/file.h"
#include "features/backup/state/plan.h"

namespace metastore::backup {
namespace {

using shards::ShardId;

Status CheckFlagsForShards(const ShardSources& sources, const RestoreSource& source,
                           const std::vector<std::string>& peer_urls) {
  if (source.id != raft::kNoNode) {
    return Status::InvalidArgument(
        "the backup has several shards; choose one with --shard, or with shard=N in restore-from");
  }
  if (peer_urls.empty() || peer_urls.size() == sources.by_shard.size()) return Status::Ok();
  return Status::InvalidArgument(fmt::format(
      "the backup has {} shards; give --peer-url for each, or --shard", sources.by_shard.size()));
}

Result<std::string> RestoreNeeded(const ShardSources& sources, RestoreSource source,
                                  const std::string& directory,
                                  const std::vector<std::string>& peer_urls) {
  size_t restored = 0;
  std::string report;
  std::optional<shards::ShardMap> map;
  const auto restore = [&](const RestoreSource& one) -> Result<std::optional<shards::ShardMap>> {
    const ShardId id = *one.shard;
    replica::NewClusterOptions target{fmt::format("{}/shard-{}", directory, id), ""};
    const auto place = std::distance(sources.by_shard.begin(), sources.by_shard.find(id));
    if (!peer_urls.empty()) target.peer_url = peer_urls[static_cast<size_t>(place)];
    const Result<std::string> made = Restore(one, target, &map);
    RETURN_IF_ERROR(made.status());
    ++restored;
    report += fmt::format("Shard {}: {}\n\n", id, *made);
    return map;
  };
  RETURN_IF_ERROR(RebuildEachShard(sources, std::move(source), restore));
  if (!map) return report + "The cluster had no other shard at that point.";
  return report + fmt::format(
                      "Restored {} shards. Start them, and give the client address of each to "
                      "metaStore shard attach.",
                      restored);
}

Status CheckOwnersInSet(const ShardSet& set) {
  Surveys surveys;
  for (const auto& [id, name] : set.archives) {
    const Result<Catalog> catalog = Catalog::Open({set.PathOf(id)});
    if (!catalog.ok()) return catalog.status();
    const auto survey = Survey::Decode(catalog->named_backup ? catalog->named_backup->manifest.shard
                                                             : std::string());
    if (!survey || survey->id() != id) {
      return Status::Corruption(fmt::format("{} is not a backup of shard {}", name, id));
    }
    surveys.emplace(id, *survey);
  }
  return CheckOneOwner(surveys);
}

}  // namespace

// The rebuilt states tell which shards there were, so this begins with the first shard.
Status RebuildEachShard(const ShardSources& sources, RestoreSource source,
                        const RebuildShard& rebuild) {
  if (source.until && !source.until->time_ms) {
    return Status::InvalidArgument("each shard has its own log; give --until a time, or --shard");
  }
  shards::ShardMap known;
  std::set<ShardId> done;
  for (std::vector<ShardId> needed = {shards::kFirstShard}; !needed.empty();) {
    const ShardId id = needed.front();
    const auto paths = sources.by_shard.find(id);
    if (paths == sources.by_shard.end()) {
      return Status::InvalidArgument(fmt::format(
          "there is no backup of shard {}; add its backup-dir with --from, or use --shard", id));
    }
    source.from = paths->second;
    source.shard = id;
    const Result<std::optional<shards::ShardMap>> map = rebuild(source);
    if (!map.ok()) return {map.code(), fmt::format("shard {}: {}", id, map.status().message())};
    if (!*map) break;
    done.insert(id);
    known.Merge(**map);
    needed = ShardsWithData(known);
    std::erase_if(needed, [&done](ShardId each) { return done.contains(each); });
  }
  return Status::Ok();
}

Result<std::string> RestoreShards(const ShardSources& sources, RestoreSource source,
                                  const std::string& directory,
                                  const std::vector<std::string>& peer_urls) {
  RETURN_IF_ERROR(CheckFlagsForShards(sources, source, peer_urls));
  return RestoreNeeded(sources, std::move(source), directory, peer_urls);
}

int CheckBackupsOfShards(CheckBackupOptions options, const replica::PrintLine& print,
                         const replica::PrintLine& progress) {
  const Result<ShardSources> sources =
      ShardSources::Find(options.source.from, options.source.shard);
  if (!sources.ok()) {
    const bool is_damage = sources.code() == Code::kCorruption;
    print((is_damage ? "damage: backup: " : "metaStore check: ") + sources.status().message());
    return is_damage ? replica::kCheckDamaged : replica::kCheckNotDone;
  }
  if (!sources->ignored.empty()) print(sources->ignored);
  options.source.from = sources->paths;
  // A group's newest state may be from before it became a shard.
  if (!sources->by_shard.empty()) options.source.shard.reset();
  if (!sources->has_several()) return CheckBackup(options, print, progress);

  std::vector<int> results;
  if (const Status owners = sources->set ? CheckOwnersInSet(*sources->set) : Status::Ok();
      !owners.ok()) {
    print("damage: shards: " + owners.message());
    results.push_back(replica::kCheckDamaged);
  }
  for (const auto& [id, paths] : sources->by_shard) {
    print(fmt::format("Shard {}:", id));
    options.source.from = paths;
    results.push_back(CheckBackup(options, print, progress));
  }
  if (std::ranges::count(results, replica::kCheckDamaged) > 0) return replica::kCheckDamaged;
  return std::ranges::max(results);
}

}  // namespace metastore::backup
