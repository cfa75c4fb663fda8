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

inline uint64_t CounterOf(const follow::Progress& progress) {
  if (progress.copy != follow::Copy::kOutdated) return progress.offset;
  return std::stoull(progress.replication_id.substr(follow::kClusterDigits));
}

inline constexpr uint64_t kSnapshotSteps = 8;

inline void AppendSnapshotStep(const follow::Progress& progress, std::string* request) {
  using Kind = follow::Step::Kind;
  const std::string counter = std::to_string(CounterOf(progress));
  const std::string id = std::string(follow::kClusterDigits, '0') + counter;
  const auto chunk = [](std::string_view value) {
    std::string record;
    PutFields(&record, rdb::ChunkRecord::kString, 0, std::string_view("imported"), 0, value);
    return record;
  };
  const std::string wrong = chunk("wrong"), right = chunk(counter);
  const follow::Step end = {Kind::kEndSnapshot, {}, CounterOf(progress)};
  const bool is_outdated = progress.copy == follow::Copy::kOutdated;
  const follow::Step steps[kSnapshotSteps] = {
      {Kind::kResume, id},   is_outdated ? follow::Step{Kind::kLag} : end,
      {Kind::kInvalidate},   {Kind::kBeginSnapshot, id, 0, 1},
      {Kind::kChunk, wrong}, {Kind::kChunk, right},
      {Kind::kPublish},      end};
  steps[progress.steps].AppendTo(request);
}

inline std::string NextImportRequest(const engine::View& view, Random& random) {
  using follow::Request;
  using Kind = follow::Step::Kind;
  const std::optional<follow::Import> current = follow::ReadImport(view);
  if (!current) {
    follow::Plan plan;
    plan.sources = {{"source", 1, ""}};
    return EncodeRequest(Request::kStart, plan.Encode());
  }
  const follow::Progress& progress = current->progress[0];
  const bool loads = progress.token % 2 == 1;
  if (progress.token == 0 || random.OneIn(loads ? 200 : 20) ||
      (loads && progress.steps == kSnapshotSteps) ||
      (!loads && progress.copy == follow::Copy::kOutdated)) {
    const bool may_load = CounterOf(progress) > 0 &&
                          engine::ReadEntrySettings(view).machine_version >= engine::kWayBack;
    const bool will_load =
        may_load && (progress.copy == follow::Copy::kOutdated || random.OneIn(4));
    return EncodeRequest(Request::kAttach, current->plan.generation, 0,
                         random.Next() << 1 | (will_load ? 1 : 0));
  }
  if (loads) {
    std::string request = EncodeRequest(Request::kSteps, 0, progress.token, progress.steps);
    AppendSnapshotStep(progress, &request);
    return request;
  }
  std::string increment;
  follow::AppendCommand(0, std::vector<std::string_view>{"INCR", "imported"}, &increment);
  const uint64_t gap = random.OneIn(4) ? 2 : 0;
  std::string request = EncodeRequest(Request::kSteps, 0, progress.token, progress.steps + gap);
  for (uint64_t i = 1, count = 1 + random.Uniform(4); i <= count; ++i) {
    follow::Step{Kind::kCommands, increment, progress.offset + gap + i}.AppendTo(&request);
  }
  return request;
}

// The number of imported commands, or -1 if the data and the offset disagree.
inline int64_t CountImported(const engine::View& view) {
  const uint64_t offset = CounterOf(follow::ReadProgress(view, 0).value_or(follow::Progress()));
  const std::string counter = CollectionLoad::Ask(view, 0, {"GET", "imported"}).text;
  return counter == (offset == 0 ? "" : std::to_string(offset)) ? static_cast<int64_t>(offset) : -1;
}

}  // namespace metastore::replica
