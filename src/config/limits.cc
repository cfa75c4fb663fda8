#include "config/limits.h"

#include "base/memory.h"
#include "config/memory_total.h"
#include "config/settings.h"

namespace metastore::server {
namespace {

types::EncodingLimits EncodingLimitsOf(const Settings& settings) {
  types::EncodingLimits limits;
  limits.hash_max_listpack_entries = static_cast<uint64_t>(settings.hash_max_listpack_entries);
  limits.hash_max_listpack_value = static_cast<uint64_t>(settings.hash_max_listpack_value);
  limits.set_max_intset_entries = static_cast<uint64_t>(settings.set_max_intset_entries);
  limits.set_max_listpack_entries = static_cast<uint64_t>(settings.set_max_listpack_entries);
  limits.set_max_listpack_value = static_cast<uint64_t>(settings.set_max_listpack_value);
  limits.zset_max_listpack_entries = static_cast<uint64_t>(settings.zset_max_listpack_entries);
  limits.zset_max_listpack_value = static_cast<uint64_t>(settings.zset_max_listpack_value);
  limits.list_max_listpack_size = settings.list_max_listpack_size;
  return limits;
}

}  // namespace

Limits LimitsOf(const Settings& settings) {
  Limits limits;
  limits.requirepass = settings.requirepass;
  limits.acl_log_entries = static_cast<uint64_t>(settings.acl_log_entries);
  limits.maxclients = settings.maxclients;
  limits.timeout_s = settings.timeout_s;
  limits.tcp_keepalive_s = settings.tcp_keepalive_s;
  limits.proto_max_bulk_bytes = static_cast<uint64_t>(settings.proto_max_bulk_bytes);
  limits.client_query_buffer_bytes = static_cast<uint64_t>(settings.client_query_buffer_bytes);
  limits.client_memory_bytes = static_cast<uint64_t>(settings.client_memory_bytes);
  limits.large_request_memory_bytes = LargeRequestBytes(settings);
  limits.is_client_memory_auto = IsAuto(settings, &Settings::client_memory_bytes);
  limits.output = settings.client_output_buffer_limit.normal;
  limits.pubsub_output = settings.client_output_buffer_limit.pubsub;
  limits.tracking_table_max_keys = static_cast<uint64_t>(settings.tracking_table_max_keys);
  limits.slow_ns = settings.slow_us < 0 ? INT64_MAX : settings.slow_us * 1000;
  limits.slow_log_length = static_cast<size_t>(settings.slow_log_length);
  const auto threshold = [](int64_t bytes) { return bytes < 0 ? INT64_MAX : bytes; };
  limits.large_request_bytes = threshold(settings.large_request_bytes);
  limits.large_request_log_length = static_cast<size_t>(settings.large_request_log_length);
  limits.large_reply_bytes = threshold(settings.large_reply_bytes);
  limits.large_reply_log_length = static_cast<size_t>(settings.large_reply_log_length);
  limits.slot_stats = settings.slot_stats && settings.cluster_enabled;
  limits.usage_table_bytes = static_cast<size_t>(settings.usage_table_bytes);
  limits.latency_threshold_ms = settings.latency_threshold_ms;
  limits.notify_classes = static_cast<uint32_t>(settings.notify_classes);
  limits.notifies_own_slots = settings.cluster_enabled && settings.cluster_slots == "even";
  limits.output_memory_bytes = static_cast<uint64_t>(settings.output_memory_bytes);
  limits.max_inflight_bytes = static_cast<uint64_t>(settings.max_inflight_bytes);
  limits.encoding = EncodingLimitsOf(settings);
  limits.script = {static_cast<uint64_t>(settings.script_steps),
                   static_cast<uint64_t>(settings.script_memory_bytes)};
  limits.script = limits.script.Within(static_cast<uint64_t>(settings.command_memory_bytes));
  limits.script_timeout_ms = settings.script_timeout_ms;
  limits.request_timeout_ms = settings.request_timeout_ms;
  limits.cluster_enabled = settings.cluster_enabled;
  limits.needs_shard_map = settings.cluster_enabled && settings.cluster_slots == "assigned";
  if (settings.read_consistency == "local") {
    const int64_t bound_ms = settings.read_max_staleness_ms;
    limits.max_staleness = bound_ms < 0 ? kAnyStaleness : static_cast<MaxStaleness>(bound_ms);
  }
  return limits;
}

}  // namespace metastore::server
