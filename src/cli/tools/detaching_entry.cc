#include "cli/tools/detaching_entry.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "machine/feature.h"
#include "machine/new_history.h"
#include "machine/proposal.h"
#include "machine/shards/items.h"
#include "machine/shards/recovery_requests.h"

namespace metastore::replica {
namespace {

constexpr raft::Index kEntriesPerRead = 1024;
constexpr size_t kBytesPerRead = 4 << 20;

bool HasDirectoryItem(EntryReader* reader) {
  BatchHeader header;
  Item item;
  while (reader->NextBatch(&header).ok()) {
    while (reader->NextItem(&item).ok()) {
      if (item.kind == shards::kDirectoryItem) return true;
    }
  }
  return false;
}

}  // namespace

Result<DetachingEntry> DetachingEntry::Plan(const engine::Engine& engine,
                                            const engine::LogStore& log, int64_t wall_ms) {
  const std::unique_ptr<engine::View> view = engine.NewView(0);
  const engine::Applied applied =
      engine::DecodeApplied(engine.ReadFlushed(engine::kAppliedKey).value_or(""))
          .value_or(engine::Applied());
  DetachingEntry plan{applied.now_ms, engine::ReadEntrySettings(*view),
                      engine.ReadFlushed(shards::kShardMapKey).has_value(), wall_ms};
  for (raft::Index next = applied.index + 1; next <= log.last_index();) {
    const Result<std::vector<raft::Entry>> entries =
        log.Read(next, std::min(log.last_index() + 1, next + kEntriesPerRead), kBytesPerRead);
    if (!entries.ok()) return entries.status();
    next += entries->size();
    for (const raft::Entry& entry : *entries) {
      EntryReader reader(entry.Data());
      if (entry.type != raft::EntryType::kNormal || !reader.ReadHeader().ok()) continue;
      plan.now_ms = std::max(plan.now_ms, reader.now_ms());
      plan.settings = reader.SettingsAfter(plan.settings);
      plan.is_shard |= reader.version() >= engine::kSharding && HasDirectoryItem(&reader);
    }
  }
  return plan;
}

raft::Entry DetachingEntry::Make(raft::Position at, const engine::Identity& identity) const {
  const std::string request = shards::EncodeFields(shards::RecoveryRequest::kDetach, at.term);
  BatchBuilder batch;
  const auto add = [&batch](ItemKind kind, std::string_view argument) {
    batch.Add(kind, /*protocol=*/2, /*db=*/0, {&argument, 1});
  };
  if (is_shard) add(shards::kRecoveryItem, request);
  // A server can be built without revisions.
  if (Features().Find(kNewHistoryItem) != nullptr) add(kNewHistoryItem, std::to_string(wall_ms));
  // The state does not record the versions before 9.
  const uint8_t version = std::max(settings.machine_version, engine::kOldestMachineVersion);
  const uint32_t count = batch.count();
  std::string data;
  BeginEntry(now_ms, /*seed=*/0, &data, {}, version, settings.expiry_offset_ms,
             settings.command_memory_bytes);
  data += EncodeBatch({.node = identity.node_id,
                       .incarnation = engine::SessionOf(identity),
                       .seq = 1,
                       .lane = kNoLane,
                       .count = count},
                      batch.Take());
  return {.term = at.term,
          .index = at.index,
          .type = raft::EntryType::kNormal,
          .data = std::make_shared<const std::string>(std::move(data))};
}

}  // namespace metastore::replica
