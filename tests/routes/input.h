// The input of the fuzzer of all routes: two bytes of set-up, and then steps of a fixed size. A
// step names its commands by a hash, so a corpus keeps its meaning when the command table grows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "commands/core/command_table.h"

namespace metastore::routes {

inline constexpr size_t kSetupBytes = 2;
// step := action:u8 command:be16 inner_command:be16 choice:u8*
inline constexpr size_t kStepBytes = 24;
inline constexpr size_t kMaxSteps = 48;

// The decisions of one step. After its bytes are used up, a generator seeded with them continues.
class Choices {
 public:
  explicit Choices(std::string_view step);

  uint8_t action() const { return static_cast<uint8_t>(step_[0]); }
  // The step's command at depth 0, and the one that a prefix or script runs at greater depths.
  const server::Command& CommandAt(int depth);
  size_t Below(size_t bound);
  bool OneIn(size_t odds) { return Below(odds) == odds - 1; }
  template <class Range>
  auto Among(const Range& range) {
    return *(std::begin(range) + Below(std::size(range)));
  }

 private:
  const std::string_view step_;
  size_t next_;
  Random random_;
};

// Every command of the table that can stand in the log or run on a View.
const std::vector<const server::Command*>& AllCommands();

// A long random sequence, most of whose commands belong to one group.
std::string NewInput(Random& random);
// Inserts, removes, repeats or changes steps. A new step tends to use the data type of an old one.
void Mutate(Random& random, std::string* input);

}  // namespace metastore::routes
