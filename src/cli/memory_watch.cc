#include "cli/memory_watch.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <thread>
#include <utility>

#include "base/log.h"
#include "base/memory.h"
#include "base/memory_budget.h"
#include "config/memory_total.h"

namespace metastore {
namespace {

constexpr std::chrono::milliseconds kCheckInterval{100};
constexpr int kChecksWithSmallCaches = 50;
constexpr uint64_t kSmallCacheDivisor = 8;
// The block cache keeps up to this much, or a 32nd of the memory, because every read is very slow
// if the filters and indexes do not fit.
constexpr uint64_t kMaxKeptBlockBytes = 256 << 20;
constexpr uint64_t kLargeHeapBytes = 96 << 20;
// Resident memory that the allocator does not report: the program, stacks and its own tables.
constexpr uint64_t kProgramBytes = 48 << 20;
// A write waits so often for a check interval while large reads hold its memory.
constexpr int kMaxWaitsForReads = 10;

uint64_t LimitOf(const server::Settings& settings) {
  const uint64_t total = server::MemoryTotal(settings);
  return total == 0 ? server::MemoryLimit() : std::min(total, server::MemoryLimit());
}

server::MemoryInfo Measure() { return server::ReadMemoryInfo(/*mapped_bytes=*/0); }

// Under a sanitizer, most resident memory is not the node's.
bool CanMeasure() { return server::AllocatorName() == "jemalloc"; }

engine::CacheSizes CacheSizesOf(const server::Settings& settings, uint64_t divisor) {
  const auto part = [&](int64_t bytes) {
    return std::min(static_cast<uint64_t>(bytes), server::MemoryLimit()) / divisor;
  };
  const auto block_bytes = static_cast<uint64_t>(settings.block_cache_bytes);
  return {std::max(part(settings.block_cache_bytes),
                   std::min({block_bytes, server::MemoryLimit() / 32, kMaxKeptBlockBytes})),
          part(settings.record_cache_bytes), part(settings.page_cache_bytes)};
}

}  // namespace

MemoryWatch::MemoryWatch(const server::Config* config, engine::Engine* engine,
                         replica::Replica* replica)
    : config_(config),
      engine_(engine),
      replica_(replica),
      room_bytes_{UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX},
      ticker_("memory", kCheckInterval, [this] { Check(); }) {
  if (CanMeasure()) MemoryBudget::SetMakeRoom(std::bind_front(&MemoryWatch::MakeRoom, this));
}

MemoryWatch::~MemoryWatch() { MemoryBudget::SetMakeRoom(nullptr); }

void MemoryWatch::Check() {
  const uint64_t limit = LimitOf(*config_->settings());
  const server::MemoryInfo memory = Measure();
  const bool has_much_free = memory.resident_bytes > memory.active_bytes + limit / 8;
  const bool purges = memory.resident_bytes > limit / 2 && has_much_free;
  const bool has_room =
      memory.resident_bytes < limit - limit / 4 && !MemoryBudget::HasLargeCommand();
  // The kernel would otherwise fill the purged parts of huge pages again.
  server::AllowHugePages(memory.active_bytes >= kLargeHeapBytes && has_room && !purges);
  if (purges) server::PurgeMemory();
  if (!MemoryBudget::HasLargeWrite()) server::KeepFreePages(true);
  if (!purges && memory.resident_bytes > limit - limit / 16 && CanMeasure()) {
    MakeRoom(0, /*is_write=*/false);
  } else if (has_room) {
    SetCachesSmall(false);
  }
}

void MemoryWatch::MakeRoom(uint64_t bytes, bool is_write) {
  const uint64_t limit = LimitOf(*config_->settings());
  // A commit frees the Txn while it fills the WriteBatch, faster than Check could purge.
  if (is_write && Measure().resident_bytes + bytes > limit / 2) server::KeepFreePages(false);
  const auto is_short = [&] { return Measure().resident_bytes + bytes > limit - limit / 8; };
  if (!is_short()) return;
  server::AllowHugePages(false);
  server::PurgeMemory();
  if (!is_short()) return;
  SetCachesSmall(true);
  server::PurgeMemory();
  if (!is_write || !is_short()) return;
  // The memtable may still hold the previous large write. The worker reports a failure.
  static_cast<void>(engine_->Flush().ok());
  for (int i = 0; i < kMaxWaitsForReads && MemoryBudget::ReadsHoldTooMuch(); ++i) {
    std::this_thread::sleep_for(kCheckInterval);
  }
  server::PurgeMemory();
}

// Resizing empties the record cache, so the caches stay small for a while.
void MemoryWatch::SetCachesSmall(bool small) {
  const MutexLock lock(mutex_);
  if (small) {
    if (std::exchange(checks_until_regrowth_, kChecksWithSmallCaches) == 0) {
      log::info("memory is short, so the caches shrink for a few seconds");
    }
  } else if (checks_until_regrowth_ == 0 || --checks_until_regrowth_ > 0) {
    return;
  }
  engine_->ResizeCaches(CacheSizesOf(*config_->settings(), small ? kSmallCacheDivisor : 1));
}

void MemoryWatch::OfferCommandMemory() {
  if (!CanMeasure() || MemoryBudget::HasLargeWrite()) return;
  const auto settings = config_->settings();
  const auto option = static_cast<uint64_t>(settings->command_memory_bytes);
  const uint64_t reserved = server::ReservedCommandBytes(*settings);
  // CONFIG SET has offered the whole of a new value.
  if (std::exchange(option_bytes_, option) != option) {
    offered_bytes_ = option;
    room_bytes_.fill(UINT64_MAX);
  }
  if (option == reserved) return;

  const engine::EngineStats stats = engine_->Stats();
  const engine::CacheSizes small = CacheSizesOf(*settings, kSmallCacheDivisor);
  const uint64_t allocated = Measure().allocated_bytes;
  const uint64_t gives_way =
      stats.block_cache_bytes + stats.page_cache_bytes + stats.memtable_bytes;
  const uint64_t stays = allocated - std::min(allocated, gives_way) + kProgramBytes +
                         small.block_bytes + small.record_bytes + small.page_bytes;
  const uint64_t limit = LimitOf(*settings);
  std::shift_right(room_bytes_.begin(), room_bytes_.end(), 1);
  room_bytes_[0] = limit - std::min(limit, stays);

  // Only lasting use counts. The budget changes in large steps, because each change is stored.
  const uint64_t room = std::ranges::max(room_bytes_);
  const uint64_t step = option / 16;
  const uint64_t offer = room >= option ? option : std::max(reserved, room / step * step);
  if (std::exchange(offered_bytes_, offer) == offer) return;
  log::info("this node now has {} of its {} bytes of command-memory free", offer, option);
  replica_->ChangeOptions({.command_memory_bytes = offer});
}

}  // namespace metastore
