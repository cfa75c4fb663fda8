// The sections of INFO about memory, the disk and the keys.
#include "config/config.h"
#include "config/loader.h"
#include "config/memory_total.h"
#include "config/option_values.h"
#include "engine/core/system_keys.h"
#include "machine/space_limit.h"
#include "server/report/data_estimates.h"
#include "server/report/info.h"
#include "server/report/sections.h"
#include "server/report/strain.h"
#include "types/core/keyspace.h"
#include "types/core/logical_size.h"

namespace metastore::server {
namespace {

// Estimated from the first keys in hash order; 0 if none of them has a TTL.
int64_t AverageTtlMs(const engine::View& view, int db) {
  constexpr uint64_t kSampledKeys = 32;
  int64_t average = 0, count = 0;
  types::Scan(view, db, 0, kSampledKeys, [&](std::string_view, const types::Header& header) {
    if (!header.deadline_ms || *header.deadline_ms <= view.now_ms()) return;
    average += (*header.deadline_ms - view.now_ms() - average) / ++count;
  });
  return average;
}

}  // namespace

void MemorySection(const Source& s, Report* out) {
  const MemoryInfo& memory = s.memory();
  const engine::EngineStats& engine = s.engine();
  s.server.replica().AwaitShown();
  const std::unique_ptr<engine::View> view = s.server.replica().NewView();
  const engine::ClusterSettings shared = engine::ReadClusterSettings(*view);
  const auto logical = static_cast<uint64_t>(replica::UsedBytes(*view, shared));
  // Dashboards and alerts divide this by maxmemory.
  out->Size("used_memory", shared.maxmemory_bytes > 0 ? logical : memory.allocated_bytes);
  out->Size("used_memory_logical", logical)
      .Gauge("Logical size of the data, which maxmemory bounds.", "logical_bytes");
  const auto limit = static_cast<uint64_t>(shared.maxmemory_bytes);
  const Cell size = limit > 0 ? Usage(logical, limit) : Cell{Bytes(logical)};
  out->tables.push_back({"summary", "", {}, {Row{{limit > 0 ? "Data" : "Data (no limit)"}, size}}});
  // The version must come from the same View, because apply announces it before its commit.
  out->Field("used_memory_logical_complete",
             int{engine::ReadEntrySettings(*view).machine_version >= engine::kCurrentRedis &&
                 !types::Census::Load(*view)});
  out->Size("used_memory_rss", memory.resident_bytes)
      .Gauge("Resident set size (RSS).", "resident_memory_bytes")
      .Show("summary", "Resident memory", Bytes);
  out->Size("used_memory_peak", memory.peak_resident_bytes);
  out->Ratio("used_memory_peak_perc", memory.resident_bytes, memory.peak_resident_bytes, "%");
  const uint64_t dataset = DatasetBytes(memory, engine);
  out->Field("used_memory_overhead", memory.allocated_bytes - dataset);
  out->Field("used_memory_startup", s.server.startup_memory_bytes());
  out->Field("used_memory_dataset", dataset);
  out->Ratio("used_memory_dataset_perc", dataset, memory.allocated_bytes, "%");
  out->Size("used_memory_lua", 0);  // a script's state ends with it
  const ScriptTotals scripts = out->is_whole() ? ScriptTotals() : StoredScripts(*view);
  out->Field("number_of_cached_scripts", scripts.count);
  out->Size("used_memory_scripts", scripts.source_bytes);
  out->Field("allocator_allocated", memory.allocated_bytes);
  out->Field("allocator_active", memory.active_bytes);
  out->Field("allocator_resident", memory.resident_bytes);
  out->Size("total_system_memory", memory.system_bytes);
  out->Size("total_memory_budget", MemoryTotal(*s.server.config().settings()))
      .Gauge("The bound on resident memory; 0: none.", "memory_budget_bytes");
  out->Size("maxmemory", static_cast<uint64_t>(shared.maxmemory_bytes))
      .Gauge("The option maxmemory; 0 means no limit.", "maxmemory_bytes");
  out->Field("maxmemory_policy", shared.maxmemory_policy);
  out->Field("mem_clients_normal", s.server.client_memory.load())
      .Holds("clients.normal", "Clients");
  out->Ratio("allocator_frag_ratio", memory.active_bytes, memory.allocated_bytes);
  out->Difference("allocator_frag_bytes", memory.active_bytes, memory.allocated_bytes);
  out->Ratio("allocator_rss_ratio", memory.resident_bytes, memory.active_bytes);
  out->Difference("allocator_rss_bytes", memory.resident_bytes, memory.active_bytes);
  out->Field("rss_overhead_ratio", "1.00");
  out->Field("rss_overhead_bytes", 0);
  out->Ratio("mem_fragmentation_ratio", memory.resident_bytes, memory.allocated_bytes);
  out->Difference("mem_fragmentation_bytes", memory.resident_bytes, memory.allocated_bytes);
  out->Field("mem_aof_buffer", s.replica.pending_bytes).Holds("aof.buffer", "Commands in flight");
  out->Zeros({"mem_not_counted_for_evict", "mem_replication_backlog",
              "mem_total_replication_buffers", "mem_clients_slaves", "mem_cluster_links",
              "active_defrag_running", "lazyfree_pending_objects", "lazyfreed_objects"});
  out->Field("mem_allocator", AllocatorName());
  out->Field("engine_memtable_bytes", engine.memtable_bytes)
      .Gauge("Bytes in memtables.", "rocksdb_memtable_bytes")
      .Holds("engine.memtables", "Memtables");
  out->Field("engine_block_cache_bytes", engine.block_cache_bytes)
      .Gauge("Bytes in the block cache.", "rocksdb_block_cache_bytes")
      .Holds("engine.block-cache", "Block cache");
  out->Field("engine_block_cache_hits", engine.block_cache_hits)
      .Counter("Blocks found in the cache.", "rocksdb_block_cache_hits_total");
  out->Field("engine_block_cache_misses", engine.block_cache_misses)
      .Counter("Blocks not found in the cache.", "rocksdb_block_cache_misses_total");
  out->Field("engine_page_cache_bytes", engine.page_cache_bytes)
      .Gauge("Bytes in the cache of collection pages.", "page_cache_bytes")
      .Holds("engine.page-cache", "Page cache");
  out->Field("engine_page_cache_hits", engine.page_cache_hits)
      .Counter("Pages found in the cache.", "page_cache_hits_total");
  out->Field("engine_page_cache_misses", engine.page_cache_misses)
      .Counter("Pages not found in the cache.", "page_cache_misses_total");
  out->Field("engine_record_cache_bytes", engine.record_cache_bytes)
      .Gauge("Bytes in the cache of records.", "record_cache_bytes")
      .Holds("engine.record-cache", "Record cache");
  out->Field("engine_record_cache_hits", engine.record_cache_hits)
      .Counter("Records and elements found in the cache.", "record_cache_hits_total");
  out->Field("engine_record_cache_misses", engine.record_cache_misses)
      .Counter("Records and elements not found in the cache.", "record_cache_misses_total");
  out->Field("engine_table_reader_bytes", engine.table_reader_bytes)
      .Gauge("Bytes of indexes and filters.", "rocksdb_table_reader_bytes")
      .Holds("engine.table-readers", "Open tables");
  out->Field("inflight_bytes", s.replica.pending_bytes);
}

// Redis's words for what is here the Raft log, where every acknowledged write is on disk, and for
// backups.
void PersistenceSection(const Source& s, Report* out) {
  const engine::EngineStats& engine = s.engine();
  out->Field("loading", s.replica.loading ? 1 : 0)
      .Gauge("1 while replaying the log or installing a snapshot.");
  out->Field("async_loading", 0);
  out->Field("aof_enabled", s.server.config().loaded().is_temporary ? 0 : 1);
  out->Field("aof_rewrite_in_progress", 0);
  out->Field("aof_rewrite_scheduled", 0);
  out->Field("aof_last_rewrite_time_sec", -1);
  out->Field("aof_current_rewrite_time_sec", -1);
  out->Field("aof_last_bgrewrite_status", "ok");
  // A failed write ends the process; what a client can meet is a disk below its reserve.
  out->Field("aof_last_write_status", s.server.DiskNearlyFull() ? "err" : "ok");
  // Redis's base is the data that its log goes on from.
  out->Field("aof_current_size", engine.sst_bytes + engine.blob_bytes + s.replica.log_disk_bytes);
  out->Field("aof_base_size", engine.sst_bytes + engine.blob_bytes)
      .Show("disk", "Data files", Bytes);
  out->Field("aof_buffer_length", s.replica.pending_bytes);
  out->Zeros({"aof_pending_rewrite", "aof_pending_bio_fsync", "aof_delayed_fsync",
              "rdb_last_cow_size", "aof_last_cow_size", "module_fork_in_progress",
              "module_fork_last_cow_size"});
  out->Field("disk_nearly_full", s.server.DiskNearlyFull() ? 1 : 0)
      .Gauge("1 while writes that may grow the data are refused.");
  out->Field("engine_sst_bytes", engine.sst_bytes)
      .Gauge("Bytes of live SST files.", "rocksdb_sst_bytes");
  out->Field("engine_blob_bytes", engine.blob_bytes)
      .Gauge("Bytes of files that hold large values.", "rocksdb_blob_bytes");
  out->metrics.Type("rocksdb_files", "gauge", "SST files by level.");
  for (size_t level = 0; level < engine.files_per_level.size(); ++level) {
    out->Field(fmt::format("engine_level{}_files", level), engine.files_per_level[level])
        .Sample("rocksdb_files", "level", level);
  }
  out->Field("engine_write_stall_usec", engine.write_stall_ns / 1000)
      .WithTotal(static_cast<double>(engine.write_stall_ns) / 1e9)
      .Counter("Time that RocksDB delayed writes.", "rocksdb_write_stall_seconds_total");
  out->Field("engine_pending_compaction_bytes", engine.pending_compaction_bytes)
      .Gauge("Estimated bytes to be compacted.", "rocksdb_pending_compaction_bytes");
  out->Field("engine_write_stopped", engine.write_stopped ? 1 : 0)
      .Gauge("1 while RocksDB stops writes.", "rocksdb_write_stopped");
  const engine::LookupCost cost = engine::TotalLookupCost();
  out->Field("engine_lookups", cost.lookups)
      .Counter("Lookups of keys and pages that reached RocksDB.", "rocksdb_lookups_total");
  out->Field("engine_lookup_read_bytes", cost.read_bytes)
      .Counter("Bytes that lookups read from files.", "rocksdb_lookup_read_bytes_total");
  out->Field("engine_bytes_per_lookup",
             StrainHistory::OfProcess().Summarize().excess_bytes_per_lookup)
      .Gauge("Mean bytes that a lookup read beyond its result, in the last 5 minutes.",
             "rocksdb_bytes_per_lookup");
}

void KeyspaceSection(const Source& s, Report* out) {
  s.server.replica().AwaitShown();
  std::unique_ptr<engine::View> view = s.server.replica().NewView();
  for (int db = 0; db < engine::kDatabases; ++db) {
    engine::KeyCounts counts = types::DatabaseCounts(*view, db);
    if (counts.keys == 0) continue;
    out->Line(fmt::format("db{}:keys={},expires={},avg_ttl={},subexpiry={}", db, counts.keys,
                          counts.expiring, counts.expiring == 0 ? 0 : AverageTtlMs(*view, db),
                          HashesWithExpiringFields(*view, db)));
  }
}

}  // namespace metastore::server
