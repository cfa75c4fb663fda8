#include "replica/prefetch/prefetcher.h"

#include <algorithm>
#include <utility>

#include "replica/prefetch/plan.h"

namespace metastore::replica {
namespace {

// A slow read pays for this many loads, so the prefetcher stays active while 3 % of them are slow.
constexpr uint64_t kCreditPerSlowRead = 32;
// One slow read may be due to the scheduler. Two in the same or in consecutive entries activate.
constexpr uint64_t kActivatingCredit = kCreditPerSlowRead * 3 / 2;
constexpr uint64_t kMaxCredit = 2048;

// Entries beyond this are taken only when they commit, which Raft limits.
constexpr size_t kMaxAppendedBytes = 64 << 20;
// A larger entry is skipped, because planning may run on the raft thread.
constexpr size_t kMaxPlannedEntryBytes = 2 * kMaxEntryBytes;
// The state machine reads ahead for twice commands::ReadAhead::kCommands.
constexpr size_t kMaxAwaitedLoads = 512;
// Each worker that starts a part calls further ones, so loads from memory wake few threads.
constexpr size_t kMaxCalledWorkers = 4;

}  // namespace

struct Prefetcher::Job {
  Place place;         // after its item
  raft::Payload data;  // keeps the bytes of `load` alive
  KeyLoad load;
  // The rest is guarded by the mutex.
  size_t unfinished_parts = 1;
  size_t loaded_bytes = 0;
  bool awaited = false;
  bool dropped = false;
};

Prefetcher::Prefetcher(PrefetcherOptions options) : options_(std::move(options)) {}

Prefetcher::~Prefetcher() {
  const MutexLock lock(mutex_);
  Deactivate();
}

void Prefetcher::SetCacheBytes(size_t bytes) {
  const MutexLock lock(mutex_);
  max_loaded_bytes_ = bytes / 4;
}

void Prefetcher::Add(std::span<const raft::Entry> entries, bool committed) {
  if (entries.empty()) return;
  mutex_.Lock();
  for (const raft::Entry& entry : entries) Keep(entry, committed);
  Plan();
  UnlockAndCall();
}

void Prefetcher::Keep(const raft::Entry& entry, bool committed) {
  const raft::Index first = entries_.empty() ? reached_.index + 1 : entries_.front().index;
  const raft::Index end = first + entries_.size();
  if (entry.index < first || (entry.index > end && !committed)) return;
  if (entry.index < end && entries_[entry.index - first].term == entry.term) return;
  if (entry.index != end) {
    // A new leader has replaced the end of the log, or a snapshot has replaced all of it.
    for (; !entries_.empty() && (entry.index > end || entries_.back().index >= entry.index);
         entries_.pop_back()) {
      entry_bytes_ -= entries_.back().Size();
    }
    DropPlan();
  }
  if (!committed && entry_bytes_ >= kMaxAppendedBytes) return;
  entries_.push_back(entry);
  entry_bytes_ += entry.Size();
}

bool Prefetcher::BeginEntry(const raft::Entry& entry) {
  applying_ = entry.index;
  counted_slow_reads_ = options_.slow_reads_of_thread();
  if (!active()) return false;
  const MutexLock lock(mutex_);
  for (const std::shared_ptr<Job>& job : jobs_) {
    if (job->place.index > applying_) break;
    if (job->unfinished_parts > 0) return true;
  }
  return false;
}

void Prefetcher::Reach(size_t unread_bytes) {
  if (!active() && options_.slow_reads_of_thread() == counted_slow_reads_) return;
  Advance({applying_, unread_bytes});
  AwaitLoads();
}

void Prefetcher::EndEntry() { Advance({applying_, 0}); }

void Prefetcher::Advance(Place place) {
  const uint64_t before = std::exchange(counted_slow_reads_, options_.slow_reads_of_thread());
  const bool ends_entry = place.unread_bytes == 0;
  mutex_.Lock();
  if (!active() && place.index != reached_.index) credit_ /= 2;
  reached_ = place;
  for (; !entries_.empty() && entries_.front().index < place.index + (ends_entry ? 1 : 0);
       entries_.pop_front()) {
    entry_bytes_ -= entries_.front().Size();
  }
  while (!jobs_.empty() && !jobs_.front()->place.IsAfter(place)) DropFirstJob();
  Earn(counted_slow_reads_ - before, active() && ends_entry ? 1 : 0);
  if (!active() && credit_ >= kActivatingCredit) active_ = true;
  Plan();
  UnlockAndCall();
}

void Prefetcher::AwaitLoads() {
  const MutexLock lock(mutex_);
  for (size_t i = 0; i < std::min(jobs_.size(), kMaxAwaitedLoads); ++i) {
    Job& job = *jobs_[i];
    if (job.place.index > applying_) break;
    if (job.unfinished_parts > 0 && !std::exchange(job.awaited, true)) ++awaited_;
  }
  // Without a worker, the remaining loads have no room until apply continues.
  while (awaited_ > 0 && called_ + running_ > 0) {
    const size_t before = awaited_;
    const auto deadline = std::chrono::steady_clock::now() + options_.patience;
    // Apply may not even need a read that hangs.
    if (!awaited_finished_.WaitUntil(mutex_, deadline) && awaited_ == before) Deactivate();
  }
}

void Prefetcher::Plan() {
  if (!active()) return;
  for (Item item; jobs_.size() < kMaxLoadsAhead && NextItem(&item);) {
    const Place place{cursor_->entry.index, cursor_->reader.unread_items().size() +
                                                cursor_->reader.unread_batches().size()};
    if (!place.IsAfter(reached_)) continue;
    for (KeyLoad& load : PlanLoads(item, cursor_->own, options_.find_command)) {
      jobs_.push_back(std::make_shared<Job>(Job{place, cursor_->entry.data, std::move(load)}));
      ready_.push_back({jobs_.back()});
    }
  }
}

// Bytes that do not parse are left for the state machine to report.
bool Prefetcher::NextItem(Item* item) {
  for (;;) {
    if (cursor_ && cursor_->entry.index >= reached_.index) {
      if (cursor_->reader.NextItem(item).ok()) return true;
      if (BatchHeader header; cursor_->reader.NextBatch(&header).ok()) {
        cursor_->own = header.node == options_.node;
        continue;
      }
    }
    cursor_.reset();
    if (entries_.empty() || planned_ >= entries_.back().index) return false;
    planned_ = std::max(planned_ + 1, entries_.front().index);
    const raft::Entry& entry = entries_[planned_ - entries_.front().index];
    if (entry.type != raft::EntryType::kNormal || entry.Size() > kMaxPlannedEntryBytes) continue;
    EntryReader reader(entry.Data());
    if (reader.ReadHeader().ok()) cursor_.emplace(Cursor{entry, reader});
  }
}

void Prefetcher::DropFirstJob() {
  Job& job = *jobs_.front();
  job.dropped = true;
  loaded_bytes_ -= job.loaded_bytes;
  if (job.awaited && --awaited_ == 0) awaited_finished_.NotifyOne();
  jobs_.pop_front();
  while (!ready_.empty() && ready_.front().job->dropped) ready_.pop_front();
}

void Prefetcher::DropPlan() {
  while (!jobs_.empty()) DropFirstJob();
  cursor_.reset();
  planned_ = 0;
}

void Prefetcher::Deactivate() {
  active_ = false;
  credit_ = 0;
  DropPlan();
}

void Prefetcher::Earn(uint64_t slow_reads, uint64_t spent) {
  credit_ = std::min(credit_ + slow_reads * kCreditPerSlowRead, kMaxCredit);
  credit_ -= std::min(credit_, spent);
  if (credit_ == 0 && active()) Deactivate();
}

bool Prefetcher::HasRoom() const {
  return loaded_bytes_ + running_ * kBlockBytes < max_loaded_bytes_;
}

void Prefetcher::UnlockAndCall() {
  const size_t wanted =
      HasRoom() ? std::min({ready_.size(), kMaxCalledWorkers, kMaxThreads - running_}) : 0;
  const size_t count = wanted - std::min(wanted, called_);
  called_ += count;
  mutex_.Unlock();
  for (size_t i = 0; i < count; ++i) pool_.Run([this] { Work(); });
}

void Prefetcher::Work() {
  mutex_.Lock();
  --called_;
  while (!ready_.empty() && HasRoom()) {
    const Part part = std::move(ready_.front());
    ready_.pop_front();
    if (part.job->dropped) continue;
    ++running_;
    UnlockAndCall();
    const uint64_t before = options_.slow_reads_of_thread();
    // Each part takes a new View, because the caches refuse what an outdated one has read.
    const size_t bytes = RunLoad(*options_.new_view(), part.job->load, part.number,
                                 [&](size_t parts) { Fork(part.job, parts); });
    const uint64_t slow_reads = options_.slow_reads_of_thread() - before;
    mutex_.Lock();
    --running_;
    Finish(part.job.get(), std::max<size_t>(bytes, slow_reads * kBlockBytes));
    // The credit of an inactive prefetcher counts only the reads of apply.
    if (active()) Earn(slow_reads, 1);
  }
  if (called_ + running_ == 0) awaited_finished_.NotifyOne();
  mutex_.Unlock();
}

void Prefetcher::Fork(const std::shared_ptr<Job>& job, size_t parts) {
  mutex_.Lock();
  for (size_t number = parts - 1; number > 0 && !job->dropped; --number) {
    ready_.push_front({job, number});
    ++job->unfinished_parts;
  }
  UnlockAndCall();
}

void Prefetcher::Finish(Job* job, size_t bytes) {
  if (job->dropped) return;
  job->loaded_bytes += bytes;
  loaded_bytes_ += bytes;
  if (--job->unfinished_parts > 0 || !std::exchange(job->awaited, false)) return;
  if (--awaited_ == 0) awaited_finished_.NotifyOne();
}

}  // namespace metastore::replica
