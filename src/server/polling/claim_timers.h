// ClaimTimers: this loop's clients that are blocked in XREADGROUP with CLAIM. Pending entries
// become claimable as time passes, which no event announces. Each consumer group therefore has one
// timer, however many clients wait, for the first time at which that can happen. Owning loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include "commands/core/context.h"
#include "engine/core/events.h"
#include "engine/core/view.h"
#include "server/offload/disk_task.h"
#include "server/session/waiter.h"

namespace metastore::server {

// The bounds of the time between two looks at a group. The upper one covers steps of the clock and
// streams that are replaced.
inline constexpr int64_t kMinClaimLookMs = 20;
inline constexpr int64_t kMaxClaimLookMs = 1000;

class ClaimTimers {
 public:
  // Both ignore a waiter that claims nothing.
  void Add(Waiter* waiter, commands::Args args, int64_t now_ns);
  void Remove(const Waiter& waiter);
  void Handle(const engine::Event& event, int64_t now_ns);

  int64_t next_deadline_ns() const;
  // Looks at the groups whose timers have run out. Returns the waiters whose next try may claim an
  // entry: for each group, at most as many as it has claimable entries.
  std::vector<Waiter*> TakeDue(const engine::View& view, const DiskThreads& disk, int64_t now_ns);

 private:
  struct Group;
  using Name = std::tuple<int, std::string, std::string>;  // database, stream and group
  using Timers = std::multimap<int64_t, Group*>;
  struct Group {
    const Name* name = nullptr;
    std::map<uint64_t, Waiter*> waiters;  // by Waiter::number
    std::multiset<int64_t> min_idle_ms;   // of each of them
    Timers::iterator timer;
    DiskTask loader;
  };
  struct Claimer {
    int64_t min_idle_ms = 0;
    std::vector<Group*> groups;
  };

  void SetTimer(Group* group, int64_t at_ns);
  // Returns the milliseconds until the next look.
  int64_t Look(const engine::View& view, const DiskThreads& disk, Group* group,
               std::map<uint64_t, Waiter*>* due);

  std::map<Name, Group> groups_;
  std::unordered_map<const Waiter*, Claimer> claimers_;
  Timers timers_;
  int64_t look_at_all_ns_ = INT64_MAX;
};

}  // namespace metastore::server
