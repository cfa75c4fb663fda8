#include "features/eviction/node/options.h"

#include "features/eviction/shared_values.h"

namespace metastore::eviction {
namespace {

using enum server::OptionType;
using enum server::OptionChange;
using enum server::OptionTier;
using server::kShared;
using server::OneOf;
using server::Range;
using server::Settings;

constexpr server::OptionSpec kRows[] = {
    {"maxmemory", kMemory, &Settings::maxmemory_bytes, "0", Range(0, INT64_MAX, "bytes"),
     kClusterWide,
     "Limit on the logical size of the data, not on the process's memory; 0 means no limit."},
    {"maxmemory-policy", kChoice, &Settings::maxmemory_policy, "noeviction",
     OneOf("volatile-lru volatile-lfu volatile-random volatile-ttl volatile-lrm allkeys-lru "
           "allkeys-lfu allkeys-random allkeys-lrm noeviction"),
     kClusterWide, "Which keys to evict above maxmemory; noeviction refuses writes that add data."},
    {"maxmemory-samples", kInteger, kShared<&SharedValues::samples>, "5", Range(1, 64, "keys"),
     kClusterWide, "Keys examined for each evicted key; more is more precise and slower.",
     kAdvanced},
    {"lfu-log-factor", kInteger, kShared<&SharedValues::lfu_log_factor>, "10", Range(0, INT32_MAX),
     kClusterWide, "A higher factor makes a key's access counter rise more slowly.", kAdvanced},
    {"lfu-decay-time", kInteger, kShared<&SharedValues::lfu_decay_minutes>, "1",
     Range(0, INT32_MAX, "min"), kClusterWide,
     "A key's access counter falls by one in this time; 0 disables decay.", kAdvanced},
    {"usage-table", kMemoryOrShare, &Settings::usage_table_bytes, "auto",
     Range(0, INT64_MAX, "bytes"), kAtRunTime,
     "Memory limit for the access times and counters of keys, at about 12 bytes per key.",
     kAdvanced},
};

constexpr engine::StoredOption kStored[] = {
    {"maxmemory", engine::kCurrentRedis,
     engine::StoreIn<&engine::ClusterSettings::maxmemory_bytes>},
    {"maxmemory-policy", engine::kCurrentRedis,
     engine::StoreIn<&engine::ClusterSettings::maxmemory_policy>},
    {"maxmemory-samples", engine::kCurrentRedis, engine::StoreIn<&SharedValues::samples>},
    {"lfu-log-factor", engine::kCurrentRedis, engine::StoreIn<&SharedValues::lfu_log_factor>},
    {"lfu-decay-time", engine::kCurrentRedis, engine::StoreIn<&SharedValues::lfu_decay_minutes>},
};

}  // namespace

constinit const server::OptionGroup kOptionGroup = {
    .title = "Eviction", .options = kRows, .stored = kStored};

}  // namespace metastore::eviction
