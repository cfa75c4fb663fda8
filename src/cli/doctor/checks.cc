#include "cli/doctor/checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>

#include "base/parse.h"
#include "base/text/url.h"
#include "config/options.h"
#include "machine/feature_spec.h"
#include "server/report/verdict.h"

namespace metastore::doctor {
namespace {

using Nodes = std::vector<Node>;

constexpr int64_t kMaxFsyncMedianUs = 10'000;
constexpr int64_t kMaxFsyncP99Us = 100'000;
// With fewer, the 99th percentile is just the slowest fsync.
constexpr int64_t kMinFsyncsForP99 = 100;
// Within this, the leader's own clock decides expiry.
constexpr int64_t kMaxClockOffsetUs = 100'000;
constexpr int64_t kRoundTripsPerElection = 10;
constexpr int64_t kMinFreeDiskPercent = 15;
constexpr int64_t kMaxMemoryPercent = 90;
constexpr int64_t kMinMemoryLimitBytes = 512 << 20;
constexpr int64_t kMaxBytesPerLookup = 32 << 10;
// The first lookups after a start fill the caches.
constexpr int64_t kMinLookups = 1000;
constexpr int64_t kMaxStalledPercent = 25;
constexpr int64_t kHarmlessDebtBytes = 1 << 30;

std::string Ms(int64_t us) { return fmt::format("{:.1f} ms", static_cast<double>(us) / 1000); }
std::string Mib(int64_t bytes) { return fmt::format("{} MiB", bytes >> 20); }
int64_t Percent(int64_t part, int64_t whole) { return part / std::max<int64_t>(1, whole / 100); }

Verdict CheckMembers(const Nodes& members) {
  Verdict verdict = {"members", fmt::format("{0} of {0} answer", members.size())};
  int voters = 0;
  for (const Node& node : members) {
    if (node.Number("learner") == 0) ++voters;
    if (node.error.empty()) continue;
    // A member announces its ports through the log.
    const bool is_unknown = node.error == kNothingAnnounced;
    Report(
        node, "not examined: " + node.error,
        is_unknown
            ? "It does so once it has joined a leader. The alarms say whether it is missing."
            : "Start the node, or check the firewall, its password, bind and cluster-announce-ip.",
        &verdict);
  }
  if (voters < 3) {
    verdict.findings.push_back({"with fewer than three voters, one failure stops the cluster",
                                "Add nodes until there are three (docs/operating/membership.md)."});
  }
  return verdict;
}

Verdict CheckAlarms(const Nodes& nodes) {
  constexpr std::string_view kPrefix = "alarm_";
  Verdict verdict = {"alarms", "none"};
  for (const Node& node : nodes) {
    for (const auto& [field, message] : node.fields) {
      if (!field.starts_with(kPrefix)) continue;
      std::string name = field.substr(kPrefix.size());
      const std::string_view effect = server::EffectOfAlarm(name);
      if (!effect.empty()) name += fmt::format(" ({})", effect);
      // An alarm's message includes its remedy.
      Report(node, name, message, &verdict);
    }
  }
  return verdict;
}

Verdict CheckFsync(const Nodes& nodes) {
  Verdict verdict = {"fsync"};
  int64_t slowest_us = 0;
  for (const Node& node : nodes) {
    const int64_t median_us = node.Number("fsync_p50_us");
    const int64_t p99_us = node.Number("fsync_p99_us");
    slowest_us = std::max(slowest_us, median_us);
    const bool has_stalls = node.Number("fsyncs") >= kMinFsyncsForP99 && p99_us > kMaxFsyncP99Us;
    if (median_us <= kMaxFsyncMedianUs && !has_stalls) continue;
    Report(node, fmt::format("fsync takes {} (median) and {} (p99)", Ms(median_us), Ms(p99_us)),
           "Every write waits for it. Move data-dir to an SSD that no other program keeps busy.",
           &verdict);
  }
  verdict.measured = "median at most " + Ms(slowest_us);
  return verdict;
}

Verdict CheckClocks(const Nodes& nodes) {
  std::vector<const Node*> sorted;
  for (const Node& node : nodes) sorted.push_back(&node);
  std::sort(sorted.begin(), sorted.end(),
            [](const Node* a, const Node* b) { return a->clock_offset_us < b->clock_offset_us; });
  const Node& median = *sorted[sorted.size() / 2];
  Verdict verdict = {
      "clocks", "within " + Ms(sorted.back()->clock_offset_us - sorted.front()->clock_offset_us)};
  for (const Node& node : nodes) {
    const int64_t ahead_us = node.clock_offset_us - median.clock_offset_us;
    if (std::abs(ahead_us) <= kMaxClockOffsetUs + node.clock_error_us + median.clock_error_us) {
      continue;
    }
    Report(node,
           fmt::format("its clock is {} {} that of node {}", Ms(std::abs(ahead_us)),
                       ahead_us > 0 ? "ahead of" : "behind", median.id),
           "Run NTP on every node, for example with: timedatectl set-ntp true", &verdict);
  }
  return verdict;
}

Verdict CheckRoundTrips(const Nodes& nodes) {
  constexpr std::string_view kPrefix = "round_trip_us_";
  Verdict verdict = {"round trips"};
  int64_t longest_us = -1;
  for (const Node& node : nodes) {
    for (const auto& [field, value] : node.fields) {
      if (!field.starts_with(kPrefix)) continue;
      const int64_t us = node.Number(field);
      longest_us = std::max(longest_us, us);
      const int64_t needed_ms = us / 1000 * kRoundTripsPerElection;
      if (needed_ms <= NumericOption(node, "election-timeout")) continue;
      Report(node, fmt::format("{} to node {}", Ms(us), field.substr(kPrefix.size())),
             fmt::format("Move the nodes closer, or set election-timeout to {} or more on all.",
                         needed_ms),
             &verdict);
    }
  }
  verdict.measured = longest_us < 0 ? "none measured yet" : "at most " + Ms(longest_us);
  return verdict;
}

Verdict CheckDisk(const Nodes& nodes) {
  Verdict verdict = {"disk"};
  int64_t least_bytes = INT64_MAX;
  for (const Node& node : nodes) {
    const int64_t free_bytes = node.Number("disk_free_bytes");
    const int64_t percent = Percent(free_bytes, node.Number("disk_size_bytes"));
    least_bytes = std::min(least_bytes, free_bytes);
    if (percent < kMinFreeDiskPercent) {
      Report(node, fmt::format("only {} ({}%) is free", Mib(free_bytes), percent),
             "Enlarge the volume, delete keys, or move backup-dir to another volume.", &verdict);
    } else if (free_bytes < node.Number("data_bytes")) {
      Report(node, "a snapshot would not fit in the free " + Mib(free_bytes),
             "Enlarge the volume to twice the size of the data.", &verdict);
    }
  }
  verdict.measured = "at least " + Mib(least_bytes) + " free";
  return verdict;
}

Verdict CheckFileSystem(const Nodes& nodes) {
  Verdict verdict = {"file system", "no node lacks RWF_NOWAIT"};
  for (const Node& node : nodes) {
    if (node.Number("lacks_rwf_nowait") == 0) continue;
    Report(node, "the file system of data-dir does not support RWF_NOWAIT",
           "Reads from the kernel's page cache are slower. Move data-dir to ext4 or XFS; until "
           "then, a larger block-cache helps.",
           &verdict);
  }
  return verdict;
}

Verdict CheckMemory(const Nodes& nodes) {
  Verdict verdict = {"memory"};
  int64_t most_percent = 0;
  for (const Node& node : nodes) {
    const int64_t limit_bytes = node.Number("memory_limit_bytes");
    const int64_t percent = Percent(node.Number("resident_bytes"), limit_bytes);
    most_percent = std::max(most_percent, percent);
    if (percent > kMaxMemoryPercent) {
      Report(node, fmt::format("it uses {}% of {}", percent, Mib(limit_bytes)),
             "Add memory. MEMORY STATS shows what holds it.", &verdict);
    } else if (limit_bytes < kMinMemoryLimitBytes) {
      Report(node, "it may use only " + Mib(limit_bytes),
             "Give it 512 MiB or more; the smallest member limits the commands of all.", &verdict);
    }
  }
  verdict.measured = fmt::format("at most {}% in use", most_percent);
  return verdict;
}

Verdict CheckLookups(const Nodes& nodes) {
  Verdict verdict = {"lookups", "none reads much more than its result"};
  for (const Node& node : nodes) {
    const int64_t bytes = node.Number("bytes_per_lookup");
    if (bytes <= kMaxBytesPerLookup || node.Number("recent_lookups") < kMinLookups) continue;
    Report(node, fmt::format("a lookup reads {} KiB more than its result", bytes >> 10),
           "The block cache is too small for the data. Set block-cache to auto or raise it, give "
           "the node more memory, or add a shard.",
           &verdict);
  }
  return verdict;
}

Verdict CheckCompaction(const Nodes& nodes) {
  Verdict verdict = {"compaction", "keeps up with the writes"};
  for (const Node& node : nodes) {
    const int64_t percent = node.Number("stalled_percent");
    const int64_t debt_bytes = node.Number("least_debt_bytes");
    const bool stalls = percent > kMaxStalledPercent;
    if (!stalls && debt_bytes <= std::max(kHarmlessDebtBytes, node.Number("table_bytes"))) continue;
    Report(node,
           stalls ? fmt::format("writes were delayed for {}% of the last 5 minutes", percent)
                  : "its debt has been at least " + Mib(debt_bytes) + " for 5 minutes",
           "If a bulk load is running, let it finish. Otherwise give the node a faster disk, more "
           "cores or a larger write-buffer, or add a shard.",
           &verdict);
  }
  return verdict;
}

// Members differ only until an upgrade is finished, or while an edit waits for a quorum.
Verdict CheckOptions(const Nodes& nodes) {
  Verdict verdict = {"options", "the same on all nodes"};
  for (const server::OptionSpec& option : server::Options()) {
    if (option.change.since == 0) continue;
    const std::string name(option.name);
    std::set<std::string> values;
    std::string list;
    for (const Node& node : nodes) {
      if (!node.options.contains(name)) continue;
      values.insert(node.Option(name));
      list +=
          fmt::format("{} '{}' on node {}", list.empty() ? ":" : ",", node.Option(name), node.id);
    }
    if (values.size() < 2) continue;
    verdict.findings.push_back(
        {name + " differs" + list,
         "Put one value in every node's configuration, and restart one node at a time."});
  }
  return verdict;
}

// Not a finding: the operator has asked for it.
void ShowHeldVersion(const Nodes& nodes, std::vector<Verdict>* verdicts) {
  const auto held = std::ranges::find_if(
      nodes, [](const Node& node) { return node.Number("held_version") != 0; });
  if (held == nodes.end()) return;
  verdicts->push_back({"version", fmt::format("state machine held at {}; to finish the upgrade, "
                                              "set hold-version no in each shard",
                                              held->Number("held_version"))});
}

bool IsBeyondLoopback(std::string_view host) {
  if (host.starts_with('-')) host.remove_prefix(1);
  return !host.starts_with("127.") && host != "::1" && host != "localhost";
}

void CheckClientPorts(const Node& node, Verdict* verdict) {
  if (std::ranges::none_of(SplitAtAny(node.Option("bind"), " "), IsBeyondLoopback)) return;
  if (node.serves_anonymous_clients && node.Option("protected-mode") != "yes") {
    Report(node, "clients on other hosts need no password",
           "Set requirepass, or create users and run ACL SETUSER default off.", verdict);
  }
  if (NumericOption(node, "redis-port") > 0) {
    Report(node, "Redis port " + node.Option("redis-port") + " is open without TLS",
           "Set tls-port, move the clients to it, and set redis-port 0.", verdict);
  }
  if (NumericOption(node, "http-port") > 0 && node.Option("tls-http") != "yes") {
    Report(node, "HTTP port " + node.Option("http-port") + " is open without TLS",
           "Set tls-http yes.", verdict);
  }
  if (node.Option("enable-debug-command") == "yes") {
    Report(node, "clients on other hosts may run DEBUG", "Set enable-debug-command no.", verdict);
  }
}

void CheckPeerPort(const Node& node, Verdict* verdict) {
  const auto listed = node.fields.find("peer_listen");
  if (listed == node.fields.end() || listed->second.empty()) return;
  const std::string& address = listed->second;
  if (!IsBeyondLoopback(Url(address).HostName()) || node.Option("tls-cluster") == "yes") return;
  if (node.Number("peers_need_secret") == 0) {
    Report(node, "any host that reaches " + address + " can pose as a member",
           "Set a password or protected-mode yes. After an upgrade, turn hold-version off, and "
           "upgrade or remove each member that is down.",
           verdict);
  }
  Report(node, "peer traffic to " + address + " is not encrypted",
         "Stop all nodes, and start them with tls-cluster yes.", verdict);
}

Verdict CheckPorts(const Nodes& nodes) {
  Verdict verdict = {"ports", "each is on loopback, or needs TLS and credentials"};
  for (const Node& node : nodes) {
    CheckClientPorts(node, &verdict);
    CheckPeerPort(node, &verdict);
  }
  return verdict;
}

// Members that were not examined count as voters of an unknown zone.
void CheckZones(const Nodes& members, std::vector<Verdict>* verdicts) {
  std::map<std::string, int> voters_by_zone;
  int voters = 0;
  for (const Node& node : members) {
    if (node.Number("learner") != 0) continue;
    ++voters;
    if (const std::string zone = node.Option("availability-zone"); !zone.empty()) {
      ++voters_by_zone[zone];
    }
  }
  if (voters_by_zone.empty()) return;
  Verdict& verdict = verdicts->emplace_back(Verdict{"zones", "no zone is needed for a majority"});
  for (const auto& [zone, count] : voters_by_zone) {
    if (2 * count < voters) continue;
    verdict.findings.push_back(
        {fmt::format("zone '{}' has {} of {} voters, so its loss stops the cluster", zone, count,
                     voters),
         "Spread the voters over three zones."});
  }
}

Nodes Examined(Nodes members) {
  std::erase_if(members, [](const Node& node) { return !node.error.empty(); });
  return members;
}

std::vector<Verdict> JudgeGroup(const Nodes& members) {
  std::vector<Verdict> verdicts = {CheckMembers(members)};
  const Nodes examined = Examined(members);
  if (examined.empty()) return verdicts;
  for (const auto check :
       {CheckAlarms, CheckFsync, CheckClocks, CheckRoundTrips, CheckDisk, CheckFileSystem,
        CheckMemory, CheckLookups, CheckCompaction, CheckOptions, CheckPorts}) {
    verdicts.push_back(check(examined));
  }
  ShowHeldVersion(examined, &verdicts);
  CheckZones(members, &verdicts);
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->judge_group != nullptr) spec->judge_group(examined, &verdicts);
  }
  return verdicts;
}

// Moves are aborted if the clocks of two shards differ too much.
Verdict CheckClocksOfShards(const Nodes& members) {
  Nodes examined = Examined(members);
  for (Node& node : examined) node.id += fmt::format(" of shard {}", node.shard.value_or(0));
  return CheckClocks(examined);
}

}  // namespace

int64_t NumericOption(const Node& node, const std::string& name) {
  int64_t number = 0;
  return ParseInt64(node.Option(name), &number) ? number : 0;
}

void Report(const Node& node, const std::string& problem, std::string remedy, Verdict* verdict) {
  verdict->findings.push_back({"node " + node.id + ": " + problem, std::move(remedy)});
}

std::vector<Verdict> Judge(const std::vector<Node>& members) {
  if (members.empty() || !members.front().shard) return JudgeGroup(members);
  std::vector<Verdict> verdicts;
  const auto add = [&verdicts](const std::string& heading, std::vector<Verdict> more) {
    for (Verdict& verdict : more) verdicts.emplace_back(std::move(verdict)).heading = heading;
  };
  std::map<int64_t, Nodes> groups;
  for (const Node& node : members) groups[node.shard.value_or(0)].push_back(node);
  for (const auto& [shard, group] : groups) add(fmt::format("Shard {}", shard), JudgeGroup(group));
  std::vector<Verdict> common;
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->judge_groups != nullptr) spec->judge_groups(members, &common);
  }
  if (!Examined(members).empty()) common.push_back(CheckClocksOfShards(members));
  add("All shards", std::move(common));
  return verdicts;
}

}  // namespace metastore::doctor
