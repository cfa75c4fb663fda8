// Settings: the values of all options as one plain value. What each of them means, and its default,
// stand in the table (options.h).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "base/values_by_type.h"
#include "config/output_limit.h"
#include "engine/core/cluster_settings.h"

namespace metastore::server {

inline constexpr int64_t kMaxMembers = 64;
inline constexpr int64_t kMinNodeMemoryBytes = 128 << 20;
// Of a node that was told no other one.
inline constexpr char kDefaultPeerUrl[] = "http://127.0.0.1:9021";

struct OutputLimits {
  OutputLimit normal;
  OutputLimit replica;  // kept for configurations written for Redis: no client is a replica
  OutputLimit pubsub;
  friend bool operator==(const OutputLimits&, const OutputLimits&) = default;
};

// The cluster-wide values are those that this node declares, which may not be in force.
struct Settings : engine::ClusterSettings {
  // The values of a feature's options, in a struct of that feature (kOwn in options.h).
  template <class Values>
  const Values& Of() const {
    return of_features.Get<Values>();
  }
  ValuesByType of_features;
  // The sizes that were given as `auto` or a percentage, as written, by the name of their option.
  std::map<std::string_view, std::string> relative_sizes;

  // Who this node is. Fixed for the run.
  int64_t id = 0;
  bool id_is_set = false;            // otherwise the node finds its id at start
  std::vector<std::string> cluster;  // "http://host:port" of the members 1 … n
  std::string join = "no";           // "yes", or the url of a member
  std::string peer_url;
  std::string peer_listen;  // "host:port", or empty
  bool joins() const { return join != "no"; }
  // The member to ask for an id; empty: this node has been given one.
  std::string join_url() const { return join == "yes" || join == "no" ? "" : join; }
  std::string data_dir;
  bool require_all_founders = false;
  bool hold_version = false;
  bool replace_empty_member = false;
  int64_t repairs_per_day = 0;

  // Access control, apart from ACL users and TLS.
  std::vector<std::string> cluster_secrets;
  std::string join_user;
  std::string join_password;
  bool protected_mode = false;
  std::string enable_debug_command;
  std::vector<std::string> http_allowed_hosts;
  std::vector<std::string> http_allowed_origins;

  // Where it listens.
  std::vector<std::string> bind;
  int64_t redis_port = 0;      // 0: none, there is another way in
  int64_t tls_port = 0;        // 0: none
  std::string unixsocket;      // empty: none
  std::string unixsocketperm;  // octal
  int64_t http_port = 0;
  int64_t tcp_backlog = 0;
  int64_t io_threads = 0;

  // TLS; the files are read by net/tls.h.
  bool tls_http = false;
  bool tls_cluster = false;
  std::string tls_cert_file;
  std::string tls_key_file;
  std::string tls_key_file_pass;
  std::string tls_ca_cert_file;
  std::string tls_ca_cert_dir;
  std::string tls_auth_clients;
  std::string tls_auth_clients_user;
  std::string tls_protocols;
  std::string tls_ciphers;
  std::string tls_ciphersuites;
  bool tls_prefer_server_ciphers = false;
  bool UsesTls() const { return tls_port != 0 || tls_http || tls_cluster; }
  // The guards that Redis clients meet before a login. Every other port must respect them.
  bool RequiresCertificates() const {
    return redis_port == 0 && tls_port != 0 && tls_auth_clients == "yes";
  }
  bool HasOnlyUnixSocket() const { return redis_port == 0 && tls_port == 0; }

  std::string log_level;
  std::string log_file;
  std::string log_format;
  std::string pidfile;

  // Clients.
  std::string requirepass;
  std::string aclfile;
  std::string client_scope;
  int64_t maxclients = 0;
  int64_t timeout_s = 0;
  int64_t tcp_keepalive_s = 0;
  std::string read_consistency;
  int64_t read_max_staleness_ms = 0;
  OutputLimits client_output_buffer_limit;
  int64_t client_query_buffer_bytes = 0;
  int64_t client_memory_bytes = 0;
  int64_t proto_max_bulk_bytes = 0;
  int64_t max_inflight_bytes = 0;
  int64_t output_memory_bytes = 0;
  int64_t tracking_table_max_keys = 0;
  int64_t slow_us = 0;
  int64_t slow_log_length = 0;
  int64_t large_request_bytes = 0;
  int64_t large_request_log_length = 0;
  int64_t large_reply_bytes = 0;
  int64_t large_reply_log_length = 0;
  bool slot_stats = false;
  int64_t latency_threshold_ms = 0;
  int64_t notify_classes = 0;  // engine::NotifyClass
  int64_t acl_log_entries = 0;

  // Replication.
  int64_t request_timeout_ms = 0;
  int64_t heartbeat_interval_ms = 0;
  int64_t election_timeout_ms = 0;
  int64_t lease_margin_ms = 0;
  int64_t log_retain_bytes = 0;
  int64_t log_cache_bytes = 0;
  int64_t log_flush_bytes = 0;
  int64_t snapshot_bytes_per_s = 0;

  // How clients find the nodes.
  int64_t replica_priority = 0;
  std::string availability_zone;
  bool cluster_enabled = false;
  std::string cluster_slots;
  std::string cluster_announce_ip;
  int64_t cluster_announce_port = 0;      // 0: no client comes without TLS
  int64_t cluster_announce_tls_port = 0;  // 0: none comes by TLS
  std::string sentinel_master_name;
  int64_t sentinel_port = 0;  // 0: none
  std::string sentinel_auth;
  std::string sentinel_password;
  int64_t balancer_port = 0;  // 0: none
  int64_t shutdown_notice_ms = 0;
  std::string moving_address;

  // Storage.
  int64_t node_memory_bytes = 0;  // 0: auto
  int64_t block_cache_bytes = 0;
  int64_t page_cache_bytes = 0;
  int64_t record_cache_bytes = 0;
  int64_t usage_table_bytes = 0;
  int64_t write_buffer_bytes = 0;
  int64_t disk_reserve_bytes = 0;
  int64_t command_memory_bytes = 0;
  bool active_expire = false;

  // What an empty cluster starts from.
  std::vector<std::string> restore_from;
  std::string restore_until;
  std::string restore_users;

  // Scripts.
  int64_t script_steps = 0;
  int64_t script_memory_bytes = 0;
  int64_t script_timeout_ms = 0;

  // What OBJECT ENCODING shows.
  int64_t hash_max_listpack_entries = 0;
  int64_t hash_max_listpack_value = 0;
  int64_t set_max_intset_entries = 0;
  int64_t zset_max_listpack_entries = 0;
  int64_t zset_max_listpack_value = 0;

  // Redis's, without effect here.
  int64_t set_max_listpack_entries = 0;
  int64_t set_max_listpack_value = 0;
  int64_t list_max_listpack_size = 0;
  int64_t list_compress_depth = 0;
  int64_t stream_node_max_bytes = 0;
  int64_t stream_node_max_entries = 0;
  int64_t hll_sparse_max_bytes = 0;
};

// What `written` amounts to: defaults that depend on other options are filled in. An error where
// values do not fit together; its message is one line for an operator.
Result<Settings> Complete(Settings written);

}  // namespace metastore::server
