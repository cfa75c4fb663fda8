// WatchPosition: how far a watcher has read the change streams of several shards. As text, it is
// the ID of an HTTP event.
//
//   text := [slot '@'] cursor (',' cursor)*         cursor := shard ':' ms '-' seq ':' move
//
// A position either follows one slot from owner to owner, or covers all slots. In the second form a
// shard has no cursor until the others have given it slots.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "features/changes/change.h"
#include "machine/shards/shard_map.h"

namespace metastore::sharding {

struct WatchPosition {
  struct Cursor {
    types::StreamId id;
    uint64_t move = 0;  // the shard's slots-out markers up to this move are behind the cursor
  };
  // What a marker of a slot move asks of the reader, who must not pass it before.
  enum class Need : uint8_t {
    kNothing,
    kSource,  // the source's changes of the slots come first
    kTarget,  // the place in the target's stream at which they continue
  };

  // An ID from before the second shard was added.
  static WatchPosition OfFirstShard(types::StreamId id) { return {std::nullopt, {{0, {id, 0}}}}; }
  static std::optional<WatchPosition> Parse(std::string_view text);
  std::string ToString() const;

  Need NeedAt(const changes::Change& change) const;
  bool HasPassed(shards::ShardId source, uint64_t move) const;
  // Moves the shard's cursor over an entry that needs nothing.
  void Pass(shards::ShardId shard, types::StreamId id, const changes::Change& change);
  // The same for a marker that needed kTarget.
  void PassTo(shards::ShardId source, Cursor at_marker, shards::ShardId target, types::StreamId id);

  std::optional<int> slot;
  std::map<shards::ShardId, Cursor> cursors;
};

}  // namespace metastore::sharding
