#include "features/search/background.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/dry_run.h"
#include "base/memory_budget.h"
#include "engine/core/released_versions.h"
#include "features/search/index_trees.h"
#include "features/search/indexer.h"
#include "features/search/timeless_view.h"
#include "types/core/key_query.h"
#include "types/core/keyspace_rows.h"
#include "types/core/revision.h"
#include "types/tree/writable_tree.h"

namespace metastore::search {
namespace {

// Constants of the state machine. A step indexes about 1,000 documents of three fields.
constexpr uint64_t kStepWork = 100'000;
constexpr uint64_t kKeysPerScan = 128;
constexpr uint64_t kWorkPerScannedKey = 4;
// For the leader's scan, which the other jobs wait for.
constexpr uint64_t kScannedKeysPerStep = 32 << 10;
constexpr uint64_t kFoundBytesPerStep = 64 << 10;
constexpr uint64_t kFoundKeysPerStep = 1024;
// A step that runs in a command ends while the command's budget still has room for a document.
constexpr uint64_t kDocumentReserveBytes = 8 * kMaxDocumentBytes;

class StepBudget {
 public:
  explicit StepBudget(const engine::Txn& txn) : txn_(txn), start_(txn.script_steps()) {}
  bool spent() const {
    return txn_.script_steps() - start_ >= kStepWork || !MemoryBudget::Fits(kDocumentReserveBytes);
  }

 private:
  const engine::Txn& txn_;
  const uint64_t start_;
};

// Calls visit(key, header) for the keys that the definition covers, until the budget is spent.
// Returns the cursor to continue with, or none at the end of the database.
template <class Visit>
std::optional<uint64_t> VisitCoveredKeys(engine::Txn& txn, int db, const Definition& definition,
                                         uint64_t cursor, const StepBudget& budget, Visit visit) {
  while (!budget.spent()) {
    std::vector<std::pair<std::string, types::Header>> keys;
    const uint64_t next = types::Scan(TimelessView(txn), db, cursor, kKeysPerScan,
                                      [&](std::string_view key, const types::Header& header) {
                                        txn.CountSteps(kWorkPerScannedKey);
                                        if (definition.Covers(key)) keys.emplace_back(key, header);
                                      });
    for (const auto& [key, header] : keys) {
      // A step always gets past the cursor at which its scan began.
      const uint64_t place = types::KeyHash(key) >> types::kCursorShift;
      if (&key != &keys.front().first && place > cursor && budget.spent()) return place;
      UnlessMissed([&, &key = key, &header = header] { visit(key, header); });
    }
    if (next == 0) return std::nullopt;
    cursor = next;
  }
  return cursor;
}

void DeleteIfUnchanged(engine::Txn& txn, int db, std::string_view key, uint64_t revision) {
  types::WritableKey stored(txn, db, key);
  if (stored.found() == nullptr || types::WrittenRevision(stored.found()->header()) > revision) {
    return;
  }
  stored.Delete();
  txn.events().Notify(engine::kNotifyGeneric, "del", db, key);
}

// Returns whether no document is left.
bool DeleteDocuments(engine::Txn& txn, int db, Deletion* deletion) {
  const StepBudget budget(txn);
  const Index& index = deletion->index;
  types::WritableTree documents(txn, index.documents_id(), types::TreeKind::kElements);
  for (std::string key; documents.size() > 0;) {
    if (budget.spent()) return false;
    documents.TakeAt(0, &key, nullptr);
    UnlessMissed([&] { DeleteIfUnchanged(txn, db, key, deletion->revision); });
  }
  if (!deletion->cursor) return true;
  const Extractor extractor(index.definition);
  const auto visit = [&](std::string_view key, const types::Header& header) {
    if (!extractor.Extract(TimelessView(txn), db, key, header).ok()) return;
    DeleteIfUnchanged(txn, db, key, deletion->revision);
  };
  deletion->cursor = VisitCoveredKeys(txn, db, index.definition, *deletion->cursor, budget, visit);
  return !deletion->cursor;
}

void EndStep(engine::Txn& txn, std::string_view name, std::optional<uint64_t> cursor) {
  SetBuildCursor(txn, name, cursor);
  if (!cursor) Indexer::Of(txn).DropOutgoing(name);
}

}  // namespace

std::vector<std::string> FindKeysToIndex(const engine::View& view, const Build& build) {
  const Index index = FindIndex(view, build.name).value();
  std::vector<std::string> args = {build.name, ""};
  uint64_t bytes = 0;
  const uint64_t next =
      types::QueryKeys(TimelessView(view), 0,
                       {.prefixes = index.definition.prefixes,
                        .cursor = build.cursor,
                        .effort = kScannedKeysPerStep},
                       [&](std::string_view key, const types::Header& /*header*/) {
                         bytes += args.emplace_back(key).size();
                         return bytes < kFoundBytesPerStep && args.size() < kFoundKeysPerStep;
                       });
  // Apply scans for itself where the keys are too long for an entry.
  if (bytes > 16 * kFoundBytesPerStep) return {};
  for (const uint64_t number : {index.first_id, build.cursor, next}) PutBig64(&args[1], number);
  return args;
}

void IndexFoundKeys(engine::Txn& txn, commands::Args args) {
  const std::optional<Index> index = FindIndex(txn, args[0]);
  std::string_view place = args[1];
  uint64_t first_id = 0, cursor = 0, next = 0;
  if (!index || !TakeBig64(&place, &first_id) || !TakeBig64(&place, &cursor) ||
      !TakeBig64(&place, &next) || index->first_id != first_id ||
      BuildCursor(txn, *index) != cursor) {
    return;
  }
  const Extractor extractor(index->definition);
  const StepBudget budget(txn);
  const commands::Args keys = args.subspan(2);
  for (const std::string_view& key : keys) {
    const uint64_t reached = types::KeyHash(key) >> types::kCursorShift;
    if (&key != keys.data() && reached > cursor && budget.spent()) {
      return EndStep(txn, index->name, reached);
    }
    UnlessMissed([&] {
      const std::optional<types::Record> record = types::Peek(TimelessView(txn), 0, key);
      if (record) IndexKey(txn, *index, extractor, key, record->header());
    });
  }
  EndStep(txn, index->name, next == 0 ? std::nullopt : std::optional(next));
}

void ContinueBuild(engine::Txn& txn, const Build& build) {
  const Index index = FindIndex(txn, build.name).value();
  const Extractor extractor(index.definition);
  const auto visit = [&](std::string_view key, const types::Header& header) {
    IndexKey(txn, index, extractor, key, header);
  };
  EndStep(txn, build.name,
          VisitCoveredKeys(txn, 0, index.definition, build.cursor, StepBudget(txn), visit));
}

std::optional<Index> FirstOutdatedIndex(const engine::View& view, uint8_t machine_version) {
  if (commands::RuleSetOf(view) != commands::RuleSet::kRedis88) return std::nullopt;
  for (Index& index : AllIndexes(view)) {
    const bool is_current = index.definition.is_strict || machine_version < engine::kWholeValues;
    if (is_current && index.definition.rule_set == commands::RuleSet::kRedis88) continue;
    Definition renewed = index.definition;
    renewed.rule_set = commands::RuleSet::kRedis88;
    // A path that the new rules refuse keeps the index as it is.
    if (CheckPaths(renewed).ok()) return std::move(index);
  }
  return std::nullopt;
}

void RenewIndex(engine::Txn& txn, Index index) {
  Definition definition = index.definition;
  definition.is_strict = txn.machine_version() >= engine::kWholeValues;
  if (std::exchange(definition.rule_set, commands::RuleSet::kRedis88) ==
          commands::RuleSet::kRedis88 &&
      IndexTrees(txn, index).CountFailures() == 0) {
    index.definition = std::move(definition);
    return Indexer::Of(txn).Redefine(index);
  }
  Indexer::Of(txn).Rebuild(index, std::move(definition));
}

void ContinueDeletion(engine::Txn& txn, Deletion deletion) {
  // After a flush, the prefix belongs to no database, or to one whose keys are all newer.
  const auto& prefixes = txn.databases().prefix;
  const auto db = static_cast<int>(std::ranges::find(prefixes, deletion.prefix) - prefixes.begin());
  if (db < engine::kDatabases && !DeleteDocuments(txn, db, &deletion)) {
    return SaveDeletion(txn, deletion);
  }
  EraseDeletion(txn, deletion);
  BuryTrees(txn, deletion.index.documents_id(), deletion.index.documents_id() + 1);
}

uint64_t ScanProgress(uint64_t cursor) {
  constexpr int kFractionBits = 20;
  return (cursor << types::kCursorShift >> (64 - kFractionBits)) * kWholeScan >> kFractionBits;
}

uint64_t KeysLeft(const engine::View& view, uint64_t cursor) {
  const auto keys = static_cast<uint64_t>(types::DatabaseCounts(view, 0).keys);
  return std::max<uint64_t>(keys * (kWholeScan - ScanProgress(cursor)) / kWholeScan, 1);
}

}  // namespace metastore::search
