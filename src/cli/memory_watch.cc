#include "cli/memory_watch.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <utility>

#include "base/last_words.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/memory_budget.h"
#include "base/os/heap_gate.h"
#include "base/os/pages.h"
#include "base/queue_bytes.h"
#include "config/memory_total.h"

namespace metastore {
namespace {

using server::Settings;

constexpr std::chrono::milliseconds kCheckInterval{100};
constexpr std::chrono::milliseconds kIdleCheckInterval{500};
constexpr std::chrono::milliseconds kLimitPollInterval{500};
// Memtables and buffers come and go, so the caches take back their memory only slowly.
constexpr std::chrono::duration<double> kPeakHalfLife{2};
constexpr uint64_t kLargeHeapBytes = 96 << 20;
// Resident memory outside the heap: the program and its stacks.
constexpr uint64_t kProgramBytes = 40 << 20;
// If the caches have nothing left to give, the heap grows by this much between two rounds.
constexpr int64_t kLeastStepBytes = 4 << 20;
// A write waits so often for a check interval while large reads hold its memory.
constexpr int kMaxWaitsForReads = 10;

uint64_t Less(uint64_t bytes, uint64_t taken) { return bytes - std::min(bytes, taken); }

uint64_t Sum(const engine::CacheSizes& sizes) {
  return sizes.block_bytes + sizes.record_bytes + sizes.page_bytes;
}

// What would be resident without the allocator's free pages, once all allocations are touched.
uint64_t LiveBytes(const server::MemoryInfo& memory) {
  const uint64_t heap = std::max<int64_t>(0, heap_gate::HeapBytes());
  return Less(std::max(memory.resident_bytes, heap + kProgramBytes), memory.free_bytes);
}

uint64_t PresentLimit() {
  const uint64_t bytes = server::ReadMemoryLimit();
  return bytes == 0 ? server::MemoryLimit() : bytes;
}

}  // namespace

MemoryWatch::MemoryWatch(const server::Config* config, engine::Engine* engine,
                         replica::Replica* replica)
    : config_(config), engine_(engine), replica_(replica) {
  FitCaches(*config->settings());
  engine->ResizeCaches(server::CacheSizesOf(*config->settings()));
  keeper_ = os::Thread([this] { Keep(); });
  if (heap_gate::IsInstalled())
    MemoryBudget::SetMakeRoom(std::bind_front(&MemoryWatch::MakeRoom, this));
}

MemoryWatch::~MemoryWatch() {
  MemoryBudget::SetMakeRoom(nullptr);
  is_stopping_ = true;
  if (heap_gate::IsInstalled()) heap_gate::WantRound();
  keeper_.Join();
}

void MemoryWatch::Keep() {
  os::NameThread("memory");
  // Under a sanitizer, most resident memory is not the node's.
  while (!heap_gate::IsInstalled()) {
    if (is_stopping_) return;
    std::this_thread::sleep_for(kCheckInterval);
    FitCaches(*config_->settings());
  }
  heap_gate::BecomeKeeper();
  while (!is_stopping_) {
    heap_gate::AwaitRound(replica_->intake().is_idle ? kIdleCheckInterval : kCheckInterval);
    const uint64_t memory_bytes = NodeMemoryBytes();
    const uint64_t fill_level = server::FillLevel(memory_bytes);
    const auto step = static_cast<int64_t>(server::KernelRoom(memory_bytes) / 6);
    FitCaches(*config_->settings());
    const auto headroom = [&](const server::MemoryInfo& memory) {
      const uint64_t used = LiveBytes(memory) + memory.free_bytes;
      return static_cast<int64_t>(fill_level) + step - static_cast<int64_t>(used);
    };
    int64_t heap_bytes = heap_gate::HeapBytes();
    server::MemoryInfo memory = server::ReadMemoryInfo();
    const bool has_much_free = memory.free_bytes > memory_bytes / 8;
    const bool purges = headroom(memory) < step / 2 || spare_bytes_ < 0 ||
                        (has_much_free && memory.resident_bytes > memory_bytes / 2);
    // The kernel would otherwise fill the purged parts of huge pages again.
    os::AllowHugePages(memory.active_bytes >= kLargeHeapBytes && !purges &&
                       memory.resident_bytes < memory_bytes - memory_bytes / 4 &&
                       !MemoryBudget::HasLargeCommand());
    if (purges) {
      server::PurgeMemory();
      heap_bytes = heap_gate::HeapBytes();
      memory = server::ReadMemoryInfo();
    }
    heap_gate::EndRound(heap_bytes + std::max(headroom(memory), kLeastStepBytes),
                        heap_bytes + std::max(headroom(memory) + step, kLeastStepBytes));
  }
  heap_gate::EndRound(INT64_MAX, INT64_MAX);
}

void MemoryWatch::FitCaches(const Settings& settings) {
  engine::CacheRoom room = {
      .is_block_fixed = !server::IsAuto(settings, &Settings::block_cache_bytes),
      .is_record_fixed = !server::IsAuto(settings, &Settings::record_cache_bytes),
      .is_page_fixed = !server::IsAuto(settings, &Settings::page_cache_bytes),
      .write_buffer_bytes = static_cast<size_t>(settings.write_buffer_bytes)};
  const uint64_t memory_bytes = server::NodeMemory(settings);
  const engine::CacheSizes held = engine_->CachedBytes();
  const uint64_t fixed = (room.is_block_fixed ? held.block_bytes : 0) +
                         (room.is_record_fixed ? held.record_bytes : 0) +
                         (room.is_page_fixed ? held.page_bytes : 0);
  const server::MemoryInfo memory = server::ReadMemoryInfo();
  const uint64_t others =
      heap_gate::IsInstalled() ? Less(LiveBytes(memory), Sum(held)) : memory_bytes / 2;

  const auto now = std::chrono::steady_clock::now();
  const double faded = others_bytes_ * std::exp2(-(now - last_round_) / kPeakHalfLife);
  others_bytes_ = std::max(static_cast<double>(others), faded);
  last_round_ = now;

  // Other programs may need memory too, but an idle node has nothing to give them.
  spare_bytes_ = Sum(held) < kLargeHeapBytes / 4 ? INT32_MAX : server::SpareMemory();
  const int64_t with_neighbours =
      static_cast<int64_t>(Sum(held) + memory.free_bytes) + spare_bytes_;
  // For the sake of the hottest entries, a large command may use a part of the kernel's room.
  const uint64_t peak = std::llround(others_bytes_);
  const uint64_t hottest = std::min(memory_bytes / 16, Less(memory_bytes / 8 * 7, peak));
  room.bytes = std::min({std::max(Less(server::FillLevel(memory_bytes), peak), hottest),
                         fixed + server::CacheShare(settings),
                         std::max<uint64_t>(fixed, std::max<int64_t>(0, with_neighbours))});
  engine_->FitCaches(room);
}

uint64_t MemoryWatch::BytesBesideCaches() const {
  return Less(LiveBytes(server::ReadMemoryInfo()), Sum(engine_->CachedBytes()));
}

void MemoryWatch::MakeRoom(uint64_t bytes, uint64_t total_bytes) {
  had_large_write_ = true;
  // The limit may have fallen within the last second.
  const uint64_t memory = std::min<uint64_t>(NodeMemoryBytes(), PresentLimit());
  // A follower may receive the next large write meanwhile, and holds that twice.
  if (BytesBesideCaches() + bytes + memory / 4 <= server::FillLevel(memory)) return;
  // The memtable may still hold the previous large write. The worker reports a failure.
  static_cast<void>(engine_->Flush().ok());
  for (int i = 0; i < kMaxWaitsForReads && MemoryBudget::ReadsHoldTooMuch(); ++i) {
    std::this_thread::sleep_for(kCheckInterval);
  }
  AwaitLimit(bytes, total_bytes);
}

void MemoryWatch::AwaitLimit(uint64_t bytes, uint64_t total_bytes) {
  struct Report {
    ~Report() { MemoryBudget::awaited_limit_bytes = 0; }
  } const report;
  while (true) {
    const uint64_t limit = PresentLimit();
    const bool was_offered = limit >= server::MemoryLimit() &&
                             total_bytes <= server::OfferedCommandBytes(*config_->settings());
    const uint64_t needed = (BytesBesideCaches() + bytes) / 9 * 10;
    if (was_offered || needed <= limit) return;
    if (MemoryBudget::awaited_limit_bytes.exchange(needed) == 0) {
      log::error(
          "a committed command needs at least {} MB, but this process may use only {} MB; "
          "it waits until you raise the memory limit",
          needed >> 20, limit >> 20);
    }
    if (ends_waits_) EndProcess(0, "stopped while a committed command was waiting for memory");
    std::this_thread::sleep_for(kLimitPollInterval);
    WorkWatch::Poll();  // for SCRIPT KILL, script-timeout and snapshots
  }
}

void MemoryWatch::OfferCommandMemory(uint64_t client_bytes) {
  const auto settings = config_->settings();
  if (!heap_gate::IsInstalled() || MemoryBudget::HasLargeWrite()) return;
  const uint64_t option = server::OfferedCommandBytes(*settings);
  const uint64_t reserved = server::ReservedCommandBytes(*settings);
  // CONFIG SET has offered the whole of a new value.
  if (std::exchange(option_bytes_, option) != option) {
    offered_ = {option, option};
    rooms_.fill(offered_);
  }
  if (option == reserved) return;

  // What the caches hold has no part in this, and neither have writes on their way to the state.
  const uint64_t gives_way = Sum(engine_->CachedBytes()) + engine_->Stats().memtable_bytes +
                             replica_->Info().pending_bytes;
  const uint64_t stays =
      Less(server::ReadMemoryInfo().allocated_bytes, gives_way) + server::kBaseBytes;
  const uint64_t usable = server::UsableBytes(*settings);
  std::shift_right(rooms_.begin(), rooms_.end(), 1);
  // A client's buffer can be 2.5 times its contents. What that may explain is not taken to last.
  rooms_[0] = {Less(usable, stays),
               std::clamp(rooms_[1].second, Less(usable, Less(stays, client_bytes)),
                          Less(usable, Less(stays, client_bytes / 2 * 5)))};
  if (had_large_write_.exchange(false)) rooms_[0] = std::max(rooms_[0], offered_);

  // Only lasting use counts. The budget changes in large steps, because each change is stored.
  const auto offer_from = [&](uint64_t Room::*kind) {
    const uint64_t room = std::ranges::max(rooms_, {}, kind).*kind;
    const uint64_t step = option / 16;
    return room >= option ? option : std::max(reserved, room / step * step);
  };
  const Room offer = {offer_from(&Room::first), offer_from(&Room::second)};
  if (std::exchange(offered_, offer) == offer) return;
  log::info("this node now has {} of its {} bytes of command-memory free", offer.first, option);
  replica_->ChangeOptions(
      {.command_memory_bytes = offer.first, .lasting_command_memory_bytes = offer.second});
}

}  // namespace metastore
