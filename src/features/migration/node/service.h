// Owns the threads that talk to other Redis servers: the links of a live import, which run while
// this node leads, and those that run REPLICAOF and MIGRATE for clients.
#pragma once

#include <atomic>
#include <functional>
#include <string>
#include <vector>

#include "base/os/thread.h"
#include "base/task_pool.h"
#include "features/migration/node/sources.h"
#include "replica/log_access.h"

namespace metastore::migration {

inline constexpr size_t kMaxConcurrentMigrations = 4;

class ImportService {
 public:
  // Separate queues keep slow migrations from delaying a cutover.
  enum class Queue : uint8_t { kControl, kMigrate };
  // Returns the text of a simple-string reply, or a status whose message is the error line.
  using Command = std::function<Result<std::string>(const ImportNode&)>;

  // Main thread, before the replica starts. `lane` follows those of the I/O loops. Sets node.log.
  ImportService(replica::Replica* replica, replica::Lane lane, ImportNode node);
  ~ImportService();

  // Main thread, while the replica runs.
  void Start();
  void Stop();

  // Runs the command and answers the ticket of LocalContext::AnswerLater. I/O role.
  void Run(Queue queue, Command command, replica::Lane lane, uint64_t ticket);

 private:
  void Supervise(const std::future<void>& stopped);
  void StartLinks(const Plan& plan);
  void StopLinks();

  replica::LogAccess log_;
  ImportNode node_;
  TaskPool control_{"replicaof", 1};
  TaskPool migrations_{"migrate", kMaxConcurrentMigrations};
  std::promise<void> stopped_;
  os::Thread supervisor_;
  std::vector<os::Thread> links_;  // supervisor thread
  Plan links_plan_;                // constant while links run
  std::atomic<bool> links_cancelled_{false};
};

}  // namespace metastore::migration
