// The list of features. A new one adds a line to MakeFeatures.
#include <algorithm>

#include "base/check.h"
#include "machine/changes/change_stream.h"
#include "machine/cleanup/cleanup.h"
#include "machine/cluster_options.h"
#include "machine/cluster_topology.h"
#include "machine/coordination/coordination.h"
#include "machine/evict/eviction.h"
#include "machine/feature.h"
#include "machine/follow/live_import.h"
#include "machine/presence/presence.h"
#include "machine/routing/gate.h"
#include "machine/search/search.h"
#include "machine/shard_recovery/recovery.h"
#include "machine/shards/directory.h"
#include "machine/shards/moves.h"
#include "machine/shared_state/relay.h"
#include "machine/shared_state/shared_state.h"
#include "machine/slot_copy/slot_copy.h"
#include "machine/state_machine.h"
#include "machine/verdicts/verdicts.h"

namespace metastore::replica {
namespace {

void (*add_extra_features)(FeatureSet*) = nullptr;

FeatureSet& SharedFeatures() {
  static auto* const features = new FeatureSet(MakeFeatures());
  return *features;
}

}  // namespace

// The order of the writes at the end of an entry is part of the digest.
FeatureSet MakeFeatures() {
  FeatureSet features;
  features.Add<ClusterOptions>();  // first, because the others read the options in Load
  features.Add<ClusterTopology>();
  features.Add<shards::Moves>();  // before those that see the slot states change
  features.Add<shards::Directory>();
  features.Add<changes::ChangeStream>();
  features.Add<Presence>();
  features.Add<routing::Gate>();
  features.Add<Cleanup>();
  features.Add<coordination::Coordination>();
  features.Add<follow::LiveImport>();
  features.Add<shared_state::SharedState>();
  features.Add<shared_state::Relay>();
  features.Add<Verdicts>();
  features.Add<search::Search>();
  features.Add<shard_recovery::ShardRecovery>();
  features.Add<evict::Eviction>();      // after all that change the size of the data
  features.Add<slot_copy::SlotCopy>();  // last, because it closes the record of an entry
  if (add_extra_features != nullptr) add_extra_features(&features);
  return features;
}

const FeatureSet& Features() { return SharedFeatures(); }

void SetExtraFeatures(void (*add)(FeatureSet*)) {
  add_extra_features = add;
  SharedFeatures() = MakeFeatures();
}

void FeatureSet::Register(Feature* feature) {
  features_.push_back(feature);
  for (const ItemType& type : feature->ItemTypes()) {
    CHECK_MSG(!IsCommandKind(type.kind) && Find(type.kind) == nullptr,
              "two kinds of item have the same number");
    items_.at(static_cast<size_t>(type.kind)) = {type, feature};
  }
}

void Feature::Apply(const Item& /*item*/, bool /*own*/, std::string* /*reply*/) {
  CHECK_MSG(false, "a feature declares a kind of item and does not apply it");
}

void Feature::WatchItems() {
  if (std::ranges::count(host_->item_watchers, this) == 0) host_->item_watchers.push_back(this);
}

bool Host::Settle() const {
  bool wakes = false;
  for (Feature* watcher : item_watchers) wakes |= watcher->AfterItem();
  return wakes;
}

// What the rest of the node exchanges with single features.

void StateMachine::set_master_name(std::string name, bool by_tls) {
  features_.Get<ClusterTopology>().set_master_name(std::move(name), by_tls);
}
void StateMachine::set_eviction(evict::NodeState* state) {
  features_.Get<evict::Eviction>().set_node_state(state);
}
const Topology& StateMachine::topology() const {
  return features_.Get<ClusterTopology>().topology();
}
const PresenceStatus& StateMachine::presence() const { return features_.Get<Presence>().status(); }

}  // namespace metastore::replica
