// Feature: what a part of the replicated state registers with the centre. The state machine, the
// job scheduler and `metaStore check` know only this interface and features/all.cc.
//
// Each state machine has its own instances, on which it calls the non-const methods in the apply
// role. The const methods are called on shared instances without a Host, from any thread.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/by_type.h"
#include "base/status.h"
#include "commands/core/command_spec.h"
#include "engine/core/cluster_settings.h"
#include "engine/engine.h"
#include "machine/job.h"
#include "machine/node_statistics.h"
#include "machine/proposal.h"
#include "machine/system_records.h"

namespace metastore::commands {
class Scripting;
}  // namespace metastore::commands

namespace metastore::types {
class UseRecorder;
}

namespace metastore::replica {

class Feature;
class FeatureSet;
struct AppliedMembership;
struct CommandTotals;

// Which keys an item may change. Reads of other keys need not wait for it.
enum class Touches : uint8_t { kNoKeys, kEveryOtherArgument, kEveryArgument, kAllKeys };

struct ItemToCheck {
  commands::Args args;
  commands::CommandFinder find_command;
  raft::NodeId sender;  // kNoNode unless a peer has just forwarded the item
};

template <auto Check>
Status CheckArguments(const ItemToCheck& item) {
  return Check(item.args);
}

struct ItemType {
  ItemKind kind;
  Touches touches = Touches::kNoKeys;
  // Runs before the item enters the log, and again in apply. Null: any arguments are valid.
  Status (*check)(const ItemToCheck& item) = nullptr;
  bool has_reply = true;  // false: it takes no place among the replies of its batch
};

// Keeps the replies of the commands under ONCE (prefix.h). Apply role.
class ReplyStore {
 public:
  // Returns the reply that the item's token has had before. Empty: the command is to run.
  virtual Result<std::string_view> Admit(const Item& once, uint64_t fingerprint) = 0;
  // For the token that was admitted last.
  virtual void Store(std::string_view reply) = 0;

 protected:
  ~ReplyStore() = default;
};

// What a state machine shares with its features.
struct Host {
  // Runs the AfterItem hooks.
  bool Settle() const;

  engine::Engine& engine;
  const raft::NodeId node;
  const uint64_t incarnation;
  const commands::CommandFinder find_command;
  const Clock& clock;
  commands::Scripting& scripting;
  CommandTotals& totals;
  NodeStatistics& statistics;
  const AppliedMembership& membership;
  const FeatureSet& features;
  const std::function<void(const Item&, const commands::CommandSpec&, bool own, std::string* reply)>
      run_command;

  std::vector<Feature*> item_watchers = {};  // see Feature::WatchItems
  types::UseRecorder* uses = nullptr;        // receives the keys that items use
  ReplyStore* replies = nullptr;             // set by the feature that has ONCE
  bool must_commit = false;                  // before the next entry
  bool size_rebased = true;                  // the size of the data has changed without a write
};

class Feature {
 public:
  virtual ~Feature() = default;

  virtual std::vector<ItemType> ItemTypes() const { return {}; }
  // The item is of one of those types, and has passed its check. `own`: this node proposed it.
  virtual void Apply(const Item& item, bool own, std::string* reply);

  virtual void Attach(Host* host) { host_ = host; }
  // Creates what it shares with the rest of the node (Interest::Shared). Nodes without clients,
  // such as offline tools, never call it.
  virtual void ShareWith(const engine::Interest& /*interest*/) {}
  // Called at start and after a snapshot was installed.
  virtual void Load() {}
  virtual void OnMembershipChanged() {}
  virtual void OnSettingsChanged() {}

  // Key observers and item watchers last for one entry, so BeginEntry is the place to add them.
  virtual void BeginEntry() {}
  virtual void BeginBatch(const BatchHeader& /*header*/) {}
  virtual void EndEntry() {}
  // Nodes commit at different points, so these two must not affect the digest.
  virtual void BeforeCommit() {}
  virtual void AfterCommit() {}

  // The next three are called only after WatchItems, because they add to the cost of every command.
  // This one precedes each item, even one that this node skips. `next` is null after a batch.
  virtual void BetweenItems(const Item* /*next*/) {}
  virtual void BeforeItem(const Item& /*item*/) {}
  // True: the item has left something for a blocked client that is not served yet.
  virtual bool AfterItem() { return false; }

  virtual void AddJobs(const jobs::JobOptions& /*options*/, jobs::Jobs* /*jobs*/) const {}
  // While any feature says so, the leader proposes no expiry.
  virtual bool SuspendsExpiry(const engine::View& /*view*/) const { return false; }
  // An error refuses a change of the cluster-wide options to these values.
  virtual Status CheckSettings(const engine::View& /*view*/,
                               const engine::SettingValues& /*values*/) const {
    return Status::Ok();
  }

  virtual std::vector<RecordType> RecordTypes() const { return {}; }
  // For `metaStore check`: describes each problem that no single record shows.
  virtual std::vector<std::string> Check(const engine::View& /*view*/) const { return {}; }
  // The collections that it keeps outside keys. The check reports rows that nothing claims.
  virtual std::vector<uint64_t> CollectionIds(const engine::View& /*view*/) const { return {}; }
  // Like Check, but called only if nothing else is damaged, so it may read keys. The View of a
  // stopped node does not know the stored `databases`.
  virtual std::vector<std::string> CheckAgainstKeys(
      const engine::View& /*view*/, const engine::DatabaseMap& /*databases*/) const {
    return {};
  }

 protected:
  Host& host() const { return *host_; }
  engine::Txn& txn() const { return host_->engine.txn(); }
  void WatchItems();

 private:
  Host* host_ = nullptr;
};

// One instance of each feature, in the order in which their hooks run.
class FeatureSet {
 public:
  struct RegisteredItem {
    ItemType type;
    Feature* feature = nullptr;
  };

  // Hooks run in the order of the ranks. That order is part of the digest, so never change a rank.
  template <class F>
  void Add(int rank = 1000) {
    Register(&Get<F>(), rank);
  }
  template <class F>
  F& Get() const {
    return by_type_.Get<F>();
  }
  // Null if no feature has this kind of item.
  const RegisteredItem* Find(ItemKind kind) const {
    const RegisteredItem& item = items_.at(static_cast<size_t>(kind));
    return item.feature == nullptr ? nullptr : &item;
  }
  auto begin() const { return features_.begin(); }
  auto end() const { return features_.end(); }

 private:
  void Register(Feature* feature, int rank);

  ByType by_type_;
  std::vector<Feature*> features_;
  std::vector<int> ranks_;
  std::array<RegisteredItem, kItemKinds> items_{};
};

FeatureSet MakeFeatures();
// The shared instances.
const FeatureSet& Features();
// For tests: `add`, which may be null, extends the list. No other thread may be using features.
void SetExtraFeatures(void (*add)(FeatureSet* features));

}  // namespace metastore::replica
