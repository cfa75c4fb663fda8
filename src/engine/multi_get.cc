#include "engine/multi_get.h"

#include <rocksdb/db.h>

#include <algorithm>
#include <thread>
#include <utility>

#include "base/check.h"
#include "engine/database.h"
#include "engine/reads/disk_wait.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

// As many keys are looked up in one go as pays with values like the last ones: larger ones than
// this take longer together than one after the other, unless they are few.
constexpr size_t kSmallValueBytes = 4 << 10;
constexpr size_t kFewOf = 8;  // one in so many
constexpr size_t kMostTogether = 256;
// Of these each thread takes so many at a time, and none any more when all together have met more
// bytes than that: small values never do.
constexpr size_t kEachFromMemory = 64;
constexpr size_t kMostValueBytes = kMostTogether * kSmallValueBytes;

}  // namespace

MultiGet::MultiGet(const Database* database, const rocksdb::ReadOptions& options, Family family,
                   std::vector<std::string_view> keys)
    : database_(database),
      readers_(&database->readers()),
      options_(options),
      family_(family),
      keys_(std::move(keys)) {
  options_.value_size_soft_limit = kMostValueBytes;
  Begin();
}

void MultiGet::Begin() {
  // The kernel's memory is read by as many threads as there are cores, which pays for many keys
  // only.
  static const size_t other_cores = std::max(1u, std::thread::hardware_concurrency()) - 1;
  together_ = readers_->together.load(std::memory_order_relaxed);
  count_ = std::min(together_, keys_.size() - begin_);
  slices_.clear();
  for (size_t i = 0; i < count_; ++i) slices_.push_back(ToSlice(keys_[begin_ + i]));
  values_ = std::vector<rocksdb::PinnableSlice>(count_);
  statuses_.assign(count_, rocksdb::Status::Aborted());  // which it is for what is not looked up
  bytes_ = 0;
  const size_t parts = (count_ + kEachFromMemory - 1) / kEachFromMemory;
  work_.emplace(parts, [this](size_t part) { LookUp(part); });
  readers_->crew.Start(&*work_, std::min(parts - 1, other_cores));
}

void MultiGet::LookUp(size_t part) {
  if (bytes_ > kMostValueBytes) return;
  const size_t begin = part * kEachFromMemory;
  const size_t count = std::min(kEachFromMemory, count_ - begin);
  const ReadAttempt attempt;
  database_->db()->MultiGet(options_, database_->family(family_), count, &slices_[begin],
                            &values_[begin], &statuses_[begin], /*sorted_input=*/true);
  const bool refused = attempt.refused();
  if (refused) refused_ = true;
  for (size_t i = begin; i < begin + count; ++i) {
    bytes_ += values_[i].size();
    if (!refused && values_[i].size() <= kSmallValueBytes) continue;
    values_[i].Reset();
    statuses_[i] = rocksdb::Status::Aborted();
  }
}

void MultiGet::Finish(const std::function<void(size_t, std::optional<std::string>)>& visit) {
  for (;;) {
    readers_->crew.Finish(&*work_);
    size_t left_out = 0;
    for (size_t i = 0; i < count_; ++i) {
      CHECK_MSG(!statuses_[i].IsCorruption() && !statuses_[i].IsIOError(),
                "the state machine's database failed while reading: " + statuses_[i].ToString());
      if (statuses_[i].IsNotFound()) {
        visit(begin_ + i, std::nullopt);
      } else if (statuses_[i].ok()) {
        visit(begin_ + i, values_[i].ToString());
      } else {
        ++left_out;  // large, refused, or in error, which Get will report
      }
    }
    const bool pays = left_out * kFewOf <= count_;
    if (pays || !refused_) {
      readers_->together.store(
          pays ? std::min(2 * together_, kMostTogether) : Readers::kLeastTogether,
          std::memory_order_relaxed);
    }
    begin_ += count_;
    if (!pays || begin_ == keys_.size()) return;
    Begin();
  }
}

}  // namespace metastore::engine
