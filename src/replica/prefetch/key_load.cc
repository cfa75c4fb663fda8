#include "replica/prefetch/key_load.h"

#include <algorithm>
#include <bit>
#include <string>
#include <utility>

#include "base/coding.h"
#include "types/core/elements.h"
#include "types/core/keyspace.h"
#include "types/core/module_type.h"
#include "types/core/sorted_set_rows.h"
#include "types/string_value.h"
#include "types/tree/tree.h"

namespace metastore::replica {
namespace {

using types::Tree;
using types::TreeCursor;
using types::TreeKind;
using types::Type;

// A larger value is left to apply: it would displace many other loads.
constexpr uint64_t kMaxLoadedValueBytes = 128 << 10;

size_t LoadStringRow(const engine::View& view, const KeyLoad& load, types::Record record) {
  const std::optional<types::SpreadString> spread = types::SpreadString::Parse(record.payload());
  if (!spread || spread->length == 0) return 0;
  types::String(view, std::move(record)).Read(std::min(load.offset, spread->length - 1), 1);
  return std::min(spread->row_bytes, spread->length);
}

size_t LoadValue(const TreeCursor& row) {
  return row.Valid() && row.value_size() <= kMaxLoadedValueBytes ? row.value().size() : 0;
}

size_t LoadEnd(const Tree& tree, bool front, bool with_value) {
  const TreeCursor row = tree.At(front ? 0 : tree.size() - 1);
  return with_value ? LoadValue(row) : 0;
}

size_t LoadField(const Tree& fields, std::string_view name, bool with_value) {
  const std::string key = types::ElementKey(name);
  const TreeCursor row = fields.LowerBound(key);
  return with_value && row.Valid() && row.key() == key ? LoadValue(row) : 0;
}

void LoadMember(const engine::View& view, uint64_t id, const KeyLoad& load,
                const KeyLoad::Element& member) {
  const Tree scores(view, id, TreeKind::kScores);
  std::optional<double> new_score = member.score;
  std::string stored;
  if (Tree(view, id, TreeKind::kElements).Get(types::ElementKey(member.name), &stored) &&
      stored.size() == types::kScoreBytes) {
    const auto old_score = std::bit_cast<double>(ReadBig64(stored.data()));
    scores.Get(types::PlaceOf(member.name, old_score), nullptr);
    if (new_score && load.adds_to_score) *new_score += old_score;
  }
  if (new_score) scores.Get(types::PlaceOf(member.name, *new_score), nullptr);
}

size_t CountParts(Type type, const KeyLoad& load) {
  if (!load.contents) return 0;
  // The two ends, and the groups of a stream.
  if (type == Type::kStream) return 3;
  if (type == Type::kList || (type == Type::kZset && load.elements.empty())) return 2;
  return load.elements.size();
}

size_t LoadPart(const engine::View& view, uint64_t id, Type type, const KeyLoad& load,
                size_t part) {
  const Tree elements(view, id, TreeKind::kElements);
  if (type == Type::kStream && part == 2) {
    const Tree groups(view, id, TreeKind::kGroups);
    return LoadEnd(groups, /*front=*/true, false) + LoadEnd(groups, /*front=*/false, false);
  }
  if (type == Type::kStream || type == Type::kList) {
    return LoadEnd(elements, part == 0, load.values);
  }
  if (type == Type::kZset && load.elements.empty()) {
    const Tree scores(view, id, TreeKind::kScores);
    const TreeCursor end = scores.At(part == 0 ? 0 : scores.size() - 1);
    return end.Valid() ? LoadField(elements, types::MemberOf(end.key()), false) : 0;
  }
  if (type == Type::kZset && load.in_score_order) {
    LoadMember(view, id, load, load.elements[part]);
    return 0;
  }
  return LoadField(elements, load.elements[part].name, load.values);
}

// Each page of each element is a part.
void LoadModulePart(const engine::View& view, const types::Record& record, const KeyLoad& load,
                    size_t part, const std::function<void(size_t parts)>& fork) {
  if (load.elements.empty()) return;
  std::string_view rest = record.payload();
  const types::CollectionHeader header = types::CollectionHeader::Take(&rest);
  const size_t elements = load.elements.size();
  const std::vector<engine::PageId> pages =
      types::ModuleTypeOf(record.header().type)
          .PagesFor(header, rest, load.elements[part % elements].name);
  if (part == 0 && elements * pages.size() > 1) fork(elements * pages.size());
  if (part / elements < pages.size()) view.GetPage(pages[part / elements]);
}

}  // namespace

size_t RunLoad(const engine::View& view, const KeyLoad& load, size_t part,
               const std::function<void(size_t parts)>& fork) {
  const std::optional<types::KeyPlace> place =
      load.db ? types::KeyPlace{*load.db, load.key} : types::FindPlace(view, load.key);
  if (!place) return 0;
  std::optional<types::Record> record = types::Peek(view, place->db, place->key);
  if (!record) return 0;
  const size_t bytes = part == 0 ? record->payload().size() : 0;
  const uint64_t id = record->collection_id();
  const Type type = record->header().type;
  if (id == 0) return bytes;
  if (type == Type::kString) {
    return bytes + (load.contents ? LoadStringRow(view, load, std::move(*record)) : 0);
  }
  if (types::Record::Layout(record->payload()) != types::kPaged) return bytes;

  if (part == 0) view.GetPage(types::RootOf(id, TreeKind::kElements));
  if (type >= types::kFirstModuleType) {
    LoadModulePart(view, *record, load, part, fork);
    return bytes;
  }
  // The key may have changed since part 0 counted.
  const size_t parts = CountParts(type, load);
  if (part == 0 && parts > 1) fork(parts);
  return bytes + (part < parts ? LoadPart(view, id, type, load, part) : 0);
}

}  // namespace metastore::replica
