#include "features/migration/state/records.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text/encodings.h"
#include "engine/core/system_keys.h"
#include "machine/fields.h"
#include "types/core/loads.h"
#include "types/core/shadow_databases.h"

namespace metastore::migration {
namespace {

using engine::Family;
using engine::kFollowPrefix;

std::string ProgressKey(size_t source) {
  CHECK_LT(source, kMaxSources);
  return std::string(kFollowPrefix) + static_cast<char>(source);
}

template <class Record, class Visit>
auto VisitProgress(Record& p, Visit visit) {
  return visit(p.token, p.steps, p.copy, p.replication_id, p.offset, p.db, p.unpurged_dbs,
               p.purge_cursor, p.link, p.error, p.updated_ms, p.source_offset, p.lag_bytes,
               p.snapshots, p.snapshot_keys, p.snapshot_read_bytes, p.snapshot_total_bytes);
}

template <class Record, class Visit>
auto VisitRules(Record& p, Visit visit) {
  return visit(p.rules, p.recopied_keys, p.index_refusals, p.stale_cause, p.index_refusal,
               p.stale.spreads);
}

template <class Record>
std::optional<Record> ReadRecord(const engine::View& view, std::string_view key) {
  std::string value;
  if (!view.Get(Family::kSystem, key, &value)) return std::nullopt;
  std::optional<Record> record = Record::Decode(value);
  CHECK_MSG(record.has_value(), "a stored record of the live import is damaged");
  return record;
}

}  // namespace

std::string Plan::Encode() const {
  std::string value;
  PutFields(&value, generation, cluster, user, password, uses_tls, server_name, flush,
            sources.size());
  for (const client::Master& source : sources) {
    PutFields(&value, source.host, source.port, source.slots);
  }
  if (skips_unsupported) PutFields(&value, skips_unsupported);
  return value;
}

std::optional<Plan> Plan::Decode(std::string_view value) {
  Plan plan;
  size_t count = 0;
  if (!TakeFields(&value, plan.generation, plan.cluster, plan.user, plan.password, plan.uses_tls,
                  plan.server_name, plan.flush, count) ||
      count == 0 || count > kMaxSources) {
    return std::nullopt;
  }
  plan.sources.resize(count);
  for (client::Master& source : plan.sources) {
    if (!TakeFields(&value, source.host, source.port, source.slots)) return std::nullopt;
    const bool is_standalone = count == 1 && source.slots.empty();
    if (!is_standalone && source.slots.size() != client::kSlotBitmapBytes) return std::nullopt;
  }
  if (!value.empty() && (!TakeFields(&value, plan.skips_unsupported) || !plan.skips_unsupported))
    return std::nullopt;
  if (!value.empty()) return std::nullopt;
  return plan;
}

std::string_view ImportProgress::Phase() const {
  if (link == LinkState::kFailed) return "failed";
  if (link == LinkState::kDown) return "connecting";
  return copy == Copy::kComplete ? "streaming" : "loading";
}

uint64_t ImportProgress::SettledOffset() const {
  uint64_t settled = offset;
  for (const auto& [key, since] : stale.offsets) settled = std::min(settled, since);
  return settled;
}

std::string ImportProgress::Encode() const {
  std::string value;
  const auto put = [&value](const auto&... fields) { PutFields(&value, fields...); };
  VisitProgress(*this, put);
  if (has_rules()) VisitRules(*this, put);
  for (const auto& [key, since] : stale.offsets) put(key.first, key.second, since);
  return value;
}

std::optional<ImportProgress> ImportProgress::Decode(std::string_view value) {
  ImportProgress progress;
  const auto take = [&value](auto&... fields) { return TakeFields(&value, fields...); };
  if (!VisitProgress(progress, take) || progress.copy > Copy::kOutdated ||
      progress.link > LinkState::kFailed || progress.unpurged_dbs > engine::kDatabases) {
    return std::nullopt;
  }
  if (value.empty()) return progress;
  if (!VisitRules(progress, take) || !progress.has_rules() ||
      progress.rules >= commands::RuleSet::kCount)
    return std::nullopt;
  for (StaleKeys::Key key; !value.empty();) {
    uint64_t since = 0;
    if (!take(key.first, key.second, since) || key.first >= engine::kDatabases) return std::nullopt;
    progress.stale.offsets.emplace_hint(progress.stale.offsets.end(), key, since);
  }
  return progress;
}

bool Import::IsUntouched() const {
  return std::all_of(progress.begin(), progress.end(),
                     [](const ImportProgress& source) { return source.copy == Copy::kNone; });
}

std::string Import::SourceName(size_t source) const {
  return fmt::format("{}:{}", plan.sources[source].host, plan.sources[source].port);
}

bool IsFollowing(const engine::View& view) {
  std::string value;
  return view.Get(Family::kSystem, kFollowPrefix, &value);
}

std::optional<Plan> ReadPlan(const engine::View& view) {
  return ReadRecord<Plan>(view, kFollowPrefix);
}

std::optional<ImportProgress> ReadProgress(const engine::View& view, size_t source) {
  if (source >= kMaxSources) return std::nullopt;
  return ReadRecord<ImportProgress>(view, ProgressKey(source));
}

std::optional<Import> ReadImport(const engine::View& view) {
  std::optional<Plan> plan = ReadPlan(view);
  if (!plan) return std::nullopt;
  Import current = {std::move(*plan), {}};
  for (size_t source = 0; source < current.plan.sources.size(); ++source) {
    std::optional<ImportProgress> progress = ReadProgress(view, source);
    CHECK_MSG(progress.has_value(), "a stored record of the live import is missing");
    current.progress.push_back(std::move(*progress));
  }
  return current;
}

void WritePlan(engine::Txn& txn, const Plan& plan) {
  txn.Put(Family::kSystem, kFollowPrefix, plan.Encode());
}

void WriteProgress(engine::Txn& txn, size_t source, const ImportProgress& progress) {
  txn.Put(Family::kSystem, ProgressKey(source), progress.Encode());
}

void EraseImport(engine::Txn& txn, const Plan& plan) {
  for (size_t source = 0; source < plan.sources.size(); ++source) {
    types::EndLoad(txn, LoadId(source));
    txn.Delete(Family::kSystem, ProgressKey(source));
  }
  types::DropShadowDatabases(txn);
  txn.Delete(Family::kSystem, kFollowPrefix);
}

std::string LoadId(size_t source) { return fmt::format("source{}", source); }

bool IsImportRecord(std::string_view key, std::string_view value) {
  if (key == kFollowPrefix) return Plan::Decode(value).has_value();
  return key.size() == kFollowPrefix.size() + 1 && ImportProgress::Decode(value).has_value();
}

std::string Printable(std::string_view text, size_t max_bytes) {
  return PrintableAscii(text, max_bytes);
}

}  // namespace metastore::migration
