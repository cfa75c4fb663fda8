#include <algorithm>

#include "base/check.h"
#include "machine/cleanup.h"
#include "machine/cluster_options.h"
#include "machine/cluster_topology.h"
#include "machine/feature.h"
#include "machine/feature_spec.h"
#include "machine/presence/presence.h"
#include "machine/routing/gate.h"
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

FeatureSet MakeFeatures() {
  FeatureSet features;
  features.Add<ClusterOptions>(10);  // first, because the others read the options in Load
  features.Add<ClusterTopology>(20);
  features.Add<Presence>(60);
  features.Add<routing::Gate>(70);
  features.Add<Cleanup>(80);
  features.Add<Verdicts>(130);
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->add_state != nullptr) spec->add_state(&features);
  }
  if (add_extra_features != nullptr) add_extra_features(&features);
  return features;
}

const FeatureSet& Features() { return SharedFeatures(); }

void SetExtraFeatures(void (*add)(FeatureSet*)) {
  add_extra_features = add;
  SharedFeatures() = MakeFeatures();
}

void FeatureSet::Register(Feature* feature, int rank) {
  const auto place = ranks_.insert(std::ranges::upper_bound(ranks_, rank), rank);
  features_.insert(features_.begin() + (place - ranks_.begin()), feature);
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

void StateMachine::set_master_by_tls(bool by_tls) {
  features_.Get<ClusterTopology>().set_master_by_tls(by_tls);
}
const Topology& StateMachine::topology() const {
  return features_.Get<ClusterTopology>().topology();
}
const PresenceStatus& StateMachine::presence() const { return features_.Get<Presence>().status(); }

}  // namespace metastore::replica
