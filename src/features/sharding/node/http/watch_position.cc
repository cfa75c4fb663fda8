#include "features/sharding/node/http/watch_position.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/parse.h"

namespace metastore::sharding {
namespace {

// Takes a number and the separator, which may be missing at the end of the text.
bool TakeNumber(std::string_view* text, char separator, uint64_t* number) {
  const std::string_view digits = text->substr(0, text->find(separator));
  text->remove_prefix(std::min(text->size(), digits.size() + 1));
  return ParseUint64(digits, number);
}

// `ranges` is, for example, "0-99,200".
bool NamesSlot(std::string_view ranges, uint64_t slot) {
  while (!ranges.empty()) {
    std::string_view range = ranges.substr(0, ranges.find(','));
    ranges.remove_prefix(std::min(ranges.size(), range.size() + 1));
    uint64_t first = 0;
    if (!TakeNumber(&range, '-', &first)) return false;
    uint64_t last = first;
    if ((range.empty() || ParseUint64(range, &last)) && first <= slot && slot <= last) return true;
  }
  return false;
}

}  // namespace

std::optional<WatchPosition> WatchPosition::Parse(std::string_view text) {
  WatchPosition position;
  if (text.find('@') != std::string_view::npos) {
    uint64_t slot = 0;
    if (!TakeNumber(&text, '@', &slot) || slot >= kSlots) return std::nullopt;
    position.slot = static_cast<int>(slot);
  }
  do {
    uint64_t shard = 0;
    Cursor cursor;
    if (!TakeNumber(&text, ':', &shard) || shard > UINT32_MAX ||
        !TakeNumber(&text, '-', &cursor.id.ms) || !TakeNumber(&text, ':', &cursor.id.seq) ||
        !TakeNumber(&text, ',', &cursor.move) ||
        !position.cursors.emplace(static_cast<shards::ShardId>(shard), cursor).second) {
      return std::nullopt;
    }
  } while (!text.empty());
  if (position.cursors.size() > (position.slot ? 1 : shards::kMaxShards)) return std::nullopt;
  return position;
}

std::string WatchPosition::ToString() const {
  std::string text = slot ? fmt::format("{}@", *slot) : "";
  for (const auto& [shard, cursor] : cursors) {
    text += fmt::format("{}:{}-{}:{},", shard, cursor.id.ms, cursor.id.seq, cursor.move);
  }
  if (!cursors.empty()) text.pop_back();
  return text;
}

WatchPosition::Need WatchPosition::NeedAt(const changes::Change& change) const {
  if (!change.move) return Need::kNothing;
  const changes::MoveMarker& marker = *change.move;
  if (change.event == changes::kSlotsIn) {
    const bool may_pass = slot || HasPassed(static_cast<shards::ShardId>(marker.from),
                                            static_cast<uint64_t>(marker.id));
    return may_pass ? Need::kNothing : Need::kSource;
  }
  const bool follows = slot ? NamesSlot(marker.slots, static_cast<uint64_t>(*slot))
                            : !cursors.contains(static_cast<shards::ShardId>(marker.to));
  return follows ? Need::kTarget : Need::kNothing;
}

bool WatchPosition::HasPassed(shards::ShardId source, uint64_t move) const {
  const auto found = cursors.find(source);
  return found != cursors.end() && found->second.move >= move;
}

void WatchPosition::Pass(shards::ShardId shard, types::StreamId id, const changes::Change& change) {
  Cursor& cursor = cursors[shard];
  cursor.id = id;
  if (change.move && change.event == changes::kSlotsOut) {
    cursor.move = static_cast<uint64_t>(change.move->id);
  }
}

void WatchPosition::PassTo(shards::ShardId source, Cursor at_marker, shards::ShardId target,
                           types::StreamId id) {
  cursors[source] = at_marker;
  if (slot) cursors.clear();
  cursors.emplace(target, Cursor{id, 0});
}

}  // namespace metastore::sharding
