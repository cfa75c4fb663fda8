#include "base/algorithms/slot_set.h"

#include <array>
#include <bit>
#include <cstdint>

#include "base/coding.h"

namespace metastore {

void SlotSet::Add(int first, int last) {
  for (int slot = first; slot <= last; ++slot) Add(slot);
}

SlotSet& SlotSet::operator|=(const SlotSet& other) {
  bits_ |= other.bits_;
  return *this;
}

SlotSet& SlotSet::operator&=(const SlotSet& other) {
  bits_ &= other.bits_;
  return *this;
}

SlotSet& SlotSet::operator-=(const SlotSet& other) {
  bits_ &= ~other.bits_;
  return *this;
}

std::vector<int> SlotSet::Slots() const {
  std::vector<int> slots;
  // Both C++ libraries store the bits in words, lowest first.
  const auto words = std::bit_cast<std::array<uint64_t, kSlots / 64>>(bits_);
  for (int i = 0; i < std::ssize(words); ++i) {
    for (uint64_t word = words[i]; word != 0; word &= word - 1) {
      slots.push_back(64 * i + std::countr_zero(word));
    }
  }
  return slots;
}

std::vector<SlotSet::Range> SlotSet::Ranges() const {
  std::vector<Range> ranges;
  for (const int slot : Slots()) {
    if (ranges.empty() || ranges.back().last + 1 != slot) ranges.push_back({slot, slot});
    ranges.back().last = slot;
  }
  return ranges;
}

std::string SlotSet::ToString() const {
  std::string text;
  for (const Range& range : Ranges()) {
    text.append(text.empty() ? "" : ",").append(std::to_string(range.first));
    if (range.last != range.first) text.append("-").append(std::to_string(range.last));
  }
  return text;
}

std::string SlotSet::Encode() const {
  std::string bytes;
  int end = 0;
  for (const Range& range : Ranges()) {
    PutVarint(&bytes, static_cast<uint64_t>(range.first - end));
    end = range.last + 1;
    PutVarint(&bytes, static_cast<uint64_t>(end - range.first));
  }
  return bytes;
}

std::optional<SlotSet> SlotSet::Decode(std::string_view bytes) {
  SlotSet set;
  for (uint64_t end = 0; !bytes.empty();) {
    uint64_t gap = 0;
    uint64_t count = 0;
    if (!TakeVarint(&bytes, &gap) || !TakeVarint(&bytes, &count) || gap > kSlots ||
        count > kSlots || count == 0 || end + gap + count > kSlots) {
      return std::nullopt;
    }
    end += gap + count;
    set.Add(static_cast<int>(end - count), static_cast<int>(end - 1));
  }
  return set;
}

}  // namespace metastore
