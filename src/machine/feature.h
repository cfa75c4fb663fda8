// Feature: what a part of the replicated state registers with the centre. The state machine, the
// job scheduler, INFO and `metaStore check` know only this interface and the list in features.cc.
//
// Each state machine has its own instances, on which it calls the non-const methods in the apply
// role. The const methods are called on shared instances, from any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "commands/core/command_spec.h"
#include "engine/core/txn.h"
#include "machine/job.h"
#include "machine/proposal.h"

namespace metastore::commands {
class EntryBudget;
class Scripting;
}  // namespace metastore::commands

namespace metastore::replica {

// Which keys an item may change. Reads of other keys need not wait for it.
enum class Touches : uint8_t { kNoKeys, kEveryOtherArgument, kAllKeys };

struct ItemType {
  ItemKind kind;
  Touches touches = Touches::kNoKeys;
  // Runs before the item enters the log, and again in apply. Null: any arguments are valid.
  Status (*check)(commands::Args args) = nullptr;
};

// What items report to the state machine.
struct ApplyTally {
  uint64_t changes = 0;  // writes that had an effect
  uint64_t expired_keys = 0;
  uint64_t expired_fields = 0;
  bool must_commit = false;  // before the next entry
  bool size_rebased = true;  // see evict::NodeState::Publish
};

struct ItemContext {
  engine::Txn& txn;
  commands::EntryBudget& budget;
  commands::Scripting& scripting;
  commands::CommandFinder find_command;
  ApplyTally& tally;
  std::string* reply;
};

// A number for INFO stats, and a Prometheus gauge of the same name.
struct Statistic {
  std::string_view name;
  std::string_view help;
  uint64_t value = 0;
};

class Feature {
 public:
  virtual ~Feature() = default;

  virtual std::vector<ItemType> ItemTypes() const { return {}; }
  // The item is of one of those types, and has passed its check.
  virtual void Apply(const Item& /*item*/, const ItemContext& /*context*/) {}
  // Called at start and after a snapshot was installed.
  virtual void Load(const engine::View& /*view*/) {}
  virtual void EndEntry(engine::Txn& /*txn*/) {}

  virtual void AddJobs(std::vector<std::unique_ptr<jobs::Job>>* /*jobs*/) const {}
  virtual std::vector<Statistic> Statistics(const engine::View& /*view*/) const { return {}; }

  // The names of the feature's records in Family::kSystem begin with this. Empty: it has none.
  virtual std::string_view RecordPrefix() const { return {}; }
  // For `metaStore check`: returns a description of each problem in the feature's state.
  virtual std::vector<std::string> Check(const engine::View& /*view*/) const { return {}; }
};

using FeatureList = std::vector<std::unique_ptr<Feature>>;

// New instances of all features, in the order in which their hooks run.
FeatureList MakeFeatures();
// The shared instances.
const FeatureList& Features();

struct RegisteredItem {
  ItemType type;
  size_t feature = 0;  // the position in a FeatureList
};
// Null if no feature has this kind of item.
const RegisteredItem* FindItemType(ItemKind kind);

}  // namespace metastore::replica
