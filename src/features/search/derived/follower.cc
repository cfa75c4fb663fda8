#include "features/search/derived/follower.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/mutex.h"
#include "base/parse.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "features/search/derived/checkpoint.h"

namespace metastore::search {
namespace {

constexpr int64_t kCheckpointWaitMs = 60'000;
constexpr int64_t kSaveIntervalMs = 600'000;
constexpr uint64_t kMinUnsaved = 1024;
// A merge or removal needs up to this much memory beside the snapshot.
constexpr uint64_t kMaxCopiedBytes = 16 << 20;

// The newest snapshot of each index, for queries.
class Shelf {
 public:
  static Shelf& Get() {
    static Shelf shelf;
    return shelf;
  }

  std::shared_ptr<const Snapshot> Find(uint64_t id) {
    const MutexLock lock(mutex_);
    const auto found = kept_.find(id);
    return found == kept_.end() ? nullptr : found->second;
  }

  void Put(uint64_t id, const Snapshot& snapshot) {
    auto copy = std::make_shared<const Snapshot>(snapshot);  // frees the old one outside the lock
    const MutexLock lock(mutex_);
    kept_[id].swap(copy);
  }

  void Remove(uint64_t id) {
    decltype(kept_)::node_type dropped;
    const MutexLock lock(mutex_);
    dropped = kept_.extract(id);
  }

 private:
  Mutex mutex_;
  std::map<uint64_t, std::shared_ptr<const Snapshot>> kept_ GUARDED_BY(mutex_);
};

}  // namespace

std::shared_ptr<const Snapshot> FindSnapshot(const Index& index) {
  std::shared_ptr<const Snapshot> snapshot = Shelf::Get().Find(index.first_id);
  return snapshot ? snapshot : std::make_shared<const Snapshot>(EmptySnapshot(index.definition));
}

Follower::~Follower() {
  for (const auto& [id, followed] : followed_) Shelf::Get().Remove(id);
}

std::string Follower::PathOf(uint64_t first_id) const {
  return options_.directory + "/" + std::to_string(first_id);
}

uint64_t Follower::UsedBytes() const {
  uint64_t used = 0;
  for (const auto& [id, followed] : followed_) used += followed.current.bytes();
  return used;
}

uint64_t Follower::FreeBytes() const {
  return options_.max_bytes - std::min(UsedBytes(), options_.max_bytes);
}

void Follower::SetMaxBytes(uint64_t max_bytes) {
  if (std::exchange(options_.max_bytes, max_bytes) == max_bytes) return;
  is_busy_ = true;
  for (auto each = followed_.rbegin(); each != followed_.rend() && UsedBytes() > max_bytes;
       ++each) {
    each->second.current = EmptySnapshot(each->second.index.definition);
    each->second.reclaimer = {};
    Shelf::Get().Remove(each->first);
  }
}

void Follower::ListIndexes(const engine::View& view, int64_t now_ms) {
  std::set<uint64_t> ids;
  bool has_changed = !listed_at_;
  for (Index& index : MaintainedIndexes(view)) {
    const uint64_t id = index.first_id;
    if (!index.definition.has_content()) continue;
    ids.insert(id);
    if (followed_.contains(id)) continue;
    std::optional<Snapshot> saved = LoadCheckpoint(PathOf(id), index.definition, FreeBytes());
    Followed added{index, Extractor(index.definition),
                   saved ? std::move(*saved) : EmptySnapshot(index.definition)};
    if (saved) added.waits_until_ms = now_ms + kCheckpointWaitMs;
    added.saved_ms = now_ms;
    followed_.emplace(id, std::move(added));
  }
  std::erase_if(followed_, [&](const auto& each) {
    if (ids.contains(each.first)) return false;
    Shelf::Get().Remove(each.first);
    return has_changed = true;
  });
  if (!has_changed) return;
  // An index that is newer than the View may reappear while a restarted node applies its log.
  const Result<std::vector<std::string>> names = engine::ListDirectory(options_.directory);
  for (const std::string& name : names.ok() ? *names : std::vector<std::string>()) {
    uint64_t id = 0;
    if (ParseUint64(name, &id) && (ids.contains(id) || engine::EntryOf(id) > AppliedIndex(view)))
      continue;
    (void)engine::RemoveOwnEntry(options_.directory, engine::Shape::kCheckpoints, name);
  }
}

bool Follower::IsReady(const engine::View& view, int64_t now_ms, Followed* followed) {
  const types::Tree sequence = IndexTrees(view, followed->index).sequence();
  followed->lag = sequence.size();
  if (followed->waits_until_ms) {
    const bool has_reached = AppliedIndex(view) >= followed->current.applied;
    if (!has_reached && now_ms < *followed->waits_until_ms) return false;
    followed->waits_until_ms.reset();
    if (!has_reached || !AdoptCheckpoint(sequence, &followed->current)) {
      followed->current = EmptySnapshot(followed->index.definition);
    }
    Shelf::Get().Put(followed->index.first_id, followed->current);
  }
  if (followed->current.slots.size() > 0 || followed->lag >= options_.min_documents) return true;
  followed->lag = 0;
  return false;
}

bool Follower::IsWorn(const Snapshot& snapshot) const {
  const uint64_t live = snapshot.live.count, dead = snapshot.slots.size() - live;
  return dead > (live == 0 ? 0 : is_short_ ? live / 64 : options_.min_dead_slots + live / 16);
}

bool Follower::Step(const engine::View& view, Followed* followed) {
  Snapshot& current = followed->current;
  const uint64_t slots = current.slots.size(), live = current.live.count;
  uint64_t work = CatchUp(view, followed->index, followed->extractor, FreeBytes(), &current);
  totals_.added += current.slots.size() - slots;
  followed->lag = followed->lag - current.live.count + current.CountUnread();
  followed->is_full = followed->lag > 0 && work == 0;
  const uint64_t max_copied_bytes = std::min(options_.max_bytes / 8, kMaxCopiedBytes);
  if (work > 0) MergeParts(max_copied_bytes, &current);

  // Documents come first, because queries can scan the vectors that are not linked.
  Reclaimer& reclaimer = followed->reclaimer;
  if (reclaimer.allows_links() && (work == 0 || followed->lag <= work)) {
    const uint64_t unlinked = current.CountUnlinked();
    LinkSome(&current);
    work += unlinked - current.CountUnlinked();
  }
  const bool has_changed = current.live.count != live;
  if (reclaimer.is_idle() && reclaimer.Shrink(was_full_ ? 0.25 : 0.75, &current)) ++work;
  if (reclaimer.is_idle() && IsWorn(current)) reclaimer.Begin(&current);
  work += reclaimer.Step(max_copied_bytes, &current) ? 1 : 0;
  followed->unsaved += work;
  return work > 0 || has_changed;
}

bool Follower::Advance(const engine::View& view, int64_t now_ms) {
  const uint64_t applied = AppliedIndex(view);
  if (applied == listed_at_ && !is_busy_ && !totals_.waits) return false;
  if (applied != listed_at_) ListIndexes(view, now_ms);
  listed_at_ = applied;
  is_busy_ = false;
  totals_ = {.indexes = followed_.size(), .added = totals_.added};
  for (auto& [id, followed] : followed_) {
    followed.is_full = false;
    if (IsReady(view, now_ms, &followed) && Step(view, &followed)) {
      Shelf::Get().Put(id, followed.current);
      is_busy_ = true;
    }
    totals_.bytes += followed.current.bytes();
    totals_.lag += followed.lag;
    totals_.is_full |= followed.is_full;
    totals_.waits |= !followed.reclaimer.is_idle();
  }
  totals_.is_nearly_full = totals_.bytes > options_.max_bytes / 100 * kNearlyFullPercent;
  // Another round may make room.
  const bool was_short = std::exchange(is_short_, totals_.is_full || totals_.is_nearly_full);
  const bool was_full = std::exchange(was_full_, totals_.is_full);
  is_busy_ |= (is_short_ && !was_short) || (was_full_ && !was_full);
  return is_busy_;
}

Status Follower::Save(int64_t now_ms, bool all) {
  for (auto& [id, followed] : followed_) {
    const bool is_behind = followed.unsaved > kMinUnsaved + followed.current.slots.size() / 4;
    const bool is_due = is_behind || now_ms > followed.saved_ms + kSaveIntervalMs;
    if (followed.unsaved == 0 || !(all || is_due)) continue;
    followed.unsaved = 0;
    followed.saved_ms = now_ms;
    RETURN_IF_ERROR(engine::CreateDirectories(options_.directory));
    RETURN_IF_ERROR(SaveCheckpoint(PathOf(id), followed.index.definition, followed.current));
  }
  return Status::Ok();
}

}  // namespace metastore::search
