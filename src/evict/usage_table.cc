#include "evict/usage_table.h"

#include <algorithm>
#include <utility>

namespace metastore::evict {

using types::Use;

namespace {

constexpr size_t kMaxProbes = 4;
// Bounds the time for which the lock is held, and the cache misses that overlap.
constexpr size_t kChunk = 64;
constexpr size_t kReportedUseBytes = 6;
constexpr int64_t kSecondMs = 1000;
// Ticks wrap after two years.
constexpr int64_t kMaxRestoredIdleSeconds = int64_t{365} * 24 * 3600;
// The frequency of a key whose idle time RESTORE has set; any use raises it.
constexpr uint8_t kRestoredIdle = 0;

uint32_t TagOf(uint64_t id) { return std::max<uint32_t>(1, static_cast<uint32_t>(id >> 8)); }
uint32_t TickOf(int64_t ms) { return static_cast<uint32_t>(ms / kUsageTickMs); }

}  // namespace

UsageTable::Bucket& UsageTable::Shard::Probe(uint32_t tag, size_t step) {
  const size_t index = (tag * uint64_t{buckets.size()} >> 32) + step;
  return buckets[index < buckets.size() ? index : index % buckets.size()];
}

UsageTable::Slot UsageTable::Shard::Find(uint32_t tag) {
  for (size_t step = 0; step < kMaxProbes; ++step) {
    Bucket& bucket = Probe(tag, step);
    for (size_t i = 0; i < kSlots; ++i) {
      if (bucket.tags[i] == tag) return {&bucket, i};
    }
    if (!bucket.overflowed) break;
  }
  return {};
}

void UsageTable::Configure(const engine::ClusterSettings& settings) {
  const MutexLock lock(mutex_);
  policy_ = Policy::Named(settings.maxmemory_policy);
  log_factor_ = static_cast<uint64_t>(std::min<int64_t>(settings.lfu_log_factor, INT32_MAX));
  decay_ms_ = std::min<int64_t>(settings.lfu_decay_minutes, INT32_MAX) * 60 * kSecondMs;
  if (policy_.needs_usage()) paused_until_ms_ = 0;
}

void UsageTable::SetCapacity(size_t bytes) {
  const MutexLock lock(mutex_);
  max_shard_buckets_ = std::max<size_t>(1, bytes / sizeof(Bucket) / shards_.size());
  for (Shard& shard : shards_) {
    if (shard.buckets.size() > max_shard_buckets_) Resize(shard, max_shard_buckets_);
  }
}

size_t UsageTable::memory_bytes() const {
  const MutexLock lock(mutex_);
  size_t buckets = 0;
  for (const Shard& shard : shards_) buckets += shard.buckets.size();
  return buckets * sizeof(Bucket);
}

void UsageTable::Record(std::span<const Use> uses, int64_t now_ms) {
  const MutexLock lock(mutex_);
  RecordAll(uses, now_ms);
  if (policy_.needs_usage()) return;
  if (now_ms_ >= second_ends_ms_) {
    second_ends_ms_ = now_ms_ + kSecondMs;
    uses_in_second_ = 0;
  }
  uses_in_second_ += uses.size();
  if (uses_in_second_ <= kMaxOptionalUsesPerSecond) return;
  paused_until_ms_ = second_ends_ms_;
  blind_until_ms_ = std::max(blind_until_ms_, second_ends_ms_);
  report_is_incomplete_ = true;
}

void UsageTable::NoteGap(int64_t now_ms) {
  const MutexLock lock(mutex_);
  blind_until_ms_ = std::max(blind_until_ms_, now_ms);
}

void UsageTable::Prefetch(uint64_t id) { __builtin_prefetch(&ShardOf(id).Probe(TagOf(id), 0)); }

void UsageTable::RecordAll(std::span<const Use> uses, int64_t now_ms) {
  now_ms_ = std::max(now_ms_, now_ms);
  for (const Use& use : uses) Prefetch(use.id);
  for (const Use& use : uses) RecordOne(use);
}

void UsageTable::RecordOne(const Use& use) {
  Shard& shard = ShardOf(use.id);
  Slot slot = shard.Find(TagOf(use.id));
  const bool is_new = slot.bucket == nullptr;
  if (use.kind == Use::kRemove) {
    if (is_new) return;
    slot.tag() = 0;
    --shard.entries;
    return;
  }
  uint8_t frequency = is_new || use.kind == Use::kCreate ? kInitialFrequency : Decayed(slot);
  uint32_t tick = TickOf(now_ms_);
  if (use.kind == Use::kRead || use.kind == Use::kWrite) {
    frequency = Incremented(frequency);
  } else if (use.kind == Use::kByPeer) {
    frequency = std::max(frequency, static_cast<uint8_t>(use.value));
  } else if (use.kind == Use::kSetFrequency) {
    frequency = static_cast<uint8_t>(use.value);
  } else if (use.kind == Use::kSetIdleSeconds) {
    tick -= TickOf(std::min<int64_t>(use.value, kMaxRestoredIdleSeconds) * kSecondMs +
                   kUsageTickMs - 1);
    frequency = kRestoredIdle;
  }
  if (use.kind == Use::kRead && (is_new || tick != slot.tick() || frequency != slot.frequency())) {
    Report(use.id, frequency);
  }
  if (is_new) slot = Insert(shard, TagOf(use.id));
  slot.tick() = tick;
  slot.frequency() = frequency;
}

void UsageTable::Report(uint64_t id, uint8_t frequency) {
  if (report_.size() >= kMaxReportBytes) {
    report_is_incomplete_ = true;
    return;
  }
  PutBig32(&report_, static_cast<uint32_t>(id >> 8));
  report_.push_back(static_cast<char>(id));
  report_.push_back(static_cast<char>(frequency));
}

UsageTable::Slot UsageTable::Insert(Shard& shard, uint32_t tag) {
  const bool may_grow = shard.buckets.size() < max_shard_buckets_;
  const bool crowded = may_grow && shard.entries > shard.buckets.size() * kSlots * 3 / 4;
  for (size_t step = 0; step < kMaxProbes && !crowded; ++step) {
    Bucket& bucket = shard.Probe(tag, step);
    for (size_t i = 0; i < kSlots; ++i) {
      if (bucket.tags[i] != 0) continue;
      bucket.tags[i] = tag;
      ++shard.entries;
      return {&bucket, i};
    }
    bucket.overflowed = true;
  }
  if (may_grow) {
    Resize(shard, std::min(2 * shard.buckets.size(), max_shard_buckets_));
    return Insert(shard, tag);
  }
  Slot coldest;
  std::pair<int, int64_t> most = {INT32_MIN, 0};
  for (Slot slot{&shard.Probe(tag, 0), 0}; slot.index < kSlots; ++slot.index) {
    const std::pair coldness(policy_.order == Policy::kLfu ? -Decayed(slot) : 0, IdleMs(slot));
    if (coldness <= most) continue;
    most = coldness;
    coldest = slot;
  }
  shard.forgotten_ms = std::max(shard.forgotten_ms, now_ms_ - most.second);
  coldest.tag() = tag;
  return coldest;
}

void UsageTable::Resize(Shard& shard, size_t buckets) {
  const std::vector<Bucket> old = std::exchange(shard.buckets, std::vector<Bucket>(buckets));
  shard.entries = 0;
  for (const Bucket& bucket : old) {
    for (size_t i = 0; i < kSlots; ++i) {
      if (bucket.tags[i] == 0) continue;
      const Slot slot = Insert(shard, bucket.tags[i]);
      slot.tick() = bucket.ticks[i];
      slot.frequency() = bucket.frequencies[i];
    }
  }
}

int64_t UsageTable::IdleMs(Slot slot) const {
  return int64_t{TickOf(now_ms_) - slot.tick()} * kUsageTickMs;
}

// Loses one for each period that has begun since the last use.
uint8_t UsageTable::Decayed(Slot slot) const {
  if (decay_ms_ == 0 || policy_.order != Policy::kLfu) return slot.frequency();
  const int64_t tick_ms = now_ms_ - now_ms_ % kUsageTickMs;
  const int64_t periods = tick_ms / decay_ms_ - (tick_ms - IdleMs(slot)) / decay_ms_;
  return static_cast<uint8_t>(std::max<int64_t>(0, slot.frequency() - periods));
}

// A probabilistic counter with the parameters that Redis documents for lfu-log-factor.
uint8_t UsageTable::Incremented(uint8_t frequency) {
  const uint64_t above = frequency - std::min(frequency, kInitialFrequency);
  const bool rises = frequency < UINT8_MAX && random_.OneIn(above * log_factor_ + 1);
  return static_cast<uint8_t>(frequency + (rises ? 1 : 0));
}

std::vector<types::Usage> UsageTable::Find(std::span<const uint64_t> ids, int64_t now_ms) {
  std::vector<types::Usage> usages;
  usages.reserve(ids.size());
  while (usages.size() < ids.size()) {
    const auto chunk = ids.subspan(usages.size(), std::min(kChunk, ids.size() - usages.size()));
    const MutexLock lock(mutex_);
    now_ms_ = std::max(now_ms_, now_ms);
    const int64_t sighted_ms = std::max<int64_t>(0, now_ms_ - blind_until_ms_);
    for (const uint64_t id : chunk) Prefetch(id);
    for (const uint64_t id : chunk) {
      const Slot slot = ShardOf(id).Find(TagOf(id));
      if (slot.bucket == nullptr) {
        const int64_t idle_ms = now_ms_ - std::max(now_ms_ - sighted_ms, ShardOf(id).forgotten_ms);
        usages.push_back({false, 0, idle_ms, idle_ms});
        continue;
      }
      const int64_t idle_ms = IdleMs(slot);
      const bool restored = slot.frequency() == kRestoredIdle && sighted_ms > 0;
      usages.push_back(
          {true, Decayed(slot), idle_ms, restored ? idle_ms : std::min(idle_ms, sighted_ms)});
    }
  }
  return usages;
}

std::string UsageTable::TakeReport() {
  const MutexLock lock(mutex_);
  if (report_.empty() && !report_is_incomplete_) return {};
  report_.push_back(static_cast<char>(std::exchange(report_is_incomplete_, false)));
  return std::exchange(report_, {});
}

bool UsageTable::MergeReport(std::string_view report, int64_t now_ms) {
  if (report.size() % kReportedUseBytes != 1) return false;
  if (report.back() != 0) NoteGap(now_ms + kSecondMs);
  report.remove_suffix(1);
  for (std::array<Use, kChunk> uses; !report.empty();) {
    size_t count = 0;
    for (; count < kChunk && !report.empty(); report.remove_prefix(kReportedUseBytes)) {
      const uint64_t id = uint64_t{ReadBig32(report.data())} << 8 | static_cast<uint8_t>(report[4]);
      uses[count++] = {id, Use::kByPeer, static_cast<uint8_t>(report[5])};
    }
    const MutexLock lock(mutex_);
    RecordAll(std::span(uses).first(count), now_ms);
  }
  return true;
}

}  // namespace metastore::evict
