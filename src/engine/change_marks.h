// ChangeMarks: which elements of a growing list are new or have changed since the last visit. Until
// the first visit, marking costs one comparison.
#pragma once

#include <cstddef>
#include <vector>

namespace metastore::engine {

class ChangeMarks {
 public:
  void Mark(size_t position) {
    if (position < is_marked_.size() && !is_marked_[position]) [[unlikely]] {
      is_marked_[position] = true;
      marked_.push_back(position);
    }
  }
  // The list has `size` elements, and at least as many as at the last call.
  template <class Visit>
  void Take(size_t size, Visit visit) {
    for (const size_t position : marked_) {
      is_marked_[position] = false;
      visit(position);
    }
    marked_.clear();
    for (size_t position = is_marked_.size(); position < size; ++position) visit(position);
    is_marked_.resize(size);
  }
  // The list is empty again.
  void Clear() {
    is_marked_.clear();
    marked_.clear();
  }

 private:
  std::vector<char> is_marked_;
  std::vector<size_t> marked_;
};

}  // namespace metastore::engine
