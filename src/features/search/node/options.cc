#include "features/search/node/options.h"

namespace metastore::search {
namespace {

constexpr server::OptionSpec kOptionRows[] = {
    {"search-memory", server::OptionType::kMemoryOrShare, server::kOwn<&OptionValues::memory_bytes>,
     "5%", server::Range(0, INT64_MAX, "bytes"), server::OptionChange::kAtStart,
     "Memory for word postings and vectors; queries read the documents that do not fit."},
};

int64_t MemoryBytes(const server::Settings& settings) {
  return settings.Of<OptionValues>().memory_bytes;
}

}  // namespace

constinit const server::OptionGroup kOptionGroup = {"Search", kOptionRows, nullptr, MemoryBytes};

}  // namespace metastore::search
