#include "server/polling/claim_timers.h"

#include <algorithm>
#include <optional>

#include "commands/streams/claim_times.h"

namespace metastore::server {
namespace {

constexpr int64_t kNsPerMs = 1'000'000;

}  // namespace

void ClaimTimers::Add(Waiter* waiter, commands::Args args, int64_t now_ns) {
  if (!waiter->blocking->needs_key) return;
  const std::optional<commands::ClaimOptions> options = commands::FindClaimOptions(args);
  if (!options) return;
  Claimer& claimer = claimers_[waiter];
  claimer.min_idle_ms = options->min_idle_ms;
  const int64_t soon_ns = now_ns + kMinClaimLookMs * kNsPerMs;
  for (const std::string& key : waiter->keys) {
    const auto [found, is_new] =
        groups_.try_emplace({waiter->db, key, std::string(options->group)});
    Group& group = found->second;
    if (is_new) {
      group.name = &found->first;
      group.timer = timers_.emplace(soon_ns, &group);
    } else if (claimer.min_idle_ms < *group.min_idle_ms.begin()) {
      SetTimer(&group, std::min(group.timer->first, soon_ns));
    }
    group.waiters.emplace(waiter->number, waiter);
    group.min_idle_ms.insert(claimer.min_idle_ms);
    claimer.groups.push_back(&group);
  }
}

void ClaimTimers::Remove(const Waiter& waiter) {
  const auto found = claimers_.find(&waiter);
  if (found == claimers_.end()) return;
  for (Group* group : found->second.groups) {
    group->waiters.erase(waiter.number);
    group->min_idle_ms.erase(group->min_idle_ms.find(found->second.min_idle_ms));
    if (!group->waiters.empty()) continue;
    timers_.erase(group->timer);
    groups_.erase(groups_.find(*group->name));
  }
  claimers_.erase(found);
}

// See commands::ClaimTimes. A snapshot can bring any change.
void ClaimTimers::Handle(const engine::Event& event, int64_t now_ns) {
  if (event.kind != engine::EventKind::kPresence && event.kind != engine::EventKind::kEverything) {
    return;
  }
  if (groups_.empty()) return;
  look_at_all_ns_ = std::min(look_at_all_ns_, now_ns + kMinClaimLookMs * kNsPerMs);
}

int64_t ClaimTimers::next_deadline_ns() const {
  return timers_.empty() ? INT64_MAX : std::min(timers_.begin()->first, look_at_all_ns_);
}

void ClaimTimers::SetTimer(Group* group, int64_t at_ns) {
  timers_.erase(group->timer);
  group->timer = timers_.emplace(at_ns, group);
}

std::vector<Waiter*> ClaimTimers::TakeDue(const engine::View& view, const DiskThreads& disk,
                                          int64_t now_ns) {
  if (now_ns >= look_at_all_ns_) {
    look_at_all_ns_ = INT64_MAX;
    for (auto& [name, group] : groups_) SetTimer(&group, now_ns);
  }
  std::map<uint64_t, Waiter*> due;
  while (!timers_.empty() && timers_.begin()->first <= now_ns) {
    Group* group = timers_.begin()->second;
    const int64_t ms = std::clamp(Look(view, disk, group, &due), kMinClaimLookMs, kMaxClaimLookMs);
    // Groups whose times are close share a turn of the loop.
    constexpr int64_t kStepNs = kMinClaimLookMs * kNsPerMs / 4;
    SetTimer(group, (now_ns + ms * kNsPerMs + kStepNs - 1) / kStepNs * kStepNs);
  }
  std::vector<Waiter*> waiters;
  waiters.reserve(due.size());
  for (const auto& [number, waiter] : due) waiters.push_back(waiter);
  return waiters;
}

int64_t ClaimTimers::Look(const engine::View& view, const DiskThreads& disk, Group* group,
                          std::map<uint64_t, Waiter*>* due) {
  if (group->loader.running()) return 0;
  const int64_t min_idle_ms = *group->min_idle_ms.begin();
  const auto read = [name = *group->name, min_idle_ms,
                     limit = group->waiters.size()](const engine::View& from) {
    const auto& [db, key, group_name] = name;
    return commands::ReadClaimable(from, db, key, {group_name, min_idle_ms}, limit);
  };
  commands::Claimable pending;
  if (!group->loader.Try([&] { pending = read(view); })) {
    group->loader.Load(disk, read);
    return 0;
  }
  // An entry that is delivered now needs the whole time, but the View may lack recent deliveries.
  const int64_t for_new_entries_ms = min_idle_ms / 2;
  if (!pending.idle_ms) return for_new_entries_ms;
  const int64_t idle_ms = *pending.idle_ms;
  if (idle_ms < min_idle_ms) return std::min(min_idle_ms - idle_ms, for_new_entries_ms);

  size_t left = pending.count;
  for (const auto& [number, waiter] : group->waiters) {
    if (left == 0) break;
    if (waiter->end != Waiter::End::kNone || claimers_[waiter].min_idle_ms > idle_ms) continue;
    // A waiter that another stream wakes may use up its COUNT there.
    if (due->emplace(number, waiter).second) --left;
  }
  return 0;
}

}  // namespace metastore::server
