#include "replica/roles/apply_backlog.h"

#include <algorithm>

#include "commands/core/keys.h"
#include "engine/core/cluster_settings.h"
#include "machine/feature.h"
#include "machine/item_check.h"
#include "machine/prefix.h"
#include "machine/presence/wait_records.h"
#include "types/core/keyspace.h"

namespace metastore::replica {
namespace {

// These bound the analysis, which runs on the raft thread. Beyond them every read waits.
constexpr size_t kMaxBusyKeys = 1 << 16;
constexpr size_t kMaxAnalysedBytes = 64 << 20;
// The analysis holds a lock that apply needs, and each commit discards it. One call therefore adds
// this many entries, or as many as it has already. Analysing a long backlog at once would make
// apply slow, which causes the next analysis, and the node would never catch up.
constexpr size_t kFirstAnalysedEntries = 16;
// A served read leaves its grant in the queue of the apply role, which may be stuck.
constexpr size_t kMaxQueuedGrants = 1 << 18;

}  // namespace

void BusyKeys::AddKey(std::string_view key) {
  all_ |= ++keys_ > kMaxBusyKeys;
  if (!all_) hashes_.set(types::KeyHash(key) % hashes_.size());
}

void BusyKeys::Add(const raft::Entry& entry, commands::CommandFinder find_command) {
  if (all_ || entry.type != raft::EntryType::kNormal || entry.Data().empty()) return;
  EntryReader reader(entry.Data());
  all_ = entry.Size() > kMaxAnalysedBytes || !reader.ReadHeader().ok() ||
         (time_.now_ms != 0 && time_.expiry_offset_ms != reader.expiry_offset_ms());
  time_ = {std::max(time_.now_ms, reader.now_ms()), reader.expiry_offset_ms()};
  Item item;
  for (BatchHeader header; !all_ && reader.NextBatch(&header).ok();) {
    while (!all_ && reader.NextItem(&item).ok()) Add(item, find_command);
  }
}

void BusyKeys::Add(const Item& item, commands::CommandFinder find_command) {
  const Result<const commands::CommandSpec*> checked = CheckItem(item, find_command);
  all_ |= !checked.ok();
  if (all_) return;
  if (item.kind == ItemKind::kRead) return;
  if (item.kind == ItemKind::kTransaction) {
    std::string_view items = item.args[1];
    for (Item inner; TakeItem(&items, &inner).ok();) Add(inner, find_command);
    return;
  }
  if (item.kind != ItemKind::kWrite) {
    switch (Features().Find(item.kind)->type.touches) {
      case Touches::kNoKeys:
        return;
      case Touches::kEveryOtherArgument:
        for (size_t i = 0; i < item.args.size(); i += 2)
          AddKey(item.args[i].substr(types::kMetaKeyHead));
        return;
      case Touches::kEveryArgument:
        for (const std::string_view argument : item.args) AddKey(argument);
        return;
      case Touches::kAllKeys:
        all_ = true;
        return;
    }
  }
  const commands::CommandSpec& spec = **checked;
  if (IsPrefix(spec)) {
    all_ = !CheckPrefix(spec, item.args, find_command).ok();
    // IFREV deletes the expired fields of its key.
    if (!IsOnce(spec)) AddKey(item.args[1]);
    Item inner = item;
    inner.args.erase(inner.args.begin(), inner.args.begin() + spec.inner_at);
    if (!inner.args.empty()) Add(inner, find_command);
    return;
  }
  if ((spec.flags & commands::kPubsub) != 0) return;
  const std::vector<commands::KeyUse> keys = commands::FindKeys(spec, item.args);
  // A script may write keys that it does not declare, and FLUSHALL declares none.
  all_ = keys.empty() || (spec.flags & commands::kRunsScript) != 0;
  for (const commands::KeyUse& key : keys) AddKey(item.args[static_cast<size_t>(key.position)]);
  // An option such as STORE may be repeated.
  if ((spec.flags & commands::kMovableKeys) == 0) return;
  for (const std::string_view argument : item.args) AddKey(argument);
}

bool BusyKeys::Permits(const engine::View& view, const commands::CommandSpec& spec,
                       commands::Args args) const {
  constexpr uint32_t kReadsMore = commands::kMovableKeys | commands::kRunsScript |
                                  commands::kBlocking | commands::kExecutes | commands::kWatches;
  if (all_ || (spec.flags & commands::kReadonly) == 0 || (spec.flags & kReadsMore) != 0)
    return false;
  // A key that the entries expire must look overdue to the View, which then defers the read.
  if (time_.now_ms != 0 &&
      (view.now_ms() < time_.now_ms || view.expiry_offset_ms() != time_.expiry_offset_ms)) {
    return false;
  }
  const std::vector<commands::KeyUse> keys = commands::FindKeys(spec, args);
  // Any write may append to the change stream.
  const std::string stream = engine::ReadClusterSettings(view).change_stream;
  if (!stream.empty() && std::ranges::count(args, stream) > 0) return false;
  return !keys.empty() && std::ranges::none_of(keys, [&](const commands::KeyUse& key) {
    const std::string_view name = args[static_cast<size_t>(key.position)];
    return hashes_[types::KeyHash(name) % hashes_.size()] || IsExposed(view, name);
  });
}

void ApplyBacklog::OnCommitted(const std::vector<raft::Entry>& entries) {
  const MutexLock lock(mutex_);
  entries_.insert(entries_.end(), entries.begin(), entries.end());
}

void ApplyBacklog::OnShown(raft::Index index) {
  const MutexLock lock(mutex_);
  shown_ = index;
  while (!entries_.empty() && entries_.front().index <= index) entries_.pop_front();
  std::erase_if(waiting_, [index](const auto& grant) { return grant.second.index <= index; });
  busy_ = nullptr;
  analysed_ = grants_since_shown_ = 0;
}

bool ApplyBacklog::OnGrant(raft::Index index, Lane lane, uint64_t ticket) {
  const MutexLock lock(mutex_);
  if (index <= shown_) return false;
  if (++grants_since_shown_ > kMaxQueuedGrants) return true;
  waiting_.push_back({lane, {index, ticket}});
  Grant& grant = grants_[lane];
  grant = {std::max(grant.index, index), std::max(grant.ticket, ticket)};
  return true;
}

std::vector<std::pair<Lane, ReadPermission>> ApplyBacklog::ReleaseThrough(raft::Index index) {
  const MutexLock lock(mutex_);
  std::vector<std::pair<Lane, ReadPermission>> released;
  std::erase_if(waiting_, [&](const std::pair<Lane, Grant>& grant) {
    if (grant.second.index > index) return false;
    released.push_back({grant.first, {.ticket = grant.second.ticket, .granted = true}});
    return true;
  });
  return released;
}

std::vector<std::pair<Lane, ReadPermission>> ApplyBacklog::Release(
    const std::function<raft::Index(raft::Term)>& observable) {
  const MutexLock lock(mutex_);
  std::vector<std::pair<Lane, ReadPermission>> released;
  // A gap is a snapshot, which may change any key.
  if (entries_.empty() || entries_.back().index != shown_ + entries_.size()) return released;
  const size_t relevant =
      std::clamp(observable(entries_.front().term), shown_, entries_.back().index) - shown_;
  const size_t end = std::min(relevant, analysed_ + std::max(analysed_, kFirstAnalysedEntries));
  for (const auto& [lane, grant] : grants_) {
    if (grant.index <= shown_ || grant.index > entries_.back().index) continue;
    if (busy_ == nullptr || analysed_ < end) {
      auto busy = busy_ ? std::make_shared<BusyKeys>(*busy_) : std::make_shared<BusyKeys>();
      while (analysed_ < end) busy->Add(entries_[analysed_++], find_command_);
      busy_ = std::move(busy);
    }
    if (busy_->all() || analysed_ < relevant) break;
    released.push_back({lane, {.ticket = grant.ticket, .granted = true, .busy = busy_}});
  }
  return released;
}

}  // namespace metastore::replica
