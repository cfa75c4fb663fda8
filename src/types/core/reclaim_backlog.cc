#include "types/core/reclaim_backlog.h"

#include <string>

#include "base/coding.h"
#include "engine/core/system_keys.h"
#include "types/core/loads.h"

namespace metastore::types {
namespace {

uint64_t CountRows(const engine::View& view, const std::string& from, std::string_view prefix,
                   QueueLength* length) {
  const auto it = view.NewIterator(engine::Family::kSystem, from, engine::PrefixEnd(prefix));
  it->Seek(from);
  return length->Count(*it);
}

}  // namespace

// The records are described in reclaim.cc.
uint64_t CountUnreclaimed(const engine::View& view, QueueLength* collections) {
  std::string floor;
  const bool has_floor = view.Get(engine::Family::kSystem, engine::kDeadCollectionPrefix, &floor);
  const std::string first = engine::DeadCollectionKey(has_floor ? ReadBig64(floor.data()) : 0);
  QueueLength databases;
  return CountRows(view, first, engine::kDeadCollectionPrefix, collections) +
         CountRows(view, engine::DeadDatabaseKey(0), engine::kDeadDatabasePrefix, &databases) +
         (HasAbandonedLoads(view) ? 1 : 0);
}

}  // namespace metastore::types
