#include "config/redis_options.h"

#include <algorithm>
#include <utility>

#include "base/glob.h"
#include "base/parse.h"

namespace metastore::server {
namespace {

using enum Treatment::Kind;

constexpr std::pair<std::string_view, std::string_view> kOtherNames[] = {
    {"cluster-announce-client-port", "cluster-announce-port"},
    {"cluster-announce-client-tls-port", "cluster-announce-tls-port"},
    {"slave-announce-ip", "cluster-announce-ip"},
    {"slave-announce-port", "cluster-announce-port"},
};

// Names and values below are glob patterns, separated by '|'.
struct Rule {
  std::string_view names;
  std::string_view harmless_values;
  Treatment otherwise;
};

constexpr Rule kRules[] = {
    {"rename-command",
     "",
     {kRefuse, "the command would stay available; deny it with a `user` rule such as -flushall"}},
    {"replicaof|slaveof",
     "|no one",
     {kRefuse,
      "this node would accept writes instead of following that server; use `cluster` or `join`, or "
      "import with the REPLICAOF command"}},
    {"sentinel",
     "",
     {kRefuse,
      "this would start a data node, not a Sentinel; point Sentinel clients at the nodes"}},
    {"loadmodule",
     "*redisbloom.so*|*redisearch.so*|*rejson.so*|*redistimeseries.so*",
     {kRefuse, "modules cannot be loaded, and this one may control access; remove the line"}},
    {"unixsocketgroup",
     "",
     {kRefuse,
      "unixsocketperm would apply to another group; remove it and run the node in that group"}},
    {"databases", "[1-9]|1[0-6]", {kWarn, "there are 16 databases; use the numbers 0 to 15"}},
    {"acl-pubsub-default",
     "resetchannels",
     {kWarn, "a new user has no channels; add allchannels to its rules"}},
    {"syslog-enabled",
     "no",
     {kWarn, "nothing is sent to syslog; collect log-file or standard output"}},
    {"cluster-announce-hostname|cluster-announce-client-ipv[46]",
     "",
     {kWarn, "one address is announced; set it with cluster-announce-ip"}},
    {"tls-client-cert-file",
     "",
     {kWarn, "peers are shown tls-cert-file; make it valid for client authentication"}},
};

// The fixed options of the table are irrelevant too. Families that include an option of the table
// are spelled out, so that a typing mistake in that option is still an error.
constexpr std::string_view kIrrelevant[] = {
    // Every write is in the Raft log.
    "aof-*|appenddirname|appendfilename|auto-aof-rewrite-*|dbfilename|no-appendfsync-on-rewrite",
    "rdb-*|rdbchecksum|rdbcompression|sanitize-dump-payload",
    // Raft replaces Redis's replication and the cluster bus.
    "repl-[^t]*|primaryauth|primaryuser|dual-channel-replication-enabled",
    "replica-announced|replica-full-sync-buffer-limit|replica-ignore-*|slave-ignore-*|*-lazy-flush",
    "propagation-error-behavior|slot-migration-*|cluster-slot-*",
    "cluster-allow-*|cluster-announce-bus-port|cluster-announce-human-nodename|cluster-config-*",
    "cluster-blacklist-ttl|cluster-compatibility-sample-ratio|cluster-databases|cluster-link-*",
    "cluster-manual-failover-timeout|cluster-migration-barrier|cluster-node-timeout|cluster-port",
    "cluster-preferred-endpoint-type|cluster-replica-*|cluster-slave-*",
    // Data is not kept in Redis's memory structures.
    "active-defrag-*|active-expire-effort|activerehashing|array-*|disable-thp|dynamic-hz|hash-seed",
    "jemalloc-bg-thread|key-memory-histograms|lazyfree-*|list-max-ziplist-*|stream-idmp-*",
    "maxmemory-eviction-tenacity|vset-*|bf-*|cf-*|search-*|ts-*",
    // The process and its log.
    "always-show-logo|crash-*|*cpulist|enable-module-command|enable-protected-configs|syslog-*",
    "extended-redis-compatibility|hide-user-data-from-log|ignore-warnings|locale-collate",
    "log-timestamp-format|oom-score-adj*|proc-title-template|set-proc-title|shutdown-*|supervised",
    "slowlog-entry-*",
    "lua-enable-*|lua-replicate-commands",
    // Network tuning.
    "bind-source-addr|events-per-io-thread|io-threads-do-reads|lookahead|max-new-*-per-cycle|mptcp",
    "prefetch-batch-max-size|rdma-*|socket-mark-id|tls-auto-reload-interval|tls-client-key-file*",
    "tls-dh-params-file|tls-session-*",
};

bool MatchesAny(std::string_view patterns, std::string_view text) {
  while (true) {
    const size_t end = patterns.find('|');
    const std::string_view pattern = patterns.substr(0, end);
    if (pattern == text || GlobMatch(pattern, text, /*ignore_case=*/true)) return true;
    if (end == std::string_view::npos) return false;
    patterns.remove_prefix(end + 1);
  }
}

}  // namespace

const OptionSpec* FindOptionIn(Dialect dialect, std::string_view name) {
  if (dialect == Dialect::kRedis && name == "port") return FindOption("redis-port");
  for (const auto& [other, own] : kOtherNames) {
    if (name == other) return FindOption(own);
  }
  return FindOption(name);
}

std::string_view NameIn(Dialect dialect, const OptionSpec& option) {
  if (dialect == Dialect::kNative) return option.name;
  if (option.name == "redis-port") return "port";
  return MatchesAny("port|data-dir|log-file|log-level", option.name) ? option.alias : option.name;
}

std::string RedisLogLevel(const std::string& level) {
  if (level == "info") return "notice";
  return level == "off" ? "nothing" : level;
}

bool IsRelativeToDir(const OptionSpec& option) {
  return MatchesAny("aclfile|log-file|pidfile|unixsocket|tls-*-file|outbound-*-file|tls-*-dir",
                    option.name);
}

std::string NearestValue(const OptionSpec& option, const std::string& value) {
  if (option.name == "log-format" && MatchesAny("legacy|logfmt", value)) return "text";
  // Redis also takes a list of the statistics to collect.
  if (option.name == "cluster-slot-stats-enabled" && MatchesAny("cpu*|net*|mem*", value))
    return "yes";
  uint64_t number = 0;
  if (MatchesAny("io-threads|maxclients|proto-max-bulk-len|tcp-backlog|*log*-max-len",
                 option.name) &&
      ParseMemorySize(value, &number) && number > static_cast<uint64_t>(option.allowed.max)) {
    return std::to_string(option.allowed.max);
  }
  return value;
}

Treatment TreatmentOf(std::string_view name, std::string_view value) {
  for (const Rule& rule : kRules) {
    if (!MatchesAny(rule.names, name)) continue;
    // The flag --sentinel needs no value.
    const bool harmless = MatchesAny(rule.harmless_values, value) && name != "sentinel";
    return harmless ? Treatment{kIgnore} : rule.otherwise;
  }
  const bool irrelevant =
      FindFixedOption(name) != nullptr ||
      std::any_of(std::begin(kIrrelevant), std::end(kIrrelevant),
                  [name](std::string_view patterns) { return MatchesAny(patterns, name); });
  return {irrelevant ? kIgnore : kUnknown};
}

}  // namespace metastore::server
