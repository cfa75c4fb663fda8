// ReadJobs: starts the ReadJobs of one I/O loop. Owning loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "commands/scripting.h"
#include "config/limits.h"
#include "server/node/server.h"
#include "server/offload/loop_bell.h"
#include "server/offload/read_job.h"
#include "server/session/queued_read.h"

namespace metastore::server {

// A read whose data has left the caches again after this many jobs waits on its I/O thread.
inline constexpr uint8_t kMaxColdStarts = 4;
// Of the reads that a client has pipelined after a cold one, this many are loaded meanwhile.
inline constexpr uint16_t kMaxLoadsAhead = 64;
inline constexpr size_t kMaxLoadAheadArgBytes = 16 << 10;

class ReadJobs {
 public:
  // The pointers outlive the object.
  ReadJobs(Server* server, const Limits* limits, commands::Scripting* scripting,
           commands::Scripting::Finder find_command)
      : server_(server),
        limits_(limits),
        scripting_(scripting),
        find_command_(std::move(find_command)) {}

  // Both set Session::job. The read must be parked until that is done, and then run again.
  void StartSlow(const QueuedRead& read, commands::Args args, ReadJob::SlowScript script);
  void StartCold(const QueuedRead& read, commands::Args args, bool counts_uses);
  // For a read that is being parked. If a cold read holds it up, its data is loaded meanwhile.
  void LoadAhead(QueuedRead* read, commands::Args args);

  const std::shared_ptr<LoopBell>& bell() const { return bell_; }

 private:
  ReadJob::Input MakeInput(const QueuedRead& read, commands::Args args, ReadJob::Goal goal) const;
  void Start(Session* session, ReadJob::Input input);

  Server* const server_;
  const Limits* const limits_;
  commands::Scripting* const scripting_;
  const commands::Scripting::Finder find_command_;
  const std::shared_ptr<LoopBell> bell_ = std::make_shared<LoopBell>();
};

}  // namespace metastore::server
