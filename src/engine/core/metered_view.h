// What reads cost, counted so that it is the same on every replica: by what is asked for and what
// comes, not by where it is found. For scripts, whose commands may read much and reply little.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "engine/core/view.h"

namespace metastore::engine {

// In steps of some nanoseconds.
class ReadMeter {
 public:
  uint64_t steps() const { return steps_; }
  // What scripts are charged. From state machine 8 it follows Redis's costs, so that one limit
  // admits any loop that Redis finishes in time.
  uint64_t script_steps(uint8_t machine_version) const {
    return machine_version >= kCurrentRedis ? redis_steps_ : steps_;
  }
  void Lookup(size_t bytes) {
    steps_ += 200 + bytes / 16;
    redis_steps_ += 6 + bytes / 512;
  }
  void Move(size_t bytes) {
    steps_ += 20 + bytes / 16;
    redis_steps_ += 3 + bytes / 512;
  }

 private:
  uint64_t steps_ = 0;
  uint64_t redis_steps_ = 0;
};

class MeteredIterator final : public Iterator {
 public:
  // The meter must outlive it.
  MeteredIterator(std::unique_ptr<Iterator> base, ReadMeter* meter)
      : base_(std::move(base)), meter_(meter) {
    meter_->Lookup(0);
  }
  bool Valid() const override { return base_->Valid(); }
  void Seek(std::string_view key) override { base_->Seek(key), Count(); }
  void SeekForPrev(std::string_view key) override { base_->SeekForPrev(key), Count(); }
  void Next() override { base_->Next(), Count(); }
  void Prev() override { base_->Prev(), Count(); }
  std::string_view key() const override { return base_->key(); }
  std::string_view value() const override { return base_->value(); }

 private:
  void Count() { meter_->Move(base_->Valid() ? base_->value().size() : 0); }

  const std::unique_ptr<Iterator> base_;
  ReadMeter* const meter_;
};

class MeteredView final : public View {
 public:
  explicit MeteredView(const View& base) : base_(base) { ShareTimeOf(base); }
  uint64_t steps() const { return meter_.steps(); }
  uint64_t script_steps() const { return meter_.script_steps(machine_version()); }

  bool Get(Family family, std::string_view key, std::string* value) const override {
    const bool found = base_.Get(family, key, value);
    meter_.Lookup(found ? value->size() : 0);
    return found;
  }
  std::unique_ptr<Iterator> NewIterator(Family family, std::string_view lower,
                                        std::string_view upper) const override {
    return std::make_unique<MeteredIterator>(base_.NewIterator(family, lower, upper), &meter_);
  }
  std::shared_ptr<const Page> GetPage(const PageId& id) const override {
    meter_.Move(0);
    return base_.GetPage(id);
  }
  void CountMade(size_t bytes) const override { meter_.Move(bytes); }
  const DatabaseMap& databases() const override { return base_.databases(); }
  KeyCounts Counts(uint8_t prefix) const override { return base_.Counts(prefix); }

 private:
  const View& base_;
  mutable ReadMeter meter_;
};

}  // namespace metastore::engine
