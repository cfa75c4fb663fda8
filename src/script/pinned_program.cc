#include "script/pinned_program.h"

#include <utility>
#include <vector>

#include "script/heap_loan.h"

namespace metastore::script {
namespace {

// The part of the arena that stays in memory: the image, and the heap of a small run.
uint64_t KeptArenaBytes(uint64_t image_bytes) {
  constexpr uint64_t kMegabyte = 1 << 20;
  return (image_bytes / kMegabyte + 4) * kMegabyte;
}

}  // namespace

// Returns the heap to the system when a run ends, however it ends. A HeapLoan must not do that,
// because it would discard part of a large image, and because it may outlive the program.
class PinnedProgram::Use {
 public:
  explicit Use(PinnedProgram* program) : program_(program) {}
  ~Use() {
    Arena& arena = program_->vm_;
    HeapLoan::Forget(&arena);
    arena.ShrinkTo(KeptArenaBytes(program_->image_.size()));
  }
  Use(const Use&) = delete;
  Use& operator=(const Use&) = delete;

 private:
  PinnedProgram* const program_;
};

uint64_t PinnedProgram::RunsBeforePinning(uint64_t image_bytes, uint64_t steps) {
  constexpr uint64_t kStepsPerNewVm = 50'000;
  // A step takes about as long as copying 128 bytes.
  constexpr uint64_t kCopiedBytesPerStep = 512;
  return 1 + (steps + kStepsPerNewVm) * kCopiedBytesPerStep / image_bytes;
}

uint64_t PinnedProgram::BytesFor(uint64_t image_bytes) {
  return image_bytes + KeptArenaBytes(image_bytes);
}

std::unique_ptr<PinnedProgram> PinnedProgram::Make(Dialect dialect, ProgramKind kind,
                                                   std::string_view text) {
  // An arena that cannot be mapped ends the process.
  if (!ArenaSpace::Probe(Limits().memory_bytes).ok()) return nullptr;
  auto program = std::make_unique<PinnedProgram>(dialect);
  {
    const Use use(program.get());
    std::vector<Function> functions;
    Result<std::string> image = kind == ProgramKind::kLibrary ? program->vm_.Load(text, &functions)
                                                              : program->vm_.Compile(text);
    if (!image.ok()) return nullptr;
    program->image_ = std::move(*image);
  }
  program->written_ = WrittenPages::Watch(program->vm_.base(), program->image_.size());
  return program->written_ == nullptr ? nullptr : std::move(program);
}

End PinnedProgram::Run(const Call& call, const Limits& limits, Host* host, resp::Writer& reply) {
  copied_bytes_ = written_->Restore(image_.data());
  if (++runs_ % kRunsPerProtection == 0) written_->Protect();
  const Use use(this);
  return vm_.RunRestored(call, limits, host, reply);
}

}  // namespace metastore::script
