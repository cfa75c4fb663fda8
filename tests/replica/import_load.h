// A live import for the simulation. Every node acts as a link on what it has applied, however stale
// that is. The source's stream is one INCR for each offset, so the counter must equal the offset.
// A link with an odd token loads a snapshot instead, whose replication ID ends with the counter.
#pragma once

#include <cstdint>
#include <string>

#include "base/random.h"
#include "engine/core/system_keys.h"
#include "features/migration/state/records.h"
#include "features/migration/state/steps.h"
#include "rdb/chunk.h"
#include "tests/support/collection_load.h"

namespace metastore::replica {

inline uint64_t CounterOf(const migration::ImportProgress& progress) {
  if (progress.copy != migration::Copy::kOutdated) return progress.offset;
  return std::stoull(progress.replication_id.substr(migration::kClusterDigits));
}

inline constexpr uint64_t kSnapshotSteps = 8;

inline void AppendSnapshotStep(const migration::ImportProgress& progress, std::string* request) {
  using Kind = migration::Step::Kind;
  const std::string counter = std::to_string(CounterOf(progress));
  const std::string id = std::string(migration::kClusterDigits, '0') + counter;
  const auto chunk = [](std::string_view value) {
    std::string record;
    PutFields(&record, rdb::ChunkRecord::kString, 0, std::string_view("imported"), 0, value);
    return record;
  };
  const std::string wrong = chunk("wrong"), right = chunk(counter);
  const migration::Step end = {Kind::kEndSnapshot, {}, CounterOf(progress)};
  const bool is_outdated = progress.copy == migration::Copy::kOutdated;
  const migration::Step steps[kSnapshotSteps] = {
      {Kind::kResume, id},   is_outdated ? migration::Step{Kind::kLag} : end,
      {Kind::kInvalidate},   {Kind::kBeginSnapshot, id, 0, 1},
      {Kind::kChunk, wrong}, {Kind::kChunk, right},
      {Kind::kPublish},      end};
  steps[progress.steps].AppendTo(request);
}

inline std::string NextImportRequest(const engine::View& view, Random& random) {
  using migration::ImportRequest;
  using Kind = migration::Step::Kind;
  const std::optional<migration::Import> current = migration::ReadImport(view);
  if (!current) {
    migration::Plan plan;
    plan.sources = {{"source", 1, ""}};
    return EncodeRequest(ImportRequest::kStart, plan.Encode());
  }
  const migration::ImportProgress& progress = current->progress[0];
  const bool loads = progress.token % 2 == 1;
  if (progress.token == 0 || random.OneIn(loads ? 200 : 20) ||
      (loads && progress.steps == kSnapshotSteps) ||
      (!loads && progress.copy == migration::Copy::kOutdated)) {
    const bool may_load = CounterOf(progress) > 0 &&
                          engine::ReadEntrySettings(view).machine_version >= engine::kWayBack;
    const bool will_load =
        may_load && (progress.copy == migration::Copy::kOutdated || random.OneIn(4));
    return EncodeRequest(ImportRequest::kAttach, current->plan.generation, 0,
                         random.Next() << 1 | (will_load ? 1 : 0));
  }
  if (loads) {
    std::string request = EncodeRequest(ImportRequest::kSteps, 0, progress.token, progress.steps);
    AppendSnapshotStep(progress, &request);
    return request;
  }
  std::string increment;
  migration::AppendCommand(0, std::vector<std::string_view>{"INCR", "imported"}, &increment);
  const uint64_t gap = random.OneIn(4) ? 2 : 0;
  std::string request =
      EncodeRequest(ImportRequest::kSteps, 0, progress.token, progress.steps + gap);
  for (uint64_t i = 1, count = 1 + random.Uniform(4); i <= count; ++i) {
    migration::Step{Kind::kCommands, increment, progress.offset + gap + i}.AppendTo(&request);
  }
  return request;
}

// The number of imported commands, or -1 if the data and the offset disagree.
inline int64_t CountImported(const engine::View& view) {
  const uint64_t offset =
      CounterOf(migration::ReadProgress(view, 0).value_or(migration::ImportProgress()));
  const std::string counter = CollectionLoad::Ask(view, 0, {"GET", "imported"}).text;
  return counter == (offset == 0 ? "" : std::to_string(offset)) ? static_cast<int64_t>(offset) : -1;
}

}  // namespace metastore::replica
