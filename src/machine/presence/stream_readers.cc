#include "machine/presence/stream_readers.h"

#include <utility>

#include "commands/blocking.h"
#include "commands/run/bounded_read.h"
#include "engine/core/uncharged.h"
#include "machine/routing/command_slot.h"

namespace metastore::replica {

uint64_t StreamReaders::Add(Wait wait, const std::vector<std::string>& keys) {
  const auto reader = std::make_shared<const Reader>(Reader{std::move(wait), keys});
  const MutexLock lock(mutex_);
  const uint64_t id = next_id_++;
  readers_.emplace(id, reader);
  for (const std::string& key : keys) by_key_[{reader->wait.db, key}].emplace(id, reader);
  any_ = true;
  return id;
}

void StreamReaders::Remove(uint64_t id) {
  const MutexLock lock(mutex_);
  const auto reader = readers_.find(id);
  if (reader == readers_.end()) return;
  for (const std::string& key : reader->second->keys) {
    const auto waiting = by_key_.find(WaitKeyView(reader->second->wait.db, key));
    waiting->second.erase(id);
    if (waiting->second.empty()) by_key_.erase(waiting);
  }
  readers_.erase(reader);
  any_ = !readers_.empty();
}

void StreamReaders::OnTouch(int db, std::string_view key) {
  if (reads_left_ == 0 || !any()) return;
  const MutexLock lock(mutex_);
  const auto waiting = by_key_.find(WaitKeyView(db, key));
  if (waiting == by_key_.end()) return;
  for (const auto& reader : waiting->second) {
    if (woken_.insert(reader).second && --reads_left_ == 0) return;
  }
}

void StreamReaders::Serve(engine::Txn& txn) {
  const engine::NodeLocalWork uncharged;
  for (const auto& [id, reader] : std::exchange(woken_, {})) {
    const Wait& wait = reader->wait;
    if (!routing::IsReadable(txn, *wait.spec, wait.Args())) continue;
    std::string reply;
    const std::optional<Status> status =
        commands::RunIfShort({.kind = commands::Route::kRead, .view = &txn}, *wait.spec, wait.db,
                             wait.Args(), wait.protocol, kMaxStreamReadBytes, &reply);
    if (status && (!status->ok() || commands::FoundNothing(reply))) continue;
    if (status) txn.events().WaitEnded(id, reply);
    Remove(id);
  }
}

}  // namespace metastore::replica
