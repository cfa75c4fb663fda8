// Arena: the memory of one Lua state, and the account of what its script may take.
//
// Lua orders what is in a table by hashes, of tables and functions by the low 32 bits of their
// addresses. An arena begins at a multiple of 4 GB and hands out memory by nothing but the requests
// that came before, so these bits, and with them the order of pairs(), are the same in every
// process: replicas run a script with the same result.
//
// All that a state is made of lies between the arena's ends. So its bytes are an image of the
// state, and putting them back takes the state back to that moment, whatever a script has done
// since.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "script/arena_space.h"

struct lua_State;

namespace metastore::script {

// What one script may take. Replicas must be given the same, as a script that meets a limit ends
// there.
struct Limits {
  // Instructions of the virtual machine, and work of library functions in about such units.
  uint64_t steps = 100'000'000;
  // Of everything that the script has in memory, which in its worst case is twice what it uses.
  uint64_t memory_bytes = uint64_t{256} << 20;
  // These limits with no more memory than command-memory, unless that is 0.
  Limits Within(uint64_t command_memory_bytes) const {
    if (command_memory_bytes == 0 || command_memory_bytes >= memory_bytes) return *this;
    return {steps, command_memory_bytes};
  }
  friend bool operator==(const Limits&, const Limits&) = default;
};

// One thread at a time.
class Arena {
 public:
  static constexpr uint64_t kMaxBytes = ArenaSpace::kMaxBytes;  // of Limits::memory_bytes

  // Reserves addresses, not memory.
  Arena();
  virtual ~Arena() = default;
  Arena(const Arena&) = delete;
  Arena& operator=(const Arena&) = delete;

  // The one that has this address.
  static Arena& Holding(const void* inside);

  // A lua_Alloc whose first argument is the Arena. Null: a limit is reached.
  static void* Allocate(void* arena, void* block, size_t old_size, size_t new_size);

  // The limits of what follows; steps are counted from 0 again.
  void Begin(const Limits& limits);
  // False: the script has taken all its steps.
  bool Charge(uint64_t steps) {
    steps_ += steps;
    return steps_ <= checkpoint_ || PassCheckpoint();
  }
  // Uses up the remaining steps, which ends the script.
  void Exhaust() { steps_ = std::max(steps_, limits_.steps + 1); }
  uint64_t steps() const { return steps_; }
  const Limits& limits() const { return limits_; }
  // An allocation met the memory limit since Begin.
  bool out_of_memory() const { return out_of_memory_; }

  // The size of the longest text that was compiled, in bytes: no function is longer.
  void NoteText(uint64_t size);
  uint64_t longest_text() const;

  std::string Image() const;
  // An image of this arena, not of another.
  void Restore(std::string_view image);
  // Returns all but a few megabytes to the system. The state is unusable until Restore.
  void Shrink();
  // Returns what lies beyond `kept_bytes`, a multiple of 1 MB.
  void ShrinkTo(uint64_t kept_bytes);
  char* base() const { return base_; }

  // Memory that the script holds elsewhere for a moment. The heap must fit beside it.
  uint64_t outside_bytes = 0;
  bool hashes_whole_strings = false;  // see lua_work.cc

 protected:
  // Called by Charge every few thousand steps. False ends the script.
  virtual bool MayContinue() { return true; }

 private:
  struct Head;
  bool PassCheckpoint();
  Head& head() const { return *reinterpret_cast<Head*>(base_); }
  void* Take(size_t size);
  void Return(void* block, size_t size);
  // Makes the first `bytes` usable.
  void Touch(uint64_t bytes);

  ArenaSpace space_;
  char* const base_;
  Limits limits_;
  uint64_t steps_ = 0;
  uint64_t checkpoint_ = 0;  // at most limits_.steps
  bool out_of_memory_ = false;
  uint64_t covered_bytes_ = 0;  // by the HeapLoan, since Begin
  uint64_t touched_ = 0;        // bytes from base_ that may have memory
};

// Of the script that runs in `lua`: for library functions whose work grows with their arguments.
// Raises a Lua error when it has taken all its steps, so nothing may be held that only its caller
// would release. (Lua is built as C++: destructors run.)
void Charge(lua_State* lua, uint64_t steps);

}  // namespace metastore::script
