// The sections of INFO, in which the centre declares its figures (report.h).
#pragma once

#include <optional>

#include "base/memory.h"
#include "server/node/server.h"
#include "server/report/report.h"

namespace metastore::server {

// What several sections need is read once, and only if one of them is asked for.
class Source {
 public:
  explicit Source(Server& of) : server(of), replica(of.replica().Info()) {}

  const StatsSnapshot& stats() const { return stats_ ? *stats_ : stats_.emplace(server.Stats()); }
  const engine::EngineStats& engine() const {
    return engine_ ? *engine_ : engine_.emplace(server.replica().EngineStats());
  }
  const MemoryInfo& memory() const {
    return memory_ ? *memory_ : memory_.emplace(ReadMemoryInfo());
  }

  Server& server;
  replica::ReplicaInfo replica;
  bool by_tls = false;  // how the client came that asks
  ClientPort port = ClientPort::kRedis;

 private:
  mutable std::optional<StatsSnapshot> stats_;
  mutable std::optional<engine::EngineStats> engine_;
  mutable std::optional<MemoryInfo> memory_;
};

void ServerSection(const Source& s, Report* out);
void ClientsSection(const Source& s, Report* out);
void StatsSection(const Source& s, Report* out);
void ScriptsSection(const Source& s, Report* out);
void CpuSection(const Source& s, Report* out);
void ModulesSection(const Source& s, Report* out);
void CommandStatsSection(const Source& s, Report* out);
void UserStatsSection(const Source& s, Report* out);
void ErrorStatsSection(const Source& s, Report* out);
void LatencyStatsSection(const Source& s, Report* out);
void ClusterSection(const Source& s, Report* out);
void MemorySection(const Source& s, Report* out);
void PersistenceSection(const Source& s, Report* out);
void KeyspaceSection(const Source& s, Report* out);
void ReplicationSection(const Source& s, Report* out);
void RaftSection(const Source& s, Report* out);
void DiagnosisSection(const Source& s, Report* out);
void SentinelSection(const Source& s, Report* out);

}  // namespace metastore::server
