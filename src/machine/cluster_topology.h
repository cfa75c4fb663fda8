// ClusterTopology: keeps the Topology (topology.h) in the replicated state.
#pragma once

#include <atomic>
#include <string>
#include <utility>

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
  void set_master_name(std::string name, bool by_tls) {
    master_name_ = std::move(name);
    master_by_tls_ = by_tls;
  }

  std::vector<ItemType> ItemTypes() const override {
    return {{ItemKind::kTopology, Touches::kNoKeys, CheckReport}};
  }
  std::vector<RecordType> RecordTypes() const override {
    return {{engine::kTopologyKey, IsSingle<DecodeTopology>, "the topology does not decode"}};
  }

  void Load() override {
    topology_ = {};
    moved_.clear();
    std::string record;
    if (!txn().Get(engine::Family::kSystem, engine::kTopologyKey, &record)) return;
    std::optional<Topology> stored = DecodeTopology(record);
    CHECK(stored.has_value());
    topology_ = std::move(*stored);
  }

  void Apply(const Item& item, bool /*own*/, std::string* /*reply*/) override {
    const Topology before = topology_;
    if (!ApplyTopologyItem(item.args, &topology_)) return;
    txn().digest().State(EncodeTopology(topology_));
    dirty_ = true;
    if (auto moved = SwitchMasterMessage(before, topology_, master_by_tls_)) moved_ = *moved;
    AnnounceSwitch();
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

  void AnnounceSwitch() {
    engine::Events& events = txn().events();
    if (moved_.empty() || events.listeners() == nullptr) return;
    if (topology_.term < events.listeners()->Shared<CurrentTerm>().term) return;
    const std::string addresses = std::exchange(moved_, {});
    const auto announce = [&](const std::string& name) {
      events.Publish("+switch-master", name + " " + addresses);
    };
    announce(master_name_);
    for (const auto& [name, asked_at] : events.listeners()->sentinels().names()) {
      if (name != master_name_) announce(name);
    }
  }

  Topology topology_;
  std::string moved_;  // the last change of address, until it is announced
  bool dirty_ = false;
  std::string master_name_;
  bool master_by_tls_ = false;
};

}  // namespace metastore::replica
