// Location: the names and indexes that lead from a document's root to a value. Unlike a Value, it
// stays valid while other parts of the document change.
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/coding.h"

namespace metastore::json {

class Location {
 public:
  struct Step {
    bool is_name = false;
    std::string_view name;  // escaped (text.h)
    int64_t index = 0;      // a negative one counts from the end
  };

  void PushName(std::string_view name) { PutBytes(&bytes_.append(1, 'n'), name); }
  void PushIndex(int64_t index) { PutBig64(&bytes_.append(1, 'i'), static_cast<uint64_t>(index)); }
  // Truncate(bytes()) undoes the pushes between the two calls.
  size_t bytes() const { return bytes_.size(); }
  void Truncate(size_t bytes) { bytes_.resize(bytes); }

  bool Contains(const Location& other) const { return other.bytes_.starts_with(bytes_); }
  // A value sorts before those within it, and an element before the following ones.
  friend std::strong_ordering operator<=>(const Location&, const Location&) = default;

  // Stops, and returns false, when `visit` does.
  template <class Visit>
  bool ForEachStep(Visit visit) const {
    std::string_view rest = bytes_;
    for (uint8_t tag = 0; TakeByte(&rest, &tag);) {
      std::string_view name;
      uint64_t index = 0;
      if (tag == 'n') {
        TakeBytes(&rest, &name);
      } else {
        TakeBig64(&rest, &index);
      }
      if (!visit(Step{tag == 'n', name, static_cast<int64_t>(index)})) return false;
    }
    return true;
  }

 private:
  std::string bytes_;
};

}  // namespace metastore::json
