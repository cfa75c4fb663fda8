#include "features/backup/state/key_watch.h"

#include <algorithm>
#include <tuple>

#include "engine/core/uncharged.h"
#include "machine/prefix.h"
#include "types/core/keyspace_rows.h"
#include "types/core/watch.h"

namespace metastore::backup {
namespace {

std::string_view EffectOnKey(bool existed, bool exists, std::optional<engine::Removal> removal) {
  if (removal == engine::Removal::kExpired) return exists ? "expired and created" : "expired";
  if (exists) return existed ? "changed" : "created";
  if (removal == engine::Removal::kEvicted) return "evicted";
  return existed ? "deleted" : "created and deleted";
}

}  // namespace

void KeyWatch::Start(std::string key, std::optional<int> db) {
  key_ = std::move(key);
  for (int each = 0; each < engine::kDatabases; ++each) {
    if (db.value_or(each) == each) watched_.try_emplace(each);
  }
  std::ignore = Take();
}

KeyChanges KeyWatch::Take() {
  Compare();
  return std::exchange(changes_, {});
}

void KeyWatch::BeginEntry() {
  if (watched_.empty()) return;
  txn().observers().Add(this);
  WatchItems();
  reader_ = replica::EntryReader(entry_);
  CHECK_OK(reader_.ReadHeader());
  last_command_ = 0;
}

// Positions also count the items of the batches that are skipped because they were sent twice.
void KeyWatch::BeginBatch(const replica::BatchHeader& header) {
  if (watched_.empty()) return;
  for (;; last_command_ += batch_.count) {
    CHECK_OK(reader_.NextBatch(&batch_));
    if (std::tie(batch_.node, batch_.incarnation, batch_.seq) ==
        std::tie(header.node, header.incarnation, header.seq)) {
      return;
    }
  }
}

void KeyWatch::BetweenItems(const replica::Item* next) {
  Compare();
  running_ = {};
  if (next == nullptr) return;
  running_.command = ++last_command_;
  running_.node = batch_.node;
  running_.item = *next;
}

void KeyWatch::OnRemove(int db, std::string_view key, engine::Removal cause) {
  const auto found = key == key_ ? watched_.find(db) : watched_.end();
  if (found == watched_.end() || found->second.removal) return;
  found->second.removal = cause;
  txn().OnRollback([watched = &found->second] { watched->removal.reset(); });
}

// Consumer groups change without the stream's record. Hashing them reads all pending entries, so
// plain commands for other keys are spared that.
bool KeyWatch::MayChangeGroups() const {
  if (!running_.item || running_.item->kind != replica::ItemKind::kWrite) return true;
  commands::Args args = running_.item->args;
  const commands::CommandSpec* spec = replica::SkipPrefixes(&args, host().find_command);
  return spec == nullptr || (spec->categories & commands::kAclScripting) != 0 ||
         std::ranges::find(args, key_) != args.end();
}

void KeyWatch::Compare() {
  const engine::NodeLocalWork uncharged;
  for (auto& [db, before] : watched_) {
    Watched now;
    const uint8_t prefix = types::PrefixOf(txn(), db);
    const bool exists = txn().Counts(prefix).keys > 0 &&
                        txn().Get(engine::Family::kMeta, types::MetaKey(prefix, key_), &now.record);
    if (!exists) now.record.clear();
    const bool is_written = now.record != before.record || before.removal;
    now.groups = before.groups;
    if (is_written || (before.groups && MayChangeGroups())) {
      now.groups = types::GroupsToken(txn(), db, key_);
    }
    if (is_written || (now.groups && now.groups != before.groups)) {
      KeyChange& change = changes_.emplace_back(running_);
      change.db = db;
      change.effect = EffectOnKey(!before.record.empty(), exists, before.removal);
    }
    before = std::move(now);
  }
}

}  // namespace metastore::backup
