// ByType: holds at most one object of each type, so that a lower layer can keep state for upper
// layers without naming them. A lookup is an index into a vector.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

namespace metastore {

class ByType {
 public:
  // The first call for a type constructs the object. Only later calls may run concurrently.
  template <class T>
  T& Get() const {
    if (kSlot<T> >= objects_.size() || objects_[kSlot<T>] == nullptr) Make<T>();
    return *static_cast<T*>(objects_[kSlot<T>].get());
  }

 private:
  // Kept out of line, so that Get is small enough to be inlined.
  template <class T>
  [[gnu::noinline]] void Make() const {
    if (kSlot<T> >= objects_.size()) objects_.resize(kSlot<T> + 1);
    objects_[kSlot<T>] = std::make_shared<T>();
  }

  // Slots are assigned before main begins, so a static initializer must not call Get.
  static inline size_t slots_ = 0;
  template <class T>
  static inline const size_t kSlot = slots_++;

  mutable std::vector<std::shared_ptr<void>> objects_;  // a shared_ptr can destroy any type
};

}  // namespace metastore
