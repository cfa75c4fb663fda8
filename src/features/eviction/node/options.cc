#include "features/eviction/node/options.h"

#include <algorithm>

#include "config/option_values.h"
#include "engine/core/released_versions.h"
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

bool SetDatabaseLimits(std::string_view text, engine::ClusterSettings* settings) {
  const std::vector<std::string> words = SplitAtAny(text, " ");
  const auto limits = server::ParseNamedLimits(words, server::ParseSize);
  size_t known = 0;
  for (int db = 0; limits && db < engine::kDatabases; ++db)
    known += limits->count(std::to_string(db));
  if (!limits || known != limits->size()) return false;
  settings->maxmemory_databases = words;
  settings->limited_databases = 0;
  for (size_t db = 0; db < engine::kDatabases; ++db) {
    settings->database_limit_bytes[db] = server::LimitOf(*limits, std::to_string(db));
    if (settings->database_limit_bytes[db] != 0) settings->limited_databases |= 1U << db;
  }
  return true;
}

std::string_view CheckDatabaseLimits(const Settings& settings) {
  engine::ClusterSettings unused;
  const auto is_valid = [&](const std::string& word) { return SetDatabaseLimits(word, &unused); };
  if (std::ranges::all_of(settings.maxmemory_databases, is_valid)) return "";
  return "maxmemory-databases: write DATABASE=SIZE for databases 0 to 15, as in 1=2gb 3=500mb";
}

constexpr auto kDatabaseWords = kShared<&engine::ClusterSettings::maxmemory_databases>;
constexpr server::FeatureValue<std::vector<std::string>> kDatabaseLimits = {
    kDatabaseWords.read, kDatabaseWords.write, SetDatabaseLimits};

constexpr server::OptionSpec kRows[] = {
    {"maxmemory", kMemory, kShared<&engine::ClusterSettings::maxmemory_bytes>, "0",
     Range(0, INT64_MAX, "bytes"), OfCluster(engine::kCurrentRedis),
     "Limit on the logical size of the data, not on the process's memory; 0 means no limit."},
    {"maxmemory-databases", kList, kDatabaseLimits, "", server::kAny,
     OfCluster(engine::kSharedClusters),
     "Limits on the logical sizes of single databases, as in 1=2gb 3=500mb."},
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

constinit const server::OptionGroup kOptionGroup = {
    .title = "Eviction", .options = kRows, .check = CheckDatabaseLimits};

}  // namespace metastore::eviction
