// Node: a state machine on RocksDB, with a clock that only the test moves.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "engine/core/cluster_settings.h"
#include "engine/engine.h"
#include "machine/batch.h"
#include "raft/types.h"
#include "resp/value.h"
#include "tests/support/scratch.h"

namespace metastore::replica {
class StateMachine;
}

namespace metastore::machine_node {

using Command = std::vector<std::string>;
using Lines = std::vector<std::string>;

// Splits at spaces, and knows quotes.
Command Split(std::string_view line);
// A reply on one line, such as "[1 key [field value]]". Maps are in braces.
std::string Show(const resp::Value& reply);
// A script that makes these calls and then runs out of memory, which undoes them.
Command DoomedScript(const std::vector<Command>& calls);
int FromEnvironment(const char* name, int otherwise);

class Node {
 public:
  Node();
  ~Node();

  // Applies the commands as one entry, and returns the last reply.
  resp::Value Apply(const std::vector<Command>& commands);
  std::string ApplyUnparsed(const std::vector<Command>& commands);
  struct DiskReads {
    uint64_t reads;
    uint64_t rounds;  // the reads that had to follow each other
  };
  // Applies them as a node with a slow disk does. No read really waits.
  DiskReads ApplyOnSlowDisk(const std::vector<Command>& commands);
  // Does not apply them.
  void RunDryWithMissingData(const std::vector<Command>& commands, uint64_t seed);
  std::string Do(std::string_view line) { return Show(Apply({Split(line)})); }
  // Runs a read as an I/O thread does.
  resp::Value Read(const engine::View& view, const Command& command) const;
  std::string ReadUnparsed(const engine::View& view, const Command& command) const;
  resp::Value Read(const Command& command) { return Read(*NewView(), command); }
  // Its estimate of the time is `ahead_ms` after the last entry.
  std::unique_ptr<engine::View> NewView(int64_t ahead_ms = 0);

  void ApplyItem(replica::ItemKind kind, const Command& args = {});
  void Configure(const engine::SettingValues& values);
  void Advance(int64_t ms);
  void DeleteExpired();
  // Runs the features' jobs until none has a backlog, and returns the number of steps.
  int FinishJobs();
  void Persist();
  void DropCaches() { engine_->DropCaches(); }
  // Restarts with empty caches, and with the state of the last Persist if nothing committed since.
  void DiscardUncommitted();
  struct SavedState {
    std::string directory;
    uint64_t batches;
  };
  // A snapshot, as Raft sends it to another node. It can be installed once.
  SavedState SaveState();
  void Install(const SavedState& state);
  // Returns the findings of `metaStore check`.
  Lines RestartAndCheck();

  engine::Txn& txn() { return engine_->txn(); }
  uint64_t digest() { return txn().digest().value(); }

  int db = 0;
  int protocol = 2;
  uint8_t version = engine::kMachineVersion;
  uint64_t budget_bytes = 64 << 20;

 private:
  void Start();
  raft::Entry NextEntry(replica::BatchBuilder batch);
  std::string ApplyBatch(replica::BatchBuilder batch);

  const engine::ScratchDirectory directory_;
  const engine::ScratchDirectory saved_states_;
  std::unique_ptr<engine::Engine> engine_;
  std::unique_ptr<replica::StateMachine> machine_;
  int64_t now_ms_ = 1'700'000'000'000;
  uint64_t batches_ = 0;
  uint64_t persisted_batches_ = 0;
  int saves_ = 0;
};

}  // namespace metastore::machine_node
