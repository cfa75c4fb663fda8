#include "config/options.h"

#include "base/parse.h"
#include "script/arena.h"

namespace metastore::server {
namespace {

using enum OptionType;
using enum OptionChange;

constexpr int64_t kMaxBytes = INT64_MAX;
constexpr int64_t kMaxSlowUs = INT64_MAX / 1000;
constexpr int64_t kMaxLatencyMs = INT64_MAX / 1'000'000;

constexpr std::string_view kWithoutEffect =
    "Taken for clients that set it in Redis; the form of what is stored is every replica's.";

constexpr AllowedValues kAny;
constexpr AllowedValues Range(int64_t min, int64_t max, std::string_view unit = "") {
  return {.min = min, .max = max, .unit = unit};
}
constexpr AllowedValues OneOf(std::string_view choices) { return {.choices = choices}; }

constexpr OptionSpec kOptions[] = {
    {"id", kInteger, &Settings::id, "1", Range(1, kMaxMembers), kAtStart,
     "This node's number: its place in `cluster`, counted from 1."},
    {"cluster", kList, &Settings::cluster, kDefaultPeerUrl, kAny, kAtStart,
     "Peer addresses of members 1 to n, http://host:port, the same list on every node."},
    {"join", kSwitch, &Settings::join, "no", kAny, kAtStart,
     "Enter a running cluster: yes, after it has added this node, or the peer address of a "
     "member."},
    {"peer-url", kText, &Settings::peer_url, "", kAny, kAtStart,
     "This node's own peer address, where `join` names a member; else it stands in `cluster`."},
    {"peer-listen", kText, &Settings::peer_listen, "", kAny, kAtStart,
     "host:port on which this node listens for peers, where that is not its peer address."},
    {"require-all-founders", kBool, &Settings::require_all_founders, "no", kAny, kAtStart,
     "Found a new cluster only when every node of `cluster` is up and empty, not just a majority."},
    {"cluster-secret", kList, &Settings::cluster_secrets, "none", kAny, kAtStart,
     "Peers must prove one of these secrets; the word none also admits peers without a secret."},
    {"join-user", kText, &Settings::join_user, "default", kAny, kAtStart,
     "User with which `join` authenticates; it needs the right to run RAFT ADD."},
    {"join-password", kText, &Settings::join_password, "", kAny, kAtStart,
     "Password of join-user; empty means the value of requirepass."},
    {"data-dir", kText, &Settings::data_dir, "", kAny, kAtStart,
     "Where log and data live; empty means data/<id>.", "dir"},
    {"bind", kList, &Settings::bind, "127.0.0.1", kAny, kAtStart,
     "Addresses for clients; loopback by default, so that nobody serves a network by accident."},
    {"redis-port", kInteger, &Settings::redis_port, "-1", Range(-1, 65535, "port"), kAtStart,
     "RESP port; -1 means 6379 + (id - 1), so that nodes of one host do not collide. 0: the same, "
     "or none beside tls-port or unixsocket."},
    {"tls-port", kInteger, &Settings::tls_port, "0", Range(0, 65535, "port"), kAtStart,
     "RESP port for clients that speak TLS, beside redis-port; 0: none."},
    {"unixsocket", kText, &Settings::unixsocket, "", kAny, kAtStart,
     "Path of a Unix socket for clients of this machine, beside the ports; empty: none.", "file"},
    {"unixsocketperm", kText, &Settings::unixsocketperm, "0", kAny, kAtStart,
     "Its permissions, in octal; 0 leaves them to the umask."},
    {"port", kInteger, &Settings::http_port, "12380", Range(1, 65535, "port"), kAtStart,
     "HTTP port."},
    {"tcp-backlog", kInteger, &Settings::tcp_backlog, "511", Range(1, 65535, "connections"),
     kAtStart, "Connections that may wait to be accepted; the kernel's somaxconn bounds it too."},
    {"io-threads", kInteger, &Settings::io_threads, "1", Range(1, 64, "threads"), kAtStart,
     "Loops that serve clients; more than one pays when clients keep a whole core busy."},
    {"tls-http", kBool, &Settings::tls_http, "no", kAny, kAtStart,
     "The HTTP port speaks TLS, and nothing else."},
    {"tls-cluster", kBool, &Settings::tls_cluster, "no", kAny, kAtStart,
     "Nodes speak TLS with each other, and show their certificates; the same on every node."},
    {"tls-cert-file", kText, &Settings::tls_cert_file, "", kAny, kAtRunTime,
     "Certificate of this node (PEM), its chain behind it. CONFIG SET of any of these reads all "
     "files."},
    {"tls-key-file", kText, &Settings::tls_key_file, "", kAny, kAtRunTime,
     "Its private key (PEM)."},
    {"tls-key-file-pass", kText, &Settings::tls_key_file_pass, "", kAny, kAtRunTime,
     "The password of that file, where it is encrypted."},
    {"tls-ca-cert-file", kText, &Settings::tls_ca_cert_file, "", kAny, kAtRunTime,
     "Certificates of the CAs (PEM) that vouch for clients and nodes."},
    {"tls-ca-cert-dir", kText, &Settings::tls_ca_cert_dir, "", kAny, kAtRunTime,
     "The same in a directory, under the names that `openssl rehash` gives them."},
    {"tls-auth-clients", kChoice, &Settings::tls_auth_clients, "yes", OneOf("no yes optional"),
     kAtRunTime,
     "Whether clients must show a certificate; optional: one that is shown must be good."},
    {"tls-protocols", kText, &Settings::tls_protocols, "", kAny, kAtRunTime,
     "Some of TLSv1, TLSv1.1, TLSv1.2 and TLSv1.3, in quotes; empty: the last two."},
    {"tls-ciphers", kText, &Settings::tls_ciphers, "", kAny, kAtRunTime,
     "Ciphers up to TLSv1.2, as in `man ciphers`; empty: OpenSSL's choice."},
    {"tls-ciphersuites", kText, &Settings::tls_ciphersuites, "", kAny, kAtRunTime,
     "Ciphers of TLSv1.3; empty: OpenSSL's choice."},
    {"tls-prefer-server-ciphers", kBool, &Settings::tls_prefer_server_ciphers, "no", kAny,
     kAtRunTime, "This node's order of ciphers counts, not the client's."},
    {"log-level", kChoice, &Settings::log_level, "info",
     OneOf("trace debug info warning error critical off"), kAtRunTime,
     "Lines below this level are not written."},
    {"log-file", kText, &Settings::log_file, "", kAny, kAtStart,
     "Where log lines go; empty means standard output.", "logfile"},
    {"requirepass", kText, &Settings::requirepass, "", kAny, kAtRunTime,
     "One more password of the user `default` on this node; empty: it has those of ACL SETUSER."},
    {"protected-mode", kBool, &Settings::protected_mode, "no", kAny, kAtRunTime,
     "Refuse clients from other hosts, RESP and HTTP, while the default user has no password."},
    {"enable-debug-command", kChoice, &Settings::enable_debug_command, "yes", OneOf("no yes local"),
     kAtStart, "Whether clients may run DEBUG; local: only through loopback or the Unix socket."},
    {"http-allowed-hosts", kList, &Settings::http_allowed_hosts, "", kAny, kAtRunTime,
     "Values of the Host header that HTTP serves, as host or host:port; empty: any."},
    {"http-allowed-origins", kList, &Settings::http_allowed_origins, "", kAny, kAtRunTime,
     "Foreign origins that may change state over HTTP, as scheme://host[:port]; *: any."},
    {"maxclients", kInteger, &Settings::maxclients, "10000", Range(1, 1000000, "clients"),
     kAtRunTime,
     "Connections past it are refused, so that clients cannot use up file descriptors."},
    {"timeout", kInteger, &Settings::timeout_s, "0", Range(0, INT32_MAX, "s"), kAtRunTime,
     "A client silent for so long is closed, unless it waits, subscribes or monitors; 0: never."},
    {"tcp-keepalive", kInteger, &Settings::tcp_keepalive_s, "300", Range(0, INT32_MAX, "s"),
     kAtRunTime,
     "Idle time before the kernel probes whether a client still exists; 0 means never."},
    {"client-output-buffer-limit", kOutputLimits, &Settings::client_output_buffer_limit,
     "normal 0 0 0 replica 268435456 67108864 60 pubsub 33554432 8388608 60", kAny, kAtRunTime,
     "class hard soft seconds: a client with more unread replies is closed; 0 means no limit."},
    {"client-query-buffer-limit", kMemory, &Settings::client_query_buffer_bytes, "1gb",
     Range(1 << 20, kMaxBytes, "bytes"), kAtRunTime,
     "A client with more unparsed input is closed."},
    {"maxmemory-clients", kMemory, &Settings::client_memory_bytes, "1gb",
     Range(0, kMaxBytes, "bytes"), kAtRunTime,
     "What clients make a node hold (input, transactions, channels, replies); past it the largest "
     "is closed. 0: no limit."},
    {"proto-max-bulk-len", kMemory, &Settings::proto_max_bulk_bytes, "512mb",
     Range(1 << 20, 512 << 20, "bytes"), kAtRunTime,
     "The longest single argument a client may send."},
    {"max-inflight-bytes", kMemory, &Settings::max_inflight_bytes, "64mb",
     Range(1 << 20, kMaxBytes, "bytes"), kAtRunTime,
     "Commands under way to the log; past it clients are not read until replies come."},
    {"output-memory", kMemory, &Settings::output_memory_bytes, "128mb",
     Range(1 << 20, kMaxBytes, "bytes"), kAtStart,
     "Unread replies of all clients together; past it they wait, past twice it the worst is "
     "closed."},
    {"tracking-table-max-keys", kInteger, &Settings::tracking_table_max_keys, "1000000",
     Range(0, INT64_MAX, "keys"), kAtRunTime,
     "Keys kept for client-side caches; past it the oldest are told as changed. 0: no limit."},
    {"slowlog-log-slower-than", kInteger, &Settings::slow_us, "10000", Range(-1, kMaxSlowUs, "us"),
     kAtRunTime, "SLOWLOG shows the commands of this node's clients that ran as long; -1: none."},
    {"slowlog-max-len", kInteger, &Settings::slow_log_length, "128", Range(0, 1000000, "commands"),
     kAtRunTime, "How many of them are kept."},
    {"latency-monitor-threshold", kInteger, &Settings::latency_threshold_ms, "0",
     Range(0, kMaxLatencyMs, "ms"), kAtRunTime,
     "LATENCY shows what of this node took as long: commands, fsyncs, commits. 0: nothing."},
    {"notify-keyspace-events", kNotifyClasses, &Settings::notify_classes, "", kAny, kAtRunTime,
     "Events of keys that this node publishes: K and E choose the channels, A means g$lshzxetd."},
    {"acllog-max-len", kInteger, &Settings::acl_log_entries, "128", Range(0, 100000, "entries"),
     kAtRunTime, "Refused commands and logins that ACL LOG shows."},
    {"request-timeout", kInteger, &Settings::request_timeout_ms, "5000", Range(100, 3600000, "ms"),
     kAtStart, "A command that finds no majority for so long is answered with an error."},
    {"heartbeat-interval", kInteger, &Settings::heartbeat_interval_ms, "100",
     Range(10, 60000, "ms"), kAtStart,
     "How often a leader shows that it lives; well below election-timeout."},
    {"election-timeout", kInteger, &Settings::election_timeout_ms, "550", Range(50, 600000, "ms"),
     kAtStart, "Silence, up to twice this, after which a follower starts an election."},
    {"lease-margin", kInteger, &Settings::lease_margin_ms, "100", Range(0, 600000, "ms"), kAtStart,
     "Taken off election-timeout for the read lease: how far clocks may drift apart meanwhile."},
    {"log-retain", kMemory, &Settings::log_retain_bytes, "64mb", Range(0, kMaxBytes, "bytes"),
     kAtStart, "Applied log kept for followers that fell back; past it they need a snapshot."},
    {"log-cache", kMemory, &Settings::log_cache_bytes, "64mb", Range(1 << 20, kMaxBytes, "bytes"),
     kAtStart, "Recent log entries in memory, so that followers are not served from disk."},
    {"log-flush", kMemory, &Settings::log_flush_bytes, "256mb", Range(1 << 20, kMaxBytes, "bytes"),
     kAtStart, "Log written since the last flush at which data is flushed: bounds replay."},
    {"snapshot-rate", kMemory, &Settings::snapshot_bytes_per_s, "64mb",
     Range(0, kMaxBytes, "bytes/s"), kAtStart,
     "Speed of sending snapshots, all together, so that it leaves room for clients; 0: no limit."},
    {"cluster-enabled", kBool, &Settings::cluster_enabled, "no", kAny, kAtStart,
     "Answer clients of Redis Cluster: CLUSTER and its like; the same on every node."},
    {"cluster-slots", kChoice, &Settings::cluster_slots, "even", OneOf("even leader"), kAtStart,
     "Whom clients of Redis Cluster are sent to: all nodes evenly, or only the leader; the same on "
     "every node."},
    {"cluster-announce-ip", kText, &Settings::cluster_announce_ip, "", kAny, kAtStart,
     "Host at which clients reach this node, as other nodes tell it; empty: that of its peer "
     "address.",
     "replica-announce-ip"},
    {"cluster-announce-port", kInteger, &Settings::cluster_announce_port, "0",
     Range(0, 65535, "port"), kAtStart, "Port at which clients reach this node; 0: redis-port.",
     "replica-announce-port"},
    {"cluster-announce-tls-port", kInteger, &Settings::cluster_announce_tls_port, "0",
     Range(0, 65535, "port"), kAtStart, "The same for clients that speak TLS; 0: tls-port."},
    {"sentinel-master-name", kText, &Settings::sentinel_master_name, "mymaster", kAny, kAtStart,
     "What SENTINEL MASTERS calls the leader; other SENTINEL commands take any name."},
    {"record-cache", kMemoryOrShare, &Settings::record_cache_bytes, "10%",
     Range(0, kMaxBytes, "bytes"), kAtStart,
     "Small values, and elements of collections, that are used often; 0: none."},
    {"block-cache", kMemoryOrShare, &Settings::block_cache_bytes, "10%",
     Range(1 << 20, kMaxBytes, "bytes"), kAtStart,
     "Data blocks in memory; the more of what is read fits, the fewer disk reads."},
    {"write-buffer", kMemory, &Settings::write_buffer_bytes, "64mb",
     Range(1 << 20, kMaxBytes, "bytes"), kAtStart,
     "Data in memory that is not flushed; larger means fewer and larger flushes."},
    {"disk-reserve", kMemory, &Settings::disk_reserve_bytes, "256mb", Range(0, kMaxBytes, "bytes"),
     kAtStart, "Free disk below which writes are refused, so that deletes always have room."},
    {"command-memory", kMemoryOrShare, &Settings::command_memory_bytes, "40%",
     Range(4 << 20, kMaxBytes, "bytes"), kAtStart,
     "A command that needs more memory fails without effect; the smallest member's value counts."},
    {"active-expire", kBool, &Settings::active_expire, "yes", kAny, kAtRunTime,
     "Delete keys when they expire, not only when they are next written; reads hide them anyway."},
    {"script-steps", kInteger, &Settings::script_steps, "100000000",
     Range(100000, INT64_MAX, "instructions"), kAtRunTime,
     "A script that takes more is ended without effects; the leader's value counts."},
    {"script-memory", kMemory, &Settings::script_memory_bytes, "256mb",
     Range(4 << 20, static_cast<int64_t>(script::Arena::kMaxBytes), "bytes"), kAtRunTime,
     "A script that needs more is ended without effects; the leader's value counts."},
    {"hash-max-listpack-entries", kInteger, &Settings::hash_max_listpack_entries, "512",
     Range(0, INT64_MAX), kAtRunTime,
     "OBJECT ENCODING of a hash that had more fields is hashtable.", "hash-max-ziplist-entries"},
    {"hash-max-listpack-value", kMemory, &Settings::hash_max_listpack_value, "64",
     Range(0, kMaxBytes, "bytes"), kAtRunTime,
     "OBJECT ENCODING of a hash that had a longer value is hashtable.", "hash-max-ziplist-value"},
    {"set-max-intset-entries", kInteger, &Settings::set_max_intset_entries, "512",
     Range(0, INT64_MAX), kAtRunTime,
     "OBJECT ENCODING of a set that had more members is hashtable."},
    {"zset-max-listpack-entries", kInteger, &Settings::zset_max_listpack_entries, "128",
     Range(0, INT64_MAX), kAtRunTime,
     "OBJECT ENCODING of a sorted set that had more members is skiplist.",
     "zset-max-ziplist-entries"},
    {"zset-max-listpack-value", kMemory, &Settings::zset_max_listpack_value, "64",
     Range(0, kMaxBytes, "bytes"), kAtRunTime,
     "OBJECT ENCODING of a sorted set that had a longer member is skiplist.",
     "zset-max-ziplist-value"},
    {"set-max-listpack-entries", kInteger, &Settings::set_max_listpack_entries, "128",
     Range(0, INT64_MAX), kAtRunTime,
     "OBJECT ENCODING of a set that had more members, and not only integers, is hashtable."},
    {"set-max-listpack-value", kMemory, &Settings::set_max_listpack_value, "64",
     Range(0, kMaxBytes, "bytes"), kAtRunTime,
     "OBJECT ENCODING of a set that had a longer member is hashtable."},
    {"list-max-listpack-size", kInteger, &Settings::list_max_listpack_size, "-2",
     Range(INT32_MIN, INT32_MAX), kAtRunTime,
     "OBJECT ENCODING of a list with more elements is quicklist; below 0, with more than 4 KB, 8 "
     "KB ... 64 KB.",
     "list-max-ziplist-size"},
    {"list-compress-depth", kInteger, &Settings::list_compress_depth, "0", Range(0, INT32_MAX),
     kAtRunTime, kWithoutEffect},
    {"stream-node-max-bytes", kMemory, &Settings::stream_node_max_bytes, "4kb",
     Range(0, kMaxBytes, "bytes"), kAtRunTime, kWithoutEffect},
    {"stream-node-max-entries", kInteger, &Settings::stream_node_max_entries, "100",
     Range(0, INT64_MAX), kAtRunTime, kWithoutEffect},
    {"hll-sparse-max-bytes", kMemory, &Settings::hll_sparse_max_bytes, "3000",
     Range(0, kMaxBytes, "bytes"), kAtRunTime, kWithoutEffect},
};

constexpr std::string_view kNoReplicas = "No client is a replica; a write waits for a majority.";
constexpr std::string_view kNeverBusy = "A script ends by script-steps; nobody is told BUSY.";
constexpr std::string_view kFollowersWrite = "Every node takes writes.";
constexpr std::string_view kNeverStale = "Without a quorum there are errors, not old data.";
constexpr std::string_view kMembers = "Members are changed by RAFT; any of them may lead.";

// Where Redis has a value that says what is so here, that is the value, else Redis's default.
constexpr FixedOption kFixedOptions[] = {
    {"acl-pubsub-default", "resetchannels", "A new user has no channels before he is given some."},
    {"aclfile", "", "Users are part of the replicated state."},
    {"activedefrag", "no", "The allocator keeps its order by itself."},
    {"appendfsync", "always", "A reply to a write waits for the fsync of a majority."},
    {"appendonly", "yes", "Every write is in the Raft log, which is what appendonly asks for."},
    {"busy-reply-threshold", "0", kNeverBusy},
    {"cluster-require-full-coverage", "yes", "Every slot always has a node."},
    {"daemonize", "no", "The process stays with whoever started it."},
    {"databases", "16", "As Redis's default."},
    {"hz", "10", "What has expired is deleted within 0.1 s."},
    {"latency-tracking", "yes", "LATENCY HISTOGRAM and INFO latencystats have all commands."},
    {"latency-tracking-info-percentiles", "50 99 99.9", "Those that INFO latencystats shows."},
    {"lua-time-limit", "0", kNeverBusy},
    {"maxmemory", "0", "Data lives on disk; memory is bounded by the caches' sizes."},
    {"maxmemory-policy", "noeviction", "Keys are never evicted."},
    {"min-replicas-max-lag", "10", kNoReplicas},
    {"min-replicas-to-write", "0", kNoReplicas},
    {"min-slaves-max-lag", "10", kNoReplicas},
    {"min-slaves-to-write", "0", kNoReplicas},
    {"replica-priority", "100", kMembers},
    {"replica-read-only", "no", kFollowersWrite},
    {"replica-serve-stale-data", "no", kNeverStale},
    {"replicaof", "", kMembers},
    {"save", "", "There are no RDB snapshots on a timer: the log and the data files are durable."},
    {"slave-priority", "100", kMembers},
    {"slave-read-only", "no", kFollowersWrite},
    {"slave-serve-stale-data", "no", kNeverStale},
    {"slaveof", "", kMembers},
    {"stop-writes-on-bgsave-error", "yes", "A node that cannot write to its disk stops."},
};

}  // namespace

std::span<const OptionSpec> Options() { return kOptions; }
std::span<const FixedOption> FixedOptions() { return kFixedOptions; }

const OptionSpec* FindOption(std::string_view name) {
  for (const OptionSpec& option : kOptions) {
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
