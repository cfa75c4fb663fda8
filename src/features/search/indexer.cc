#include "features/search/indexer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/memory_budget.h"
#include "base/unwind.h"
#include "commands/core/write_rules.h"
#include "engine/core/uncharged.h"
#include "features/search/arguments.h"
#include "features/search/index_trees.h"
#include "features/search/timeless_view.h"
#include "types/core/key_uses.h"

namespace metastore::search {
namespace {

// Before state machine 11, an index never made a deletion fail.
std::optional<MemoryBudget> UnchargedDeletion(const engine::Txn& txn) {
  if (txn.machine_version() >= engine::kFullBudget) return std::nullopt;
  return std::optional<MemoryBudget>(std::in_place, UINT64_MAX);
}

void RestartIdleTime(engine::Txn& txn, const Index& index) {
  if (index.definition.idle_s == 0 || index.is_outgoing) return;
  SaveLastUse(txn, index.name, {txn.entry_index()});
}

}  // namespace

Indexer& Indexer::Of(engine::Txn& txn) {
  Indexer& indexer = txn.Attached<Indexer>();
  indexer.txn_ = &txn;
  return indexer;
}

const std::vector<Indexer::Cached>& Indexer::indexes() {
  if (!stale_) return indexes_;
  // Replicas fill the cache at different points, so it must not be charged to a command.
  // kMaxIndexes, kMaxDefinitionBytes and kMaxKeptPathBytes bound it.
  const engine::NodeLocalWork uncharged;
  std::vector<Cached> before = std::exchange(indexes_, {});
  for (Index& index : MaintainedIndexes(*txn_)) {
    // Compiling paths is the costly part, and a change of the catalog pays only for its own.
    const auto same = std::ranges::find_if(before, [&](const Cached& each) {
      return each.index.name == index.name && each.index.is_outgoing == index.is_outgoing &&
             each.index.definition == index.definition;
    });
    Extractor extractor =
        same != before.end() ? std::move(same->extractor) : Extractor(index.definition);
    indexes_.push_back({std::move(index), std::move(extractor)});
  }
  stale_ = false;
  return indexes_;
}

void Indexer::BeforeCatalogChange() {
  Forget();
  txn_->OnRollback([this] { Forget(); });
}

void Indexer::BeginEntry() {
  if (!indexes().empty()) txn_->observers().Add(this);
}

void Indexer::Create(Index index) {
  BeforeCatalogChange();
  CreateTrees(*txn_, &index);
  SaveIndex(*txn_, index);
  SetBuildCursor(*txn_, index.name, 0);
  RestartIdleTime(*txn_, index);
  txn_->observers().Add(this);
}

void Indexer::Drop(const Index& index, bool keeps_documents) {
  BeforeCatalogChange();
  if (!index.is_outgoing) DropOutgoing(index.name);
  EraseIndex(*txn_, index);
  BuryTrees(*txn_, keeps_documents ? index.notes_id() : index.first_id, index.end_id());
}

void Indexer::DropOutgoing(std::string_view name) {
  if (const std::optional<Index> outgoing = FindOutgoing(*txn_, name)) Drop(*outgoing);
}

void Indexer::Rebuild(Index index, Definition definition) {
  if (BuildCursor(*txn_, index)) {
    BuryTrees(*txn_, index.first_id, index.end_id());
  } else {
    index.is_outgoing = true;
    SaveIndex(*txn_, index);
  }
  Create({index.name, std::move(definition)});
}

void Indexer::Redefine(const Index& index) {
  BeforeCatalogChange();
  SaveIndex(*txn_, index);
}

void Indexer::Refresh(std::string_view key) {
  if (indexes().empty()) return;
  const std::optional<types::Record> record = types::Peek(TimelessView(*txn_), 0, key);
  if (record) {
    OnPut(0, key, record->header(), record->payload());
  } else {
    OnRemove(0, key, {});
  }
}

template <class Update>
void Indexer::UpdateIndexesOf(std::string_view key, Update update) {
  commands::WriteRules& rules = commands::RulesOf(*txn_);
  for (const Cached& each : indexes()) {
    if (!each.index.definition.Covers(key)) continue;
    if (rules.limits_work && rules.upkeep_steps > kMaxUpkeepSteps) {
      throw unwind::CommandStopped{
          Refusal("ERR updating the indexes exceeds the limit of {} steps, so the command had no "
                  "effect. Change fewer keys or paths at a time",
                  kMaxUpkeepSteps)};
    }
    const uint64_t before = txn_->script_steps();
    update(each);
    rules.upkeep_steps += txn_->script_steps() - before;
  }
}

void Indexer::OnPut(int db, std::string_view key, const types::Header& header,
                    std::string_view /*payload*/) {
  if (db != 0) return;
  // The source of a live import has made its write already.
  const commands::WriteRules& rules = commands::RulesOf(*txn_);
  UpdateIndexesOf(key, [&](const Cached& each) {
    IndexKey(*txn_, each.index, each.extractor, key, header,
             rules.limits_work && !rules.follows_source);
    if (each.extractor.Reads(header.type)) RestartIdleTime(*txn_, each.index);
  });
}

void Indexer::OnRemove(int db, std::string_view key, engine::Removal cause) {
  if (db != 0) return;
  const auto uncharged = UnchargedDeletion(*txn_);
  UpdateIndexesOf(key, [&](const Cached& each) {
    UpdateRows(*txn_, each.index, key, Status::NotFound());
    if (cause == engine::Removal::kDeleted) RestartIdleTime(*txn_, each.index);
  });
}

void Indexer::OnFlush(int db) {
  if (db != 0) return;
  const auto uncharged = UnchargedDeletion(*txn_);
  // A live import that takes a new snapshot replaces only the keys.
  const bool keeps_definitions = commands::RulesOf(*txn_).follows_source;
  for (const Cached& each : indexes()) {
    if (each.index.is_outgoing) continue;
    Drop(each.index);
    if (keeps_definitions) {
      Create(each.index);
    } else {
      EraseAliasesOf(*txn_, each.index.name);
    }
  }
}

// The indexes stay with database 0, and are built again from its new keys.
void Indexer::OnSwap(int db, int other_db) {
  if (db != 0 && other_db != 0) return;
  for (const Cached& each : indexes()) {
    if (each.index.is_outgoing) continue;
    Drop(each.index);
    Create(each.index);
  }
}

void IndexKey(engine::Txn& txn, const Index& index, const Extractor& extractor,
              std::string_view key, const types::Header& header, bool may_refuse) {
  // Indexing is not a use of the key that should protect it from eviction.
  const types::UseRecorder::Scope unrecorded(nullptr, false);
  const MemoryBudget::Temporaries temporaries;
  Result<Document> content = extractor.Extract(TimelessView(txn), 0, key, header);
  if (may_refuse && !content.ok() && ExceedsLimit(index.definition, content) &&
      !IndexTrees(txn, index).IsOversized(key)) {
    throw unwind::CommandStopped{NotWhole(index, key, content.status().message())};
  }
  UpdateRows(txn, index, key, std::move(content));
}

}  // namespace metastore::search
