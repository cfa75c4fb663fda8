// The jobs whose items take no arguments, because the state itself says what is left to do. One
// item is one share.
#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "engine/core/system_keys.h"
#include "machine/coordination/lock.h"
#include "machine/coordination/token_store.h"
#include "replica/jobs/all_jobs.h"
#include "types/core/conversion.h"
#include "types/core/keyspace.h"
#include "types/core/logical_size.h"
#include "types/core/reclaim_backlog.h"
#include "types/tree/whole_trees.h"

namespace metastore::replica::jobs {
namespace {

// What one item removes, roughly.
constexpr uint64_t kCollectionsPerItem = 256;
constexpr uint64_t kSubtreesPerItem = 64;
constexpr uint64_t kClaimsPerItem = 2000;
constexpr uint64_t kTokensPerItem = 1024;

class CleanupJob final : public Job {
 public:
  using Measurement = std::function<Backlog(const Round&)>;

  CleanupJob(const JobTraits& traits, ItemKind kind, Measurement measure)
      : Job(traits), kind_(kind), measure_(std::move(measure)) {}

  Backlog Measure(const Round& round) override { return measure_(round); }

  Step Plan(const Round& /*round*/, uint64_t shares, bool /*stuck*/) override {
    Step step;
    for (uint64_t i = 0; i < shares; ++i) step.items.Add(kind_, 2, 0, {});
    return step;
  }

 private:
  const ItemKind kind_;
  const Measurement measure_;
};

// These items never fail to remove something, so any applied entry may have been progress. The
// applied index stands still exactly when holding writers would not help.
Backlog Steady(const Round& round, uint64_t size) { return {size, round.node.applied}; }

// The keys that a scan in storage order has yet to reach; keys are spread evenly over the hashes.
uint64_t KeysFrom(const engine::View& view, std::string position) {
  position.resize(types::kMetaKeyHead);
  const auto at = static_cast<uint8_t>(position[0]);
  constexpr int kFractionBits = 16;
  const uint64_t left = ~ReadBig64(position.data() + 1) >> (64 - kFractionBits);
  uint64_t keys = 0;
  for (const uint8_t prefix : view.databases().prefix) {
    const auto count = static_cast<uint64_t>(view.Counts(prefix).keys);
    if (prefix >= at) keys += prefix > at ? count : count * left >> kFractionBits;
  }
  return std::max<uint64_t>(keys, 1);
}

Backlog MeasureConversion(const Round& round) {
  std::string record;
  if (round.view.Get(engine::Family::kSystem, engine::kConversionKey, &record)) {
    const std::optional<types::Conversion> conversion = types::Conversion::Decode(record);
    CHECK_MSG(conversion.has_value(), "the record of the conversion is damaged");
    // A collection is copied before its old rows are freed.
    return {KeysFrom(round.view, conversion->meta_key), round.node.applied,
            round.node.cluster_disk_nearly_full};
  }
  const std::optional<types::Census> census = types::Census::Load(round.view);
  return Steady(round, census ? KeysFrom(round.view, census->next) : 0);
}

}  // namespace

std::unique_ptr<Job> MakeReclaimJob() {
  return std::make_unique<CleanupJob>(
      JobTraits{.name = "reclaim", .unit = kCollectionsPerItem}, ItemKind::kReclaim,
      [length = types::QueueLength()](const Round& round) mutable {
        return Steady(round, types::CountUnreclaimed(round.view, &length));
      });
}

std::unique_ptr<Job> MakeTrimJob() {
  return std::make_unique<CleanupJob>(
      JobTraits{.name = "trim", .unit = kSubtreesPerItem}, ItemKind::kReclaim,
      [](const Round& round) { return Steady(round, types::CountDetached(round.view)); });
}

// Writers add nothing to this backlog.
std::unique_ptr<Job> MakeConversionJob() {
  return std::make_unique<CleanupJob>(JobTraits{.name = "conversion", .scales = false},
                                      ItemKind::kConvert, MeasureConversion);
}

std::unique_ptr<Job> MakeLockSweepJob() {
  return std::make_unique<CleanupJob>(
      JobTraits{.name = "locks", .unit = kClaimsPerItem}, ItemKind::kSweep, [](const Round& round) {
        return Steady(round, coordination::CountExpiredClaims(round.view));
      });
}

std::unique_ptr<Job> MakeTokenSweepJob() {
  return std::make_unique<CleanupJob>(JobTraits{.name = "tokens", .unit = kTokensPerItem},
                                      ItemKind::kSweep, [](const Round& round) {
                                        return Steady(round,
                                                      coordination::CountTokensToSweep(round.view));
                                      });
}

}  // namespace metastore::replica::jobs
