// The jobs that delete expired keys and expired fields of hashes. Their items only name
// candidates; apply checks each against the entry's time.
#include <algorithm>
#include <span>
#include <string>
#include <vector>

#include "machine/feature.h"
#include "replica/jobs/all_jobs.h"
#include "replica/jobs/scheduler.h"
#include "types/core/expiry_queue.h"
#include "types/hash.h"

namespace metastore::replica::jobs {
namespace {

using types::ExpiredKey;
using types::ExpiryQueue;

void AddExpiryItem(ItemKind kind, std::span<const ExpiredKey> keys, BatchBuilder* items) {
  if (keys.empty()) return;
  std::vector<std::string> deadlines;
  deadlines.reserve(keys.size());
  std::vector<std::string_view> args;
  for (const ExpiredKey& key : keys) {
    args.push_back(key.meta_key);
    args.push_back(deadlines.emplace_back(std::to_string(key.deadline_ms)));
  }
  items->Add(kind, 2, 0, args);
}

class ExpiryJob : public Job {
 public:
  ExpiryJob(std::string_view name, ExpiryQueue::Of of, uint64_t unit, const JobOptions& options)
      : Job({.name = name, .unit = unit, .rest_ns = kMeasureIntervalNs}),
        queue_(of),
        rewind_interval_ns_(options.rewind_interval_ns) {}

  Backlog Measure(const Round& round) override {
    // Meanwhile another server decides what expires, and may store times that have passed.
    const bool follows = std::ranges::any_of(
        Features(), [&](const Feature* feature) { return feature->SuspendsExpiry(round.view); });
    if (follows || round.node.now_ns - rewound_ns_ >= rewind_interval_ns_) {
      rewound_ns_ = round.node.now_ns;
      queue_.Rewind(0);
    }
    if (follows) return {.suspended = true};
    const uint64_t size = queue_.Count(round.view, round.node.logged_ms);
    return {size, queue_.advances(), !round.node.active_expire};
  }

 protected:
  ExpiryQueue queue_;

 private:
  const int64_t rewind_interval_ns_;
  int64_t rewound_ns_ = 0;
};

class KeyExpiryJob final : public ExpiryJob {
 public:
  explicit KeyExpiryJob(const JobOptions& options)
      : ExpiryJob("expired_keys", ExpiryQueue::Of::kKeys, options.keys_per_share, options) {}

  Step Plan(const Round& round, uint64_t shares, bool /*stuck*/) override {
    Step step;
    // A key may have rows in several indexes, so even one share can need too many reads.
    const uint64_t least = traits().unit / 8 + 1;
    const uint64_t most = limit_.Next(shares * traits().unit, least, round.node.disk_reads);
    const std::vector<ExpiredKey> keys = queue_.Fairest(round.view, round.node.logged_ms, most);
    limit_.OnStep(keys.size(), round.node.disk_reads);
    AddExpiryItem(ItemKind::kExpire, keys, &step.items);
    return step;
  }

 private:
  StepLimit limit_;
};

class FieldExpiryJob final : public ExpiryJob {
 public:
  explicit FieldExpiryJob(const JobOptions& options)
      : ExpiryJob("expired_fields", ExpiryQueue::Of::kFields, types::kMaxExpiredFieldsPerItem,
                  options),
        hashes_per_share_(options.keys_per_share) {}

  // Hashes beyond the first share count as one field each.
  Backlog Measure(const Round& round) override {
    Backlog backlog = ExpiryJob::Measure(round);
    if (backlog.size == 0) return backlog;
    bool is_first = true;
    for (const ExpiredKey& hash :
         queue_.Oldest(round.view, round.node.logged_ms, hashes_per_share_)) {
      const uint64_t fields = DueFields(round, hash);
      backlog.size += fields - 1;
      // A hash stays at the front while its fields share one expiry time.
      if (std::exchange(is_first, false) && fields < std::exchange(first_fields_, fields)) {
        ++shrinks_;
      }
    }
    backlog.progress += shrinks_;
    return backlog;
  }

  // Small hashes share items. Those that fill an item take turns with what is left of the step.
  Step Plan(const Round& round, uint64_t shares, bool /*stuck*/) override {
    Step step;
    std::vector<ExpiredKey> small;
    std::vector<std::pair<ExpiredKey, uint64_t>> large;
    uint64_t small_fields = 0;
    for (ExpiredKey& hash :
         queue_.Fairest(round.view, round.node.logged_ms, shares * hashes_per_share_)) {
      const uint64_t fields = DueFields(round, hash);
      if (fields >= traits().unit) {
        if (large.size() < shares) large.emplace_back(std::move(hash), fields);
        continue;
      }
      if (small_fields + fields > traits().unit) {
        if (step.items.count() + 1 >= shares) continue;
        AddExpiryItem(ItemKind::kExpireFields, std::exchange(small, {}), &step.items);
        small_fields = 0;
      }
      small.push_back(std::move(hash));
      small_fields += fields;
    }
    AddExpiryItem(ItemKind::kExpireFields, small, &step.items);
    for (const auto& [hash, fields] : large) {
      const uint64_t items = std::min(shares / large.size(), (fields - 1) / traits().unit + 1);
      for (uint64_t i = 0; i < items; ++i) {
        AddExpiryItem(ItemKind::kExpireFields, {&hash, 1}, &step.items);
      }
    }
    return step;
  }

 private:
  static uint64_t DueFields(const Round& round, const ExpiredKey& hash) {
    return std::max<uint64_t>(1, types::CountExpiredFields(round.view, hash.meta_key));
  }

  const uint64_t hashes_per_share_;
  uint64_t first_fields_ = 0;
  uint64_t shrinks_ = 0;
};

}  // namespace

std::unique_ptr<Job> MakeKeyExpiryJob(const JobOptions& options) {
  return std::make_unique<KeyExpiryJob>(options);
}

std::unique_ptr<Job> MakeFieldExpiryJob(const JobOptions& options) {
  return std::make_unique<FieldExpiryJob>(options);
}

}  // namespace metastore::replica::jobs
