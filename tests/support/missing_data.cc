#include "tests/support/missing_data.h"

#include <xxhash.h>

#include "base/dry_run.h"
#include "base/random.h"
#include "commands/core/command_table.h"
#include "machine/state_machine.h"

namespace metastore::test {
namespace {

using engine::Family;

class PartialView final : public engine::View {
 public:
  PartialView(const View& base, uint64_t seed, uint64_t one_in)
      : base_(base), seed_(seed), one_in_(one_in) {
    ShareTimeOf(base);
  }

  bool Get(Family family, std::string_view key, std::string* value) const override {
    const bool may_miss = family == Family::kMeta || family == Family::kData;
    return !(may_miss && IsMissing(key)) && base_.Get(family, key, value);
  }
  engine::PageRef GetPage(const engine::PageId& id) const override {
    if (IsMissing(id.Key())) throw unwind::DataMissing();
    return base_.GetPage(id);
  }
  std::unique_ptr<engine::Iterator> NewIterator(Family family, std::string_view lower,
                                                std::string_view upper) const override {
    return base_.NewIterator(family, lower, upper);
  }
  const engine::DatabaseMap& databases() const override { return base_.databases(); }
  engine::KeyCounts Counts(uint8_t prefix) const override { return base_.Counts(prefix); }

 private:
  bool IsMissing(std::string_view key) const {
    return XXH64(key.data(), key.size(), seed_) % one_in_ == 0;
  }

  const View& base_;
  const uint64_t seed_;
  const uint64_t one_in_;
};

}  // namespace

void RunDryWithMissingData(const engine::View& view, const raft::Entry& entry, uint64_t seed) {
  Random random(seed);
  DryRun run;
  for (const uint64_t one_in : {2, 3, 10, 50}) {
    const DryRun::Pass pass(&run);
    try {
      replica::StateMachine::RunDry({1, server::FindCommandSpec, {entry}},
                                    PartialView(view, random.Next(), one_in), [] {});
    } catch (const unwind::DataMissing&) {
      continue;
    }
  }
}

}  // namespace metastore::test
