#include "script/arena.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <lua5.1/lua.hpp>
#include <utility>

#include "base/check.h"
#include "script/heap_loan.h"

namespace metastore::script {
namespace {

constexpr uint64_t kAlignment = ArenaSpace::kAlignment;
constexpr size_t kUnit = 16;  // every block is a multiple of it
// Blocks up to kSmall have a class for each size; beyond, each doubling has kSteps classes.
constexpr size_t kSmall = 1024;
constexpr size_t kSteps = 4;
constexpr size_t kSmallClasses = kSmall / kUnit + 1;
constexpr size_t kClasses = kSmallClasses + 22 * kSteps;
// What a small script leaves stays in memory; beyond, it is given back.
constexpr uint64_t kKeptBytes = 4 << 20;
// An instruction's worth of copying.
constexpr size_t kBytesPerStep = 16;
constexpr uint64_t kStepsPerCheckpoint = 8192;

struct SizeClass {
  size_t index;
  size_t bytes;
};

SizeClass ClassOf(size_t size) {
  if (size <= kSmall) {
    const size_t units = (size + kUnit - 1) / kUnit;
    return {units, units * kUnit};
  }
  // The doubling (low, 2 low] that holds the size, and the quarter of it.
  const size_t low = std::bit_floor(size - 1);
  const size_t quarter = low / kSteps;
  const size_t step = (size - low + quarter - 1) / quarter;
  const size_t doubling = static_cast<size_t>(std::countr_zero(low) - std::countr_zero(kSmall));
  return {kSmallClasses + doubling * kSteps + step - 1, low + step * quarter};
}

}  // namespace

// At the arena's beginning, so that an image holds it.
struct Arena::Head {
  Arena* owner;
  uint64_t longest_text;
  uint64_t top;          // where what was never handed out begins
  void* free[kClasses];  // lists of returned blocks, linked through their first bytes
};

Arena::Arena() : base_(space_.base()) {
  Touch(sizeof(Head));
  head().owner = this;
  head().top = (sizeof(Head) + kUnit - 1) / kUnit * kUnit;
  touched_ = head().top;
}

void Arena::Touch(uint64_t bytes) {
  // Failing the script instead would make this replica differ from the others.
  CHECK_MSG(space_.Extend(bytes), "out of memory");
  touched_ = std::max(touched_, bytes);
}

Arena& Arena::Holding(const void* inside) {
  const uintptr_t base = reinterpret_cast<uintptr_t>(inside) / kAlignment * kAlignment;
  return *reinterpret_cast<Head*>(base)->owner;
}

void Arena::NoteText(uint64_t size) { head().longest_text = std::max(head().longest_text, size); }
uint64_t Arena::longest_text() const { return head().longest_text; }

void* Arena::Take(size_t size) {
  // Lua takes this for a lack of memory, and comes to an end also where it runs no instructions.
  if (steps_ > limits_.steps) return nullptr;
  const SizeClass wanted = ClassOf(size);
  void*& free = head().free[wanted.index];
  if (free != nullptr) return std::exchange(free, *static_cast<void**>(free));
  const uint64_t end = head().top + wanted.bytes;
  if (end > std::min(limits_.memory_bytes, kMaxBytes) ||
      (end > covered_bytes_ && end > (covered_bytes_ = HeapLoan::Cover(this, end)))) {
    // A table may be half resized now, and must not be gone on with.
    out_of_memory_ = true;
    Exhaust();
    return nullptr;
  }
  if (end > touched_) Touch(end);
  return base_ + std::exchange(head().top, end);
}

void Arena::Return(void* block, size_t size) {
  void*& free = head().free[ClassOf(size).index];
  *static_cast<void**>(block) = std::exchange(free, block);
}

void* Arena::Allocate(void* arena, void* block, size_t old_size, size_t new_size) {
  Arena& self = *static_cast<Arena*>(arena);
  if (new_size == 0) {
    if (block != nullptr) self.Return(block, old_size);
    return nullptr;
  }
  if (block == nullptr) {
    self.steps_ += new_size / kBytesPerStep;
    return self.Take(new_size);
  }
  if (ClassOf(old_size).index == ClassOf(new_size).index) return block;
  self.steps_ += new_size / kBytesPerStep;
  void* moved = self.Take(new_size);
  if (moved == nullptr) {
    // Lua relies on it that a block can shrink.
    return new_size < old_size ? block : nullptr;
  }
  std::memcpy(moved, block, std::min(old_size, new_size));
  self.Return(block, old_size);
  return moved;
}

void Arena::Begin(const Limits& limits) {
  limits_ = limits;
  steps_ = 0;
  checkpoint_ = std::min(kStepsPerCheckpoint, limits_.steps);
  out_of_memory_ = false;
  covered_bytes_ = outside_bytes = 0;
}

bool Arena::PassCheckpoint() {
  if (steps_ > limits_.steps) return false;
  if (!MayContinue()) {
    Exhaust();
    return false;
  }
  checkpoint_ = std::min(steps_ + kStepsPerCheckpoint, limits_.steps);
  return true;
}

std::string Arena::Image() const { return std::string(base_, head().top); }

void Arena::Shrink() { ShrinkTo(kKeptBytes); }

void Arena::ShrinkTo(uint64_t kept_bytes) {
  if (touched_ > kept_bytes) {
    space_.Shrink(kept_bytes, touched_);
    touched_ = kept_bytes;
  }
}

void Arena::Restore(std::string_view image) {
  // Pages that the image is about to fill again are kept.
  constexpr uint64_t kMegabyte = 1 << 20;
  ShrinkTo(std::max(kKeptBytes, (image.size() / kMegabyte + 1) * kMegabyte));
  Touch(image.size());
  std::memcpy(base_, image.data(), image.size());
}

void Charge(lua_State* lua, uint64_t steps) {
  void* arena;
  lua_getallocf(lua, &arena);
  // The hook of the virtual machine says the same, and keeps the script from going on.
  if (!static_cast<Arena*>(arena)->Charge(steps))
    luaL_error(lua, "the script has taken all its steps");
}

}  // namespace metastore::script
