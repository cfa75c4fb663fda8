// The limits that every io loop obeys, as one plain value: the configuration publishes a new one
// with Server::SetLimits, and the loops take it at the start of their next turn.
#pragma once

#include <cstdint>
#include <string>

#include "config/output_limit.h"
#include "config/staleness.h"
#include "script/arena.h"
#include "types/core/encoding.h"

namespace metastore::server {

struct Settings;  // config/settings.h

struct Limits {
  // "": clients need no AUTH.
  std::string requirepass;
  int64_t maxclients = 10000;
  // Seconds without a command after which a client is closed; 0: never.
  int64_t timeout_s = 0;
  int64_t request_timeout_ms = 5000;
  int64_t tcp_keepalive_s = 300;

  uint64_t proto_max_bulk_bytes = uint64_t{512} << 20;
  uint64_t client_query_buffer_bytes = uint64_t{1} << 30;

  // maxmemory-clients: of all clients together; 0: no limit.
  uint64_t client_memory_bytes = uint64_t{1} << 30;
  // What the one client whose turn it is may hold beside that (net/input_turns.h).
  uint64_t large_request_memory_bytes = uint64_t{1} << 30;
  bool is_client_memory_auto = false;

  // client-output-buffer-limit, of clients that are subscribed to something and of the others.
  OutputLimit output;
  OutputLimit pubsub_output;

  // Keys that are remembered for client-side caches, all loops together; 0: no limit.
  uint64_t tracking_table_max_keys = 1000000;

  // acllog-max-len.
  uint64_t acl_log_entries = 128;

  // notify-keyspace-events: engine::NotifyClass.
  uint32_t notify_classes = 0;
  bool notifies_own_slots = false;  // where all nodes are masters, each event appears on one

  // Unread replies, all loops together. Above it clients that have some are not served; above
  // twice of it the one that has most is closed.
  uint64_t output_memory_bytes = uint64_t{128} << 20;

  // Commands that run as long are kept for SLOWLOG, the last so many of them.
  int64_t slow_ns = INT64_MAX;
  size_t slow_log_length = 0;
  // The other two logs of COMMANDLOG.
  int64_t large_request_bytes = INT64_MAX;
  size_t large_request_log_length = 0;
  int64_t large_reply_bytes = INT64_MAX;
  size_t large_reply_log_length = 0;

  bool slot_stats = false;
  size_t usage_table_bytes = 32 << 20;

  // What takes as long is kept for LATENCY; 0: nothing.
  int64_t latency_threshold_ms = 0;

  // Bytes of commands handed to the replica and unanswered, all loops together.
  uint64_t max_inflight_bytes = uint64_t{64} << 20;

  types::EncodingLimits encoding;

  // Of each script.
  script::Limits script;
  int64_t script_timeout_ms = 0;  // 0: none

  bool cluster_enabled = false;
  // cluster-slots assigned: no key is served until the group has been added as a shard.
  bool needs_shard_map = false;

  // read-consistency and read-max-staleness.
  MaxStaleness max_staleness = kLinearizable;
};

Limits LimitsOf(const Settings& settings);

}  // namespace metastore::server
