// Published<T>: a number that one thread writes and any thread reads, such as a counter that
// CLIENT LIST or INFO shows.
#pragma once

#include <atomic>

namespace metastore::server {

// A plain load and store, no locked instruction.
template <class T>
class Published {
 public:
  explicit Published(T value = T()) : value_(value) {}
  operator T() const { return get(); }  // NOLINT: reads as the value
  T get() const { return value_.load(std::memory_order_relaxed); }
  Published& operator=(T value) {
    value_.store(value, std::memory_order_relaxed);
    return *this;
  }
  void Add(T n) { value_.store(get() + n, std::memory_order_relaxed); }

 private:
  std::atomic<T> value_;
};

}  // namespace metastore::server
