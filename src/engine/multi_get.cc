#include "engine/multi_get.h"

#include <algorithm>
#include <vector>

#include "engine/database.h"
#include "engine/reads/disk_wait.h"
#include "engine/reads/lookup_cost.h"
#include "engine/reads/table_files.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

// As many keys are looked up in one go as pays with values like the last ones: larger ones than
// this take longer together than one after the other, unless they are few.
constexpr size_t kSmallValueBytes = 4 << 10;
constexpr size_t kFewOf = 8;  // one in so many
constexpr size_t kLeastTogether = 2;
constexpr size_t kMostTogether = 256;
// After one refused read, all keys are looked up again. A few waits for the disk cost less than
// that, and a filter's false positives cause a few in most batches of new keys.
constexpr int64_t kLookupNs = 4'000;
constexpr int64_t kFastReadNs = 200'000;

}  // namespace

void MultiGet(const Database& database, rocksdb::ReadOptions options, Family family,
              std::span<const std::string_view> keys,
              const std::function<void(size_t, std::optional<std::string>)>& visit) {
  static constinit thread_local size_t together = kLeastTogether;
  options.value_size_soft_limit = kMostTogether * kSmallValueBytes;
  for (size_t begin = 0; begin < keys.size();) {
    const size_t count = std::min(together, keys.size() - begin);
    std::vector<rocksdb::Slice> slices;
    for (const std::string_view key : keys.subspan(begin, count)) slices.push_back(ToSlice(key));
    std::vector<rocksdb::PinnableSlice> values(count);
    std::vector<rocksdb::Status> statuses(count);
    {
      const ReadAttempt attempt;
      const ReadPatience patience(static_cast<int64_t>(count) * kLookupNs - kFastReadNs);
      const LookupMeter meter;
      options.fill_cache = ReadAttempt::FillsBlockCache();
      database.db()->MultiGet(options, database.family(family), count, slices.data(), values.data(),
                              statuses.data(), /*sorted_input=*/true);
      if (attempt.refused()) {
        // On a thread that may block, the attempt has started the reads of all its keys.
        if (DiskWait::current() != nullptr) return;
        begin += count;
        continue;
      }
      size_t found_bytes = 0;
      for (size_t i = 0; i < count; ++i) found_bytes += slices[i].size() + values[i].size();
      meter.Count(count, found_bytes);
    }
    size_t left_out = 0;
    for (size_t i = 0; i < count; ++i) {
      if (statuses[i].IsCorruption() || statuses[i].IsIOError()) {
        StopOnFailure("while reading", statuses[i]);
      }
      if (statuses[i].IsNotFound()) {
        visit(begin + i, std::nullopt);
      } else if (statuses[i].ok() && values[i].size() <= kSmallValueBytes) {
        visit(begin + i, values[i].ToString());
      } else {
        ++left_out;  // large, or in error, which Get will report
      }
    }
    const bool pays = left_out * kFewOf <= count;
    together = pays ? std::min(2 * together, kMostTogether) : kLeastTogether;
    if (!pays) return;
    begin += count;
  }
}

}  // namespace metastore::engine
