// The sections of INFO, in which the centre declares its figures (report.h).
#pragma once

#include "base/memory.h"
#include "server/node/server.h"
#include "server/report/report.h"

namespace metastore::server {

// What several sections need is read once.
struct Source {
  explicit Source(Server& of)
      : server(of),
        replica(of.replica().Info()),
        stats(of.Stats()),
        engine(of.replica().EngineStats()),
        memory(ReadMemoryInfo()) {}

  Server& server;
  replica::ReplicaInfo replica;
  StatsSnapshot stats;
  engine::EngineStats engine;
  MemoryInfo memory;
  bool by_tls = false;  // how the client came that asks
  ClientPort port = ClientPort::kRedis;
};

void ServerSection(const Source& s, Report* out);
void ClientsSection(const Source& s, Report* out);
void StatsSection(const Source& s, Report* out);
void ScriptsSection(const Source& s, Report* out);
void CpuSection(const Source& s, Report* out);
void ModulesSection(const Source& s, Report* out);
void CommandStatsSection(const Source& s, Report* out);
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
