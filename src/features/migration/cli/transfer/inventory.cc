#include "features/migration/cli/transfer/inventory.h"

#include <fmt/format.h>

#include "cli/subcommands/progress.h"
#include "features/migration/node/module_commands.h"
#include "rdb/piece.h"
#include "rdb/rdb_format.h"

namespace metastore::migration {
namespace {

size_t HashOf(std::string_view key) { return std::hash<std::string_view>()(key); }

}  // namespace

std::string CountKeys(uint64_t keys) { return fmt::format("{} key{}", keys, keys == 1 ? "" : "s"); }

Status Inventory::OnPiece(const rdb::KeyHeader& key, const rdb::Piece& piece) {
  if (!piece.last) return Status::Ok();
  Database& database = databases_[static_cast<size_t>(key.db)];
  ++database.keys;
  ++database.by_type[static_cast<size_t>(piece.type)];
  if (rdb::IsOfModule(piece)) ++module_keys_;
  if (key.expire_at_ms) ++database.expiring;
  return Status::Ok();
}

Status Inventory::OnLibrary(std::string_view /*code*/) {
  ++libraries_;
  return Status::Ok();
}

Status Inventory::OnUnsupported(const rdb::KeyHeader& key, std::string_view type) {
  constexpr size_t kMaxRememberedKeys = 100'000;
  if (reported_.size() == kMaxRememberedKeys) reported_.clear();
  if (!reported_.insert(HashOf(key.name) + static_cast<size_t>(key.db)).second) return Status::Ok();
  ++met_unsupported_;
  if (!Chooses(key)) return Status::Ok();
  ++unsupported_;
  PrintNotice(fmt::format("unsupported: key {} of database {}: {}", rdb::QuoteName(key.name),
                          key.db, type));
  return Status::Ok();
}

Status Inventory::OnModuleData(std::string_view module) {
  OnWarning(SkippedModuleDataWarning(module));
  return Status::Ok();
}

void Inventory::OnWarning(std::string_view message) {
  PrintNotice(fmt::format("warning: {}", message));
}

bool Inventory::MayBeUnsupported(std::string_view key) const {
  if (reported_.size() < met_unsupported_) return true;  // some were forgotten
  const auto next = reported_.lower_bound(HashOf(key));
  return next != reported_.end() && *next - HashOf(key) < engine::kDatabases;
}

void Inventory::ResetCounts() {
  databases_.fill({});
  module_keys_ = libraries_ = 0;
}

uint64_t Inventory::keys() const {
  uint64_t keys = 0;
  for (const Database& database : databases_) keys += database.keys;
  return keys;
}

int Inventory::highest_db() const {
  size_t db = databases_.size() - 1;
  while (db > 0 && databases_[db].keys == 0) --db;
  return static_cast<int>(db);
}

std::string Inventory::Describe() const {
  std::string text;
  for (size_t db = 0; db < databases_.size(); ++db) {
    const Database& database = databases_[db];
    if (database.keys == 0) continue;
    std::string types;
    for (size_t type = 0; type < database.by_type.size(); ++type) {
      if (database.by_type[type] == 0) continue;
      types += fmt::format("{}{} {}", types.empty() ? "" : ", ",
                           types::TypeName(static_cast<types::Type>(type)), database.by_type[type]);
    }
    text += fmt::format("database {}: {} ({}), {} with a TTL\n", db, CountKeys(database.keys),
                        types, database.expiring);
  }
  if (libraries_ > 0) text += fmt::format("function libraries: {}\n", libraries_);
  return text;
}

}  // namespace metastore::migration
