// StandbySource: the one replication stream that all standbys of this node read. It keeps what any
// of them may still need. An offset counts the bytes of the stream, from 1. Any thread.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "disk/write_backlog.h"
#include "features/migration/state/standby/recorder.h"
#include "replica/log_access.h"

namespace metastore::migration {

// All streams of one cluster have these digits of their ID in common.
std::string StreamPrefix(std::string_view cluster, std::string_view history_id);

class StandbySource {
 public:
  struct Position {
    std::string id;
    uint64_t offset = 0;
  };
  struct Snapshot {
    std::unique_ptr<engine::View> view;
    Position position;
    Abilities abilities;
  };

  StandbySource(replica::LogAccess* log, std::string cluster, std::string directory);

  // Starts recording if necessary, and returns a state with the position that follows it. A stream
  // that is meant for a stricter Loader is kept. Fails if `former_id` is of another cluster's
  // stream.
  Result<Snapshot> Join(Abilities abilities, std::string_view former_id);
  // The next bytes, if any. Fails if the stream has ended, or has dropped them. It also takes over
  // what apply has recorded, so call it often.
  Result<std::string> Read(const Position& position, size_t max_bytes);
  // Call it once a second. Pings the standbys, and drops what is before `offset` or beyond the
  // size.
  void Tend(uint64_t offset, uint64_t max_bytes, Abilities abilities);
  void Close();

  // Behind all writes that this node has applied. Nothing without a stream. It never waits.
  std::optional<Position> End() const;
  Loader loader() const { return recording_.abilities.load().loader; }

 private:
  void CollectUpTo(uint64_t index) REQUIRES(mutex_);
  void CloseLocked(Status cause) REQUIRES(mutex_);

  replica::LogAccess& log_;
  Recording& recording_;
  const std::string cluster_;
  const std::string directory_;

  Mutex mutex_;
  uint64_t number_ GUARDED_BY(mutex_) = 0;  // of the latest recording
  std::optional<WriteBacklog> backlog_ GUARDED_BY(mutex_);
  Status ended_ GUARDED_BY(mutex_);

  mutable Mutex id_mutex_;
  std::string id_ GUARDED_BY(id_mutex_);  // empty without a stream
  uint64_t ping_bytes_ GUARDED_BY(id_mutex_) = 0;
};

}  // namespace metastore::migration
