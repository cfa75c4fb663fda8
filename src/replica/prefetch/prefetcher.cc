#include "replica/prefetch/prefetcher.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/shortcuts.h"
#include "base/work_watch.h"
#include "machine/state_machine.h"

namespace metastore::replica {
namespace {

constexpr int kActiveEntries = 16;
constexpr size_t kMaxEntriesPerRun = 1024;
// Leaves runs for apply's own slow reads.
constexpr size_t kMaxRunsAhead = engine::DryRunner::kMaxRuns - 4;

}  // namespace

Prefetcher::~Prefetcher() {
  const MutexLock lock(mutex_);
  for (const Started& started : started_) started.run->cancelled = true;
}

std::shared_ptr<Prefetcher::Run> Prefetcher::Start(std::span<const raft::Entry> entries,
                                                   size_t unread_bytes,
                                                   std::shared_ptr<engine::Trail> trail) {
  entries = entries.first(std::min(entries.size(), kMaxEntriesPerRun));
  DryEntries work{node_,
                  find_command_,
                  {entries.begin(), entries.end()},
                  unread_bytes,
                  /*is_ahead=*/unread_bytes == SIZE_MAX};
  std::shared_ptr<Run> run =
      runner_.Start([engine = engine_] { return engine->NewView(0); },
                    std::bind_front(StateMachine::RunDry, std::move(work)),
                    std::max<size_t>(1, std::ranges::max(depths_)), std::move(trail));
  if (run != nullptr) started_.push_back({entries.front().index, entries.back().index, run});
  return run;
}

void Prefetcher::CountEnded(Started* started) {
  if (std::exchange(started->counted, true)) return;
  credit_.Add(started->run->gain_ns);
  NoteDepth(started->run->depth);
}

void Prefetcher::OnAppended(std::span<const raft::Entry> entries) {
  if (!active() || entries.empty()) return;
  const MutexLock lock(mutex_);
  size_t bytes = 0;
  for (const Started& started : started_) bytes += started.run->loaded_bytes;
  if (credit_.left() && started_.size() < kMaxRunsAhead && bytes < runner_.max_bytes()) {
    Start(entries, SIZE_MAX, std::make_shared<engine::Trail>());
  }
}

bool Prefetcher::BeginEntry(std::span<const raft::Entry> entries) {
  entries_ = entries;
  unread_bytes_ = SIZE_MAX;
  awaited_.reset();
  has_waited_ = false;
  if (!active()) return false;
  const raft::Index index = entries.front().index;
  const MutexLock lock(mutex_);
  --entries_left_;
  for (Started& started : started_) {
    if (started.run->loaded_bytes > 0) entries_left_ = kActiveEntries;
    if (started.run->done()) {
      CountEnded(&started);
    } else if (started.first == index) {
      awaited_ = started.run;
    }
  }
  std::erase_if(started_, [&](const Started& started) {
    return started.run->cancelled = started.last < index || !active();
  });
  return awaited_ != nullptr;
}

void Prefetcher::Reach(size_t unread_bytes) {
  unread_bytes_ = unread_bytes;
  // Later dry runs begin here, and may need again what the earlier commands have read.
  trail_ = active() ? std::make_shared<engine::Trail>() : nullptr;
  if (awaited_ != nullptr && !has_waited_) Await();
}

// Apply continues after each wait until its next slow read, so that it polls for a kill or a stop.
void Prefetcher::Await() {
  has_waited_ = true;
  if (awaited_->AwaitBriefly()) return WorkWatch::PollSoon();
  const MutexLock lock(mutex_);
  for (Started& started : started_) {
    if (started.run == awaited_) CountEnded(&started);
  }
  awaited_.reset();
}

void Prefetcher::OnSlowRead(engine::SlowReads reads) {
  own_reads_ += reads.count;
  const raft::Index index = entries_.front().index;
  if (awaited_ == nullptr && shortcuts::kDryRuns) {
    const MutexLock lock(mutex_);
    credit_.OnSlowRead(reads.ns);
    NoteDepth(engine::DryRunner::kMaxPasses);
    // One slow read may be due to the scheduler, so it takes two in the same or in adjacent
    // entries.
    const raft::Index previous = std::exchange(slow_entry_, index);
    if (previous == 0 || previous + 1 < index || !credit_.left()) return;
    slow_entry_ = 0;
    entries_left_ = kActiveEntries;
    // Apply has passed them, or has given up waiting for them.
    std::erase_if(started_, [&](const Started& started) {
      return started.first <= index && (started.run->cancelled = true);
    });
    if (trail_ == nullptr) trail_ = std::make_shared<engine::Trail>();
    awaited_ = Start(entries_, unread_bytes_, trail_);
  }
  if (awaited_ != nullptr) Await();
}

}  // namespace metastore::replica
