#include "features/sharding/state/slot_copy/slot_digest.h"

#include <xxhash.h>

#include <span>
#include <utility>

#include "features/sharding/state/slot_copy/slot_keys.h"
#include "features/sharding/state/slot_copy/steps.h"
#include "types/core/revision_floor.h"
#include "types/hash_rows.h"
#include "types/string_value.h"
#include "types/tree/list_tree.h"

namespace metastore::sharding {
namespace {

// Both shards must use the same values. A piece takes a few milliseconds.
constexpr uint64_t kPieceBytes = 4 << 20;
constexpr uint64_t kBytesPerRow = 64;

// The other trees of these types are indexes. A sorted set's elements may include stale members.
std::span<const types::TreeKind> DigestedTrees(types::Type type) {
  const std::span<const types::TreeKind> trees = types::TreesOf(type);
  if (type == types::Type::kZset) return trees.last(1);
  return type == types::Type::kHash ? trees.first(1) : trees;
}

// The methods that return a bool return false if the piece is full, and leave at_ at the rest.
class Digester {
 public:
  Digester(const engine::View& view, DigestCursor from, int64_t shift_ms)
      : view_(view), floor_(view, 0), shift_ms_(shift_ms), at_(std::move(from)) {}

  DigestPiece Run(const SlotSet& slots) {
    for (std::optional<std::string> from = at_.position; from;) {
      SlotKeys batch = ReadSlotKeys(view_, slots, *from);
      for (const SlotKey& key : batch.keys) {
        if (key.position != at_.position) at_ = {key.position};
        if (!AddKey(key.name(), key.record)) return {hash_, at_};
      }
      from = std::move(batch.next);
    }
    return {hash_, std::nullopt};
  }

 private:
  bool full() const { return work_bytes_ >= kPieceBytes; }

  void AddRow(std::string_view key, std::string_view value, uint64_t number = 0) {
    hash_ = XXH3_64bits_withSeed(key.data(), key.size(), hash_ + number);
    hash_ = XXH3_64bits_withSeed(value.data(), value.size(), hash_);
    work_bytes_ += kBytesPerRow + key.size() + value.size();
  }

  uint64_t DeadlineNumber(std::optional<int64_t> deadline_ms) const {
    return static_cast<uint64_t>(Shifted(deadline_ms, shift_ms_).value_or(0));
  }

  void AddField(const types::CollectionHeader& header, std::string_view field,
                std::string_view value) {
    const uint64_t deadline = DeadlineNumber(types::hash_rows::TakeDeadline(header, &value));
    AddRow(field, value, deadline);
  }

  bool AddKey(std::string_view key, const types::Record& record) {
    if (at_.part == 0) {
      if (full()) return false;
      AddRecord(key, record);
      at_.part = 1;
    }
    if (record.collection_id() == 0) return true;
    const types::Type type = record.header().type;
    if (type == types::Type::kString) return AddStringRows(record.collection_id());
    std::string_view rest = record.payload();
    const types::CollectionHeader header = types::CollectionHeader::Take(&rest);
    if (type == types::Type::kList) return AddListRows(header);
    for (const auto trees = DigestedTrees(type); at_.part <= trees.size(); ++at_.part) {
      if (!AddTreeRows(type, header, trees[at_.part - 1])) return false;
      at_.row = 0;
    }
    return true;
  }

  void AddRecord(std::string_view key, const types::Record& record) {
    const types::Header& header = record.header();
    const bool spread = record.collection_id() != 0;
    AddRow(key, {}, floor_.RevisionOf(key, header) << 8 | static_cast<uint8_t>(header.type));
    AddRow({}, {}, DeadlineNumber(header.deadline_ms));
    if (header.field_deadline_ms) AddRow({}, {}, DeadlineNumber(header.field_deadline_ms));
    std::string_view rest = record.payload();
    if (header.type == types::Type::kString) {
      return AddRow({}, spread ? std::string_view() : rest, types::StringSize(record));
    }
    const types::CollectionHeader collection = types::CollectionHeader::Take(&rest);
    if (spread || header.type != types::Type::kHash) return AddRow({}, rest, collection.count);
    const auto add_field = [&](std::string_view field, std::string_view value) {
      AddField(collection, field, value);
      return true;
    };
    types::Elements(view_, collection, rest).ForEach(add_field);
  }

  bool AddStringRows(uint64_t id) {
    const std::string prefix = types::ElementPrefix(engine::Family::kData, id);
    std::string first = prefix;
    PutBig32(&first, static_cast<uint32_t>(at_.row));
    const auto it = view_.NewIterator(engine::Family::kData, prefix, engine::PrefixEnd(prefix));
    for (it->Seek(first); it->Valid(); it->Next()) {
      at_.row = ReadBig32(it->key().data() + prefix.size());
      if (full()) return false;
      AddRow({}, it->value(), at_.row);
    }
    return true;
  }

  bool AddListRows(const types::CollectionHeader& header) {
    if (at_.row >= header.count) return true;
    const types::ListTree list(view_, header.id, header.count, /*may_have_filters=*/true);
    for (types::TreeCursor row = list.At(at_.row); row.Valid(); list.Step(&row, false), ++at_.row) {
      if (full()) return false;
      AddRow({}, row.value());
    }
    return true;
  }

  bool AddTreeRows(types::Type type, const types::CollectionHeader& header, types::TreeKind kind) {
    const types::Tree tree(view_, header.id, kind);
    for (types::TreeCursor row = tree.At(at_.row); row.Valid(); row.Next(), ++at_.row) {
      if (full()) return false;
      if (type == types::Type::kHash) {
        AddField(header, row.key(), row.value());
      } else {
        AddRow(row.key(), row.value());
      }
    }
    return true;
  }

  const engine::View& view_;
  const types::RevisionFloor floor_;
  const int64_t shift_ms_;
  DigestCursor at_;
  uint64_t hash_ = 0;
  uint64_t work_bytes_ = 0;
};

}  // namespace

std::string DigestPiece::Encode() const {
  std::string encoded;
  PutFields(&encoded, hash);
  if (next) PutFields(&encoded, next->position, next->part, next->row);
  return encoded;
}

DigestPiece DigestSlots(const engine::View& view, const SlotSet& slots, const DigestCursor& from,
                        int64_t shift_ms) {
  return Digester(view, from, shift_ms).Run(slots);
}

}  // namespace metastore::sharding
