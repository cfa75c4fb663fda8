#include "types/core/keyspace.h"

#include <xxhash.h>

#include <algorithm>

#include "base/algorithms/crc16.h"
#include "base/check.h"
#include "base/coding.h"
#include "base/memory_budget.h"
#include "engine/core/slot_states.h"
#include "engine/core/system_keys.h"
#include "engine/core/uncharged.h"
#include "types/core/database_change.h"
#include "types/core/expiry_counts.h"
#include "types/core/key_uses.h"
#include "types/core/keyspace_rows.h"
#include "types/core/loads.h"
#include "types/core/logical_size.h"
#include "types/core/lookups.h"
#include "types/core/module_type.h"
#include "types/core/name_index.h"
#include "types/core/revision.h"
#include "types/core/watch.h"
#include "types/legacy/conversion.h"
#include "types/tree/whole_trees.h"

namespace metastore::types {

using engine::Family;
using engine::InlineBytes;
using engine::KeyCounts;
using engine::KeyObserver;
using engine::Txn;
using engine::View;

// Family::kMeta
//   key      := prefix:u8 hash:be64 user_key      prefix: physical, see DatabaseMap
//   hash     := slot:14 bits, top 50 bits of XXH3_64(user_key)
//   record   := flags:u8 [module_type:u8] [deadline_ms:varint] [field_deadline_ms:varint]
//               version:varint [tree_bytes:varint] payload
//   flags    := bits 0-2 type, bit 3 the version is a revision, bit 4 has a deadline, bits 5-6
//               string form (collections: bit 5 has tree_bytes),
//               bit 7 has a field deadline (hashes only); type 7: module_type follows
//   payload  := see string_value.h and collection.h
//
// Family::kIndex
//   expiry   := 'e' prefix:u8 deadline_ms:be64 hash:be64 user_key      value empty
//   fields   := 'h' prefix:u8 deadline_ms:be64 hash:be64 user_key      value empty
//
// The prefix stands before the deadline so that flushing a database leaves one range to remove.
namespace {

constexpr uint8_t kTypeMask = 0x07;
constexpr uint8_t kTypeEscape = 0x07;
constexpr uint8_t kHasRevision = 0x08;
constexpr uint8_t kHasDeadline = 0x10;
constexpr int kFormShift = 5;
constexpr uint8_t kFormMask = 0x03;
constexpr uint8_t kHasTreeBytes = 0x20;
constexpr uint8_t kHasFieldDeadline = 0x80;

bool TakeDeadline(std::string_view* bytes, std::optional<int64_t>* deadline_ms) {
  uint64_t number = 0;
  if (!TakeVarint(bytes, &number) || number == 0 || number > INT64_MAX) return false;
  *deadline_ms = static_cast<int64_t>(number);
  return true;
}

InlineBytes InlineMetaKey(uint8_t prefix, std::string_view key) {
  const uint64_t hash = KeyHash(key);
  InlineBytes meta_key;
  meta_key.AppendByte(prefix);
  meta_key.AppendBig64(hash);
  meta_key.Append(key);
  return meta_key;
}

}  // namespace

std::string_view TypeName(Type type) {
  switch (type) {
    case Type::kString:
      return "string";
    case Type::kList:
      return "list";
    case Type::kSet:
      return "set";
    case Type::kZset:
      return "zset";
    case Type::kHash:
      return "hash";
    case Type::kStream:
      return "stream";
  }
  return ModuleTypeOf(type).name();
}

std::span<const TreeKind> TreesOf(Type type) {
  static constexpr TreeKind kOfZset[] = {TreeKind::kElements, TreeKind::kScores};
  static constexpr TreeKind kOfHash[] = {TreeKind::kElements, TreeKind::kDeadlines};
  static constexpr TreeKind kOfStream[] = {TreeKind::kElements, TreeKind::kGroups};
  static constexpr TreeKind kOfList[] = {TreeKind::kElements, TreeKind::kFilters};
  static constexpr TreeKind kOfOthers[] = {TreeKind::kElements};
  if (type == Type::kZset) return kOfZset;
  if (type == Type::kHash) return kOfHash;
  if (type == Type::kStream) return kOfStream;
  if (type == Type::kList) return kOfList;
  return kOfOthers;
}

uint64_t KeyHash(std::string_view key) {
  uint64_t slot = static_cast<uint64_t>(KeySlot(key));
  return slot << (64 - kSlotBits) | XXH3_64bits(key.data(), key.size()) >> kSlotBits;
}

std::string MetaKey(uint8_t prefix, std::string_view key) {
  return std::string(InlineMetaKey(prefix, key));
}

void AppendMetaKey(uint8_t prefix, std::string_view key, std::string* out) {
  out->append(InlineMetaKey(prefix, key));
}

std::string Record::Encode(const Header& header, std::string_view payload) {
  InlineBytes head;
  const auto type = static_cast<uint8_t>(header.type);
  uint8_t flags = static_cast<uint8_t>(std::min(type, kTypeEscape) |
                                       static_cast<uint8_t>(header.form) << kFormShift);
  if (HasRevision(header)) flags |= kHasRevision;
  if (header.deadline_ms) flags |= kHasDeadline;
  if (header.field_deadline_ms) flags |= kHasFieldDeadline;
  if (header.tree_bytes != 0) flags |= kHasTreeBytes;
  head.AppendByte(flags);
  if (type >= kTypeEscape) head.AppendByte(type);
  if (header.deadline_ms) {
    CHECK_GT(*header.deadline_ms, 0);
    head.AppendVarint(static_cast<uint64_t>(*header.deadline_ms));
  }
  if (header.field_deadline_ms) {
    CHECK_GT(*header.field_deadline_ms, 0);
    head.AppendVarint(static_cast<uint64_t>(*header.field_deadline_ms));
  }
  head.AppendVarint(header.version & ~kRevisionBit);
  if (header.tree_bytes != 0) head.AppendVarint(header.tree_bytes);
  if (head.view().size() + payload.size() <= InlineBytes::kCapacity) {
    head.Append(payload);
    return std::string(head.view());
  }
  std::string bytes;
  bytes.reserve(head.view().size() + payload.size());
  bytes.append(head.view()).append(payload);
  return bytes;
}

std::optional<Header> Record::ParseHeader(std::string_view* bytes) {
  Header header;
  uint8_t flags = 0;
  if (!TakeByte(bytes, &flags)) return std::nullopt;
  uint8_t type = flags & kTypeMask;
  if (type == kTypeEscape && (!TakeByte(bytes, &type) || FindModuleType(Type{type}) == nullptr)) {
    return std::nullopt;
  }
  header.type = Type{type};
  const bool has_tree_bytes = header.type != Type::kString && (flags & kHasTreeBytes) != 0;
  if (has_tree_bytes) flags ^= kHasTreeBytes;
  header.form = static_cast<StringForm>(flags >> kFormShift & kFormMask);
  if (header.type < Type::kString ||
      (header.type != Type::kString && header.form != StringForm::kPlain)) {
    return std::nullopt;
  }
  if (flags & kHasDeadline && !TakeDeadline(bytes, &header.deadline_ms)) return std::nullopt;
  if (flags & kHasFieldDeadline &&
      (header.type != Type::kHash || !TakeDeadline(bytes, &header.field_deadline_ms))) {
    return std::nullopt;
  }
  if (!TakeVarint(bytes, &header.version) || HasRevision(header)) return std::nullopt;
  if (flags & kHasRevision) header.version |= kRevisionBit;
  if (has_tree_bytes && (!TakeVarint(bytes, &header.tree_bytes) || header.tree_bytes == 0)) {
    return std::nullopt;
  }
  return header;
}

Header Record::TakeHeader(std::string_view* bytes) {
  std::optional<Header> header = ParseHeader(bytes);
  CHECK_MSG(header.has_value(), "a key's record is damaged");
  return *header;
}

uint64_t Record::CollectionId(const Header& header, std::string_view payload) {
  if (header.type == Type::kString && header.form != StringForm::kSpread) return 0;
  uint8_t traits = 0;
  CHECK_MSG(TakeByte(&payload, &traits), "a collection's record is damaged");
  if ((traits & kSpread) == 0) return 0;
  uint64_t id = 0;
  CHECK_MSG(TakeBig64(&payload, &id) && id != 0, "a collection's record is damaged");
  return id;
}

Record::Record(std::string bytes) : bytes_(std::move(bytes)) {
  std::string_view rest = bytes_;
  header_ = TakeHeader(&rest);
  payload_offset_ = bytes_.size() - rest.size();
}

std::string ElementPrefix(Family family, uint64_t collection_id) {
  std::string prefix;
  if (family == Family::kIndex) prefix.push_back(kElementTag);
  PutBig64(&prefix, collection_id);
  return prefix;
}

namespace {

std::optional<Record> LookUp(const View& view, int db, std::string_view key, bool is_use) {
  const InlineBytes meta_key = InlineMetaKey(PrefixOf(view, db), key);
  std::string bytes;
  std::optional<Record> record;
  if (view.Get(Family::kMeta, meta_key, &bytes)) record.emplace(std::move(bytes));
  if (record && view.Expired(record->header().deadline_ms)) record.reset();
  if (record && is_use) UseRecorder::Note(meta_key, Use::kRead);
  Lookups::Note(key, record.has_value());
  return record;
}

}  // namespace

std::optional<Record> Find(const View& view, int db, std::string_view key) {
  return LookUp(view, db, key, /*is_use=*/true);
}

std::optional<Record> Peek(const View& view, int db, std::string_view key) {
  return LookUp(view, db, key, /*is_use=*/false);
}

bool Exists(const View& view, int db, std::string_view key) {
  return Peek(view, db, key).has_value();
}

uint64_t VersionOf(const View& view, int db, std::string_view key) {
  std::optional<Record> record = Peek(view, db, key);
  return record ? record->header().version : 0;
}

WritableKey::WritableKey(Txn& txn, int db, std::string_view key)
    : WritableKey(
          txn,
          db == kStagingDb ? InlineBytes(StagedKey(key)) : InlineMetaKey(PrefixOf(txn, db), key),
          db) {
  if (txn_.Expired(deadline_ms_)) {
    Expire();
    CountExpired(txn_, {.keys = 1});
  }
  Lookups::Note(key, exists_);
  // Only this node sees a trial, so it must report the use as it reports a read.
  if (exists_ && db_ != kStagingDb) {
    UseRecorder::Note(meta_key_, txn_.in_apply() ? Use::kWrite : Use::kRead);
  }
}

WritableKey::WritableKey(Txn& txn, InlineBytes&& meta_key, int db)
    : txn_(txn), db_(db), meta_key_(std::move(meta_key)) {
  Load();
}

// A staged value has no key yet.
KeyPlace WritableKey::place() const {
  return {db_, db_ == kStagingDb ? std::string_view() : UserKeyOf(meta_key_)};
}

void WritableKey::Tell() { txn_.events().Touch(db_, UserKeyOf(meta_key_)); }

void WritableKey::Load() {
  // Never so short that they lie in the string object: views into them survive its moves.
  std::string bytes(2 * sizeof(std::string) - 1, '\0');
  if (!txn_.Get(db_ == kStagingDb ? Family::kSystem : Family::kMeta, meta_key_, &bytes)) return;
  found_.emplace(std::move(bytes));
  exists_ = true;
  const Header& header = found_->header();
  deadline_ms_ = header.deadline_ms;
  field_deadline_ms_ = header.field_deadline_ms;
  type_ = header.type;
  collection_id_ = found_->collection_id();
  if (collection_id_ != 0) layout_ = Record::Layout(found_->payload());
  if (db_ != kStagingDb) counted_bytes_ = CountedBytes(txn_, meta_key_, *found_);
}

void WritableKey::Count(int64_t bytes) {
  const int64_t more = bytes - std::exchange(counted_bytes_, bytes);
  if (more != 0) txn_.AddCounts(static_cast<uint8_t>(meta_key_.view()[0]), {.bytes = more});
}

// Makes the indexes and the counters follow a record that comes, changes or goes.
void WritableKey::Follow(bool exists, const Header& header, uint64_t collection_id) {
  const auto index = [this](char tag, std::optional<int64_t> from, std::optional<int64_t> to) {
    if (from == to) return;
    if (from) txn_.Delete(Family::kIndex, ExpiryKey(tag, meta_key_, *from));
    if (to) txn_.Put(Family::kIndex, ExpiryKey(tag, meta_key_, *to), "");
  };
  index(kExpiryTag, deadline_ms_, header.deadline_ms);
  index(kFieldExpiryTag, field_deadline_ms_, header.field_deadline_ms);
  if (exists != exists_) IndexExistence(txn_, meta_key_, exists);
  const KeyCounts more = {
      int64_t{exists} - int64_t{exists_},
      int64_t{header.deadline_ms.has_value()} - int64_t{deadline_ms_.has_value()},
      int64_t{collection_id != 0} - int64_t{collection_id_ != 0}};
  if (more != KeyCounts{}) txn_.AddCounts(static_cast<uint8_t>(meta_key_.view()[0]), more);
  exists_ = exists;
  deadline_ms_ = header.deadline_ms;
  field_deadline_ms_ = header.field_deadline_ms;
  type_ = header.type;
  collection_id_ = collection_id;
}

void WritableKey::Put(const Header& header, std::string_view payload) {
  if (txn_.Expired(header.deadline_ms)) {
    // Redis stores it, and deletes it when it is next looked for.
    if (!exists_) {
      txn_.events().NotifyNew(db_, UserKeyOf(meta_key_));
      NoteRemoval(txn_, meta_key_);
    }
    Delete();
    return;
  }
  const uint64_t id = Record::CollectionId(header, payload);
  if (collection_id_ != 0 && collection_id_ != id) Bury(txn_, collection_id_, type_, layout_);
  if (db_ == kStagingDb) [[unlikely]] {
    txn_.Put(Family::kSystem, meta_key_, Record::Encode(header, payload));
    exists_ = true;
    type_ = header.type;
    collection_id_ = id;
    if (id != 0) layout_ = Record::Layout(payload);
    return;
  }
  Header stored = header;
  stored.version = txn_.machine_version() >= engine::kCoordination
                       ? kRevisionBit | txn_.NewRevision()
                       : txn_.NewVersion();
  if (txn_.machine_version() >= engine::kCurrentRedis) {
    const engine::UnpaidWork unpaid(txn_);
    stored.tree_bytes = id == 0 ? 0 : WeightOf(txn_, header, payload);
    Count(LogicalBytes(UserKeyOf(meta_key_), stored, payload));
  }
  // `payload` may point into found_, which therefore stays.
  txn_.Put(Family::kMeta, meta_key_, Record::Encode(stored, payload));
  const bool is_new = !exists_;
  if (is_new) UseRecorder::Note(meta_key_, Use::kCreate);
  const bool has_new_id = id != collection_id_;
  if (id != 0) layout_ = Record::Layout(payload);
  Follow(true, stored, id);
  if (has_new_id && Record::IsUnpaged(header, payload)) RequestConversion(txn_);
  Tell();
  txn_.observers().NotifyUnlessBulk(&KeyObserver::OnPut, db_, UserKeyOf(meta_key_), stored,
                                    payload);
  if (is_new) txn_.events().NotifyNew(db_, UserKeyOf(meta_key_));
}

void WritableKey::SetDeadline(std::optional<int64_t> deadline_ms) {
  CHECK(found_.has_value());
  Header header = found_->header();
  header.deadline_ms = deadline_ms;
  Put(header, found_->payload());
}

void WritableKey::Delete(engine::Removal cause) {
  if (collection_id_ != 0) Bury(txn_, collection_id_, type_, layout_);
  Release(cause);
}

void WritableKey::Vacate() {
  if (exists_ && db_ != kStagingDb) txn_.events().Vacated(db_, UserKeyOf(meta_key_));
  Delete();
}

void WritableKey::Expire() {
  Delete(engine::Removal::kExpired);
  txn_.events().Notify(engine::kNotifyExpired, "expired", db_, UserKeyOf(meta_key_));
}

void WritableKey::Release(engine::Removal cause) {
  if (!exists_) return;
  if (db_ == kStagingDb) [[unlikely]] {
    txn_.Delete(Family::kSystem, meta_key_);
    exists_ = false;
    collection_id_ = 0;
    found_.reset();
    return;
  }
  txn_.Delete(Family::kMeta, meta_key_);
  NoteRemoval(txn_, meta_key_);
  Follow(false, Header(), 0);
  Count(0);
  UseRecorder::Note(meta_key_, Use::kRemove);
  Tell();
  txn_.observers().NotifyUnlessBulk(&KeyObserver::OnRemove, db_, UserKeyOf(meta_key_), cause);
  found_.reset();
}

void Rename(Txn& txn, int db, std::string_view from, int to_db, std::string_view to) {
  CHECK(db != to_db || from != to);
  WritableKey source(txn, db, from);
  WritableKey target(txn, to_db, to);
  CHECK(source.found() != nullptr);
  if (target.found() != nullptr) txn.events().NotifyNew(to_db, to);
  target.Put(source.found()->header(), source.found()->payload());
  source.Release();
}

namespace {

void CopyElements(Txn& txn, Family family, uint64_t from, uint64_t to) {
  const std::string begin = ElementPrefix(family, from);
  std::vector<std::pair<std::string, std::string>> rows;
  {
    // The values move into the Txn, which charges them again.
    const MemoryBudget::Temporaries temporaries;
    auto it = txn.NewIterator(family, begin, engine::PrefixEnd(begin));
    for (it->Seek(begin); it->Valid(); it->Next()) {
      MemoryBudget::HoldElement(it->key().size() + it->value().size());
      rows.emplace_back(ElementPrefix(family, to).append(it->key().substr(begin.size())),
                        it->value());
    }
  }
  for (auto& [key, value] : rows) txn.Put(family, key, std::move(value));
}

}  // namespace

void Copy(Txn& txn, int db, std::string_view from, int to_db, std::string_view to) {
  CHECK(db != to_db || from != to);
  std::optional<Record> source = Find(txn, db, from);
  CHECK(source.has_value());
  std::string payload(source->payload());
  if (const uint64_t id = source->collection_id(); id != 0) {
    const uint64_t copy = txn.NewVersion();
    if (Record::Layout(payload) == kPaged) {
      CopyTrees(txn, id, copy, TreesOf(source->header().type));
    } else {
      for (Family family : {Family::kData, Family::kIndex}) CopyElements(txn, family, id, copy);
    }
    std::string copy_id;
    PutBig64(&copy_id, copy);
    payload.replace(1, copy_id.size(), copy_id);
  }
  WritableKey target(txn, to_db, to);
  if (target.found() != nullptr) txn.events().NotifyNew(to_db, to);
  target.Put(source->header(), payload);
}

KeyCounts DatabaseCounts(const View& view, int db) {
  const KeyCounts all = view.Counts(PrefixOf(view, db));
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  if (states == nullptr || db != 0) return all;
  // After a flush the hidden counts are too high until the end of the item.
  const auto visible = [&](int64_t KeyCounts::*count) {
    return std::max<int64_t>(0, all.*count - states->hidden().*count);
  };
  return {visible(&KeyCounts::keys), visible(&KeyCounts::expiring), visible(&KeyCounts::spread),
          visible(&KeyCounts::bytes)};
}

void SwapDatabases(Txn& txn, int a, int b) {
  CHECK(a >= 0 && a < engine::kDatabases);
  CHECK(b >= 0 && b < engine::kDatabases);
  DatabaseChange change(txn, a == 0 || b == 0);
  for (int db : {a, b}) NoteSwap(txn, db);
  engine::DatabaseMap map = txn.databases();
  std::swap(map.prefix[a], map.prefix[b]);
  txn.SetDatabases(map);
  if (txn.machine_version() >= engine::kCoordination && a != b) {
    txn.NewRevision();
    for (int db : {a, b}) ReviseDatabase(txn, db);
    txn.observers().Notify(&KeyObserver::OnSwap, a, b);
  }
  change.Finish();
  for (int db : {a, b}) txn.events().TouchDatabase(db);
}

std::optional<KeyPlace> FindPlace(const View& view, std::string_view meta_key) {
  if (meta_key.size() < kMetaKeyHead) return std::nullopt;
  const auto& live = view.databases().prefix;
  const auto it = std::find(live.begin(), live.end(), static_cast<uint8_t>(meta_key[0]));
  const std::string_view key = UserKeyOf(meta_key);
  if (it == live.end() || HashOf(meta_key) != KeyHash(key)) return std::nullopt;
  return KeyPlace{static_cast<int>(it - live.begin()), key};
}

bool DeleteIfExpired(Txn& txn, std::string_view meta_key, int64_t deadline_ms) {
  CHECK_GE(meta_key.size(), kMetaKeyHead);
  // A flushed database's key is dead already, and its range must not be touched any more.
  const std::optional<KeyPlace> place = FindPlace(txn, meta_key);
  if (!place || deadline_ms > txn.now_ms()) return false;
  WritableKey key(txn, InlineBytes(meta_key), place->db);
  if (key.found() == nullptr || key.found()->header().deadline_ms != deadline_ms) return false;
  key.Expire();
  return true;
}

}  // namespace metastore::types
