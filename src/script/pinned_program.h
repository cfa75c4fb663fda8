// PinnedProgram: a large script or library in a Vm of its own, so that a run does not pay for the
// size of its image.
//
// A shared Vm copies the whole image before each run. Here the image stays in the arena, and only
// the pages that earlier runs wrote are copied. Every run starts from the same bytes either way, so
// replies, steps and limits do not depend on whether a node has pinned the program.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "script/vm.h"
#include "script/written_pages.h"

namespace metastore::script {

enum class ProgramKind : uint8_t { kScript, kLibrary };

// One thread uses it. Any thread may destroy it between runs.
class PinnedProgram {
 public:
  // A run writes to so much of a smaller image that pinning it gains nothing.
  static constexpr uint64_t kMinImageBytes = 96 << 10;
  // The pages that are copied are forgotten after this many runs, so that a run which wrote to all
  // of them, by collecting garbage for example, slows down only so many others.
  static constexpr uint64_t kRunsPerProtection = 1024;

  // The number of runs whose copies cost several times as much as pinning. `steps` are those of
  // compiling or loading the program, which pinning repeats.
  static uint64_t RunsBeforePinning(uint64_t image_bytes, uint64_t steps);
  // The most memory that a pinned program holds between runs.
  static uint64_t BytesFor(uint64_t image_bytes);

  // Compiles or loads `text` as Vm does, without charging the running command. Null: the text has
  // an error, or the process has no addresses to spare.
  static std::unique_ptr<PinnedProgram> Make(Dialect dialect, ProgramKind kind,
                                             std::string_view text);
  explicit PinnedProgram(Dialect dialect) : vm_(dialect) {}

  End Run(const Call& call, const Limits& limits, Host* host, resp::Writer& reply);
  // For the steps and the limit error of the last run.
  const Vm& vm() const { return vm_; }
  uint64_t image_bytes() const { return image_.size(); }
  // Of the image, before the last run.
  uint64_t copied_bytes() const { return copied_bytes_; }

 private:
  class Use;

  Vm vm_;
  std::string image_;
  std::unique_ptr<WrittenPages> written_;  // destroyed before the arena is unmapped
  uint64_t runs_ = 0;
  uint64_t copied_bytes_ = 0;
};

}  // namespace metastore::script
