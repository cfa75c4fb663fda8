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
#include <optional>

#include "base/status.h"
#include "machine/feature.h"
#include "machine/presence/items.h"
#include "machine/presence/status.h"
#include "machine/presence/wait_queues.h"
#include "machine/shards/participant.h"

namespace metastore::replica {

// Validates the records of Presence and of the wait queues.
Status CheckPresence(const engine::View& view);

class Presence final : public Feature, public shards::Participant, private engine::KeyObserver {
 public:
  const PresenceStatus& status() const { return *status_; }
  // What a kWait of the current batch would run. Empty if it refers to an unknown shape.
  std::vector<std::string_view> CommandOf(const Item& wait) const;

  std::vector<ItemType> ItemTypes() const override;
  void Apply(const Item& item, bool own, std::string* reply) override;
  void Attach(Host* host) override;
  void Load() override;
  void BeginEntry() override;
  void BeginBatch(const BatchHeader& header) override;
  bool AfterItem() override { return Serve(); }
  void EndEntry() override;
  std::vector<RecordType> RecordTypes() const override {
    return {{engine::kWaitQueuesPrefix}, {engine::kPresencePrefix}};
  }
  std::vector<std::string> Check(const engine::View& view) const override;

  uint8_t tag() const override { return 5; }
  // Waits do not move. Their nodes try again, and redirect the clients.
  void OnDecided(const shards::Outgoing& move) override;

 private:
  // The reply is empty if the command has joined the wait queues.
  void RunOrQueue(const Item& item, bool own, std::string* out);
  // Gives a request that refers to a shape its user and its command, which is stored in *args.
  // False: there is no such shape.
  bool Expand(WaitRequest* request, std::vector<std::string_view>* args) const;
  // A WaitQueues::Runner.
  std::optional<std::string> RunQueued(const Wait& wait, const WaitQueues::Keep& keep);
  // Returns the request as a wait of the batch's node.
  Wait ToWait(const WaitRequest& request, const commands::CommandSpec& spec,
              const Item& item) const;
  // False: a limit is reached.
  bool AddWait(Wait wait);
  void ApplyReport(const PresenceReport& report);
  // See WaitQueues::Serve.
  bool Serve();
  void WatchKeys();
  void OnTouch(int db, std::string_view key) override;
  void OnTouchDatabase(int db) override { waits_->OnTouchDatabase(db); }
  void RecordRun();
  void SetSubscribers(const engine::ChannelCount& count);
  void DropSubscribers(uint64_t node);
  void Forget(uint64_t node);
  bool IsThisRun() const;
  // True: the I/O threads have to act on the change.
  bool Publish();

  std::optional<WaitQueues> waits_;  // both exist from Attach on
  std::optional<PresenceStatus> status_;
  PresenceStatus::Summary published_;
  std::map<uint64_t, uint64_t> runs_;        // incarnations, by node
  std::optional<uint64_t> published_order_;  // in ContestedKeys
  uint64_t resets_ = 0;
  bool changed_ = false;

  uint64_t batch_node_ = 0;
  uint64_t batch_incarnation_ = 0;
  engine::Origin batch_origin_;
  bool vouches_ = false;
};

}  // namespace metastore::replica
