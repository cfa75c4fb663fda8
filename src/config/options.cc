#include "config/options.h"

#include "base/parse.h"
#include "config/staleness.h"
#include "engine/core/released_versions.h"
#include "machine/feature_spec.h"
#include "script/arena.h"

namespace metastore::server {
namespace {

using enum OptionType;
using enum OptionTier;
using namespace engine;  // NOLINT: the names of versions fill the table

constexpr int64_t kMaxBytes = INT64_MAX;
constexpr int64_t kMaxSlowUs = INT64_MAX / 1000;
constexpr int64_t kMaxLatencyMs = INT64_MAX / 1'000'000;

constexpr std::string_view kWithoutEffect =
    "Accepted for compatibility with Redis; it has no effect.";

constexpr OptionSpec kOptions[] = {
#define OPTION(member, name, type, ...) {name, type, &Settings::member, __VA_ARGS__},
#define SHARED_OPTION(member, name, type, ...) \
  {name, type, kShared<&ClusterSettings::member>, __VA_ARGS__},
#include "config/option_rows.inc"
#undef OPTION
#undef SHARED_OPTION
};

// The first option of each topic, and its title.
constexpr std::pair<std::string_view, std::string_view> kTopics[] = {
    {"id", "Common options"},
    {"join", "Membership"},
    {"cluster-secret", "Access control"},
    {"tls-port", "TLS"},
    {"unixsocket", "Clients"},
    {"slowlog-log-slower-than", "Monitoring"},
    {"request-timeout", "Raft replication"},
    {"cluster-enabled", "Redis Cluster and Sentinel clients"},
    {"node-memory", "Storage and memory"},
    {"stream-idmp-duration", "Idempotent XADD"},
    {"restore-from", "Starting from a backup"},
    {"script-steps", "Scripts"},
    {"hash-max-listpack-entries", "Encodings"},
};

constexpr std::string_view kNoReplicas = "Standbys do not count; a write waits for a majority.";
constexpr std::string_view kNeverBusy = "Clients never get BUSY; see script-timeout.";
constexpr std::string_view kFollowersWrite = "Every node accepts writes.";
constexpr std::string_view kNeverStale =
    "Without a quorum, reads fail unless they are local; see read-consistency.";
constexpr std::string_view kMembers = "Members are changed by RAFT.";

// Where Redis has a value that says what is so here, that is the value, else Redis's default.
constexpr FixedOption kFixedOptions[] = {
    {"acl-pubsub-default", "resetchannels", "A new user has no channels until they are granted."},
    {"activedefrag", "no", "There is no active defragmentation."},
    {"appendfsync", "always", "A reply to a write waits for the fsync of a majority."},
    {"appendonly", "yes", "Every write is in the Raft log, which is what appendonly asks for."},
    {"busy-reply-threshold", "0", kNeverBusy},
    {"cluster-require-full-coverage", "yes", "Every slot always has a node."},
    {"daemonize", "no", "The process stays in the foreground."},
    {"databases", "16", "As Redis's default. With cluster-enabled, CONFIG GET reports 1."},
    {"hz", "10", "Expired keys are deleted within 0.1 s."},
    {"import-mode", "no", "Use REPLICAOF to follow another server."},
    {"latency-tracking", "yes", "LATENCY HISTOGRAM and INFO latencystats have all commands."},
    {"latency-tracking-info-percentiles", "50 99 99.9", "Those that INFO latencystats shows."},
    {"lua-time-limit", "0", kNeverBusy},
    {"min-replicas-max-lag", "10", kNoReplicas},
    {"min-replicas-to-write", "0", kNoReplicas},
    {"min-slaves-max-lag", "10", kNoReplicas},
    {"min-slaves-to-write", "0", kNoReplicas},
    {"replica-read-only", "no", kFollowersWrite},
    {"replica-serve-stale-data", "no", kNeverStale},
    {"replicaof", "", kMembers},
    {"save", "", "There are no RDB snapshots on a timer: the log and the data files are durable."},
    {"slave-read-only", "no", kFollowersWrite},
    {"slave-serve-stale-data", "no", kNeverStale},
    {"slaveof", "", kMembers},
    {"stop-writes-on-bgsave-error", "yes", "A node that cannot write to its disk stops."},
};

}  // namespace

std::span<const OptionSpec> Options() {
  static const auto* const all = [] {
    auto* const options = new std::vector<OptionSpec>(std::begin(kOptions), std::end(kOptions));
    for (const FeatureSpec* spec : FeatureSpecs()) {
      if (spec->options == nullptr) continue;
      options->insert(options->end(), spec->options->options.begin(), spec->options->options.end());
    }
    return options;
  }();
  return *all;
}

std::span<const FixedOption> FixedOptions() { return kFixedOptions; }

std::string_view TopicStartedBy(const OptionSpec& option) {
  for (const auto& [first, title] : kTopics) {
    if (first == option.name) return title;
  }
  for (const FeatureSpec* spec : FeatureSpecs()) {
    const OptionGroup* const group = spec->options;
    if (group != nullptr && group->options.front().name == option.name) return group->title;
  }
  return {};
}

const OptionSpec* FindOption(std::string_view name) {
  for (const OptionSpec& option : Options()) {
    if (EqualsIgnoreCase(option.name, name)) return &option;
    if (!option.alias.empty() && EqualsIgnoreCase(option.alias, name)) return &option;
  }
  return nullptr;
}

const FixedOption* FindFixedOption(std::string_view name) {
  for (const FixedOption& option : kFixedOptions) {
    if (EqualsIgnoreCase(option.name, name)) return &option;
  }
  return nullptr;
}

}  // namespace metastore::server

std::span<const metastore::engine::StoredOption> metastore::engine::StoredOptions() {
  static const auto* const all = [] {
    const auto set_rules = [](std::string_view text, ClusterSettings* settings) {
      return ParseStored(text, &settings->module_rules);
    };
    auto* const stored = new std::vector<StoredOption>{{kFirstValuesMark, kOneConfiguration},
                                                       {kModuleRules, kRuleSets, set_rules}};
    for (const server::OptionSpec& option : server::Options()) {
      if (option.change.since == 0) continue;
      stored->push_back({option.name, option.change.since, option.StoredSetter(),
                         option.type == server::OptionType::kList});
    }
    return stored;
  }();
  return *all;
}
