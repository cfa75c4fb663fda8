#include "config/options.h"

#include "base/parse.h"
#include "config/staleness.h"
#include "machine/feature_spec.h"
#include "script/arena.h"

namespace metastore::server {
namespace {

using enum OptionType;
using enum OptionChange;
using enum OptionTier;

constexpr int64_t kMaxBytes = INT64_MAX;
constexpr int64_t kMaxSlowUs = INT64_MAX / 1000;
constexpr int64_t kMaxLatencyMs = INT64_MAX / 1'000'000;

constexpr std::string_view kWithoutEffect =
    "Accepted for compatibility with Redis; it has no effect.";

constexpr OptionSpec kOptions[] = {
    {"id", kInteger, &Settings::id, "1", Range(1, kMaxMembers), kAtStart,
     "This node's position in `cluster`, from 1; if not set, found from peer-url or the host "
     "name.",
     kCommon},
    {"cluster", kList, &Settings::cluster, kDefaultPeerUrl, kAny, kAtStart,
     "Peer URLs (http://host:port) of members 1 to n; use the same list on every node.", kCommon},
    {"data-dir", kText, &Settings::data_dir, "", kAny, kAtStart,
     "Directory for the log and the data; empty means data/<id>.", kCommon, "dir"},
    {"bind", kList, &Settings::bind, "127.0.0.1", kAny, kAtStart,
     "Addresses on which to accept clients; the default is loopback only.", kCommon},
    {"redis-port", kInteger, &Settings::redis_port, "-1", Range(-1, 65535, "port"), kAtStart,
     "Redis port; -1 means 6378 + id. To disable it, set 0 and also tls-port or unixsocket.",
     kCommon},
    {"port", kInteger, &Settings::http_port, "12380", Range(1, 65535, "port"), kAtStart,
     "HTTP port. In a redis.conf, `port` is the Redis port, so use the alias there.", kCommon,
     "http-port"},
    {"requirepass", kText, &Settings::requirepass, "", kAny, kAtRunTime,
     "Additional password of the `default` user, on this node only.", kCommon},
    {"log-level", kChoice, &Settings::log_level, "info",
     OneOf("trace debug info warning error critical off"), kAtRunTime,
     "Minimum level of log messages.", kCommon, "loglevel"},
    {"log-file", kText, &Settings::log_file, "", kAny, kAtStart,
     "Log file; empty means standard output.", kOrdinary, "logfile"},
    {"log-format", kChoice, &Settings::log_format, "text", OneOf("text json"), kAtStart,
     "Format of the log; json writes one object per line, with the time zone in its time."},
    {"pidfile", kText, &Settings::pidfile, "", kAny, kAtStart,
     "File that holds the process id while the node runs; empty disables it."},
    {"join", kSwitch, &Settings::join, "no", kAny, kAtStart,
     "Join a running cluster: a member's peer URL, or yes if this node has already been added."},
    {"peer-url", kText, &Settings::peer_url, "", kAny, kAtStart,
     "This node's peer URL: required when `join` is a URL; otherwise it selects one of `cluster`."},
    {"peer-listen", kText, &Settings::peer_listen, "", kAny, kAtStart,
     "host:port on which to listen for peers, if it differs from the peer URL."},
    {"require-all-founders", kBool, &Settings::require_all_founders, "yes", kAny, kAtStart,
     "Found a cluster only when every node of `cluster` is up and empty; a mere majority could "
     "found a second one while the node with the data is down."},
    {"replace-empty-member", kBool, &Settings::replace_empty_member, "no", kAny, kAtStart,
     "With an empty data directory, rejoin through a majority; found only if all nodes are empty."},
    {"hold-version", kBool, &Settings::hold_version, "no", kAny, kAtRunTime,
     "Keep the cluster at its state-machine version, so that an upgrade can be undone."},
    {"repairs-per-day", kInteger, &Settings::repairs_per_day, "2", Range(0, 1000, "repairs"),
     kAtStart, "How often a damaged node may fetch its data from a peer; 0 turns repair off.",
     kAdvanced},
    {"cluster-secret", kList, &Settings::cluster_secrets, "none", kAny, kAtRunTime,
     "Peers must prove one of these secrets; none stands for the secrets that the nodes generate."},
    {"join-user", kText, &Settings::join_user, "default", kAny, kAtStart,
     "User with which `join` authenticates; it needs the right to run RAFT ADD."},
    {"join-password", kText, &Settings::join_password, "", kAny, kAtStart,
     "Password of join-user; empty means the value of requirepass."},
    {"protected-mode", kBool, &Settings::protected_mode, "yes", kAny, kAtRunTime,
     "Refuse clients and new peers from other hosts while the default user has no password."},
    {"enable-debug-command", kChoice, &Settings::enable_debug_command, "no", OneOf("no yes local"),
     kAtStart,
     "Whether clients may run DEBUG, which can stall a node; local admits loopback and the Unix "
     "socket, and so the clients of a local proxy."},
    {"http-allowed-hosts", kList, &Settings::http_allowed_hosts, "", kAny, kAtRunTime,
     "Values of the Host header that HTTP serves, as host or host:port; empty means the node's "
     "own names without a password, and any name with one."},
    {"http-allowed-origins", kList, &Settings::http_allowed_origins, "", kAny, kAtRunTime,
     "Foreign origins that may change state over HTTP, as scheme://host[:port]; *: any. "
     "If empty, any origin may PUT and DELETE keys."},
    {"aclfile", kText, &Settings::aclfile, "", kAny, kAtStart,
     "File of `user` lines; changes are stored in the cluster at start and by ACL LOAD."},
    {"acllog-max-len", kInteger, &Settings::acl_log_entries, "128", Range(0, 100000, "entries"),
     kAtRunTime, "Maximum number of entries in ACL LOG.", kAdvanced},
    {"tls-port", kInteger, &Settings::tls_port, "0", Range(0, 65535, "port"), kAtStart,
     "Redis port for TLS clients, in addition to redis-port; 0 disables it."},
    {"tls-http", kBool, &Settings::tls_http, "no", kAny, kAtStart,
     "Serve HTTPS instead of HTTP on `port`."},
    {"tls-cluster", kBool, &Settings::tls_cluster, "no", kAny, kAtStart,
     "Use mutual TLS between nodes; set it on every node."},
    {"tls-cert-file", kText, &Settings::tls_cert_file, "", kAny, kAtRunTime,
     "This node's certificate and chain (PEM). CONFIG SET of a TLS option reloads all files."},
    {"tls-key-file", kText, &Settings::tls_key_file, "", kAny, kAtRunTime,
     "Private key of the certificate (PEM)."},
    {"tls-key-file-pass", kText, &Settings::tls_key_file_pass, "", kAny, kAtRunTime,
     "Password of tls-key-file, if it is encrypted."},
    {"tls-ca-cert-file", kText, &Settings::tls_ca_cert_file, "", kAny, kAtRunTime,
     "CA certificates (PEM) used to verify clients and peers."},
    {"tls-ca-cert-dir", kText, &Settings::tls_ca_cert_dir, "", kAny, kAtRunTime,
     "Directory of CA certificates, prepared with `openssl rehash`."},
    {"tls-auth-clients", kChoice, &Settings::tls_auth_clients, "yes", OneOf("no yes optional"),
     kAtRunTime,
     "Whether clients must present a certificate; optional verifies one only if presented."},
    {"tls-auth-clients-user", kChoice, &Settings::tls_auth_clients_user, "off", OneOf("off CN URI"),
     kAtRunTime,
     "The field of a client's certificate that names the user as which it is logged in."},
    {"tls-protocols", kText, &Settings::tls_protocols, "", kAny, kAtRunTime,
     "Allowed versions, in quotes, from TLSv1, TLSv1.1, TLSv1.2, TLSv1.3; empty means the last "
     "two.",
     kAdvanced},
    {"tls-ciphers", kText, &Settings::tls_ciphers, "", kAny, kAtRunTime,
     "Cipher list for TLSv1.2 and earlier (`man ciphers`); empty means OpenSSL's default.",
     kAdvanced},
    {"tls-ciphersuites", kText, &Settings::tls_ciphersuites, "", kAny, kAtRunTime,
     "Cipher suites for TLSv1.3; empty means OpenSSL's default.", kAdvanced},
    {"tls-prefer-server-ciphers", kBool, &Settings::tls_prefer_server_ciphers, "no", kAny,
     kAtRunTime, "Prefer the server's cipher order to the client's.", kAdvanced},
    {"unixsocket", kText, &Settings::unixsocket, "", kAny, kAtStart,
     "Path of a Unix socket for local clients; empty disables it.", kOrdinary, "file"},
    {"unixsocketperm", kText, &Settings::unixsocketperm, "0", kAny, kAtStart,
     "Permissions of the Unix socket, in octal; 0 uses the umask."},
    {"tcp-backlog", kInteger, &Settings::tcp_backlog, "511", Range(1, 65535, "connections"),
     kAtStart, "Length of the accept queue; the kernel's somaxconn also limits it.", kAdvanced},
    {"io-threads", kInteger, &Settings::io_threads, "0", Range(0, 64, "threads"), kAtStart,
     "Event loops that serve clients; 0 means half of the available cores, from 1 to 8.",
     kAdvanced},
    {"maxclients", kInteger, &Settings::maxclients, "10000", Range(1, 1000000, "clients"),
     kAtRunTime, "Maximum number of client connections; further ones are refused."},
    {"timeout", kInteger, &Settings::timeout_s, "0", Range(0, INT32_MAX, "s"), kPropagated,
     "Close clients idle for this long, except blocked, subscribed or monitoring ones; 0 never "
     "does."},
    {"client-scope", kChoice, &Settings::client_scope, "cluster", OneOf("node cluster"),
     kPropagated,
     "Whether CLIENT LIST, KILL, UNBLOCK, PAUSE and UNPAUSE cover this node, or all nodes as if "
     "they were one server."},
    {"tcp-keepalive", kInteger, &Settings::tcp_keepalive_s, "300", Range(0, INT32_MAX, "s"),
     kPropagated, "Idle time before TCP keepalive probes; 0 disables them.", kAdvanced},
    {"read-consistency", kChoice, &Settings::read_consistency, "linearizable",
     OneOf("linearizable local"), kAtRunTime,
     "Reads of clients that do not choose; local ones need no quorum and may be stale."},
    {"read-max-staleness", kInteger, &Settings::read_max_staleness_ms, "-1",
     Range(-1, kMaxStalenessBoundMs, "ms"), kAtRunTime,
     "Bound on the staleness of reads under `read-consistency local`; -1 means no bound."},
    {"client-output-buffer-limit", kOutputLimits, &Settings::client_output_buffer_limit,
     "normal 0 0 0 replica 268435456 67108864 60 pubsub 33554432 8388608 60", kAny, kPropagated,
     "Per class, hard and soft limit and soft seconds for unread replies; 0 means no limit.",
     kAdvanced},
    {"client-query-buffer-limit", kMemory, &Settings::client_query_buffer_bytes, "1gb",
     Range(1 << 20, kMaxBytes, "bytes"), kPropagated,
     "Close a client whose unparsed input exceeds this.", kAdvanced},
    {"maxmemory-clients", kMemoryOrShare, &Settings::client_memory_bytes, "auto",
     Range(0, kMaxBytes, "bytes"), kAtRunTime,
     "Memory limit for all clients together; above it the largest is closed. 0 means no limit.",
     kAdvanced},
    {"proto-max-bulk-len", kMemory, &Settings::proto_max_bulk_bytes, "512mb",
     Range(1 << 20, 512 << 20, "bytes"), kPropagated, "Maximum size of one argument.", kAdvanced},
    {"max-inflight-bytes", kMemory, &Settings::max_inflight_bytes, "auto",
     Range(1 << 20, kMaxBytes, "bytes"), kAtRunTime,
     "Limit on commands in flight; above it the node applies backpressure.", kAdvanced},
    {"output-memory", kMemory, &Settings::output_memory_bytes, "auto",
     Range(1 << 20, kMaxBytes, "bytes"), kAtStart,
     "Memory for all unread replies. Above it, reads wait and the replies to writes go to disk.",
     kAdvanced},
    {"tracking-table-max-keys", kInteger, &Settings::tracking_table_max_keys, "1000000",
     Range(0, INT64_MAX, "keys"), kAtRunTime,
     "Keys tracked for client-side caching; above it the oldest are invalidated. 0 means no "
     "limit.",
     kAdvanced},
    {"slowlog-log-slower-than", kInteger, &Settings::slow_us, "10000", Range(-1, kMaxSlowUs, "us"),
     kAtRunTime, "Record commands that run at least this long in SLOWLOG; -1 disables it.",
     kOrdinary, "commandlog-execution-slower-than"},
    {"slowlog-max-len", kInteger, &Settings::slow_log_length, "128", Range(0, 1000000, "commands"),
     kAtRunTime, "Maximum number of entries in SLOWLOG.", kOrdinary,
     "commandlog-slow-execution-max-len"},
    {"commandlog-request-larger-than", kInteger, &Settings::large_request_bytes, "1048576",
     Range(-1, kMaxBytes, "bytes"), kAtRunTime,
     "Record requests of at least this size in COMMANDLOG; -1 disables it.", kAdvanced},
    {"commandlog-large-request-max-len", kInteger, &Settings::large_request_log_length, "128",
     Range(0, 1000000, "commands"), kAtRunTime, "Maximum number of large requests in COMMANDLOG.",
     kAdvanced},
    {"commandlog-reply-larger-than", kInteger, &Settings::large_reply_bytes, "1048576",
     Range(-1, kMaxBytes, "bytes"), kAtRunTime,
     "Record replies of at least this size in COMMANDLOG; -1 disables it.", kAdvanced},
    {"commandlog-large-reply-max-len", kInteger, &Settings::large_reply_log_length, "128",
     Range(0, 1000000, "commands"), kAtRunTime, "Maximum number of large replies in COMMANDLOG.",
     kAdvanced},
    {"cluster-slot-stats-enabled", kBool, &Settings::slot_stats, "no", kAny, kAtRunTime,
     "Count CPU time and network bytes per slot, for CLUSTER SLOT-STATS."},
    {"latency-monitor-threshold", kInteger, &Settings::latency_threshold_ms, "0",
     Range(0, kMaxLatencyMs, "ms"), kAtRunTime,
     "Record commands, fsyncs and commits that take at least this long in LATENCY; 0 disables it."},
    {"notify-keyspace-events", kNotifyClasses, &Settings::notify_classes, "", kAny, kPropagated,
     "Keyspace events to publish: K, E, S, T, I and V select the channels, A means g$lshzxetd."},
    {"request-timeout", kInteger, &Settings::request_timeout_ms, "5000", Range(100, 3600000, "ms"),
     kAtStart,
     "A request gets an error if the cluster or the disk makes no progress for this long. "
     "A node that reaches no majority waits at most 2 s."},
    {"heartbeat-interval", kInteger, &Settings::heartbeat_interval_ms, "50", Range(10, 60000, "ms"),
     kAtStart, "Interval between the leader's heartbeats; at most half of election-timeout.",
     kAdvanced},
    {"election-timeout", kInteger, &Settings::election_timeout_ms, "550", Range(50, 600000, "ms"),
     kAtStart, "A follower starts an election after one to two times this long without a leader.",
     kAdvanced},
    {"lease-margin", kInteger, &Settings::lease_margin_ms, "100", Range(0, 600000, "ms"), kAtStart,
     "Allowance for clock drift, subtracted from the voters' promise to give the read lease.",
     kAdvanced},
    {"log-retain", kMemory, &Settings::log_retain_bytes, "64mb", Range(0, kMaxBytes, "bytes"),
     kAtStart, "Applied log kept for lagging followers; one that lags further needs a snapshot.",
     kAdvanced},
    {"log-cache", kMemory, &Settings::log_cache_bytes, "auto", Range(1 << 20, kMaxBytes, "bytes"),
     kAtStart, "Cache of recent log entries, so that replication does not read from disk.",
     kAdvanced},
    {"log-flush", kMemory, &Settings::log_flush_bytes, "256mb", Range(1 << 20, kMaxBytes, "bytes"),
     kAtStart, "Flush the data after this much log was written, which bounds replay at restart.",
     kAdvanced},
    {"snapshot-rate", kMemory, &Settings::snapshot_bytes_per_s, "64mb",
     Range(0, kMaxBytes, "bytes/s"), kAtRunTime,
     "Total bandwidth for sending snapshots; 0 means no limit.", kAdvanced},
    {"cluster-enabled", kBool, &Settings::cluster_enabled, "no", kAny, kPropagated,
     "Answer CLUSTER and related commands; use the same value on every node."},
    {"cluster-slots", kChoice, &Settings::cluster_slots, "leader", OneOf("even leader assigned"),
     kAtRunTime,
     "Slots go to the leader, so that clients count each key once; to all nodes (even); or only to "
     "a shard (assigned). Use the same value on every node."},
    {"cluster-strict", kBool, &Settings::cluster_strict, "no", kAny, kClusterWide,
     "Enforce Redis Cluster's rules on slots and databases; required before a shard is added."},
    {"read-only", kBool, &Settings::read_only, "no", kAny, kClusterWide,
     "Refuse all writes with READONLY, and neither expire nor evict keys; for leaving a cluster."},
    {"module-rules", kChoice, &Settings::module_rules, "redis-8.8", OneOf("redis-8.8 0.3.0"),
     kClusterWide,
     "Whose rules JSON and search follow; a cluster upgraded from 0.3.0 keeps 0.3.0 until set."},
    {"cluster-announce-ip", kText, &Settings::cluster_announce_ip, "", kAny, kAtStart,
     "Host announced to clients; empty means the host of the peer URL.", kOrdinary,
     "replica-announce-ip"},
    {"cluster-announce-port", kInteger, &Settings::cluster_announce_port, "0",
     Range(0, 65535, "port"), kAtStart, "Port announced to clients; 0 means redis-port.", kOrdinary,
     "replica-announce-port"},
    {"cluster-announce-tls-port", kInteger, &Settings::cluster_announce_tls_port, "0",
     Range(0, 65535, "port"), kAtStart, "Port announced to TLS clients; 0 means tls-port."},
    {"sentinel-master-name", kText, &Settings::sentinel_master_name, "mymaster", kAny, kAtStart,
     "Master name in SENTINEL MASTERS; other SENTINEL commands accept any name."},
    {"sentinel-port", kInteger, &Settings::sentinel_port, "0", Range(0, 65535, "port"), kAtStart,
     "Port on which this node identifies as a Sentinel; 0 disables it."},
    {"sentinel-auth", kChoice, &Settings::sentinel_auth, "users", OneOf("users none"), kAtStart,
     "With none, lookups and failover events on sentinel-port need no password."},
    {"sentinel-password", kText, &Settings::sentinel_password, "", kAny, kAtStart,
     "Password that allows only lookups and failover events, and only on sentinel-port."},
    {"balancer-port", kInteger, &Settings::balancer_port, "0", Range(0, 65535, "port"), kAtStart,
     "Redis port for a load balancer, on which every node reports itself as a master; 0 disables "
     "it."},
    {"replica-priority", kInteger, &Settings::replica_priority, "100", Range(0, INT32_MAX),
     kAtRunTime,
     "Of equally healthy members, the lowest number leads; 0 leads only if no other can.",
     kOrdinary, "slave-priority"},
    {"availability-zone", kText, &Settings::availability_zone, "", kAny, kAtRunTime,
     "This node's zone, for clients that read from nearby nodes and for `metaStore doctor`."},
    {"shutdown-notice", kInteger, &Settings::shutdown_notice_ms, "3000", Range(0, 60000, "ms"),
     kAtRunTime,
     "After SIGTERM, a node with peers asks its clients and load balancers to move, and serves "
     "them for up to this long."},
    {"moving-address", kChoice, &Settings::moving_address, "none", OneOf("none announced"),
     kAtRunTime,
     "Whether a stopping node may send its clients to the announced address of another member."},
    {"node-memory", kMemoryOrShare, &Settings::node_memory_bytes, "auto",
     Range(0, kMaxBytes, "bytes"), kAtStart,
     "All memory that this node may use; auto is its cgroup's limit, or a share of the machine."},
    {"record-cache", kMemoryOrShare, &Settings::record_cache_bytes, "auto",
     Range(0, kMaxBytes, "bytes"), kAtRunTime,
     "A fixed size for the cache of small values and small collections; 0 disables it.", kAdvanced},
    {"page-cache", kMemoryOrShare, &Settings::page_cache_bytes, "auto",
     Range(0, kMaxBytes, "bytes"), kAtRunTime,
     "A fixed size for the cache of the pages that hold large collections; 0 disables it.",
     kAdvanced},
    {"block-cache", kMemoryOrShare, &Settings::block_cache_bytes, "auto",
     Range(1 << 20, kMaxBytes, "bytes"), kAtRunTime,
     "A fixed size for RocksDB's block cache, which also holds filters and large values.",
     kAdvanced},
    {"write-buffer", kMemory, &Settings::write_buffer_bytes, "auto",
     Range(1 << 20, kMaxBytes, "bytes"), kAtStart,
     "Memory for unflushed data; a larger buffer means fewer, larger flushes.", kAdvanced},
    {"disk-reserve", kMemory, &Settings::disk_reserve_bytes, "256mb", Range(0, kMaxBytes, "bytes"),
     kAtStart,
     "Refuse writes that add data below this much free disk space, so that deletes still work.",
     kAdvanced},
    {"command-memory", kMemoryOrShare, &Settings::command_memory_bytes, "auto",
     Range(4 << 20, kMaxBytes, "bytes"), kAtRunTime,
     "A command, transaction or script that needs more memory fails without effect; the smallest "
     "member's value counts.",
     kAdvanced},
    {"active-expire", kBool, &Settings::active_expire, "yes", kAny, kPropagated,
     "Delete expired keys in the background; reads hide them either way.", kAdvanced},
    {"stream-idmp-duration", kInteger, &Settings::stream_idmp_duration_seconds, "100",
     Range(1, 86400, "s"), kClusterWide,
     "How long XADD IDMP remembers a message, unless XCFGSET says otherwise.", kAdvanced},
    {"stream-idmp-maxsize", kInteger, &Settings::stream_idmp_maxsize, "100", Range(1, 10000),
     kClusterWide,
     "How many messages of a producer XADD IDMP remembers, unless XCFGSET says otherwise.",
     kAdvanced},
    {"restore-from", kList, &Settings::restore_from, "", kAny, kAtStart,
     "Start an empty cluster from these backup paths: member 1 restores them and the others join."},
    {"restore-until", kText, &Settings::restore_until, "", kAny, kAtStart,
     "With restore-from, stop just before this log position or time; empty means the end."},
    {"restore-users", kChoice, &Settings::restore_users, "backup", OneOf("backup file"), kAtStart,
     "At the first start after a restore, whether the backup's users or the declared ones win."},
    {"script-steps", kInteger, &Settings::script_steps, "1500000000",
     Range(100000, INT64_MAX, "instructions"), kPropagated,
     "A script that exceeds this is stopped and rolled back; the leader's value applies."},
    {"script-timeout", kInteger, &Settings::script_timeout_ms, "600000",
     Range(0, INT32_MAX, "milliseconds"), kAtRunTime,
     "A script, command or transaction that no node has completed in this time is stopped and "
     "rolled back; the smallest value of any node applies. 0 turns it off."},
    {"script-memory", kMemory, &Settings::script_memory_bytes, "2gb",
     Range(4 << 20, static_cast<int64_t>(script::Arena::kMaxBytes), "bytes"), kPropagated,
     "A script whose Lua heap exceeds this is stopped and rolled back; the leader's value "
     "applies."},
    {"hash-max-listpack-entries", kInteger, &Settings::hash_max_listpack_entries, "512",
     Range(0, INT64_MAX), kPropagated,
     "A hash that had more fields is a hashtable, without insertion order.", kAdvanced,
     "hash-max-ziplist-entries"},
    {"hash-max-listpack-value", kMemory, &Settings::hash_max_listpack_value, "64",
     Range(0, kMaxBytes, "bytes"), kPropagated,
     "A hash that had a longer value is a hashtable, without insertion order.", kAdvanced,
     "hash-max-ziplist-value"},
    {"set-max-intset-entries", kInteger, &Settings::set_max_intset_entries, "512",
     Range(0, INT64_MAX), kPropagated,
     "OBJECT ENCODING of a set that had more members is hashtable.", kAdvanced},
    {"zset-max-listpack-entries", kInteger, &Settings::zset_max_listpack_entries, "128",
     Range(0, INT64_MAX), kPropagated,
     "OBJECT ENCODING of a sorted set that had more members is skiplist.", kAdvanced,
     "zset-max-ziplist-entries"},
    {"zset-max-listpack-value", kMemory, &Settings::zset_max_listpack_value, "64",
     Range(0, kMaxBytes, "bytes"), kPropagated,
     "OBJECT ENCODING of a sorted set that had a longer member is skiplist.", kAdvanced,
     "zset-max-ziplist-value"},
    {"set-max-listpack-entries", kInteger, &Settings::set_max_listpack_entries, "128",
     Range(0, INT64_MAX), kPropagated,
     "OBJECT ENCODING of a set that had more members, and not only integers, is hashtable.",
     kAdvanced},
    {"set-max-listpack-value", kMemory, &Settings::set_max_listpack_value, "64",
     Range(0, kMaxBytes, "bytes"), kPropagated,
     "OBJECT ENCODING of a set that had a longer member is hashtable.", kAdvanced},
    {"list-max-listpack-size", kInteger, &Settings::list_max_listpack_size, "-2",
     Range(INT32_MIN, INT32_MAX), kPropagated,
     "OBJECT ENCODING of a list with more elements is quicklist; below 0, with more than 4 KB, 8 "
     "KB ... 64 KB.",
     kAdvanced, "list-max-ziplist-size"},
    {"list-compress-depth", kInteger, &Settings::list_compress_depth, "0", Range(0, INT32_MAX),
     kPropagated, kWithoutEffect, kInert},
    {"stream-node-max-bytes", kMemory, &Settings::stream_node_max_bytes, "4kb",
     Range(0, kMaxBytes, "bytes"), kPropagated, kWithoutEffect, kInert},
    {"stream-node-max-entries", kInteger, &Settings::stream_node_max_entries, "100",
     Range(0, INT64_MAX), kPropagated, kWithoutEffect, kInert},
    {"hll-sparse-max-bytes", kMemory, &Settings::hll_sparse_max_bytes, "3000",
     Range(0, kMaxBytes, "bytes"), kPropagated, kWithoutEffect, kInert},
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

std::vector<metastore::engine::StoredOption> metastore::engine::StoredOptionsOfFeatures() {
  std::vector<StoredOption> stored;
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->options == nullptr) continue;
    stored.insert(stored.end(), spec->options->stored.begin(), spec->options->stored.end());
  }
  return stored;
}
