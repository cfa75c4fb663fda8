#include "machine/shards/recovery_requests.h"

#include <utility>

namespace metastore::shards {

std::string Attachment::Encode() const {
  std::string out = EncodeFields(map.Encode(), activates, source_revision, raised_revision);
  for (const ShardId id : returning) PutFields(&out, id);
  return out;
}

std::optional<Attachment> Attachment::Decode(std::string_view bytes) {
  Attachment result;
  std::string_view encoded;
  if (!TakeFields(&bytes, encoded, result.activates, result.source_revision,
                  result.raised_revision) ||
      result.source_revision > 2 * kMaxRevision || result.raised_revision > kMaxRevision) {
    return std::nullopt;
  }
  while (!bytes.empty()) {
    if (result.returning.size() == kMaxShards) return std::nullopt;
    if (!TakeFields(&bytes, result.returning.emplace_back())) return std::nullopt;
  }
  std::optional<ShardMap> map = ShardMap::Decode(encoded);
  if (!map || map->detached || map->Find(map->own) == nullptr) return std::nullopt;
  result.map = std::move(*map);
  return result;
}

}  // namespace metastore::shards
