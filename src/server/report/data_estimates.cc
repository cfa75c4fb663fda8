#include "server/report/data_estimates.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "base/coding.h"
#include "engine/core/system_keys.h"
#include "types/core/keyspace.h"
#include "types/core/keyspace_rows.h"

namespace metastore::server {
namespace {

constexpr uint64_t kMaxCountedHashes = 1000;
constexpr uint64_t kSampledKeys = 1000;
constexpr uint64_t kMaxCountedScripts = 10'000;
constexpr uint64_t kSampledScripts = 16;

struct RowTotals {
  uint64_t rows = 0;
  uint64_t value_bytes = 0;
};

// Up to `limit` rows with the prefix, starting at `from`.
RowTotals SumRows(const engine::View& view, engine::Family family, std::string_view prefix,
                  std::string_view from, uint64_t limit) {
  RowTotals totals;
  const auto it = view.NewIterator(family, from, engine::PrefixEnd(prefix));
  for (it->Seek(from); it->Valid() && totals.rows < limit; it->Next()) {
    ++totals.rows;
    totals.value_bytes += it->value().size();
  }
  return totals;
}

}  // namespace

uint64_t HashesWithExpiringFields(const engine::View& view, int db) {
  const std::string prefix = types::ExpiryPrefix(types::kFieldExpiryTag, types::PrefixOf(view, db));
  // Earlier rows are mostly tombstones, and any number of them.
  std::string from = prefix;
  PutBig64(&from, static_cast<uint64_t>(view.now_ms()));
  const uint64_t counted =
      SumRows(view, engine::Family::kIndex, prefix, from, kMaxCountedHashes).rows;
  if (counted < kMaxCountedHashes) return counted;
  uint64_t sampled = 0;
  uint64_t expiring = 0;
  types::Scan(view, db, 0, kSampledKeys, [&](std::string_view, const types::Header& header) {
    ++sampled;
    if (header.field_deadline_ms) ++expiring;
  });
  const auto keys = static_cast<uint64_t>(types::DatabaseCounts(view, db).keys);
  return std::max(counted, keys * expiring / std::max<uint64_t>(1, sampled));
}

ScriptTotals StoredScripts(const engine::View& view) {
  const auto sum = [&view](std::string_view prefix, uint64_t limit) {
    return SumRows(view, engine::Family::kSystem, prefix, prefix, limit);
  };
  const uint64_t count = sum(engine::kScriptPrefix, kMaxCountedScripts).rows;
  const RowTotals sample = sum(engine::kScriptSourcePrefix, kSampledScripts);
  return {count, count * sample.value_bytes / std::max<uint64_t>(1, sample.rows)};
}

}  // namespace metastore::server
