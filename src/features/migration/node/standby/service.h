// Serves PSYNC and SYNC to Redis, Valkey and other metaStore clusters. Each standby stays a client
// of its I/O loop, and has a thread that reads the data and pushes it there.
#pragma once

#include <atomic>
#include <chrono>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "base/task_pool.h"
#include "features/migration/node/standby/link.h"
#include "features/migration/node/standby/source.h"
#include "server/node/node_service.h"
#include "server/report/report.h"
#include "server/session/session.h"

namespace metastore::migration {

inline constexpr size_t kMaxStandbys = 8;

class StandbyService {
 public:
  explicit StandbyService(const server::NodeParts& parts);
  void Stop();
  void EverySecond();

  // I/O role. `from` is absent for SYNC. The reply comes with the stream.
  Status Serve(server::Session& session, std::optional<StandbySource::Position> from);
  void Acknowledge(uint64_t session_id, uint64_t offset);
  // For the sections replication and diagnosis.
  void Describe(server::Report* report) const;
  void Diagnose(server::Report* report) const;

 private:
  using Clock = std::chrono::steady_clock;
  class Sender;
  // What a standby that has left would need in order to continue.
  struct Hold {
    uint64_t offset;
    Clock::time_point until;
  };

  void Finish(std::list<StandbyLink>::iterator link, const Status& ended);
  void DropLinks();
  void Tend();
  void FindWithheldLibraries();

  server::Server& server_;
  replica::LogAccess log_;
  StandbySource source_;
  std::atomic<bool> is_tending_{false};
  std::atomic<bool> has_streamed_{false};

  mutable Mutex mutex_;
  std::list<StandbyLink> links_ GUARDED_BY(mutex_);
  std::list<Hold> holds_ GUARDED_BY(mutex_);
  std::string failure_ GUARDED_BY(mutex_);  // until a standby streams again, or none has tried
  Clock::time_point failed_at_ GUARDED_BY(mutex_);
  std::string withheld_ GUARDED_BY(mutex_);  // describes the libraries that the stream lacks

  TaskPool threads_{"standby", kMaxStandbys + 1};
};

}  // namespace metastore::migration
