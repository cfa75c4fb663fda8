#include "server/node/stats.h"

#include <algorithm>
#include <numeric>

#include "commands/core/budgeted.h"
#include "commands/core/command_table.h"

namespace metastore::server {
namespace {

// The first word of an error's line, as INFO may show it; of one without words it is ERR.
std::string KindOf(std::string_view line) {
  constexpr size_t kMaxKindBytes = 32;
  const size_t end = line.substr(0, kMaxKindBytes).find(' ');
  if (end == std::string_view::npos) return "ERR";
  std::string kind(line.substr(1, end - 1));
  std::replace_if(
      kind.begin(), kind.end(), [](char c) { return c == ':' || c == '#'; }, '_');
  return kind;
}

}  // namespace

double PercentileUs(const LatencyBuckets& buckets, double percent) {
  const uint64_t count = std::accumulate(buckets.begin(), buckets.end(), uint64_t{0});
  double wanted = static_cast<double>(count) * percent / 100;
  for (size_t i = 0; i < buckets.size(); ++i) {
    const auto here = static_cast<double>(buckets[i]);
    if (here > 0 && wanted <= here) {
      const double low = i == 0 ? 0 : static_cast<double>(uint64_t{1} << (i - 1));
      const auto high = static_cast<double>(uint64_t{1} << i);
      return low + (high - low) * wanted / here;
    }
    wanted -= here;
  }
  return 0;
}

void LoopStats::PerCommand::Took(uint64_t elapsed_ns) {
  ns.Add(elapsed_ns);
  times[LatencyBucketOf(elapsed_ns / 1000)].Add(1);
}

void LoopStats::Rate::Measure(uint64_t now, int64_t elapsed_ns) {
  per_s = static_cast<uint64_t>(static_cast<double>(now - last) * 1e9 /
                                static_cast<double>(elapsed_ns));
  last = now;
}

void LoopStats::MeasureRates(int64_t now_ns) {
  const int64_t elapsed_ns = now_ns - measured_ns_;
  if (elapsed_ns <= 0) return;
  commands_rate_.Measure(commands_processed, elapsed_ns);
  bytes_in_rate_.Measure(bytes_in, elapsed_ns);
  bytes_out_rate_.Measure(bytes_out, elapsed_ns);
  measured_ns_ = now_ns;
}

void LoopStats::CountError(UserWork* user, std::string_view reply) {
  user->errors.Add(1);
  error_replies.Add(1);
  const std::string kind = KindOf(reply);
  MutexLock lock(errors_mutex_);
  const bool has_room = errors_.size() < kMaxErrorKinds || errors_.contains(kind);
  ++errors_[has_room ? kind : std::string(kOtherErrors)];
  constexpr size_t kMaxRefusalBytes = 512;
  const std::string_view line = reply.substr(1, std::min(reply.find('\r'), kMaxRefusalBytes) - 1);
  if (commands::IsRefusedByOption(line)) refusal_ = {std::string(line), measured_ns_};
}

void LoopStats::CountHttpResponse(int status) {
  const MutexLock lock(errors_mutex_);
  ++http_responses_[status];
}

void LoopStats::AddTo(StatsSnapshot* sum) const {
  sum->commands_processed += commands_processed;
  sum->connections_received += connections_received;
  sum->connections_rejected += connections_rejected;
  sum->bytes_in += bytes_in;
  sum->bytes_out += bytes_out;
  sum->keyspace_hits += keyspace_hits;
  sum->keyspace_misses += keyspace_misses;
  sum->error_replies += error_replies;
  sum->http_requests += http_requests;
  sum->turns += turns;
  sum->batches += batches;
  sum->query_limit_disconnections += query_limit_disconnections;
  sum->output_limit_disconnections += output_limit_disconnections;
  sum->evicted_clients += evicted_clients;
  sum->blocking_keys += blocking_keys;
  sum->group_blocking_keys += group_blocking_keys;
  sum->socket_reads += socket_reads;
  sum->socket_writes += socket_writes;
  sum->timed_waits += timed_waits;
  sum->commands_per_s += commands_rate_.per_s;
  sum->bytes_in_per_s += bytes_in_rate_.per_s;
  sum->bytes_out_per_s += bytes_out_rate_.per_s;
  read_latency.AddTo(&sum->read_latency);
  write_latency.AddTo(&sum->write_latency);
  http_latency.AddTo(&sum->http_latency);
  sum->commands.resize(commands_.size());
  for (size_t i = 0; i < commands_.size(); ++i) {
    sum->commands[i].calls += commands_[i].calls;
    sum->commands[i].usec += commands_[i].ns / 1000;
    sum->commands[i].rejected += commands_[i].rejected;
    sum->commands[i].failed += commands_[i].failed;
    for (int j = 0; j < kLatencyBuckets; ++j) {
      sum->commands[i].times[j] += commands_[i].times[j];
    }
  }
  MutexLock lock(errors_mutex_);
  for (const auto& [status, count] : http_responses_) sum->http_responses[status] += count;
  for (const auto& [kind, count] : errors_) sum->errors[kind] += count;
  if (!refusal_.line.empty() && refusal_.boot_ns >= sum->refusal.boot_ns) sum->refusal = refusal_;
}

void LoopStats::Count(UserWork* user, const Command& command, std::string_view reply) {
  PerCommand& counters = this->command(command.index);
  counters.calls.Add(1);
  if (!reply.starts_with('-')) return;
  counters.failed.Add(1);
  CountError(user, reply);
}

}  // namespace metastore::server
