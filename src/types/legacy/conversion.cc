#include "types/legacy/conversion.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "engine/core/system_keys.h"
#include "engine/core/uncharged.h"
#include "types/core/collection.h"
#include "types/core/keyspace_rows.h"
#include "types/tree/writable_tree.h"

namespace metastore::types {

using engine::Family;
using engine::Txn;

namespace {

// Constants of the state machine: a step reads this many bytes, and each row counts extra.
constexpr uint64_t kStepBytes = 1 << 20;
constexpr uint64_t kRowOverheadBytes = 512;

uint64_t CostOf(const engine::Iterator& it) {
  return kRowOverheadBytes + it.key().size() + it.value().size();
}

std::optional<Conversion> Load(const engine::View& view) {
  std::string value;
  if (!view.Get(Family::kSystem, engine::kConversionKey, &value)) return std::nullopt;
  std::optional<Conversion> state = Conversion::Decode(value);
  CHECK_MSG(state.has_value(), "the record of the conversion is damaged");
  return state;
}

// Writes a row of the source to the target, or erases it there if `value` is null.
void CopyRow(Txn& txn, const Conversion& state, Family family, std::string_view key,
             const std::string* value) {
  const std::string prefix = ElementPrefix(family, state.source);
  if (!key.starts_with(prefix)) return;
  key.remove_prefix(prefix.size());
  const bool is_group_row = state.type == Type::kStream && key[0] != 'e' && key[0] != 'r';
  const TreeKind kind = TreesOf(state.type)[family == Family::kIndex || is_group_row ? 1 : 0];
  // A tree does not need the counts of ranked.h. A list keeps its positions as unused keys.
  if (state.type == Type::kList || kind == TreeKind::kScores) {
    if (key[0] != 0) return;
    key.remove_prefix(1);
  }
  WritableTree tree(txn, state.target, kind);
  if (value != nullptr) {
    tree.Put(key, *value);
  } else {
    tree.Erase(key);
  }
}

void Mirror(Txn& txn, Family family, std::string_view key, const std::string* value) {
  if (txn.machine_version() < engine::kPagedCollections) return;
  // A script that fitted its steps before the upgrade must fit them during the conversion.
  const engine::UnpaidWork unpaid(txn);
  if (const std::optional<Conversion> state = Load(txn)) CopyRow(txn, *state, family, key, value);
}

// Advances the scan, and stops at a collection to convert. False at the end of the keyspace.
bool FindNext(Txn& txn, Conversion* state, uint64_t* cost) {
  auto prefixes = txn.databases().prefix;
  std::ranges::sort(prefixes);
  for (const uint8_t prefix : prefixes) {
    if (txn.Counts(prefix).spread == 0 || state->meta_key >= PrefixRangeEnd(prefix)) continue;
    const auto it = txn.NewIterator(Family::kMeta, PrefixBytes(prefix), PrefixRangeEnd(prefix));
    for (it->Seek(std::max(state->meta_key, PrefixBytes(prefix))); it->Valid(); it->Next()) {
      state->meta_key = it->key();
      if (*cost >= kStepBytes) return true;
      *cost += CostOf(*it);
      std::string_view payload = it->value();
      const Header header = Record::TakeHeader(&payload);
      if (!Record::IsUnpaged(header, payload)) continue;
      state->source = Record::CollectionId(header, payload);
      state->target = txn.NewVersion();
      state->type = header.type;
      state->family = Family::kData;
      state->row.clear();
      return true;
    }
  }
  return false;
}

// True when the family has been copied to its end.
bool CopyRows(Txn& txn, Conversion* state, uint64_t* cost) {
  const std::string prefix = ElementPrefix(state->family, state->source);
  std::vector<std::pair<std::string, std::string>> rows;
  {
    const auto it = txn.NewIterator(state->family, prefix, engine::PrefixEnd(prefix));
    for (it->Seek(std::max(prefix, state->row)); it->Valid() && *cost < kStepBytes; it->Next()) {
      *cost += CostOf(*it);
      rows.emplace_back(it->key(), it->value());
    }
    state->row = it->Valid() ? it->key() : "";
  }
  for (const auto& [key, value] : rows) CopyRow(txn, *state, state->family, key, &value);
  return state->row.empty();
}

void SwitchToCopy(Txn& txn, const Conversion& state, const Record& record) {
  std::string_view rest = record.payload();
  CollectionHeader header = CollectionHeader::Take(&rest);
  header.id = state.target;
  header.paged = true;
  if (state.type == Type::kList) header.traits = 0;
  std::string payload;
  header.AppendTo(&payload);
  if (state.type == Type::kStream) payload.append(rest);
  txn.Put(Family::kMeta, state.meta_key, Record::Encode(record.header(), payload));
  Bury(txn, state.source, state.type, 0);
}

void Advance(Txn& txn, Conversion* state, uint64_t* cost) {
  std::optional<Record> record;
  std::string bytes;
  if (FindPlace(txn, state->meta_key) && txn.Get(Family::kMeta, state->meta_key, &bytes)) {
    record.emplace(std::move(bytes));
  }
  if (record && record->collection_id() == state->source) {
    if (!CopyRows(txn, state, cost)) return;
    if (std::exchange(state->family, Family::kIndex) == Family::kData) return;
    SwitchToCopy(txn, *state, *record);
  } else {
    Bury(txn, state->target, state->type, kPaged);
  }
  state->source = state->target = 0;
}

}  // namespace

std::string Conversion::Encode() const {
  std::string value;
  PutBig64(&value, source);
  PutBig64(&value, target);
  value += {static_cast<char>(type), static_cast<char>(family), static_cast<char>(again)};
  PutBytes(&value, meta_key);
  PutBytes(&value, row);
  return value;
}

std::optional<Conversion> Conversion::Decode(std::string_view value) {
  Conversion state;
  uint8_t type = 0, family = 0, again = 0;
  std::string_view meta_key, row;
  if (!TakeBig64(&value, &state.source) || !TakeBig64(&value, &state.target) ||
      !TakeByte(&value, &type) || !TakeByte(&value, &family) || !TakeByte(&value, &again) ||
      !TakeBytes(&value, &meta_key) || !TakeBytes(&value, &row) || !value.empty() ||
      family >= engine::kFamilyCount) {
    return std::nullopt;
  }
  state.type = static_cast<Type>(type);
  state.family = static_cast<Family>(family);
  state.again = again != 0;
  state.meta_key = meta_key;
  state.row = row;
  return state;
}

void RequestConversion(Txn& txn) {
  const auto has_spread = [&](uint8_t prefix) { return txn.Counts(prefix).spread > 0; };
  if (txn.machine_version() < engine::kPagedCollections ||
      std::ranges::none_of(txn.databases().prefix, has_spread)) {
    return;
  }
  Conversion state = Load(txn).value_or(Conversion());
  state.again = !state.meta_key.empty();
  txn.Put(Family::kSystem, engine::kConversionKey, state.Encode());
}

bool NeedsConversion(const engine::View& view) { return Load(view).has_value(); }

void ConvertSome(Txn& txn) {
  std::optional<Conversion> state = Load(txn);
  if (!state) return;
  for (uint64_t cost = 0; cost < kStepBytes;) {
    if (state->source != 0) {
      Advance(txn, &*state, &cost);
    } else if (!FindNext(txn, &*state, &cost)) {
      if (!state->again) return txn.Delete(Family::kSystem, engine::kConversionKey);
      state.emplace();
    }
  }
  txn.Put(Family::kSystem, engine::kConversionKey, state->Encode());
}

void PutUnpaged(Txn& txn, Family family, std::string_view key, std::string value) {
  Mirror(txn, family, key, &value);
  txn.Put(family, key, std::move(value));
}

void DeleteUnpaged(Txn& txn, Family family, std::string_view key) {
  Mirror(txn, family, key, nullptr);
  txn.Delete(family, key);
}

}  // namespace metastore::types
