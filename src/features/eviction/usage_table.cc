#include "features/eviction/usage_table.h"

#include <algorithm>
#include <utility>

#include "features/eviction/shared_values.h"

namespace metastore::eviction {

using types::Use;

namespace {

constexpr size_t kMaxProbes = 4;
// Bounds the time for which the lock is held, and the cache misses that overlap.
constexpr size_t kChunk = 64;
constexpr size_t kReportedUseBytes = 6;
constexpr size_t kPagedUseBytes = kReportedUseBytes + sizeof(uint32_t);
// A report or a page ends after examining about this many buckets.
constexpr size_t kMaxVisitedBuckets = 32 << 10;
constexpr int64_t kSecondMs = 1000;
// Ticks wrap after two years.
constexpr int64_t kMaxRestoredIdleSeconds = int64_t{365} * 24 * 3600;
constexpr int64_t kMaxIdleMs = kMaxRestoredIdleSeconds * kSecondMs;
// The frequency of a key whose idle time RESTORE has set; any use raises it.
constexpr uint8_t kRestoredIdle = 0;

uint32_t TagOf(uint64_t id) { return std::max<uint32_t>(1, static_cast<uint32_t>(id >> 8)); }
uint32_t TickOf(int64_t ms) { return static_cast<uint32_t>(ms / kUsageTickMs); }

uint8_t Lowered(uint8_t frequency, int64_t periods) {
  return static_cast<uint8_t>(std::max<int64_t>(0, frequency - periods));
}

void PutUse(std::string* out, uint32_t tag, size_t shard, uint8_t frequency) {
  PutBig32(out, tag);
  out->push_back(static_cast<char>(shard));
  out->push_back(static_cast<char>(frequency));
}

Use ReadUse(std::string_view bytes) {
  const uint64_t id = uint64_t{ReadBig32(bytes.data())} << 8 | static_cast<uint8_t>(bytes[4]);
  return {id, Use::kByPeer, static_cast<uint8_t>(bytes[5])};
}

}  // namespace

void UsageTable::Slot::set_unreported(bool unreported) const {
  const unsigned others = bucket->unreported & ~(1U << index);
  bucket->unreported = (others | unsigned{unreported} << index) & ((1U << kSlots) - 1);
}

UsageTable::Bucket& UsageTable::Shard::Probe(uint32_t tag, size_t step) {
  const size_t index = (tag * uint64_t{buckets.size()} >> 32) + step;
  return buckets[index < buckets.size() ? index : index % buckets.size()];
}

// A tag is stored in one of kMaxProbes consecutive buckets. An insertion marks each full bucket
// that it passes as overflowed, and a removal leaves the mark, so a search can stop at the first
// bucket without one.
UsageTable::Slot UsageTable::Shard::Find(uint32_t tag) {
  for (size_t step = 0; step < kMaxProbes; ++step) {
    Bucket& bucket = Probe(tag, step);
    for (size_t i = 0; i < kSlots; ++i) {
      if (bucket.tags[i] == tag) return {&bucket, i};
    }
    if (bucket.overflowed == 0) break;
  }
  return {};
}

void UsageTable::Configure(const engine::ClusterSettings& settings) {
  const MutexLock lock(mutex_);
  policy_ = engine::EvictionPolicy::Named(settings.maxmemory_policy);
  log_factor_ = static_cast<uint64_t>(
      std::min<int64_t>(settings.Shared<SharedValues>().lfu_log_factor, INT32_MAX));
  decay_ms_ = std::min<int64_t>(settings.Shared<SharedValues>().lfu_decay_minutes, INT32_MAX) * 60 *
              kSecondMs;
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

bool UsageTable::is_needed() const {
  const MutexLock lock(mutex_);
  return policy_.needs_usage();
}

uint64_t UsageTable::changes() const {
  const MutexLock lock(mutex_);
  return changes_;
}

uint64_t UsageTable::gaps() const {
  const MutexLock lock(mutex_);
  return gaps_;
}

void UsageTable::Record(std::span<const Use> uses, int64_t now_ms, int64_t logged_ms) {
  const MutexLock lock(mutex_);
  RecordAll(uses, now_ms, logged_ms);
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
  gap_ms_ = std::max(gap_ms_, now_ms);
  ++gaps_;
}

void UsageTable::Prefetch(uint64_t id) { __builtin_prefetch(&ShardOf(id).Probe(TagOf(id), 0)); }

void UsageTable::RecordAll(std::span<const Use> uses, int64_t now_ms, int64_t logged_ms) {
  now_ms_ = std::max(now_ms_, now_ms);
  changes_ += uses.size();
  const int64_t late_by_ms =
      logged_ms < gap_ms_ ? std::clamp<int64_t>(now_ms_ - logged_ms, 0, kMaxIdleMs) : 0;
  for (const Use& use : uses) Prefetch(use.id);
  for (const Use& use : uses) RecordOne(use, late_by_ms);
}

void UsageTable::RecordOne(const Use& use, int64_t late_by_ms) {
  Shard& shard = ShardOf(use.id);
  Slot slot = shard.Find(TagOf(use.id));
  const bool is_new = slot.bucket == nullptr;
  const bool is_late = late_by_ms > 0;
  if (is_late && !is_new && TickOf(IdleMs(slot)) < TickOf(late_by_ms)) return;
  if (use.kind == Use::kRemove) {
    if (is_new) return;
    slot.tag() = 0;
    --shard.entries;
    return;
  }
  uint8_t frequency = kInitialFrequency;
  if (!is_new && use.kind != Use::kCreate) {
    const int64_t periods = DecayPeriods(IdleMs(slot)) - (is_late ? DecayPeriods(late_by_ms) : 0);
    frequency = Lowered(slot.frequency(), periods);
  }
  uint32_t tick = TickOf(now_ms_) - TickOf(late_by_ms);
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
  const bool changes = is_new || tick != slot.tick() || frequency != slot.frequency();
  if (is_new) slot = Insert(shard, TagOf(use.id));
  slot.tick() = tick;
  slot.frequency() = frequency;
  if (use.kind == Use::kRead && changes && !is_late) Report(use.id, slot);
}

void UsageTable::Report(uint64_t id, Slot slot) {
  if (report_.size() < kMaxReportBytes) {
    return PutUse(&report_, slot.tag(), id % kShards, slot.frequency());
  }
  report_is_incomplete_ = true;
  slot.set_unreported(true);
  ShardOf(id).has_unreported = true;
}

void UsageTable::ReportMarked() {
  const size_t full_bytes = report_.size() + kMaxReportBytes;
  for (size_t i = 0, visited = 0; i < kShards && visited < kMaxVisitedBuckets; ++i) {
    Shard& shard = shards_[next_reported_shard_];
    for (size_t b = 0; shard.has_unreported && b < shard.buckets.size(); ++b, ++visited) {
      Bucket& bucket = shard.buckets[b];
      if (bucket.unreported == 0) continue;
      if (report_.size() >= full_bytes) break;
      for (Slot slot{&bucket, 0}; slot.index < kSlots; ++slot.index) {
        if (!slot.unreported() || slot.tag() == 0) continue;
        PutUse(&report_, slot.tag(), next_reported_shard_, slot.frequency());
      }
      bucket.unreported = 0;
    }
    next_reported_shard_ = (next_reported_shard_ + 1) % kShards;
    if (report_.size() >= full_bytes) return;
    shard.has_unreported = false;
  }
}

// An insertion never fails. The shard doubles when it is three quarters full or none of the probed
// buckets has a free slot. At its full size, the tag replaces the coldest entry of its first bucket
// instead. forgotten_ms covers that entry's last use, so Find never reports the displaced key as
// idle for longer than it was.
UsageTable::Slot UsageTable::Insert(Shard& shard, uint32_t tag) {
  const bool may_grow = shard.buckets.size() < max_shard_buckets_;
  const bool crowded = may_grow && shard.entries > shard.buckets.size() * kSlots * 3 / 4;
  for (size_t step = 0; step < kMaxProbes && !crowded; ++step) {
    Bucket& bucket = shard.Probe(tag, step);
    for (size_t i = 0; i < kSlots; ++i) {
      if (bucket.tags[i] != 0) continue;
      bucket.tags[i] = tag;
      ++shard.entries;
      const Slot slot{&bucket, i};
      slot.set_unreported(false);
      return slot;
    }
    bucket.overflowed = 1;
  }
  if (may_grow) {
    Resize(shard, std::min(2 * shard.buckets.size(), max_shard_buckets_));
    return Insert(shard, tag);
  }
  Slot coldest;
  std::pair<int, int64_t> most = {INT32_MIN, 0};
  for (Slot slot{&shard.Probe(tag, 0), 0}; slot.index < kSlots; ++slot.index) {
    const std::pair coldness(policy_.order == engine::EvictionPolicy::kLfu ? -Decayed(slot) : 0,
                             IdleMs(slot));
    if (coldness <= most) continue;
    most = coldness;
    coldest = slot;
  }
  shard.forgotten_ms = std::max(shard.forgotten_ms, now_ms_ - most.second);
  coldest.tag() = tag;
  coldest.set_unreported(false);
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
      slot.set_unreported((bucket.unreported >> i & 1) != 0);
    }
  }
}

int64_t UsageTable::IdleMs(Slot slot) const {
  return int64_t{TickOf(now_ms_) - slot.tick()} * kUsageTickMs;
}

// A counter loses one for each period that has begun since the last use.
int64_t UsageTable::DecayPeriods(int64_t idle_ms) const {
  if (decay_ms_ == 0 || policy_.order != engine::EvictionPolicy::kLfu) return 0;
  const int64_t tick_ms = now_ms_ - now_ms_ % kUsageTickMs;
  return (idle_ms + decay_ms_ - 1 - tick_ms % decay_ms_) / decay_ms_;
}

uint8_t UsageTable::Decayed(Slot slot) const {
  return Lowered(slot.frequency(), DecayPeriods(IdleMs(slot)));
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
      usages.push_back({true, Decayed(slot), idle_ms,
                        restored ? idle_ms : std::min(idle_ms, sighted_ms),
                        std::max<int64_t>(0, DecayPeriods(idle_ms) - slot.frequency())});
    }
  }
  return usages;
}

std::string UsageTable::TakeReport() {
  const MutexLock lock(mutex_);
  ReportMarked();
  if (report_.empty() && !report_is_incomplete_) return {};
  report_.push_back(static_cast<char>(std::exchange(report_is_incomplete_, false)));
  return std::exchange(report_, {});
}

bool UsageTable::MergeReport(std::string_view report, int64_t now_ms) {
  if (report.size() % kReportedUseBytes != 1) return false;
  if (report.back() != 0) {
    const MutexLock lock(mutex_);
    blind_until_ms_ = std::max(blind_until_ms_, now_ms + kSecondMs);
  }
  report.remove_suffix(1);
  for (std::array<Use, kChunk> uses; !report.empty();) {
    size_t count = 0;
    for (; count < kChunk && !report.empty(); report.remove_prefix(kReportedUseBytes)) {
      uses[count++] = ReadUse(report);
    }
    const MutexLock lock(mutex_);
    RecordAll(std::span(uses).first(count), now_ms, types::kUsedNow);
  }
  return true;
}

// cursor := shard:32 bucket:32. Growth moves records only to higher buckets.
uint64_t UsageTable::AppendPage(uint64_t cursor, int64_t now_ms, std::string* out) {
  const size_t full_bytes = out->size() + kMaxUsagePageBytes - kChunk * kSlots * kPagedUseBytes;
  size_t shard = cursor >> 32, next = cursor & UINT32_MAX;
  for (size_t visited = 0; shard < kShards; visited += kChunk) {
    if (out->size() > full_bytes || visited >= kMaxVisitedBuckets) return shard << 32 | next;
    const MutexLock lock(mutex_);
    now_ms_ = std::max(now_ms_, now_ms);
    std::vector<Bucket>& buckets = shards_[shard].buckets;
    for (const size_t end = std::min(next + kChunk, buckets.size()); next < end; ++next) {
      for (Slot slot{&buckets[next], 0}; slot.index < kSlots; ++slot.index) {
        if (slot.tag() == 0) continue;
        PutUse(out, slot.tag(), shard, slot.frequency());
        PutBig32(out, TickOf(IdleMs(slot)));
      }
    }
    if (next < buckets.size()) continue;
    ++shard;
    next = 0;
  }
  return 0;
}

bool UsageTable::MergePage(std::string_view page, int64_t age_ms, int64_t now_ms) {
  if (page.size() % kPagedUseBytes != 0) return false;
  while (!page.empty()) {
    const MutexLock lock(mutex_);
    now_ms_ = std::max(now_ms_, now_ms);
    for (size_t i = 0; i < kChunk && !page.empty(); ++i, page.remove_prefix(kPagedUseBytes)) {
      const Use use = ReadUse(page);
      const int64_t idle_ms = ReadBig32(page.data() + kReportedUseBytes) * kUsageTickMs + age_ms;
      MergeOne(use.id, static_cast<uint8_t>(use.value), std::min(idle_ms, kMaxIdleMs));
    }
  }
  return true;
}

void UsageTable::MergeOne(uint64_t id, uint8_t frequency, int64_t idle_ms) {
  Slot slot = ShardOf(id).Find(TagOf(id));
  if (slot.bucket == nullptr) {
    slot = Insert(ShardOf(id), TagOf(id));
  } else {
    // The earlier record decays up to the time of the later one.
    const int64_t periods = DecayPeriods(idle_ms) - DecayPeriods(IdleMs(slot));
    frequency = std::max(Lowered(frequency, std::max<int64_t>(0, periods)),
                         Lowered(slot.frequency(), std::max<int64_t>(0, -periods)));
    idle_ms = std::min(idle_ms, IdleMs(slot));
  }
  slot.tick() = TickOf(now_ms_) - TickOf(idle_ms);
  slot.frequency() = frequency;
  ++changes_;
}

}  // namespace metastore::eviction
