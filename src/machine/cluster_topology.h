// ClusterTopology: keeps the Topology (topology.h) in the replicated state.
#pragma once

#include <atomic>
#include <string>
#include <utility>

#include "base/log.h"
#include "engine/core/slot_states.h"
#include "machine/feature.h"
#include "machine/state_machine.h"
#include "machine/topology.h"
#include "raft/membership.h"

namespace metastore::replica {

// A node that is catching up announces no leader of an earlier term. Sentinel clients would leave
// the real one, and repeat the writes that they have in flight there.
struct CurrentTerm {
  std::atomic<raft::Term> term{0};
};

class ClusterTopology final : public Feature {
 public:
  const Topology& topology() const { return topology_; }
  void set_master_by_tls(bool by_tls) { master_by_tls_ = by_tls; }

  std::vector<ItemType> ItemTypes() const override {
    return {{ItemKind::kTopology, Touches::kNoKeys, CheckReport}};
  }
  std::vector<RecordType> RecordTypes() const override {
    return {{engine::kTopologyKey, IsSingle<DecodeTopology>, "the topology does not decode"}};
  }

  void ShareWith(const engine::Interest& interest) override { interest.Shared<CurrentTerm>(); }

  void Load() override {
    announced_ = topology_ = {};
    std::string record;
    if (!txn().Get(engine::Family::kSystem, engine::kTopologyKey, &record)) return;
    std::optional<Topology> stored = DecodeTopology(record);
    CHECK(stored.has_value());
    announced_ = topology_ = std::move(*stored);
  }

  void Apply(const Item& item, bool /*own*/, std::string* /*reply*/) override {
    if (!ApplyTopologyItem(item.args, &topology_)) return;
    txn().digest().State(EncodeTopology(topology_));
    dirty_ = true;
    Announce();
  }

  // All nodes derive their slots from the same entry, so each event has exactly one master.
  void BeginEntry() override {
    engine::Events& events = txn().events();
    events.NotifyAllSlots();
    if (events.listeners() == nullptr || !events.listeners()->notifies_own_slots) return;
    const raft::Membership& membership = host().membership.membership;
    if (engine::SlotStatesOf(txn()) != nullptr || !raft::IsVoter(membership, host().node)) return;
    const auto [first, end] = EvenSlotsOf(topology_, membership, host().node);
    events.NotifyOnlySlots(first, end);
  }

  void OnMembershipChanged() override {
    ApplyMembership(host().membership.membership, &topology_);
    dirty_ = true;
    Announce();
  }

  void BeforeCommit() override {
    if (!std::exchange(dirty_, false)) return;
    txn().Put(engine::Family::kSystem, engine::kTopologyKey, EncodeTopology(topology_));
  }

 private:
  static Status CheckReport(const ItemToCheck& item) {
    RETURN_IF_ERROR(CheckTopologyItem(item.args));
    if (item.sender == raft::kNoNode) return Status::Ok();
    return CheckTopologySpeaker(item.args, item.sender);
  }

  // Publishes what Sentinel would about the changes since the last announcement.
  void Announce() {
    engine::Events& events = txn().events();
    const TopologyNode* leader = FindNode(topology_, topology_.leader);
    if (leader == nullptr || events.listeners() == nullptr) return;
    if (topology_.term < events.listeners()->Shared<CurrentTerm>().term) {
      if (announced_.leader == raft::kNoNode) announced_ = topology_;
      return;
    }
    const Topology before = std::exchange(announced_, topology_);
    const std::optional<std::string> moved = SwitchMasterMessage(before, topology_, master_by_tls_);
    const engine::SentinelDirectory::Names names = events.listeners()->sentinels().names();
    // Without Sentinel clients, these would only surprise a program that subscribes to "*".
    const auto replicas =
        ReplicaEvents(names.empty() ? topology_ : before, topology_, master_by_tls_);
    const auto announce = [&](const std::string& name) {
      if (moved)
        events.Publish("+switch-master", name + " " + *moved, engine::EventKind::kSentinel);
      for (const auto& [channel, replica] : replicas) {
        events.Publish(channel,
                       fmt::format("{} @ {} {} {}", replica, name, leader->host,
                                   leader->PortFor(master_by_tls_)),
                       engine::EventKind::kSentinel);
      }
    };
    const std::string own_name = events.listeners()->sentinels().own_name();
    announce(own_name);
    for (const auto& [name, asked_at] : names) {
      if (name != own_name) announce(name);
    }
  }

  Topology topology_;
  Topology announced_;  // what this node's Sentinel clients have been told
  bool dirty_ = false;
  bool master_by_tls_ = false;
};

}  // namespace metastore::replica
