// Statistics: what each io loop counts, and the sums of it that INFO and /-/metrics show.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/histogram.h"
#include "base/mutex.h"
#include "base/published.h"
#include "server/session/account.h"
#include "types/core/lookups.h"

namespace metastore::server {

struct Command;  // command_table.h

// The time that so many percent of those counted do not exceed, as if the times of a bucket were
// spread evenly. 0: none was counted.
double PercentileUs(const LatencyBuckets& buckets, double percent);

struct CommandStats {
  uint64_t calls = 0;
  uint64_t usec = 0;      // that they ran, without waiting
  uint64_t rejected = 0;  // arity, auth, disk: never run
  uint64_t failed = 0;    // ran and replied an error
  LatencyBuckets times{};
};

// Kinds of errors that one loop counts by name: scripts may choose any. Others are kOtherErrors.
inline constexpr size_t kMaxErrorKinds = 128;
inline constexpr std::string_view kOtherErrors = "ERRORSTATS_OVERFLOW";

// The last error with which an option has refused a command.
struct OptionRefusal {
  std::string line;  // empty: there was none
  int64_t boot_ns = 0;
};

// A sum over all loops at one moment.
struct StatsSnapshot {
  uint64_t commands_processed = 0;
  uint64_t connections_received = 0;
  uint64_t connections_rejected = 0;
  uint64_t bytes_in = 0;
  uint64_t bytes_out = 0;
  uint64_t socket_reads = 0;
  uint64_t socket_writes = 0;
  uint64_t keyspace_hits = 0;
  uint64_t keyspace_misses = 0;
  uint64_t error_replies = 0;
  uint64_t http_requests = 0;
  uint64_t turns = 0;
  uint64_t batches = 0;
  uint64_t query_limit_disconnections = 0;
  uint64_t output_limit_disconnections = 0;
  uint64_t evicted_clients = 0;      // by maxmemory-clients
  uint64_t blocking_keys = 0;        // now; one counts for each loop whose clients wait for it
  uint64_t group_blocking_keys = 0;  // those of them that XREADGROUP waits for
  uint64_t timed_waits = 0;          // clients that are blocked with a timeout now
  // In the last second or so.
  uint64_t commands_per_s = 0;
  uint64_t bytes_in_per_s = 0;
  uint64_t bytes_out_per_s = 0;
  Histogram read_latency;
  Histogram write_latency;
  Histogram http_latency;
  std::map<int, uint64_t> http_responses;  // by status code
  std::vector<CommandStats> commands;      // by Command::index
  std::map<std::string, uint64_t> errors;  // by the first word
  OptionRefusal refusal;
};

// One loop's counters: written by the loop, summed up by any thread.
class LoopStats {
 public:
  explicit LoopStats(size_t commands) : commands_(commands) {}

  struct PerCommand {
    Published<uint64_t> calls, ns, rejected, failed;
    std::array<Published<uint64_t>, kLatencyBuckets> times;
    void Took(uint64_t elapsed_ns);
  };

  Published<uint64_t> commands_processed, connections_received, connections_rejected, bytes_in,
      bytes_out, keyspace_hits, keyspace_misses, error_replies, http_requests, turns, batches,
      query_limit_disconnections, output_limit_disconnections, evicted_clients, blocking_keys,
      group_blocking_keys, timed_waits, socket_reads, socket_writes;
  PublishedHistogram read_latency, write_latency, http_latency;
  PerCommand& command(uint32_t index) { return commands_[index]; }

  // One read from a client's socket, and one write to it.
  void CountReceived(uint64_t bytes) {
    socket_reads.Add(1);
    bytes_in.Add(bytes);
  }
  void CountSent(uint64_t bytes) {
    socket_writes.Add(1);
    bytes_out.Add(bytes);
  }

  // A command that ran on this loop or in the log.
  void Count(UserWork* user, const Command& command, std::string_view reply);
  void CountLookups(types::LookupCounts lookups) {
    keyspace_hits.Add(lookups.hits);
    keyspace_misses.Add(lookups.misses);
  }
  // An error that is replied: its line.
  void CountError(UserWork* user, std::string_view reply);
  void CountHttpResponse(int status);
  // To be called about once a second: the rates are those since the last call.
  void MeasureRates(int64_t now_ns);

  void AddTo(StatsSnapshot* sum) const;

 private:
  struct Rate {
    Published<uint64_t> per_s;
    uint64_t last = 0;
    void Measure(uint64_t now, int64_t elapsed_ns);
  };

  std::vector<PerCommand> commands_;
  Rate commands_rate_, bytes_in_rate_, bytes_out_rate_;
  int64_t measured_ns_ = 0;
  mutable Mutex errors_mutex_;
  std::map<std::string, uint64_t, std::less<>> errors_ GUARDED_BY(errors_mutex_);
  std::map<int, uint64_t> http_responses_ GUARDED_BY(errors_mutex_);
  OptionRefusal refusal_ GUARDED_BY(errors_mutex_);
};

}  // namespace metastore::server
