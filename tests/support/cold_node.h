// ColdNode: a state machine on RocksDB that can apply an entry as a node with a slow disk and empty
// caches does, and counts the reads. No read really waits.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "engine/engine.h"
#include "machine/batch.h"
#include "raft/types.h"
#include "tests/support/scratch.h"

namespace metastore::replica {
class Prefetcher;
class StateMachine;
}  // namespace metastore::replica

namespace metastore::test {

class ColdNode {
 public:
  using Command = std::vector<std::string>;
  struct Outcome {
    std::string replies;
    uint64_t reads = 0;   // from the disk, by apply and its dry runs
    uint64_t rounds = 0;  // how many of those had to follow each other
  };

  ColdNode();
  ~ColdNode();

  static replica::BatchBuilder Batch(const std::vector<Command>& commands);
  // Both apply one entry. The first returns its encoded replies.
  std::string Apply(replica::BatchBuilder batch);
  // `chill` is false to keep what the caches hold.
  Outcome ApplyCold(replica::BatchBuilder batch, bool chill = true);
  // Tells `prefetcher` of the entry first, as appending it to the log does. Returns the reads that
  // apply still had to make itself.
  uint64_t ApplyAnnounced(replica::BatchBuilder batch, replica::Prefetcher* prefetcher);

  engine::Engine& engine() { return *engine_; }

  int64_t now_ms = 1'700'000'000'000;
  uint64_t command_memory_bytes = 64 << 20;

 private:
  raft::Entry NextEntry(replica::BatchBuilder batch);
  std::string ApplyEntry(const raft::Entry& entry);
  std::string ApplyEntry(const raft::Entry& entry, replica::Prefetcher* prefetcher);

  const engine::ScratchDirectory directory_;
  std::unique_ptr<engine::Engine> engine_;
  std::unique_ptr<replica::StateMachine> machine_;
};

}  // namespace metastore::test
