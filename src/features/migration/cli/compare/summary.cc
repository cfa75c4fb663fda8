#include "features/migration/cli/compare/summary.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <map>

#include "base/clock.h"
#include "machine/fields.h"

namespace metastore::migration {
namespace {

// How far the clock of a server may be ahead of this machine's.
constexpr int64_t kClockErrorMs = 2000;

struct Bucket {
  uint64_t count = 0;
  uint64_t sum = 0;
};
using Buckets = std::map<uint64_t, Bucket>;

// A negative time is none.
uint64_t BucketOf(int64_t time_ms, int64_t base_ms) {
  if (time_ms < 0) return UINT16_MAX;
  const auto seconds = static_cast<uint64_t>(std::max<int64_t>(0, time_ms - base_ms) / 1000);
  const int shift = std::max(0, static_cast<int>(std::bit_width(seconds)) - 4);
  return uint64_t{8} * static_cast<uint64_t>(shift) + (seconds >> shift);
}

Result<Buckets> ReadBuckets(Dataset* dataset, int64_t base_ms) {
  Buckets buckets;
  const auto add = [&](int64_t time_ms, const std::string& item) {
    Bucket& bucket = buckets[BucketOf(time_ms, base_ms)];
    ++bucket.count;
    bucket.sum += HashOf(item, static_cast<uint64_t>(time_ms));
  };
  std::set<uint64_t> databases;
  RETURN_IF_ERROR(dataset->ListDatabases(&databases));
  for (const uint64_t db : databases) {
    RETURN_IF_ERROR(dataset->Select(db));
    RETURN_IF_ERROR(dataset->Scan("*", [&](const Dataset::Keys& keys) {
      Result<std::vector<Fingerprint>> prints = dataset->Read(keys, Depth::kEverything);
      RETURN_IF_ERROR(prints.status());
      for (Fingerprint& print : *prints) {
        print.ExpireUntil(0);
        if (!print.error.empty()) return Status::IoError("cannot read a key: " + print.error);
        if (!print.exists() || (db == 0 && dataset->IsChangeStream(print.key))) continue;
        const std::string key =
            fmt::format("{} {} {} {}", db, print.type, print.details, print.key);
        if (print.value != 0 || print.expiring.empty()) {
          add(print.expire_at_ms, fmt::format("{} {}", print.value, key));
        }
        for (const auto& [time_ms, hash] : print.expiring) {
          add(print.expire_at_ms < 0 ? time_ms : std::min(time_ms, print.expire_at_ms),
              fmt::format("{} {}", hash, key));
        }
      }
      return Status::Ok();
    }));
  }
  const Result<Dataset::Libraries> libraries = dataset->ListLibraries();
  RETURN_IF_ERROR(libraries.status());
  for (const auto& [name, codes] : *libraries) add(-1, *codes.begin());
  return buckets;
}

}  // namespace

Result<std::string> Summarize(Dataset* dataset) {
  const int64_t base_ms = SystemClock()->WallMs();
  const Result<Buckets> buckets = ReadBuckets(dataset, base_ms);
  RETURN_IF_ERROR(buckets.status());
  std::string summary;
  PutFields(&summary, base_ms);
  for (const auto& [number, bucket] : *buckets)
    PutFields(&summary, number, bucket.count, bucket.sum);
  return summary;
}

Result<bool> IsUnwrittenSince(Dataset* dataset, std::string_view summary) {
  int64_t base_ms = 0;
  if (!TakeFields(&summary, base_ms)) return false;
  Result<Buckets> buckets = ReadBuckets(dataset, base_ms);
  RETURN_IF_ERROR(buckets.status());
  const uint64_t last_due = BucketOf(SystemClock()->WallMs() + kClockErrorMs, base_ms);
  uint64_t number = 0;
  for (Bucket then; TakeFields(&summary, number, then.count, then.sum); buckets->erase(number)) {
    const Bucket& now = (*buckets)[number];
    const bool has_shrunk = number <= last_due && now.count < then.count;
    if (now.sum != then.sum && !has_shrunk) return false;
  }
  return buckets->empty();
}

}  // namespace metastore::migration
