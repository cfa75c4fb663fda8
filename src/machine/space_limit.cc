#include "machine/space_limit.h"

#include <algorithm>

#include "engine/core/slot_states.h"
#include "types/core/keyspace.h"
#include "types/core/logical_size.h"

namespace metastore::replica {
namespace {

struct CurrentSpaceLimit {
  SpaceLimit none;
  SpaceLimit* limit = &none;
};

}  // namespace

bool IsExempt(const engine::ClusterSettings& settings, int db, std::string_view key) {
  return db == 0 && !key.empty() && key == settings.change_stream;
}

int64_t UsedBytes(const engine::View& view, const engine::ClusterSettings& settings) {
  int64_t bytes = types::LogicalBytes(view);
  if (const engine::SlotStates* states = engine::SlotStatesOf(view)) {
    bytes = std::max<int64_t>(bytes - states->hidden().bytes, 0);
  }
  if (settings.change_stream.empty()) return bytes;
  if (const auto stream = types::Peek(view, 0, settings.change_stream)) {
    bytes -= types::LogicalBytes(settings.change_stream, stream->header(), stream->payload());
  }
  return std::max<int64_t>(bytes, 0);
}

SpaceLimit& SpaceLimit::Of(const engine::Interest& interest) {
  return *interest.Shared<CurrentSpaceLimit>().limit;
}

void SpaceLimit::ShareWith(const engine::Interest& interest) {
  interest.Shared<CurrentSpaceLimit>().limit = this;
}

}  // namespace metastore::replica
