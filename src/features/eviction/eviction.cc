#include "features/eviction/eviction.h"

#include "commands/core/write_rules.h"
#include "engine/core/uncharged.h"
#include "features/eviction/limit.h"

namespace metastore::eviction {

using replica::ItemKind;

void Eviction::ShareWith(const engine::Interest& interest) {
  node_ = &interest.Shared<NodeState>();
  node_->ShareWith(interest);
  uses_ = types::UseRecorder(&node_->usage);
  host().uses = &uses_;
  Publish();
}

std::vector<replica::ItemType> Eviction::ItemTypes() const {
  return {{ItemKind::kEvict, replica::Touches::kEveryOtherArgument,
           replica::CheckArguments<CheckEvictItem>}};
}

void Eviction::Apply(const replica::Item& item, bool /*own*/, std::string* /*reply*/) {
  if (!DeleteExpiredFirst()) return;
  const engine::ClusterSettings& settings = engine::SettingsOf(txn());
  const int64_t bytes_before = UsedBytes(txn(), settings);
  const uint64_t keys = ApplyEvictItem(txn(), item.args);
  const engine::NodeLocalWork uncharged;
  if (node_ != nullptr) node_->CountEvicted(keys, bytes_before - UsedBytes(txn(), settings));
}

void Eviction::Load() {
  expired_first_ = {};
  commands::RulesOf(txn()).out_of_memory = false;
  commands::RulesOf(txn()).full_databases = 0;
  if (node_ != nullptr) {
    node_->usage.NoteGap(host().clock.BootNs() / 1'000'000);
    node_->writes.Close();
  }
  host().size_rebased = true;
  Publish();
}

void Eviction::OnSettingsChanged() {
  host().size_rebased = true;
  WatchItems();
}

void Eviction::BeginEntry() {
  expired_first_.BeginEntry(txn());
  const engine::ClusterSettings& settings = engine::SettingsOf(txn());
  if (settings.maxmemory_bytes != 0 || settings.limited_databases != 0) WatchItems();
  if (node_ == nullptr) return;
  databases_ = txn().databases();
  uses_.Begin(host().clock.BootNs());
  uses_.SetLogAge(host().clock.WallMs() - txn().wall_ms());
}

void Eviction::BeforeItem(const replica::Item& item) {
  commands::WriteRules& rules = commands::RulesOf(txn());
  rules.out_of_memory = IsOutOfMemory(txn());
  rules.full_databases = FullDatabases(txn());
  // The clients of other databases do not pay for a full one.
  const uint32_t used = item.kind == ItemKind::kTransaction ? UINT32_MAX : 1U << item.db;
  if (!rules.out_of_memory && (rules.full_databases & used) == 0) return;
  if (item.kind == ItemKind::kWrite || item.kind == ItemKind::kTransaction ||
      item.kind == ItemKind::kWait) {
    DeleteExpiredFirst();
  }
}

// Only one node runs a read, so the flag must not outlast an item.
bool Eviction::AfterItem() {
  commands::RulesOf(txn()).out_of_memory = false;
  commands::RulesOf(txn()).full_databases = 0;
  return false;
}

void Eviction::EndEntry() {
  if (node_ != nullptr && txn().databases().prefix != databases_.prefix) node_->writes.Close();
  Publish();
}

void Eviction::BeforeCommit() {
  if (node_ != nullptr) node_->writes.BeforeCommit(host().engine);
}

void Eviction::AfterCommit() {
  if (node_ != nullptr) node_->writes.AfterCommit();
}

bool Eviction::DeleteExpiredFirst() {
  // The item's client has not caused these deletions, so NOLOOP must not hide them from it.
  const engine::Origin origin = txn().events().origin();
  txn().events().set_origin({});
  const ExpiredFirst::Outcome outcome = expired_first_.MakeSpace(txn());
  txn().events().set_origin(origin);
  if (outcome.keys + outcome.fields == 0 && !outcome.incomplete) return true;
  host().statistics.expired_keys += outcome.keys;
  host().statistics.expired_fields += outcome.fields;
  if (node_ != nullptr) node_->expired_for_space += outcome.keys + outcome.fields;
  commands::RulesOf(txn()).out_of_memory = !outcome.incomplete && IsOutOfMemory(txn());
  commands::RulesOf(txn()).full_databases = outcome.incomplete ? 0 : FullDatabases(txn());
  return !outcome.incomplete;
}

void Eviction::Publish() {
  if (node_ == nullptr) return;
  const engine::NodeLocalWork uncharged;
  uses_.Flush();
  node_->Publish(txn(), std::exchange(host().size_rebased, false));
  if (node_->out_of_memory) node_->expiry_floor_ms = expired_first_.FloorMs(txn());
}

}  // namespace metastore::eviction
