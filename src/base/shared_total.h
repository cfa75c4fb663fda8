// SharedTotal: one thread's part of a sum that several threads hold against a common limit. Small
// changes are published late, so that the threads seldom write to the shared counter.
#pragma once

#include <atomic>
#include <cstdint>

namespace metastore {

class SharedTotal {
 public:
  // `total` outlives the object. It lags behind this part by less than `step`.
  SharedTotal(std::atomic<uint64_t>* total, uint64_t step) : total_(total), step_(step) {}
  ~SharedTotal() { total_->fetch_sub(published_, std::memory_order_relaxed); }
  SharedTotal(const SharedTotal&) = delete;
  SharedTotal& operator=(const SharedTotal&) = delete;

  uint64_t own() const { return own_; }
  uint64_t total() const { return total_->load(std::memory_order_relaxed) - published_ + own_; }

  void Set(uint64_t own) {
    own_ = own;
    if ((own > published_ ? own - published_ : published_ - own) < step_) return;
    total_->fetch_add(own - published_, std::memory_order_relaxed);
    published_ = own;
  }

 private:
  std::atomic<uint64_t>* const total_;
  const uint64_t step_;
  uint64_t own_ = 0;
  uint64_t published_ = 0;
};

}  // namespace metastore
