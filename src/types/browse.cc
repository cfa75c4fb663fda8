#include "types/browse.h"

#include "base/algorithms/shortest.h"
#include "types/hash.h"
#include "types/list.h"
#include "types/set.h"
#include "types/sorted_set.h"
#include "types/stream.h"
#include "types/string_value.h"

namespace metastore::types {
namespace {

bool ShowEntry(StreamId id, StreamFields fields, uint64_t text_bytes, const VisitShown& visit) {
  std::string text;
  uint64_t bytes = 0;
  for (size_t i = 0; i < fields.size(); ++i) {
    const std::string_view separator = i == 0 ? "" : i % 2 == 0 ? " " : "=";
    if (bytes <= text_bytes) text.append(separator).append(fields[i].substr(0, text_bytes + 1));
    bytes += separator.size() + fields[i].size();
  }
  return visit({id.ToString(), text, bytes});
}

}  // namespace

Outline OutlineOf(const Record& record) {
  const Type type = record.header().type;
  if (type == Type::kString) return {"get", StringSize(record), "bytes"};
  std::string_view payload = record.payload();
  const uint64_t count = CollectionHeader::Take(&payload).count;
  if (type == Type::kList) return {"lrange", count, "elements"};
  if (type == Type::kSet) return {"smembers", count, "members"};
  if (type == Type::kZset) return {"zrange", count, "members"};
  if (type == Type::kHash) return {"hgetall", count, "fields"};
  if (type == Type::kStream) return {"xrange", count, "entries"};
  return ModuleTypeOf(type).OutlineOf(record);
}

bool Browse(const engine::View& view, int db, std::string_view key, const Record& record,
            BrowseLimits limits, BrowsePlace* place,
            const std::function<void(const ShownElement&)>& show) {
  const Type type = record.header().type;
  const BrowsePlace from = *place;
  // One call of Scan returns a small collection whole, so its later pages skip elements.
  uint64_t skip = type == Type::kSet || type == Type::kHash ? from.offset : 0;
  uint64_t shown = 0, next_cursor = 0;
  bool is_full = false;
  const VisitShown visit = [&](const ShownElement& element) {
    if (skip > 0) return --skip, true;
    is_full = shown++ >= limits.elements;
    if (!is_full) show(element), ++place->offset;
    return !is_full;
  };
  const auto unnamed = [&](std::string_view value) { return visit({{}, value}); };
  const auto named = [&](std::string_view name, std::string_view value) {
    return visit({name, value});
  };
  if (type == Type::kString) {
    String string(view, record);
    const std::string_view text =
        StartOfText(string.Read(from.offset, limits.text_bytes + 1), limits.text_bytes);
    show({.name = {}, .value = text, .form = "text"});
    return (place->offset += text.size()) < string.size();
  }
  if (type == Type::kList) {
    List::Find(view, db, key)->ForEach(from.offset, limits.elements + 1, false, unnamed);
  } else if (type == Type::kSet) {
    next_cursor = Set::Find(view, db, key)->Scan(from.start, limits.elements, unnamed);
  } else if (type == Type::kHash) {
    next_cursor = Hash::Find(view, db, key)->Scan(from.start, limits.elements, named);
  } else if (type == Type::kZset) {
    const auto scored = [&](std::string_view member, double score) {
      char digits[kMaxShortestChars];
      return named(member, {digits, FormatShortest(score, digits)});
    };
    SortedSet::Find(view, db, key)->Walk(RankRange(), Direction::kForward, from.offset, scored);
  } else if (type == Type::kStream) {
    const auto entry = [&](StreamId id, StreamFields fields) {
      if (!ShowEntry(id, fields, limits.text_bytes, visit)) return false;
      *place = {id.seq == UINT64_MAX ? id.ms + 1 : id.ms, id.seq + 1};
      return true;
    };
    Stream::Find(view, db, key)->ForEach({from.start, from.offset}, kMaxStreamId, entry);
  } else {
    ModuleTypeOf(type).Browse(view, record, from.part, from.offset, visit);
  }
  if (!is_full && next_cursor != 0) *place = {next_cursor};
  return is_full || next_cursor != 0;
}

std::string_view StartOfText(std::string_view bytes, size_t max_bytes) {
  size_t end = max_bytes;
  while (end < bytes.size() && end + 3 > max_bytes && (bytes[end] & 0xc0) == 0x80) --end;
  return bytes.substr(0, end);
}

}  // namespace metastore::types
