// Presence: the replicated record of each node's blocked clients and subscribers.
//
// A node's records belong to one run of it. They are dropped with the first batch of another run,
// or when the leader reports the node as unreachable. A node that is in fact alive then reports its
// clients again. Apply role.
//
//   run         := 'y' node:be64                value := incarnation:varint
//   subscribers := 'y' node:be64 kind:u8 name   value := clients:varint
#pragma once

#include <cstdint>
#include <map>

#include "base/status.h"
#include "engine/engine.h"
#include "machine/presence/items.h"
#include "machine/presence/status.h"
#include "machine/presence/wait_queues.h"

namespace metastore::replica {

// Validates the records of Presence and of the wait queues.
Status CheckPresence(const engine::View& view);

class Presence : private engine::KeyObserver {
 public:
  Presence(engine::Engine* engine, uint64_t node, uint64_t incarnation,
           commands::CommandFinder find_command, WaitQueues::Runner run);

  const PresenceStatus& status() const { return status_; }
  // Rebuilds the indexes from the state, at start and after a snapshot.
  void Reload();

  void BeginEntry(uint64_t index);
  void BeginBatch(uint64_t node, uint64_t incarnation);
  // Adds a wait of the batch's node. False: a limit is reached.
  bool AddWait(const WaitRequest& request, const commands::CommandSpec& spec, int db, int protocol);
  void Apply(const PresenceReport& report);
  // See WaitQueues::Serve.
  bool Serve() {
    if (status_.readers().has_woken()) status_.readers().Serve(engine_->txn());
    return waits_.Serve(vouches_ ? batch_node_ : 0);
  }
  void EndEntry();

 private:
  void OnTouch(int db, std::string_view key) override;
  void OnTouchDatabase(int db) override { waits_.OnTouchDatabase(db); }
  void RecordRun();
  void SetSubscribers(const engine::ChannelCount& count);
  void DropSubscribers(uint64_t node);
  void Forget(uint64_t node);
  bool IsThisRun() const;
  // True: the I/O threads have to act on the change.
  bool Publish();

  engine::Engine* const engine_;
  const uint64_t node_;
  const uint64_t incarnation_;
  WaitQueues waits_;
  PresenceStatus status_;
  PresenceStatus::Summary published_;
  std::map<uint64_t, uint64_t> runs_;  // incarnations, by node
  uint64_t resets_ = 0;
  bool changed_ = false;

  uint64_t batch_node_ = 0;
  uint64_t batch_incarnation_ = 0;
  bool vouches_ = false;
};

}  // namespace metastore::replica
