// TimelessView: a View in which nothing has expired. Indexes are written through it, so their rows
// depend only on the stored keys. Queries then allow for the time.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "engine/core/view.h"

namespace metastore::search {

class TimelessView final : public engine::View {
 public:
  explicit TimelessView(const engine::View& base) : TimelessView(base, base.databases()) {}
  TimelessView(const engine::View& base, const engine::DatabaseMap& databases)
      : base_(base), databases_(databases) {
    machine_version_ = base.machine_version();
  }

  bool Get(engine::Family family, std::string_view key, std::string* value) const override {
    return base_.Get(family, key, value);
  }
  engine::PageRef GetPage(const engine::PageId& id) const override { return base_.GetPage(id); }
  std::unique_ptr<engine::Iterator> NewIterator(engine::Family family, std::string_view lower,
                                                std::string_view upper) const override {
    return base_.NewIterator(family, lower, upper);
  }
  void CountMade(size_t bytes) const override { base_.CountMade(bytes); }
  void CountSteps(uint64_t steps) const override { base_.CountSteps(steps); }
  const engine::DatabaseMap& databases() const override { return databases_; }
  engine::KeyCounts Counts(uint8_t prefix) const override { return base_.Counts(prefix); }

 private:
  const engine::View& base_;
  const engine::DatabaseMap& databases_;
};

}  // namespace metastore::search
