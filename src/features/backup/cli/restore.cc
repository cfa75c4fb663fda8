#include "features/backup/cli/restore.h"

#include <fmt/format.h>

#include "base/coding.h"
#include "disk/data_directory.h"
#include "disk/file.h"
#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "engine/generation.h"
#include "features/backup/cli/replay.h"
#include "machine/state_machine.h"
#include "raft/membership.h"

namespace metastore::backup {
namespace {

constexpr int kMaxOpenTables = 256;
constexpr size_t kCacheBytes = 64 << 20;

Result<std::unique_ptr<engine::Engine>> OpenEngine(const std::string& directory) {
  return engine::Engine::Open({.directory = directory,
                               .block_cache_bytes = kCacheBytes,
                               .record_cache_bytes = kCacheBytes,
                               .page_cache_bytes = kCacheBytes,
                               .max_open_files = kMaxOpenTables});
}

std::string PeerUrl(const engine::Engine& state, raft::NodeId id, const std::string& fallback) {
  const std::optional<std::string> record = state.ReadFlushed(engine::kMembershipKey);
  if (!record) return fallback;
  const raft::Membership members = replica::StateMachine::DecodeMembership(*record).membership;
  const raft::Peer* peer = raft::FindPeer(members, id);
  return peer != nullptr ? peer->url : fallback;
}

// The log may hold later runs of the node than the backup's identity counts, or runs on another
// disk. The state machine would then skip all writes of the restored node as outdated.
engine::Identity CatchUpWithSession(const engine::Engine& state, engine::Identity identity) {
  const std::string record = state.ReadFlushed(engine::SessionKey(identity.node_id)).value_or("");
  std::string_view in = record;
  uint64_t incarnation = 0;
  if (TakeBig64(&in, &incarnation) && incarnation > engine::SessionOf(identity)) {
    identity.run += incarnation - engine::SessionOf(identity);
  }
  return identity;
}

}  // namespace

Result<Rebuilt> Rebuild(const Catalog& catalog, const RestoreSource& source,
                        const std::string& directory) {
  const Result<Backup> base = catalog.ChooseBackup(source.until);
  if (!base.ok()) return base.status();
  const Manifest& manifest = base->manifest;
  if (manifest.machine_version > engine::kMachineVersion) {
    return Status::InvalidArgument(base->name + " is from a newer metaStore; use that version");
  }
  const std::string generation = engine::GenerationName(1);
  const std::string db = PathOf(directory, engine::Part::kState);
  RETURN_IF_ERROR(engine::CreateDirectories(db + "/" + generation));
  RETURN_IF_ERROR(Unpack(*base, db + "/" + generation));
  RETURN_IF_ERROR(engine::WriteFileAtomically(db + "/CURRENT", generation + "\n"));

  const Result<std::unique_ptr<engine::Engine>> opened = OpenEngine(directory);
  if (!opened.ok()) return opened.status();
  engine::Engine& state = **opened;
  engine::Identity identity = manifest.identity;
  if (source.id != raft::kNoNode) identity.node_id = source.id;
  // The log may remove the node from its cluster.
  const std::string first_url = PeerUrl(state, identity.node_id, "");
  RETURN_IF_ERROR(Replay(catalog, manifest, source.until, source.find_command, directory, &state,
                         source.search));
  const auto applied = engine::DecodeApplied(state.ReadFlushed(engine::kAppliedKey).value_or(""));
  if (!applied) return Status::Corruption(base->name + " has no applied index");
  if (!source.until) RETURN_IF_ERROR(catalog.CheckNothingNewer(applied->index));
  std::optional<shards::ShardMap> map = shards::ReadShardMap(*state.NewView(0));
  // A group without a map is the first shard of the cluster that it may become.
  if (source.shard && *source.shard != (map ? map->own : shards::kFirstShard)) {
    return Status::InvalidArgument(
        fmt::format("{} is not a backup of shard {}, or the point is before that shard was added",
                    base->name, *source.shard));
  }
  RETURN_IF_ERROR(WriteOwn(directory, engine::Part::kBackupMark,
                           engine::EncodeIdentity(CatchUpWithSession(state, identity))));

  std::string summary = fmt::format("Unpacked {} ({}).", base->name, manifest.Describe());
  if (!catalog.choice.empty()) summary.insert(0, catalog.choice + "\n");
  if (applied->index > manifest.index) {
    summary +=
        fmt::format("\nReplayed entries {} to {}; the last one was written at {}.",
                    manifest.index + 1, applied->index, FormatTime(state.NewView(0)->wall_ms()));
  }
  return Rebuilt{summary, PeerUrl(state, identity.node_id, first_url), std::move(map)};
}

Result<std::string> Restore(const RestoreSource& source, replica::NewClusterOptions target,
                            std::optional<shards::ShardMap>* restored_map) {
  const Result<Catalog> catalog = Catalog::Open(source.from, source.until);
  if (!catalog.ok()) return catalog.status();
  const Result<Rebuilt> rebuilt = Rebuild(*catalog, source, target.data_dir);
  if (!rebuilt.ok()) return rebuilt.status();
  if (restored_map != nullptr) *restored_map = rebuilt->map;
  if (target.peer_url.empty()) target.peer_url = rebuilt->peer_url;
  const Result<std::string> made = replica::MakeNewCluster(target);
  if (!made.ok()) return made.status();
  return rebuilt->summary + "\n" + *made;
}

Result<std::unique_ptr<OpenedBackup>> OpenedBackup::Open(const RestoreSource& source,
                                                         const std::string& scratch_parent) {
  const Result<Catalog> catalog = Catalog::Open(source.from, source.until);
  if (!catalog.ok()) return catalog.status();
  Result<TemporaryDirectory> directory = TemporaryDirectory::Create(scratch_parent);
  if (!directory.ok()) return directory.status();
  RETURN_IF_ERROR(Rebuild(*catalog, source, directory->path()).status());
  auto opened = OpenEngine(directory->path());
  if (!opened.ok()) return opened.status();
  return std::make_unique<OpenedBackup>(std::move(*directory), std::move(*opened));
}

}  // namespace metastore::backup
