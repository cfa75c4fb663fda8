#include "server/report/info.h"

#include <algorithm>

#include "base/parse.h"
#include "disk/storage.h"
#include "machine/feature_spec.h"
#include "server/offload/disk_task.h"
#include "server/report/sections.h"

namespace metastore::server {
namespace {

struct Section {
  std::string_view name;
  std::string_view title;
  bool in_default;
  void (*write)(const Source&, Report*);
  bool in_all = true;
};
// In Redis's order.
constexpr Section kSections[] = {
    {"server", "Server", true, ServerSection},
    {"clients", "Clients", true, ClientsSection},
    {"memory", "Memory", true, MemorySection},
    {"persistence", "Persistence", true, PersistenceSection},
    {"stats", "Stats", true, StatsSection},
    {"replication", "Replication", true, ReplicationSection},
    {"raft", "Raft", true, RaftSection},
    {"scripts", "Scripts", false, ScriptsSection},
    {"cpu", "CPU", true, CpuSection},
    {"modules", "Modules", true, ModulesSection},
    {"commandstats", "Commandstats", false, CommandStatsSection},
    {"errorstats", "Errorstats", true, ErrorStatsSection},
    {"latencystats", "Latencystats", false, LatencyStatsSection},
    {"userstats", "Userstats", false, UserStatsSection},
    {"cluster", "Cluster", true, ClusterSection},
    {"keyspace", "Keyspace", true, KeyspaceSection},
    {"diagnosis", "Diagnosis", false, DiagnosisSection, false},
};

constexpr Section kSentinelSections[] = {
    {"server", "Server", true, ServerSection},       {"clients", "Clients", true, ClientsSection},
    {"stats", "Stats", true, StatsSection},          {"cpu", "CPU", true, CpuSection},
    {"sentinel", "Sentinel", true, SentinelSection},
};

bool Wanted(const Section& section, std::span<const std::string_view> names) {
  if (names.empty()) return section.in_default;
  return std::any_of(names.begin(), names.end(), [&section](std::string_view name) {
    if (EqualsIgnoreCase(name, "all") || EqualsIgnoreCase(name, "everything"))
      return section.in_all;
    if (EqualsIgnoreCase(name, "default")) return section.in_default;
    return EqualsIgnoreCase(name, section.name);
  });
}

}  // namespace

uint64_t DatasetBytes(const MemoryInfo& memory, const engine::EngineStats& engine) {
  return std::min(memory.allocated_bytes, engine.memtable_bytes + engine.block_cache_bytes +
                                              engine.record_cache_bytes + engine.page_cache_bytes);
}

std::string InfoText(Server& server, std::span<const std::string_view> sections, bool by_tls,
                     ClientPort port) {
  const bool by_sentinel_port = port == ClientPort::kSentinel;
  Source source(server);
  source.by_tls = by_tls;
  source.port = port;
  std::string text;
  const auto write = [&](const Section& section) {
    Report report(section.name, by_tls), of_features = report;
    of_features.AskFeatures(server);
    // A feature through which the cluster follows another server replaces that section.
    const bool is_replaced =
        section.write == ReplicationSection && of_features.text.find("role:") != std::string::npos;
    if (section.write != nullptr && !is_replaced) section.write(source, &report);
    text += fmt::format("{}# {}\r\n{}{}", text.empty() ? "" : "\r\n", section.title, report.text,
                        of_features.text);
  };
  const auto add = [&](const Section& section) {
    if (!Wanted(section, sections)) return;
    if (!engine::storage::IsAwaited()) return write(section);
    // An operator needs the other sections now, so one that needs the disk is left out.
    const size_t size = text.size();
    if (!FromMemory([&] { write(section); })) text.resize(size);
  };
  using Sections = std::span<const Section>;
  std::ranges::for_each(by_sentinel_port ? Sections(kSentinelSections) : kSections, add);
  for (const FeatureSpec* spec : FeatureSpecs()) {
    std::string name(spec->info_section);
    std::ranges::transform(name, name.begin(), ToLowerAscii);
    if (!by_sentinel_port && !name.empty()) add({name, spec->info_section, false, nullptr});
  }
  return text;
}

}  // namespace metastore::server
