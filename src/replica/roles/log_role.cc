#include "replica/roles/log_role.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "disk/volumes.h"
#include "replica/full_disk.h"
#include "replica/roles/disk_room.h"

namespace metastore::replica {
namespace {

// What another thread than the role's writes.
constexpr size_t kLittleBytes = 8 << 10;
constexpr int64_t kQuickSyncNs = 1'000'000;
// A thread whose clients all wait for a write syncs it itself, unless that takes longer than this.
constexpr int64_t kBearableSyncNs = 2'000'000;
// The system is asked so often for the room on the disk: meanwhile no disk takes more than
// kMinLogFloorBytes.
constexpr int64_t kAskDiskNs = 1'000'000;
// How often a log that waits for room looks for it.
constexpr auto kRoomInterval = std::chrono::milliseconds(100);
// A flush during a compaction can take the free space below the floor until the compaction's input
// is deleted. The log writes through such a dip, within these limits.
constexpr int64_t kMaxDipNs = 1'000'000'000;
constexpr uint64_t kMaxDipBytes = 1 << 20;

uint64_t BytesOf(const engine::LogWrite& write) {
  uint64_t bytes = 0;
  for (const raft::Entry& entry : write.entries) bytes += entry.Size();
  return bytes;
}

void Merge(engine::LogWrite next, engine::LogWrite* gathered) {
  if (next.hard_state) gathered->hard_state = next.hard_state;
  if (next.snapshot) gathered->snapshot = std::move(next.snapshot);
  if (next.entries.empty()) return;
  std::vector<raft::Entry>& entries = gathered->entries;
  while (!entries.empty() && entries.back().index >= next.entries.front().index) {
    entries.pop_back();
  }
  std::move(next.entries.begin(), next.entries.end(), std::back_inserter(entries));
}

}  // namespace

void LogRole::Start() {
  // Another program can fill the disk between HasRoom and the write.
  log_->WaitOnFullDisk([this](const std::string& error) {
    log::error("the log waits for free space: {}", error);
    const bool waited = waits_for_room_.exchange(true);
    PauseForSpace(stopping_);
    waits_for_room_.store(waited);
  });
  thread_ = os::Thread([this] { Main(); });
}

void LogRole::Stop() {
  // Closed first: nobody may write what came behind something that is dropped.
  strand_.Close();
  stopping_.store(true);
  thread_.Join();
  log_->WaitOnFullDisk(nullptr);
}

void LogRole::Write(uint64_t persist_number, engine::LogWrite write, bool is_awaited) {
  strand_.Add(WriteTask{persist_number, std::move(write), is_awaited});
}
void LogRole::Compact(raft::Position upto, const raft::Membership& membership) {
  strand_.Put(CompactTask{upto, membership});
}
void LogRole::PutRecord(std::string name, std::string value) {
  strand_.Put(RecordTask{std::move(name), std::move(value)});
}

bool LogRole::syncs_are_quick() const {
  return sync_ns_.load(std::memory_order_relaxed) < kQuickSyncNs;
}

bool LogRole::TryWrite() {
  if (strand_.empty()) return false;
  const bool may =
      sync_ns_.load(std::memory_order_relaxed) < kBearableSyncNs && HasRoom(kLittleBytes);
  uint64_t bytes = 0;
  return strand_.TryDo(
      [this, may, &bytes](const Task& task) {
        const WriteTask* write = std::get_if<WriteTask>(&task);
        if (write != nullptr) bytes += BytesOf(write->write);
        return may && !waits_for_room() && write != nullptr && write->is_awaited &&
               bytes <= kLittleBytes;
      },
      [this](std::vector<Task>& tasks) { Do(tasks); });
}

uint64_t LogRole::BytesOfTask(const Task& task) {
  const WriteTask* write = std::get_if<WriteTask>(&task);
  return write != nullptr ? BytesOf(write->write) : 0;
}

void LogRole::Main() {
  os::NameThread("log");
  while (!waiting_.empty() || strand_.Await()) {
    strand_.Enter();
    std::vector<Task>& tasks = strand_.TakeAll();
    uint64_t bytes = 0;
    for (const Task& task : tasks) bytes += BytesOfTask(task);
    if (waiting_.empty() && MayWrite(bytes)) {
      Do(tasks);
    } else {
      std::ranges::move(tasks, std::back_inserter(waiting_));
      DoWhatFits();
    }
    strand_.Leave();
    if (!waiting_.empty() && stopping_.load()) return;
    options_.after_turn();
    if (!waiting_.empty()) std::this_thread::sleep_for(kRoomInterval);
  }
}

void LogRole::DoWhatFits() {
  std::vector<Task> fitting;
  uint64_t bytes = 0;
  raft::Index first_unwritten = UINT64_MAX;
  for (Task& task : std::exchange(waiting_, {})) {
    bytes += BytesOfTask(task);
    const CompactTask* compact = std::get_if<CompactTask>(&task);
    if ((waiting_.empty() && MayWrite(bytes)) || std::holds_alternative<ReleaseTask>(task) ||
        std::holds_alternative<MaintainTask>(task) ||
        (compact != nullptr && compact->upto.index < first_unwritten)) {
      fitting.push_back(std::move(task));
      continue;
    }
    if (const WriteTask* write = std::get_if<WriteTask>(&task)) {
      const std::vector<raft::Entry>& entries = write->write.entries;
      if (!entries.empty()) first_unwritten = std::min(first_unwritten, entries.front().index);
      if (write->write.snapshot) first_unwritten = 0;
    }
    waiting_.push_back(std::move(task));
  }
  Do(fitting);
  const bool waits = !waiting_.empty();
  if (waits) CHECK_OK(log_->ReleaseSpares());
  if (waits_for_room_.exchange(waits) == waits) return;
  const uint64_t free = FreeDiskBytes(engine::FullestVolume(options_.directory));
  if (waits) {
    log::error("the disk is full ({} bytes free): the log waits for free space", free);
  } else {
    log::info("log writes resume ({} bytes free)", free);
  }
}

bool LogRole::HasRoom(uint64_t bytes) {
  const uint64_t floor = LogFloorBytes(options_.disk_reserve_bytes);
  const int64_t now_ns = clock_->BootNs();
  if (now_ns - asked_disk_ns_.load(std::memory_order_acquire) >= kAskDiskNs) {
    free_disk_bytes_.store(FreeDiskBytes(engine::FullestVolume(options_.directory)),
                           std::memory_order_relaxed);
    asked_disk_ns_.store(now_ns, std::memory_order_release);
  }
  const uint64_t free = free_disk_bytes_.load(std::memory_order_relaxed);
  if (free >= floor) is_in_dip_.store(false, std::memory_order_relaxed);
  return free >= floor && free - floor >= bytes;
}

bool LogRole::MayWrite(uint64_t bytes) {
  if (HasRoom(bytes)) return true;
  if (!is_in_dip_.exchange(true)) {
    dip_end_ns_ = clock_->BootNs() + kMaxDipNs;
    dip_end_bytes_ = bytes_written_ + kMaxDipBytes;
  }
  return clock_->BootNs() < dip_end_ns_ && bytes_written_ + bytes <= dip_end_bytes_ &&
         free_disk_bytes_ >= LogFloorBytes(options_.disk_reserve_bytes) / 2;
}

void LogRole::Do(std::vector<Task>& tasks) {
  engine::LogWrite gathered;
  uint64_t persist_number = 0;
  auto write_gathered = [&] {
    if (persist_number == 0) return;
    bytes_written_ += BytesOf(gathered);
    const int64_t began_ns = clock_->BootNs();
    CHECK_OK(log_->Append(gathered));
    const int64_t took_ns = clock_->BootNs() - began_ns;
    sync_ns_.store(took_ns, std::memory_order_relaxed);
    options_.latency_events->Took(LatencyEvent::kLogSync, took_ns, *clock_);
    sync_latency_.Record(static_cast<uint64_t>(took_ns) / 1000);
    ++syncs_;
    options_.on_persisted(persist_number);
    gathered = {};
    persist_number = 0;
  };
  for (Task& task : tasks) {
    if (CompactTask* compact = std::get_if<CompactTask>(&task)) {
      write_gathered();
      CHECK_OK(log_->Compact(compact->upto, compact->membership));
      options_.on_compacted(compact->upto.index);
      continue;
    }
    if (std::holds_alternative<ReleaseTask>(task)) {
      CHECK_OK(log_->ReleaseSpares());
      continue;
    }
    if (const MaintainTask* due = std::get_if<MaintainTask>(&task)) {
      if (HasRoom(0))
        CHECK_OK(log_->Maintain(std::exchange(flushed_, due->flushed) != due->flushed));
      awaits_maintenance_ = false;
      continue;
    }
    if (RecordTask* record = std::get_if<RecordTask>(&task)) {
      CHECK_OK(log_->PutRecord(record->name, record->value));
      continue;
    }
    WriteTask& write = std::get<WriteTask>(task);
    // Writes that wait are made durable by one sync.
    if (write.write.snapshot) write_gathered();
    Merge(std::move(write.write), &gathered);
    persist_number = write.persist_number;
    if (gathered.snapshot) write_gathered();
  }
  write_gathered();
}

}  // namespace metastore::replica
