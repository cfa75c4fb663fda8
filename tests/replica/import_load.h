// A live import for the simulation. Every node acts as a link on what it has applied, however stale
// that is. The source's stream is one INCR for each offset, so the counter must equal the offset.
#pragma once

#include <cstdint>
#include <string>

#include "base/random.h"
#include "features/migration/state/records.h"
#include "features/migration/state/steps.h"
#include "tests/support/collection_load.h"

namespace metastore::replica {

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
  if (progress.token == 0 || random.OneIn(20)) {
    return EncodeRequest(Request::kAttach, current->plan.generation, 0, random.Next());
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
  const uint64_t offset = follow::ReadProgress(view, 0).value_or(follow::Progress()).offset;
  const std::string counter = CollectionLoad::Ask(view, 0, {"GET", "imported"}).text;
  return counter == (offset == 0 ? "" : std::to_string(offset)) ? static_cast<int64_t>(offset) : -1;
}

}  // namespace metastore::replica
