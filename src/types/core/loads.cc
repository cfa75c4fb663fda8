#include "types/core/loads.h"

#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "engine/core/system_keys.h"
#include "types/core/keyspace.h"

namespace metastore::types {
namespace {

using engine::Family;

constexpr uint64_t Load::*kLoadNumbers[] = {&Load::touched_ms, &Load::chunks, &Load::pieces,
                                            &Load::stored,     &Load::kept,   &Load::expired};

std::string LoadKey(std::string_view id) { return std::string(kLoadPrefix).append(id); }

Load StoredLoad(std::string_view value) {
  std::optional<Load> load = Load::Decode(value);
  CHECK_MSG(load.has_value(), "the record of an import is damaged");
  return std::move(*load);
}

std::vector<std::string> LoadsTouchedBy(const engine::View& view, int64_t time_ms) {
  std::vector<std::string> ids;
  const auto it = view.NewIterator(Family::kSystem, kLoadPrefix, engine::PrefixEnd(kLoadPrefix));
  for (it->Seek(kLoadPrefix); it->Valid(); it->Next()) {
    if (static_cast<int64_t>(StoredLoad(it->value()).touched_ms) > time_ms) continue;
    ids.emplace_back(it->key().substr(kLoadPrefix.size()));
  }
  return ids;
}

// A live import pauses for as long as disk space is low, and ends its own loads.
std::vector<std::string> AbandonedLoads(const engine::View& view) {
  std::vector<std::string> ids = LoadsTouchedBy(view, view.now_ms() - kLoadTimeoutMs);
  std::string plan;
  if (!ids.empty() && view.Get(Family::kSystem, engine::kFollowPrefix, &plan)) ids.clear();
  return ids;
}

}  // namespace

std::optional<Load> Load::Decode(std::string_view value) {
  Load load;
  for (const auto number : kLoadNumbers) {
    if (!TakeVarint(&value, &(load.*number))) return std::nullopt;
  }
  load.first_kept = value;
  return load;
}

void BeginLoad(engine::Txn& txn, std::string_view id) {
  EndLoad(txn, id);
  SaveLoad(txn, id, {});
}

void EndLoad(engine::Txn& txn, std::string_view id) {
  if (!FindLoad(txn, id)) return;
  WritableKey(txn, kStagingDb, id).Delete();
  txn.Delete(Family::kSystem, LoadKey(id));
}

std::optional<Load> FindLoad(const engine::View& view, std::string_view id) {
  std::string value;
  if (!view.Get(Family::kSystem, LoadKey(id), &value)) return std::nullopt;
  return StoredLoad(value);
}

void SaveLoad(engine::Txn& txn, std::string_view id, Load load) {
  load.touched_ms = static_cast<uint64_t>(txn.now_ms());
  std::string value;
  for (const auto number : kLoadNumbers) PutVarint(&value, load.*number);
  txn.Put(Family::kSystem, LoadKey(id), value + load.first_kept);
}

size_t CountLoads(const engine::View& view) { return LoadsTouchedBy(view, INT64_MAX).size(); }

bool HasAbandonedLoads(const engine::View& view) { return !AbandonedLoads(view).empty(); }

void EndAbandonedLoads(engine::Txn& txn) {
  for (const std::string& id : AbandonedLoads(txn)) EndLoad(txn, id);
}

}  // namespace metastore::types
