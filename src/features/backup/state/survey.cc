#include "features/backup/state/survey.h"

#include <utility>

#include "engine/core/slot_states.h"
#include "engine/core/system_keys.h"
#include "machine/fields.h"
#include "machine/shards/recovery_requests.h"

namespace metastore::backup {

std::optional<Survey> Survey::Of(const GetRecord& get) {
  std::optional<shards::ShardMap> map = shards::ShardMap::Decode(get(shards::kShardMapKey));
  if (!map || map->Find(map->own) == nullptr) return std::nullopt;
  Survey survey;
  survey.map = std::move(*map);
  survey.map.secret.clear();
  replica::Topology& topology = survey.map.Find(survey.id())->topology;
  topology = replica::DecodeTopology(get(engine::kTopologyKey)).value_or(topology);

  const auto databases = engine::DecodeDatabases(get(engine::kDatabasesKey));
  if (databases && databases->slots != nullptr) {
    survey.held = databases->slots->Readable();
    survey.held |= databases->slots->In(engine::SlotState::kUnverified);
  }
  survey.incoming = shards::Incoming::Decode(get(std::string(shards::kMovePrefix) + 'i'));
  const std::string revision = get(engine::kRevisionKey);
  if (revision.size() == sizeof(uint64_t)) survey.revision = ReadBig64(revision.data());

  RecoveryRecord record = RecoveryRecord::Decode(get(kRecoveryKey)).value_or(RecoveryRecord());
  if (const auto staged = shards::Attachment::Decode(record.staged)) {
    survey.staged_cluster = staged->map.cluster;
  }
  // A new leader reports itself together with its address.
  survey.announced = topology.term >= record.detached_term;
  survey.decisions = std::move(record.decisions);
  return survey;
}

std::optional<Survey> Survey::Of(const engine::View& view) {
  return Of([&view](std::string_view key) {
    std::string value;
    return view.Get(engine::Family::kSystem, key, &value) ? value : std::string();
  });
}

std::string Survey::Encode() const {
  std::string out;
  PutFields(&out, map.Encode(), held.Encode(), incoming ? incoming->Encode() : std::string(),
            revision, staged_cluster, announced);
  PutDecisions(&out, decisions);
  if (repairs) PutFields(&out, repairs);
  for (const shards::Outgoing& move : unacknowledged) PutFields(&out, move.Encode());
  return out;
}

std::optional<Survey> Survey::Decode(std::string_view bytes) {
  Survey survey;
  std::string_view map_bytes, held_bytes, incoming_bytes;
  if (!TakeFields(&bytes, map_bytes, held_bytes, incoming_bytes, survey.revision,
                  survey.staged_cluster, survey.announced) ||
      !TakeDecisions(&bytes, &survey.decisions)) {
    return std::nullopt;
  }
  if (!bytes.empty() && !TakeFields(&bytes, survey.repairs)) return std::nullopt;
  std::optional<std::vector<shards::Outgoing>> moves = shards::DecodeParked(bytes);
  if (!moves) return std::nullopt;
  survey.unacknowledged = std::move(*moves);
  std::optional<shards::ShardMap> map = shards::ShardMap::Decode(map_bytes);
  const std::optional<SlotSet> held = SlotSet::Decode(held_bytes);
  survey.incoming = shards::Incoming::Decode(incoming_bytes);
  if (!map || map->Find(map->own) == nullptr || !held) return std::nullopt;
  if (!incoming_bytes.empty() && !survey.incoming) return std::nullopt;
  survey.map = std::move(*map);
  survey.held = *held;
  return survey;
}

}  // namespace metastore::backup
