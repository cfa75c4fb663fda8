// ReadJobs: starts the ReadJobs of one I/O loop. Owning loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "commands/scripting.h"
#include "config/settings.h"
#include "server/node/server.h"
#include "server/offload/disk_task.h"
#include "server/offload/read_job.h"
#include "server/session/queued_read.h"
#include "server/session/session.h"

namespace metastore::server {

// Of the reads that a client has pipelined after a cold one, this many are loaded meanwhile.
inline constexpr uint16_t kMaxLoadsAhead = 64;
inline constexpr size_t kMaxLoadAheadArgBytes = 16 << 10;

class ReadJobs {
 public:
  // The pointers outlive the object.
  ReadJobs(Server* server, const Settings* settings, commands::Scripting* scripting,
           commands::Scripting::Finder find_command)
      : server_(server),
        settings_(settings),
        scripting_(scripting),
        find_command_(std::move(find_command)),
        threads_{&server->disk_readers(), &server->replica(), std::make_shared<LoopBell>()} {}

  // Both set Session::job. The read must be parked until that is done, and then run again.
  void StartSlow(const QueuedRead& read, commands::Args args, ReadJob::SlowScript script);
  void StartCold(const QueuedRead& read, commands::Args args);
  // Takes the session's finished job, if it has one.
  static std::shared_ptr<ReadJob> Take(Session* session) {
    if (session->in_flight.job != nullptr) Score(session);
    return std::exchange(session->in_flight.job, nullptr);
  }
  // Whether the client's last reads needed the disk so often that this one should start as a job.
  // An attempt that fails costs a second lookup and an exception.
  bool ExpectsDisk(const QueuedRead& read) const {
    return read.session->in_flight.cold_score >= kColdScore && MaySkipAttempt(read);
  }
  // For a read that is being parked. If a cold read holds it up, its data is loaded meanwhile.
  void LoadAhead(QueuedRead* read, commands::Args args, size_t parked_clients);
  // Must follow a series of those calls before any of the reads runs again.
  void StartLoads();

  const DiskThreads& threads() const { return threads_; }

 private:
  // A job that waited for the disk adds one to the score, up to kMaxScore; any other halves it.
  static constexpr uint8_t kColdScore = 4;
  static constexpr uint8_t kMaxScore = 8;

  static void Score(Session* session);
  bool MaySkipAttempt(const QueuedRead& read) const;
  ReadJob::Input MakeInput(const QueuedRead& read, commands::Args args) const;
  void Start(Session* session, ReadJob::Input input);

  Server* const server_;
  const Settings* const settings_;
  commands::Scripting* const scripting_;
  const commands::Scripting::Finder find_command_;
  const DiskThreads threads_;
  // What LoadAhead has gathered, and the job of the read that holds it up.
  ReadJob::Input loads_;
  std::shared_ptr<ReadJob> loads_behind_;
};

}  // namespace metastore::server
