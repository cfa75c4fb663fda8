// The options of the centre, one row each. A row generates both the member of Settings and the
// entry of the table (options.h), whose OptionSpec describes the columns:
//
//   OPTION(member, name, type, default, allowed values, who changes it, description, tier, alias)
//
// SHARED_OPTION is for a member of engine::ClusterSettings, which replicated code reads.

OPTION(id, "id", kInteger, "1", Range(1, kMaxMembers), kAtStart,
       "This node's position in `cluster`, from 1; if not set, found from peer-url or the host "
       "name.", kCommon)
OPTION(cluster, "cluster", kList, kDefaultPeerUrl, kAny, kAtStart,
       "Peer URLs (http://host:port) of members 1 to n; use the same list on every node.", kCommon)
OPTION(data_dir, "data-dir", kText, "", kAny, kAtStart,
       "Directory for the log and the data; empty means data/<id>.", kCommon, "dir")
OPTION(bind, "bind", kList, "127.0.0.1", kAny, kAtStart,
       "Addresses on which to accept clients; the default is loopback only.", kCommon)
OPTION(redis_port, "redis-port", kInteger, "-1", Range(-1, 65535, "port"), kAtStart,
       "Redis port; -1 means 6378 + id. To disable it, set 0 and also tls-port or unixsocket.",
       kCommon)
OPTION(http_port, "port", kInteger, "12380", Range(1, 65535, "port"), kAtStart,
       "HTTP port. In a redis.conf, `port` is the Redis port, so use the alias there.", kCommon,
       "http-port")
OPTION(requirepass, "requirepass", kText, "", kAny, kOfClusterElsewhere,
       "Password of the `default` user, on every node and port.", kCommon)
OPTION(log_level, "log-level", kChoice, "info",
       OneOf("trace debug info warning error critical off"), kAtRunTime,
       "Minimum level of log messages.", kCommon, "loglevel")
OPTION(log_file, "log-file", kText, "", kAny, kAtStart, "Log file; empty means standard output.",
       kOrdinary, "logfile")
OPTION(log_format, "log-format", kChoice, "text", OneOf("text json"), kAtStart,
       "Format of the log; json writes one object per line, with the time zone in its time.")
OPTION(pidfile, "pidfile", kText, "", kAny, kAtStart,
       "File that holds the process id while the node runs; empty disables it.")

OPTION(join, "join", kSwitch, "no", kAny, kAtStart,
       "Join a running cluster: a member's peer URL, or yes if this node has already been added.")
OPTION(peer_url, "peer-url", kText, "", kAny, kAtStart,
       "This node's peer URL: required when `join` is a URL; otherwise it selects one of "
       "`cluster`.")
OPTION(peer_listen, "peer-listen", kText, "", kAny, kAtStart,
       "host:port on which to listen for peers, if it differs from the peer URL.")
OPTION(require_all_founders, "require-all-founders", kBool, "yes", kAny, kAtStart,
       "Found a cluster only when every node of `cluster` is up and empty; a mere majority could "
       "found a second one while the node with the data is down.")
OPTION(replace_empty_member, "replace-empty-member", kBool, "no", kAny, kAtStart,
       "Also have this member replaced if its log is damaged, and with an empty data directory "
       "ask the others before opening the client ports.")
OPTION(hold_version, "hold-version", kBool, "no", kAny, kOfClusterElsewhere,
       "Keep the shard at its state-machine version, so that an upgrade can be undone.")
OPTION(repairs_per_day, "repairs-per-day", kInteger, "2", Range(0, 1000, "repairs"), kAtStart,
       "How often a damaged node may fetch its data from a peer; 0 turns repair off.", kAdvanced)

OPTION(cluster_secrets, "cluster-secret", kList, "none", kAny, kAtRunTime,
       "Peers must prove one of these secrets; none stands for the secrets that the nodes "
       "generate.")
OPTION(join_user, "join-user", kText, "default", kAny, kAtStart,
       "User with which `join` authenticates; it needs the right to run RAFT ADD.")
OPTION(join_password, "join-password", kText, "", kAny, kAtStart,
       "Password of join-user; empty means the value of requirepass.")
OPTION(protected_mode, "protected-mode", kBool, "yes", kAny,
       OfCluster(kOneConfiguration).Guard("yes"),
       "Refuse clients and new peers from other hosts while the default user has no password.")
OPTION(enable_debug_command, "enable-debug-command", kChoice, "no", OneOf("no yes local"),
       OfCluster(kOneConfiguration).Guard("no").OnlyAtStart(),
       "Whether clients may run DEBUG, which can stall a node; local admits loopback and the Unix "
       "socket, and so the clients of a local proxy.")
OPTION(http_allowed_hosts, "http-allowed-hosts", kList, "", kAny, OfCluster(kOneConfiguration),
       "Values of the Host header that HTTP serves, as host or host:port; empty means a node's own "
       "names without a password, and any name with one.")
OPTION(http_allowed_origins, "http-allowed-origins", kList, "", kAny, OfCluster(kOneConfiguration),
       "Foreign origins that may change state over HTTP, as scheme://host[:port]; *: any. If "
       "empty, any origin may PUT and DELETE keys.")
OPTION(aclfile, "aclfile", kText, "", kAny, kAtStart,
       "File of `user` lines; changes are stored in the cluster at start and by ACL LOAD.")
OPTION(acl_log_entries, "acllog-max-len", kInteger, "128", Range(0, 100000, "entries"), kAtRunTime,
       "Maximum number of entries in ACL LOG.", kAdvanced)

OPTION(tls_port, "tls-port", kInteger, "0", Range(0, 65535, "port"), kAtStart,
       "Redis port for TLS clients, in addition to redis-port; 0 disables it.")
OPTION(tls_http, "tls-http", kBool, "no", kAny, kAtStart, "Serve HTTPS instead of HTTP on `port`.")
OPTION(tls_cluster, "tls-cluster", kBool, "no", kAny, kAtStart,
       "Use mutual TLS between nodes; set it on every node.")
OPTION(tls_cert_file, "tls-cert-file", kText, "", kAny, kAtRunTime,
       "This node's certificate and chain (PEM). CONFIG SET of a TLS option reloads all files.")
OPTION(tls_key_file, "tls-key-file", kText, "", kAny, kAtRunTime,
       "Private key of the certificate (PEM).")
OPTION(tls_key_file_pass, "tls-key-file-pass", kText, "", kAny, kAtRunTime,
       "Password of tls-key-file, if it is encrypted.")
OPTION(tls_ca_cert_file, "tls-ca-cert-file", kText, "", kAny, kAtRunTime,
       "CA certificates (PEM) used to verify clients and peers.")
OPTION(tls_ca_cert_dir, "tls-ca-cert-dir", kText, "", kAny, kAtRunTime,
       "Directory of CA certificates, prepared with `openssl rehash`.")
OPTION(tls_auth_clients, "tls-auth-clients", kChoice, "yes", OneOf("no yes optional"),
       OfCluster(kOneConfiguration).Guard("yes", &Settings::UsesTls),
       "Whether clients must present a certificate; optional verifies one only if presented.")
OPTION(tls_auth_clients_user, "tls-auth-clients-user", kChoice, "off", OneOf("off CN URI"),
       OfCluster(kOneConfiguration).Guard("off", &Settings::UsesTls),
       "The field of a client's certificate that names the user as which it is logged in.")
OPTION(tls_protocols, "tls-protocols", kText, "", kAny, kAtRunTime,
       "Allowed versions, in quotes, from TLSv1, TLSv1.1, TLSv1.2, TLSv1.3; empty means the last "
       "two.", kAdvanced)
OPTION(tls_ciphers, "tls-ciphers", kText, "", kAny, kAtRunTime,
       "Cipher list for TLSv1.2 and earlier (`man ciphers`); empty means OpenSSL's default.",
       kAdvanced)
OPTION(tls_ciphersuites, "tls-ciphersuites", kText, "", kAny, kAtRunTime,
       "Cipher suites for TLSv1.3; empty means OpenSSL's default.", kAdvanced)
OPTION(tls_prefer_server_ciphers, "tls-prefer-server-ciphers", kBool, "no", kAny, kAtRunTime,
       "Prefer the server's cipher order to the client's.", kAdvanced)

OPTION(unixsocket, "unixsocket", kText, "", kAny, kAtStart,
       "Path of a Unix socket for local clients; empty disables it.", kOrdinary, "file")
OPTION(unixsocketperm, "unixsocketperm", kText, "0", kAny, kAtStart,
       "Permissions of the Unix socket, in octal; 0 uses the umask.")
OPTION(tcp_backlog, "tcp-backlog", kInteger, "511", Range(1, 65535, "connections"), kAtStart,
       "Length of the accept queue; the kernel's somaxconn also limits it.", kAdvanced)
OPTION(io_threads, "io-threads", kInteger, "0", Range(0, 64, "threads"), kAtStart,
       "Event loops that serve clients; 0 means half of the available cores, from 1 to 8.",
       kAdvanced)
OPTION(maxclients, "maxclients", kInteger, "10000", Range(1, 1000000, "clients"), kAtRunTime,
       "Maximum number of client connections; further ones are refused.")
OPTION(user_max_connections, "user-max-connections", kList, "", kAny,
       OfCluster(kSharedClusters).OnlyAfterUpgrade(),
       "Connections that a user may have to each node, as in shop=100 mail=20.")
OPTION(user_max_rate, "user-max-rate", kList, "", kAny,
       OfCluster(kSharedClusters).OnlyAfterUpgrade(),
       "Commands per second that each node takes from a user, as in shop=5000; more are delayed.")
OPTION(timeout_s, "timeout", kInteger, "0", Range(0, INT32_MAX, "s"), OfCluster(kBoundedWork),
       "Close clients idle for this long, except blocked, subscribed or monitoring ones; 0 never "
       "does.")
OPTION(client_scope, "client-scope", kChoice, "cluster", OneOf("node cluster"),
       OfCluster(kBoundedWork),
       "Whether CLIENT LIST, KILL, UNBLOCK, PAUSE and UNPAUSE cover this node, or all nodes as if "
       "they were one server.")
OPTION(tcp_keepalive_s, "tcp-keepalive", kInteger, "300", Range(0, INT32_MAX, "s"),
       OfCluster(kBoundedWork), "Idle time before TCP keepalive probes; 0 disables them.",
       kAdvanced)
OPTION(read_consistency, "read-consistency", kChoice, "linearizable", OneOf("linearizable local"),
       OfCluster(kOneConfiguration).Guard("linearizable"),
       "Reads of clients that do not choose; local ones need no quorum and may be stale.")
OPTION(read_max_staleness_ms, "read-max-staleness", kInteger, "-1",
       Range(-1, kMaxStalenessBoundMs, "ms"), OfCluster(kOneConfiguration),
       "Bound on the staleness of reads under `read-consistency local`; -1 means no bound.")
OPTION(client_output_buffer_limit, "client-output-buffer-limit", kOutputLimits,
       "normal 0 0 0 replica 268435456 67108864 60 pubsub 33554432 8388608 60", kAny,
       OfCluster(kBoundedWork),
       "Per class, hard and soft limit and soft seconds for unread replies; 0 means no limit.",
       kAdvanced)
OPTION(client_query_buffer_bytes, "client-query-buffer-limit", kMemory, "1gb",
       Range(1 << 20, kMaxBytes, "bytes"), OfCluster(kBoundedWork),
       "Close a client whose unparsed input exceeds this.", kAdvanced)
OPTION(client_memory_bytes, "maxmemory-clients", kMemoryOrShare, "auto",
       Range(0, kMaxBytes, "bytes"), kAtRunTime,
       "Memory limit for all clients together; above it the largest is closed. 0 means no limit.",
       kAdvanced)
OPTION(proto_max_bulk_bytes, "proto-max-bulk-len", kMemory, "512mb",
       Range(1 << 20, 512 << 20, "bytes"), OfCluster(kBoundedWork), "Maximum size of one argument.",
       kAdvanced)
OPTION(max_inflight_bytes, "max-inflight-bytes", kMemory, "auto",
       Range(1 << 20, kMaxBytes, "bytes"), kAtRunTime,
       "Limit on commands in flight; above it the node applies backpressure.", kAdvanced)
OPTION(output_memory_bytes, "output-memory", kMemory, "auto", Range(1 << 20, kMaxBytes, "bytes"),
       kAtStart,
       "Memory for all unread replies. Above it, reads wait and the replies to writes go to disk.",
       kAdvanced)
OPTION(tracking_table_max_keys, "tracking-table-max-keys", kInteger, "1000000",
       Range(0, INT64_MAX, "keys"), kAtRunTime,
       "Keys tracked for client-side caching; above it the oldest are invalidated. 0 means no "
       "limit.", kAdvanced)

OPTION(slow_us, "slowlog-log-slower-than", kInteger, "10000", Range(-1, kMaxSlowUs, "us"),
       kAtRunTime, "Record commands that run at least this long in SLOWLOG; -1 disables it.",
       kOrdinary, "commandlog-execution-slower-than")
OPTION(slow_log_length, "slowlog-max-len", kInteger, "128", Range(0, 1000000, "commands"),
       kAtRunTime, "Maximum number of entries in SLOWLOG.", kOrdinary,
       "commandlog-slow-execution-max-len")
OPTION(large_request_bytes, "commandlog-request-larger-than", kInteger, "1048576",
       Range(-1, kMaxBytes, "bytes"), kAtRunTime,
       "Record requests of at least this size in COMMANDLOG; -1 disables it.", kAdvanced)
OPTION(large_request_log_length, "commandlog-large-request-max-len", kInteger, "128",
       Range(0, 1000000, "commands"), kAtRunTime, "Maximum number of large requests in COMMANDLOG.",
       kAdvanced)
OPTION(large_reply_bytes, "commandlog-reply-larger-than", kInteger, "1048576",
       Range(-1, kMaxBytes, "bytes"), kAtRunTime,
       "Record replies of at least this size in COMMANDLOG; -1 disables it.", kAdvanced)
OPTION(large_reply_log_length, "commandlog-large-reply-max-len", kInteger, "128",
       Range(0, 1000000, "commands"), kAtRunTime, "Maximum number of large replies in COMMANDLOG.",
       kAdvanced)
OPTION(slot_stats, "cluster-slot-stats-enabled", kBool, "no", kAny, kAtRunTime,
       "Count CPU time and network bytes per slot, for CLUSTER SLOT-STATS.")
OPTION(latency_threshold_ms, "latency-monitor-threshold", kInteger, "0",
       Range(0, kMaxLatencyMs, "ms"), kAtRunTime,
       "Record commands, fsyncs and commits that take at least this long in LATENCY; 0 disables "
       "it.")
OPTION(notify_classes, "notify-keyspace-events", kNotifyClasses, "", kAny, OfCluster(kBoundedWork),
       "Keyspace events to publish: K, E, S, T, I and V select the channels, A means g$lshzxetd.")

OPTION(request_timeout_ms, "request-timeout", kInteger, "5000", Range(100, 3600000, "ms"), kAtStart,
       "A request gets an error if the cluster or the disk makes no progress for this long. A node "
       "that reaches no majority waits at most 2 s.")
OPTION(heartbeat_interval_ms, "heartbeat-interval", kInteger, "50", Range(10, 60000, "ms"),
       kAtStart, "Interval between the leader's heartbeats; at most half of election-timeout.",
       kAdvanced)
OPTION(election_timeout_ms, "election-timeout", kInteger, "550", Range(50, 600000, "ms"), kAtStart,
       "A follower starts an election after one to two times this long without a leader.",
       kAdvanced)
OPTION(lease_margin_ms, "lease-margin", kInteger, "100", Range(0, 600000, "ms"), kAtStart,
       "Allowance for clock drift, subtracted from the voters' promise to give the read lease.",
       kAdvanced)
OPTION(log_retain_bytes, "log-retain", kMemory, "64mb", Range(0, kMaxBytes, "bytes"), kAtStart,
       "Applied log kept for lagging followers; one that lags further needs a snapshot.", kAdvanced)
OPTION(log_cache_bytes, "log-cache", kMemory, "auto", Range(1 << 20, kMaxBytes, "bytes"), kAtStart,
       "Cache of recent log entries, so that replication does not read from disk.", kAdvanced)
OPTION(log_flush_bytes, "log-flush", kMemory, "256mb", Range(1 << 20, kMaxBytes, "bytes"), kAtStart,
       "Flush the data after this much log was written, which bounds replay at restart.", kAdvanced)
OPTION(snapshot_bytes_per_s, "snapshot-rate", kMemory, "64mb", Range(0, kMaxBytes, "bytes/s"),
       kAtRunTime, "Total bandwidth for sending snapshots; 0 means no limit.", kAdvanced)

OPTION(cluster_enabled, "cluster-enabled", kBool, "no", kAny, OfCluster(kLiveConversion),
       "Answer CLUSTER and related commands.")
OPTION(cluster_slots, "cluster-slots", kChoice, "leader", OneOf("even leader assigned"),
       OfCluster(kOneConfiguration),
       "Slots go to the leader, so that clients count each key once; to all nodes (even); or only "
       "to a shard (assigned).")
SHARED_OPTION(cluster_strict, "cluster-strict", kBool, "no", kAny, OfCluster(kBoundedWork),
       "Enforce Redis Cluster's rules on slots and databases; required before a shard is added.")
SHARED_OPTION(read_only, "read-only", kBool, "no", kAny, OfCluster(kReadOnlyOption),
       "Refuse all writes with READONLY, and neither expire nor evict keys; for leaving a cluster.")
OPTION(cluster_announce_ip, "cluster-announce-ip", kText, "", kAny, kAtStart,
       "Host announced to clients; empty means the host of the peer URL.", kOrdinary,
       "replica-announce-ip")
OPTION(cluster_announce_port, "cluster-announce-port", kInteger, "0", Range(0, 65535, "port"),
       kAtStart, "Port announced to clients; 0 means redis-port.", kOrdinary,
       "replica-announce-port")
OPTION(cluster_announce_tls_port, "cluster-announce-tls-port", kInteger, "0",
       Range(0, 65535, "port"), kAtStart, "Port announced to TLS clients; 0 means tls-port.")
OPTION(sentinel_master_name, "sentinel-master-name", kText, "mymaster", kAny,
       OfCluster(kOneConfiguration),
       "Master name in SENTINEL MASTERS; other SENTINEL commands accept any name.")
OPTION(sentinel_port, "sentinel-port", kInteger, "0", Range(0, 65535, "port"), kAtStart,
       "Port on which this node identifies as a Sentinel; 0 disables it.")
OPTION(sentinel_auth, "sentinel-auth", kChoice, "users", OneOf("users none"),
       OfCluster(kOneConfiguration).Guard("users", &Settings::HasSentinelPort).OnlyAtStart(),
       "With none, lookups and failover events on sentinel-port need no password.")
OPTION(sentinel_password, "sentinel-password", kText, "", kAny, kAtStart,
       "Password that allows only lookups and failover events, and only on sentinel-port.")
OPTION(balancer_port, "balancer-port", kInteger, "0", Range(0, 65535, "port"), kAtStart,
       "Redis port for a load balancer, on which every node reports itself as a master; 0 disables "
       "it.")
OPTION(replica_priority, "replica-priority", kInteger, "100", Range(0, INT32_MAX), kAtRunTime,
       "Of equally healthy members, the lowest number leads; 0 leads only if no other can.",
       kOrdinary, "slave-priority")
OPTION(availability_zone, "availability-zone", kText, "", kAny, kAtRunTime,
       "This node's zone, for clients that read from nearby nodes and for `metaStore doctor`.")
OPTION(shutdown_notice_ms, "shutdown-notice", kInteger, "3000", Range(0, 60000, "ms"), kAtRunTime,
       "After SIGTERM, a node with peers asks its clients and load balancers to move, and serves "
       "them for up to this long.")
OPTION(moving_address, "moving-address", kChoice, "none", OneOf("none announced"),
       OfCluster(kOneConfiguration),
       "Whether a stopping node may send its clients to the announced address of another member.")

OPTION(node_memory_bytes, "node-memory", kMemoryOrShare, "auto", Range(0, kMaxBytes, "bytes"),
       kAtStart,
       "All memory that this node may use; auto is its cgroup's limit, or a share of the machine.")
OPTION(record_cache_bytes, "record-cache", kMemoryOrShare, "auto", Range(0, kMaxBytes, "bytes"),
       kAtRunTime,
       "A fixed size for the cache of small values and small collections; 0 disables it.",
       kAdvanced)
OPTION(page_cache_bytes, "page-cache", kMemoryOrShare, "auto", Range(0, kMaxBytes, "bytes"),
       kAtRunTime,
       "A fixed size for the cache of the pages that hold large collections; 0 disables it.",
       kAdvanced)
OPTION(block_cache_bytes, "block-cache", kMemoryOrShare, "auto", Range(1 << 20, kMaxBytes, "bytes"),
       kAtRunTime,
       "A fixed size for RocksDB's block cache, which also holds filters and large values.",
       kAdvanced)
OPTION(write_buffer_bytes, "write-buffer", kMemory, "auto", Range(1 << 20, kMaxBytes, "bytes"),
       kAtStart, "Memory for unflushed data; a larger buffer means fewer, larger flushes.",
       kAdvanced)
OPTION(disk_reserve_bytes, "disk-reserve", kMemory, "256mb", Range(0, kMaxBytes, "bytes"), kAtStart,
       "Refuse writes that add data below this much free disk space, so that deletes still work.",
       kAdvanced)
OPTION(command_memory_bytes, "command-memory", kMemoryOrShare, "auto",
       Range(4 << 20, kMaxBytes, "bytes"), kAtRunTime,
       "A command, transaction or script that needs more memory fails without effect; the smallest "
       "member's value counts.", kAdvanced)
OPTION(active_expire, "active-expire", kBool, "yes", kAny, OfCluster(kBoundedWork),
       "Delete expired keys in the background; reads hide them either way.", kAdvanced)

SHARED_OPTION(stream_idmp_duration_seconds, "stream-idmp-duration", kInteger, "100",
       Range(1, 86400, "s"), OfCluster(kCurrentRedis),
       "How long XADD IDMP remembers a message, unless XCFGSET says otherwise.", kAdvanced)
SHARED_OPTION(stream_idmp_maxsize, "stream-idmp-maxsize", kInteger, "100", Range(1, 10000),
       OfCluster(kCurrentRedis),
       "How many messages of a producer XADD IDMP remembers, unless XCFGSET says otherwise.",
       kAdvanced)

OPTION(restore_from, "restore-from", kList, "", kAny, kAtStart,
       "Start an empty cluster from these backup paths: member 1 restores them and the others "
       "join.")
OPTION(restore_until, "restore-until", kText, "", kAny, kAtStart,
       "With restore-from, stop just before this log position or time; empty means the end.")
OPTION(restore_users, "restore-users", kChoice, "backup", OneOf("backup file"), kAtStart,
       "At the first start after a restore, file lets the declared users replace those of the "
       "backup. Otherwise the stricter side wins.")

OPTION(script_steps, "script-steps", kInteger, "1500000000",
       Range(100000, INT64_MAX, "instructions"), OfCluster(kBoundedWork),
       "A script that exceeds this is stopped and rolled back.")
OPTION(script_timeout_ms, "script-timeout", kInteger, "600000", Range(0, INT32_MAX, "milliseconds"),
       kAtRunTime,
       "A script, command or transaction that no node has completed in this time is stopped and "
       "rolled back; the smallest value of any node applies. 0 turns it off.")
OPTION(script_memory_bytes, "script-memory", kMemory, "2gb",
       Range(4 << 20, static_cast<int64_t>(script::Arena::kMaxBytes), "bytes"),
       OfCluster(kBoundedWork), "A script whose Lua heap exceeds this is stopped and rolled back.")

OPTION(hash_max_listpack_entries, "hash-max-listpack-entries", kInteger, "512", Range(0, INT64_MAX),
       OfCluster(kBoundedWork),
       "A hash that had more fields is a hashtable, without insertion order.", kAdvanced,
       "hash-max-ziplist-entries")
OPTION(hash_max_listpack_value, "hash-max-listpack-value", kMemory, "64",
       Range(0, kMaxBytes, "bytes"), OfCluster(kBoundedWork),
       "A hash that had a longer value is a hashtable, without insertion order.", kAdvanced,
       "hash-max-ziplist-value")
OPTION(set_max_intset_entries, "set-max-intset-entries", kInteger, "512", Range(0, INT64_MAX),
       OfCluster(kBoundedWork), "OBJECT ENCODING of a set that had more members is hashtable.",
       kAdvanced)
OPTION(zset_max_listpack_entries, "zset-max-listpack-entries", kInteger, "128", Range(0, INT64_MAX),
       OfCluster(kBoundedWork),
       "OBJECT ENCODING of a sorted set that had more members is skiplist.", kAdvanced,
       "zset-max-ziplist-entries")
OPTION(zset_max_listpack_value, "zset-max-listpack-value", kMemory, "64",
       Range(0, kMaxBytes, "bytes"), OfCluster(kBoundedWork),
       "OBJECT ENCODING of a sorted set that had a longer member is skiplist.", kAdvanced,
       "zset-max-ziplist-value")
OPTION(set_max_listpack_entries, "set-max-listpack-entries", kInteger, "128", Range(0, INT64_MAX),
       OfCluster(kBoundedWork),
       "OBJECT ENCODING of a set that had more members, and not only integers, is hashtable.",
       kAdvanced)
OPTION(set_max_listpack_value, "set-max-listpack-value", kMemory, "64",
       Range(0, kMaxBytes, "bytes"), OfCluster(kBoundedWork),
       "OBJECT ENCODING of a set that had a longer member is hashtable.", kAdvanced)
OPTION(list_max_listpack_size, "list-max-listpack-size", kInteger, "-2",
       Range(INT32_MIN, INT32_MAX), OfCluster(kBoundedWork),
       "OBJECT ENCODING of a list with more elements is quicklist; below 0, with more than 4 KB, 8 "
       "KB ... 64 KB.", kAdvanced, "list-max-ziplist-size")
OPTION(list_compress_depth, "list-compress-depth", kInteger, "0", Range(0, INT32_MAX),
       OfCluster(kBoundedWork), kWithoutEffect, kInert)
OPTION(stream_node_max_bytes, "stream-node-max-bytes", kMemory, "4kb", Range(0, kMaxBytes, "bytes"),
       OfCluster(kBoundedWork), kWithoutEffect, kInert)
OPTION(stream_node_max_entries, "stream-node-max-entries", kInteger, "100", Range(0, INT64_MAX),
       OfCluster(kBoundedWork), kWithoutEffect, kInert)
OPTION(hll_sparse_max_bytes, "hll-sparse-max-bytes", kMemory, "3000", Range(0, kMaxBytes, "bytes"),
       OfCluster(kBoundedWork), kWithoutEffect, kInert)
