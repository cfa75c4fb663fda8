// SlotSet: a set of Redis Cluster slots.
//
//   encoding := (gap:varint count:varint)*     ascending ranges; the gap counts from the previous
//   end
#pragma once

#include <bitset>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/algorithms/crc16.h"

namespace metastore {

class SlotSet {
 public:
  struct Range {
    int first = 0;
    int last = 0;  // included
    friend bool operator==(const Range&, const Range&) = default;
  };

  SlotSet() = default;
  SlotSet(int first, int last) { Add(first, last); }
  static SlotSet All() { return {0, kSlots - 1}; }

  void Add(int slot) { bits_.set(static_cast<size_t>(slot)); }
  void Add(int first, int last);
  SlotSet& operator|=(const SlotSet& other);
  SlotSet& operator&=(const SlotSet& other);
  SlotSet& operator-=(const SlotSet& other);

  bool Contains(int slot) const { return bits_[static_cast<size_t>(slot)]; }
  bool ContainsKey(std::string_view key) const { return Contains(KeySlot(key)); }
  bool ContainsAll(const SlotSet& other) const { return (other.bits_ & ~bits_).none(); }
  bool Overlaps(const SlotSet& other) const { return (other.bits_ & bits_).any(); }
  bool empty() const { return bits_.none(); }
  size_t size() const { return bits_.count(); }
  // In ascending order, and as long as possible.
  std::vector<Range> Ranges() const;
  std::vector<int> Slots() const;

  // For example "0-99,200".
  std::string ToString() const;
  std::string Encode() const;
  static std::optional<SlotSet> Decode(std::string_view bytes);

  friend bool operator==(const SlotSet&, const SlotSet&) = default;

 private:
  std::bitset<kSlots> bits_;
};

}  // namespace metastore
