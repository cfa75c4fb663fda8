#include "server/dispatch/blocked.h"

#include <optional>
#include <utility>

#include "base/check.h"
#include "engine/core/slot_states.h"
#include "types/core/collection.h"
#include "types/core/keyspace.h"

namespace metastore::server {
namespace {

struct Content {
  std::optional<types::Type> type;  // none: there is no such key
  uint64_t elements = 0;
  std::string next_owner;
};

Content Look(const engine::View& view, int db, std::string_view key,
             const commands::LockWait* for_lock) {
  Content content;
  if (for_lock != nullptr) content.next_owner = for_lock->next_owner(view, db, key);
  const std::optional<types::Record> record = types::Find(view, db, key);
  if (!record) return content;
  content.type = record->header().type;
  if (content.type == types::Type::kString) return content;
  std::string_view payload = record->payload();
  content.elements = types::CollectionHeader::Take(&payload).count;
  return content;
}

// Nothing: the key is being loaded.
std::optional<Content> LookOrLoad(const engine::View& view, int db, const std::string& key,
                                  const commands::LockWait* for_lock, DiskTask* loader,
                                  const DiskThreads& disk) {
  if (loader->running()) return std::nullopt;
  Content content;
  if (loader->Try([&] { content = Look(view, db, key, for_lock); })) return content;
  loader->Load(disk, [=](const engine::View& later) { Look(later, db, key, for_lock); });
  return std::nullopt;
}

}  // namespace

BlockedClients::~BlockedClients() { interest_->AddKeys(-static_cast<int>(count_)); }

void BlockedClients::Add(Waiter* waiter) {
  if (waiter->for_lock()) for_locks_.insert(waiter);
  if (waiter->is_local()) {
    interest_->AddKeys(1);
    ++count_;
  }
  for (const std::string& key : waiter->keys) {
    Queue& queue = by_key_[{waiter->db, key}];
    queue.waiters.emplace(waiter->number, waiter);
    queue.for_lock += waiter->for_lock();
    queue.readers += !waiter->blocking->takes;
    if (waiter->blocking->needs_key && queue.consumers++ == 0) ++group_keys_;
  }
}

void BlockedClients::Remove(Waiter* waiter) {
  for_locks_.erase(waiter);
  for (const std::string& key : waiter->keys) {
    const auto found = by_key_.find(KeyView(waiter->db, key));
    CHECK(found != by_key_.end());
    CHECK_EQ(found->second.waiters.erase(waiter->number), 1u);
    found->second.for_lock -= waiter->for_lock();
    found->second.readers -= !waiter->blocking->takes;
    if (waiter->blocking->needs_key && --found->second.consumers == 0) --group_keys_;
    if (found->second.waiters.empty()) {
      by_key_.erase(found);
    } else if (count_ > 0) {
      Touch(*found);
    }
  }
  if (!waiter->is_local()) return;
  --count_;
  interest_->AddKeys(-1);
}

void BlockedClients::MakeLocal(Waiter* waiter) {
  CHECK(waiter->Is<waiting::Unqueued>());
  waiter->state = waiting::Trying{};
  interest_->AddKeys(1);
  ++count_;
}

void BlockedClients::RefreshLockWaiters(int64_t now_ns) {
  if (now_ns < next_refresh_ns_) return;
  next_refresh_ns_ = now_ns + commands::kPlaceRefreshMs * 1'000'000;
  for (const Waiter* waiter : for_locks_) {
    by_key_.find(KeyView(waiter->db, waiter->keys[0]))->second.refresh_due = true;
    TouchKeysOf(*waiter);
  }
}

void BlockedClients::Touch(Queues::value_type& queue) {
  if (std::exchange(queue.second.touched, true)) return;
  touched_.push_back(queue.first);
}

void BlockedClients::TouchKeysOf(const Waiter& waiter) {
  for (const std::string& key : waiter.keys) Touch(*by_key_.find(KeyView(waiter.db, key)));
}

std::vector<Waiter*> BlockedClients::TakeReady(const engine::View& view, const DiskThreads& disk) {
  std::vector<Waiter*> ready;
  for (const Key& key : std::exchange(touched_, {})) {
    const auto waiting = by_key_.find(key);
    if (waiting == by_key_.end() || !std::exchange(waiting->second.touched, false)) continue;
    const auto& [db, name] = key;
    const auto for_lock =
        waiting->second.for_lock > 0 ? (*for_locks_.begin())->blocking->lock : nullptr;
    const std::optional<Content> content =
        LookOrLoad(view, db, name, for_lock, &waiting->second.loader, disk);
    if (!content) {
      Touch(*waiting);
      continue;
    }
    const bool refresh_due = std::exchange(waiting->second.refresh_due, false);
    const std::string& next_owner = content->next_owner;
    // Every waiter for a slot that has left gets a try, which redirects it.
    const engine::SlotStates* const states = engine::SlotStatesOf(view);
    const bool moved = states != nullptr && !engine::IsReadable(states->OfKey(name));
    uint64_t left = moved ? UINT64_MAX : content->elements;
    for (auto& [number, waiter] : waiting->second.waiters) {
      // Thousands may wait for one element.
      if (left == 0 && waiting->second.readers == 0) break;
      if (!waiter->is_local()) continue;
      const bool takes = waiter->blocking->takes;
      // A consumer group may be gone with its stream, and its clients are told.
      const bool fits =
          waiter->for_lock()
              ? refresh_due || next_owner.empty() || next_owner == waiter->lock_owner()
              : content->type == waiter->blocking->waits_for || waiter->blocking->needs_key;
      if (!(fits || moved) || (takes && left == 0)) continue;
      if (takes) --left;
      const bool in_flight = waiter->in_flight();
      waiter->state = waiting::Trying{.stale = in_flight};
      if (!in_flight) ready.push_back(waiter);
    }
  }
  return ready;
}

size_t BlockedClients::Handle(const engine::Event& event) {
  if (count_ == 0) return 0;
  switch (event.kind) {
    case engine::EventKind::kKey: {
      const auto found = by_key_.find(KeyView(event.db, event.key));
      if (found != by_key_.end()) Touch(*found);
      break;
    }
    case engine::EventKind::kDatabase:
    case engine::EventKind::kEverything:
      for (auto& queue : by_key_) {
        if (event.kind == engine::EventKind::kEverything || queue.first.first == event.db) {
          Touch(queue);
        }
      }
      break;
    default:
      break;
  }
  return 0;
}

}  // namespace metastore::server
