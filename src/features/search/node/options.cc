#include "features/search/node/options.h"

#include "config/memory_total.h"
#include "features/search/query_parser.h"
#include "features/search/shared_values.h"

namespace metastore::search {
namespace {

uint64_t AutoBytes(uint64_t memory_bytes) {
  return memory_bytes / 20 + server::ScaledDown(memory_bytes / 100 * 21, memory_bytes);
}

constexpr server::OptionSpec kOptionRows[] = {
    {"search-memory", server::OptionType::kMemoryOrShare, server::kOwn<&OptionValues::memory_bytes>,
     "auto", server::Range(0, INT64_MAX, "bytes"), server::kAtRunTime,
     "Memory for word postings and vectors; queries read the documents that do not fit.",
     server::OptionTier::kAdvanced, "", AutoBytes},
    {"search-default-dialect", server::OptionType::kInteger,
     server::kShared<&SharedValues::default_dialect>, "1", server::Range(1, kLastDialect),
     server::OfCluster(engine::kExactAggregates), "The dialect of a query without DIALECT."},
};

}  // namespace

constinit const server::OptionGroup kOptionGroup = {"Search", kOptionRows};

}  // namespace metastore::search
