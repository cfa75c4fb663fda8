#include "features/search/node/options.h"

#include <algorithm>

#include "config/memory_total.h"
#include "features/search/query_parser.h"
#include "features/search/shared_values.h"

namespace metastore::search {
namespace {

using server::Settings;

constexpr int64_t Settings::*kCaches[] = {
    &Settings::record_cache_bytes, &Settings::page_cache_bytes, &Settings::block_cache_bytes};

// The caches shrink when memory is short (cli/memory_watch.h), so search can borrow most of theirs.
uint64_t LentBy(int64_t cache_bytes) { return static_cast<uint64_t>(cache_bytes) / 16 * 11; }

uint64_t AutoBytes(uint64_t memory_bytes) {
  uint64_t bytes = memory_bytes / 20;
  for (const auto cache : kCaches) bytes += LentBy(*server::AutoSize(cache, memory_bytes));
  return bytes;
}

int64_t MemoryBytes(const Settings& settings) {
  auto bytes = static_cast<uint64_t>(settings.Of<OptionValues>().memory_bytes);
  for (const auto cache : kCaches) bytes -= std::min(bytes, LentBy(settings.*cache));
  return static_cast<int64_t>(bytes);
}

constexpr server::OptionSpec kOptionRows[] = {
    {"search-memory", server::OptionType::kMemoryOrShare, server::kOwn<&OptionValues::memory_bytes>,
     "auto", server::Range(0, INT64_MAX, "bytes"), server::OptionChange::kAtRunTime,
     "Memory for word postings and vectors; queries read the documents that do not fit.", "",
     AutoBytes},
    {"search-default-dialect", server::OptionType::kInteger,
     server::kShared<&SharedValues::default_dialect>, "1", server::Range(1, kLastDialect),
     server::OptionChange::kClusterWide, "The dialect of a query without DIALECT."},
};

constexpr engine::StoredOption kStored[] = {
    {"search-default-dialect", engine::kExactAggregates,
     engine::StoreIn<&SharedValues::default_dialect>},
};

}  // namespace

constinit const server::OptionGroup kOptionGroup = {"Search", kOptionRows, nullptr, MemoryBytes,
                                                    kStored};

}  // namespace metastore::search
