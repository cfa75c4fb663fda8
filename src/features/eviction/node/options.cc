#include "features/eviction/node/options.h"

#include "features/eviction/shared_values.h"

namespace metastore::eviction {
namespace {

using enum server::OptionType;
using server::kAtRunTime;
using server::OfCluster;
using enum server::OptionTier;
using server::kShared;
using server::OneOf;
using server::Range;
using server::Settings;

constexpr server::OptionSpec kRows[] = {
    {"maxmemory", kMemory, kShared<&engine::ClusterSettings::maxmemory_bytes>, "0",
     Range(0, INT64_MAX, "bytes"), OfCluster(engine::kCurrentRedis),
     "Limit on the logical size of the data, not on the process's memory; 0 means no limit."},
    {"maxmemory-policy", kChoice, kShared<&engine::ClusterSettings::maxmemory_policy>, "noeviction",
     OneOf("volatile-lru volatile-lfu volatile-random volatile-ttl volatile-lrm allkeys-lru "
           "allkeys-lfu allkeys-random allkeys-lrm noeviction"),
     OfCluster(engine::kCurrentRedis),
     "Which keys to evict above maxmemory; noeviction refuses writes that add data."},
    {"maxmemory-samples", kInteger, kShared<&SharedValues::samples>, "5", Range(1, 64, "keys"),
     OfCluster(engine::kCurrentRedis),
     "Keys examined for each evicted key; more is more precise and slower.", kAdvanced},
    {"lfu-log-factor", kInteger, kShared<&SharedValues::lfu_log_factor>, "10", Range(0, INT32_MAX),
     OfCluster(engine::kCurrentRedis),
     "A higher factor makes a key's access counter rise more slowly.", kAdvanced},
    {"lfu-decay-time", kInteger, kShared<&SharedValues::lfu_decay_minutes>, "1",
     Range(0, INT32_MAX, "min"), OfCluster(engine::kCurrentRedis),
     "A key's access counter falls by one in this time; 0 disables decay.", kAdvanced},
    {"usage-table", kMemoryOrShare, &Settings::usage_table_bytes, "auto",
     Range(0, INT64_MAX, "bytes"), kAtRunTime,
     "Memory limit for the access times and counters of keys, at about 12 bytes per key.",
     kAdvanced},
};

}  // namespace

constinit const server::OptionGroup kOptionGroup = {.title = "Eviction", .options = kRows};

}  // namespace metastore::eviction
