#include "server/node/key_profile.h"

#include <sys/resource.h>

#include <algorithm>

#include "commands/core/keys.h"

namespace metastore::server {
namespace {

uint64_t HeaderBytes(size_t number) {
  uint64_t bytes = std::string_view("$0\r\n").size();
  for (; number >= 10; number /= 10) ++bytes;
  return bytes;
}

}  // namespace

uint64_t RequestBytes(commands::Args args) {
  uint64_t bytes = HeaderBytes(args.size());
  for (const std::string_view arg : args) bytes += HeaderBytes(arg.size()) + arg.size() + 2;
  return bytes;
}

void ProfiledRequest::Add(const commands::CommandSpec& spec, commands::Args args) {
  bytes += RequestBytes(args);
  for (const commands::KeyUse& use : commands::FindKeys(spec, args)) {
    const std::string_view key = args[static_cast<size_t>(use.position)];
    if (keys.size() < kMaxProfiledKeys)
      keys.emplace_back(key.substr(0, kMaxProfiledKeyBytes), KeySlot(key));
  }
}

void HeavyKeys::Add(const std::string& key, uint64_t weight) {
  weights_[key] += weight;
  if (weights_.size() < kMaxProfiledKeys) return;
  const auto kept = Top(kMaxProfiledKeys / 2);
  weights_.clear();
  weights_.insert(kept.begin(), kept.end());
}

std::vector<std::pair<std::string, uint64_t>> HeavyKeys::Top(size_t count) const {
  std::vector<std::pair<std::string, uint64_t>> top(weights_.begin(), weights_.end());
  std::ranges::stable_sort(top, [](const auto& a, const auto& b) { return a.second > b.second; });
  top.resize(std::min(count, top.size()));
  return top;
}

void KeyProfile::Record(const ProfiledRequest& request, int64_t ns, uint64_t reply_bytes) {
  if (request.keys.empty()) return;
  const uint64_t keys = request.keys.size();
  const SlotCost share{static_cast<uint64_t>(ns) / keys, request.bytes / keys, reply_bytes / keys};
  const uint64_t bytes = share.bytes_in + share.bytes_out;
  const auto add = [&](HotKeys::Cost* cost) { *cost = {cost->ns + share.ns, cost->bytes + bytes}; };
  const MutexLock lock(mutex_);
  const bool tracking = IsTracking();
  const bool sampled = tracking && random_.OneIn(static_cast<uint64_t>(hot_->options.sample_ratio));
  for (const auto& [key, slot] : request.keys) {
    if (!slots_.empty()) {
      SlotCost& cost = slots_[static_cast<size_t>(slot)];
      cost = {cost.ns + share.ns, cost.bytes_in + share.bytes_in, cost.bytes_out + share.bytes_out};
    }
    if (!tracking) continue;
    add(&hot_->all);
    if (!hot_->options.slots[static_cast<size_t>(slot)]) continue;
    add(&hot_->selected);
    if (!sampled) continue;
    add(&hot_->sampled);
    if (hot_->options.cpu) hot_->by_ns.Add(key, share.ns);
    if (hot_->options.net) hot_->by_bytes.Add(key, bytes);
  }
}

HotKeys::Times KeyProfile::Now() const {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const auto ms = [](const timeval& time) {
    return int64_t{time.tv_sec} * 1000 + time.tv_usec / 1000;
  };
  return {clock_->BootNs() / 1'000'000, ms(usage.ru_utime), ms(usage.ru_stime)};
}

void KeyProfile::Measure() {
  const HotKeys::Times now = Now();
  hot_->times = {now.elapsed_ms - start_.elapsed_ms, now.user_ms - start_.user_ms,
                 now.system_ms - start_.system_ms};
}

void KeyProfile::Finish() {
  Measure();
  hot_->active = false;
  active_ = !slots_.empty();
}

bool KeyProfile::IsTracking() {
  if (!hot_ || !hot_->active) return false;
  const int64_t duration_ms = hot_->options.duration_s * 1000;
  if (duration_ms == 0 || clock_->BootNs() / 1'000'000 - start_.elapsed_ms < duration_ms)
    return true;
  Finish();
  hot_->times.elapsed_ms = duration_ms;
  return false;
}

bool KeyProfile::StartHotKeys(const HotKeysOptions& options) {
  const MutexLock lock(mutex_);
  if (IsTracking()) return false;
  hot_.emplace().options = options;
  if (options.slots.none()) hot_->options.slots.set();
  hot_->start_unix_ms = clock_->WallMs();
  start_ = Now();
  active_ = true;
  return true;
}

bool KeyProfile::StopHotKeys() {
  const MutexLock lock(mutex_);
  if (!IsTracking()) return false;
  Finish();
  return true;
}

bool KeyProfile::ResetHotKeys() {
  const MutexLock lock(mutex_);
  if (IsTracking()) return false;
  hot_.reset();
  return true;
}

std::optional<HotKeys> KeyProfile::hot_keys() {
  const MutexLock lock(mutex_);
  if (IsTracking()) Measure();
  return hot_;
}

void KeyProfile::EnableSlots(bool enabled) {
  const MutexLock lock(mutex_);
  slots_.resize(enabled ? kSlots : 0);
  active_ = IsTracking() || enabled;
}

void KeyProfile::ResetSlots() {
  const MutexLock lock(mutex_);
  std::ranges::fill(slots_, SlotCost());
}

std::vector<SlotCost> KeyProfile::slots() const {
  const MutexLock lock(mutex_);
  return slots_;
}

}  // namespace metastore::server
