#include "machine/cleanup.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/parse.h"
#include "commands/core/write_rules.h"
#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "machine/cleanup_job.h"
#include "machine/shards/items.h"
#include "types/core/expiry_counts.h"
#include "types/core/keyspace.h"
#include "types/core/logical_size.h"
#include "types/core/reclaim_backlog.h"
#include "types/core/slot_walks.h"
#include "types/core/stored_keys.h"
#include "types/hash.h"
#include "types/legacy/conversion.h"
#include "types/tree/whole_trees.h"

namespace metastore::replica {
namespace {

using jobs::Backlog;
using jobs::CleanupJob;
using jobs::JobTraits;

// What one item removes, roughly.
constexpr uint64_t kCollectionsPerItem = 256;
constexpr uint64_t kSubtreesPerItem = 64;

Backlog MeasureConversion(const jobs::Round& round) {
  std::string record;
  if (round.view.Get(engine::Family::kSystem, engine::kConversionKey, &record)) {
    const std::optional<types::Conversion> conversion = types::Conversion::Decode(record);
    CHECK_MSG(conversion.has_value(), "the record of the conversion is damaged");
    // A collection is copied before its old rows are freed.
    return {types::StoredKeysFrom(round.view, conversion->meta_key), round.node.applied,
            round.node.cluster_disk_nearly_full};
  }
  const std::optional<types::Census> census = types::Census::Load(round.view);
  return Steady(round, census ? types::StoredKeysFrom(round.view, census->next) : 0);
}

// args := (meta key, deadline in ms as text)*
Status CheckExpiries(commands::Args args) {
  if (args.size() % 2 != 0) return Status::Corruption("an expiry without its deadline");
  for (size_t i = 0; i < args.size(); i += 2) {
    if (args[i].size() < types::kMetaKeyHead)
      return Status::Corruption("an expiry with an invalid key");
    int64_t deadline_ms = 0;
    if (!ParseInt64(args[i + 1], &deadline_ms))
      return Status::Corruption("an expiry with an invalid time");
  }
  return Status::Ok();
}

void Expire(const Item& item, engine::Txn& txn, DeletionWork* work, NodeStatistics& statistics) {
  if (commands::RulesOf(txn).follows_source) return;
  size_t fields_left = types::kMaxExpiredFieldsPerItem;
  for (size_t i = 0; i < item.args.size() && fields_left > 0 && !work->spent(); i += 2) {
    if (!types::IsWritableMetaKey(txn, item.args[i])) continue;
    const DeletionWork::Scope counted(work, txn);
    int64_t deadline_ms = 0;
    CHECK(ParseInt64(item.args[i + 1], &deadline_ms));
    if (item.kind == ItemKind::kExpireFields) {
      const size_t erased = types::DeleteExpiredFields(txn, item.args[i], deadline_ms, fields_left);
      fields_left -= erased;
      statistics.expired_fields += erased;
    } else if (types::DeleteIfExpired(txn, item.args[i], deadline_ms)) {
      ++statistics.expired_keys;
    }
  }
}

// Without a name, the record is the lower bound of the others.
bool IsDeadCollection(SystemRecord record) {
  if (record.name.empty()) return record.value.size() == sizeof(uint64_t);
  return record.name.size() == sizeof(uint64_t) &&
         (record.value.size() == 1 || record.value.size() == 1 + sizeof(uint64_t));
}

bool IsDeadDatabase(SystemRecord record) {
  uint8_t stage = 0;
  uint64_t version = 0;
  return NamesDatabasePrefix(record) && TakeByte(&record.value, &stage) && stage <= 2 &&
         TakeBig64(&record.value, &version) && record.value.empty() == (stage != 2);
}

}  // namespace

std::vector<ItemType> Cleanup::ItemTypes() const {
  return {{ItemKind::kExpire, Touches::kEveryOtherArgument, CheckArguments<CheckExpiries>},
          {ItemKind::kExpireFields, Touches::kEveryOtherArgument, CheckArguments<CheckExpiries>},
          {ItemKind::kReclaim},
          {ItemKind::kConvert},
          {.kind = ItemKind::kLowDisk, .has_reply = false}};
}

void Cleanup::Apply(const Item& item, bool /*own*/, std::string* /*reply*/) {
  if (item.kind == ItemKind::kReclaim) {
    types::Reclaim(txn());
    host().must_commit = true;
  } else if (item.kind == ItemKind::kConvert) {
    types::ConvertSome(txn());
    host().size_rebased = true;
    types::ContinueCensus(txn());
  } else if (item.kind == ItemKind::kLowDisk) {
    commands::RulesOf(txn()).low_disk = txn().machine_version() >= engine::kLowDiskScripts;
    commands::RulesOf(txn()).near_floor = !item.args.empty();
  } else {
    Expire(item, txn(), &expiry_work_, host().statistics);
  }
}

// A move needs both shards to count the same size for its keys.
Status Cleanup::CheckMove(const engine::View& view, shards::MoveStage stage) const {
  const bool starts = stage == shards::MoveStage::kBegin || stage == shards::MoveStage::kAccept;
  if (!starts || (!types::NeedsConversion(view) && !types::Census::Load(view))) return Status::Ok();
  return shards::NotYet(
      "data of an older version is still being converted; backlog_conversion in INFO shows what is "
      "left");
}

void Cleanup::Load() { types::LoadCensus(txn()); }

void Cleanup::BeginBatch(const BatchHeader& /*header*/) {
  commands::RulesOf(txn()).low_disk = false;
}

void Cleanup::EndEntry() {
  const types::ExpiryCounts counts = std::exchange(txn().Attached<types::ExpiryCounts>(), {});
  host().statistics.expired_keys += counts.keys;
  host().statistics.expired_fields += counts.fields;
}

void Cleanup::AddJobs(const jobs::JobOptions& /*options*/, jobs::Jobs* jobs) const {
  jobs->push_back(std::make_unique<CleanupJob>(
      JobTraits{.name = "reclaim", .unit = kCollectionsPerItem}, ItemKind::kReclaim,
      [length = types::QueueLength()](const jobs::Round& round) mutable {
        return Steady(round, types::CountUnreclaimed(round.view, &length));
      }));
  jobs->push_back(std::make_unique<CleanupJob>(
      JobTraits{.name = "trim", .unit = kSubtreesPerItem}, ItemKind::kReclaim,
      [](const jobs::Round& round) { return Steady(round, types::CountDetached(round.view)); }));
  // Writers add nothing to this backlog.
  jobs->push_back(std::make_unique<CleanupJob>(JobTraits{.name = "conversion", .scales = false},
                                               ItemKind::kConvert, MeasureConversion));
}

std::vector<RecordType> Cleanup::RecordTypes() const {
  return {
      {engine::kDeadCollectionPrefix, IsDeadCollection, "the dead collection {} does not decode"},
      {engine::kDeadDatabasePrefix, IsDeadDatabase, "the dead database {} does not decode"},
      {engine::kCensusKey, IsSingle<types::Census::Decode>,
       "the record of the census does not decode"},
      {engine::kConversionKey, IsSingle<types::Conversion::Decode>,
       "the record of the conversion does not decode"}};
}

}  // namespace metastore::replica
