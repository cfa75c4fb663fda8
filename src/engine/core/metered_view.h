// What reads cost, counted so that it is the same on every replica: by what is asked for and what
// comes, not by where it is found. For scripts, whose commands may read much and reply little.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/work_watch.h"
#include "engine/core/uncharged.h"
#include "engine/core/view.h"

namespace metastore::engine {

inline constexpr size_t kBytesPerScriptStep = 512;

// In steps of some nanoseconds.
class ReadMeter {
 public:
  uint64_t steps() const { return steps_; }
  // What scripts are charged. From state machine 9 it follows Redis's costs, so that one limit
  // admits any loop that Redis finishes in time.
  uint64_t script_steps(uint8_t machine_version) const {
    if (machine_version >= kBoundedWork) {
      return redis_steps_ + computed_steps_ + skipped_rows_ * kStepsPerSkippedRow;
    }
    return machine_version >= kCurrentRedis ? redis_steps_ : steps_;
  }
  uint64_t skipped_rows() const { return skipped_rows_; }
  void Lookup(size_t bytes) {
    if (Uncharged::active()) return;
    WorkWatch::Weigh(bytes / WorkWatch::kBytesPerWeight);
    steps_ += 200 + bytes / 16;
    redis_steps_ += 6 + bytes / kBytesPerScriptStep;
  }
  void Move(size_t bytes) {
    if (Uncharged::active()) return;
    WorkWatch::Weigh(bytes / WorkWatch::kBytesPerWeight);
    steps_ += 20 + bytes / 16;
    redis_steps_ += 3 + bytes / kBytesPerScriptStep;
  }
  void Compute(uint64_t steps) {
    if (Uncharged::active()) return;
    WorkWatch::Weigh(steps * WorkWatch::kStepWeight);
    computed_steps_ += steps;
  }
  void Skip(uint64_t rows) { skipped_rows_ += Uncharged::active() ? 0 : rows; }
  // For a row that a cache may have had: the steps of a new iterator and one seek, without weight.
  void Search(size_t key_bytes, size_t value_bytes) {
    const WorkWatch::Scope unwatched(nullptr);
    Lookup(0);
    Move(value_bytes);
    Compute(key_bytes / kBytesPerScriptStep);
  }

 private:
  static constexpr uint64_t kStepsPerSkippedRow = 1;

  uint64_t steps_ = 0;
  uint64_t redis_steps_ = 0;
  uint64_t computed_steps_ = 0;
  uint64_t skipped_rows_ = 0;
};

// Calls a function after every kReads reads, so that it can end a long command by throwing.
class ReadPoll {
 public:
  static constexpr uint32_t kReads = 1024;

  explicit ReadPoll(std::function<void()> poll) : poll_(std::move(poll)) {}
  void OnRead() {
    if (++reads_ % kReads == 0 && poll_) poll_();
  }

 private:
  const std::function<void()> poll_;
  uint32_t reads_ = 0;
};

class MeteredIterator final : public Iterator {
 public:
  // The meter and the poll, which may be null, must outlive it.
  MeteredIterator(std::unique_ptr<Iterator> base, ReadMeter* meter, ReadPoll* poll = nullptr)
      : base_(std::move(base)), meter_(meter), poll_(poll) {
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
  void Count() {
    if (poll_ != nullptr) poll_->OnRead();
    if (!base_->Valid()) return meter_->Move(0);
    // A scan may wait for the disk once per block.
    WorkWatch::Add(WorkWatch::kRowWeight + base_->value().size());
    meter_->Move(base_->value().size());
    meter_->Compute(base_->key().size() / kBytesPerScriptStep);
  }

  const std::unique_ptr<Iterator> base_;
  ReadMeter* const meter_;
  ReadPoll* const poll_;
};

class MeteredView final : public View {
 public:
  explicit MeteredView(const View& base, std::function<void()> poll = {})
      : base_(base), skipped_before_(base.skipped_rows()), poll_(std::move(poll)) {
    ShareTimeOf(base);
  }
  uint64_t steps() const { return meter_.steps(); }
  uint64_t script_steps() const {
    ReadMeter meter = meter_;
    meter.Skip(base_.skipped_rows() - skipped_before_);
    return meter.script_steps(machine_version());
  }

  bool Get(Family family, std::string_view key, std::string* value) const override {
    poll_.OnRead();
    const bool found = base_.Get(family, key, value);
    meter_.Lookup(found ? value->size() : 0);
    return found;
  }
  std::unique_ptr<Iterator> NewIterator(Family family, std::string_view lower,
                                        std::string_view upper) const override {
    return std::make_unique<MeteredIterator>(base_.NewIterator(family, lower, upper), &meter_,
                                             &poll_);
  }
  std::shared_ptr<const Page> GetPage(const PageId& id) const override {
    poll_.OnRead();
    meter_.Move(0);
    return base_.GetPage(id);
  }
  void CountMade(size_t bytes) const override { meter_.Move(bytes); }
  void CountSteps(uint64_t steps) const override { meter_.Compute(steps); }
  uint64_t skipped_rows() const override { return base_.skipped_rows(); }
  const DatabaseMap& databases() const override { return base_.databases(); }
  KeyCounts Counts(uint8_t prefix) const override { return base_.Counts(prefix); }

 private:
  const View& base_;
  const uint64_t skipped_before_;
  mutable ReadMeter meter_;
  mutable ReadPoll poll_;
};

}  // namespace metastore::engine
