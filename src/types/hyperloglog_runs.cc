#include "types/hyperloglog_runs.h"

#include <array>
#include <utility>

namespace metastore::types {
namespace {

constexpr int kMaxShortZeros = 64;
constexpr int kMaxRank = 32;
constexpr int kMaxValueRun = 4;
// Runs outside the window keep their encoding even if they could be combined.
constexpr int kWindowRuns = 6;

// The length of the run that each byte encodes, or 0 if a second byte follows. Seeking through this
// table avoids an unpredictable branch on the kind of run.
constexpr auto kLengths = [] {
  std::array<uint8_t, 256> lengths{};
  for (size_t i = 0; i < lengths.size(); ++i) {
    const auto byte = static_cast<char>(i);
    lengths[i] = static_cast<uint8_t>(HllRun::Read({&byte, 1}, 0).value_or(HllRun{}).length);
  }
  return lengths;
}();

// Encodes a stream of runs. A run of non-zero rank absorbs its successors while they fit whole.
class WindowEncoder {
 public:
  bool full() const { return runs_ == kWindowRuns; }

  void Add(const HllRun& run) {
    if (run.length == 0) return;
    ++runs_;
    if (run.rank > 0 && run.rank == open_.rank && open_.length + run.length <= kMaxValueRun) {
      open_.length += run.length;
    } else {
      std::exchange(open_, run).AppendTo(&bytes_);
    }
  }

  std::string_view Finish() {
    open_.AppendTo(&bytes_);
    return bytes_;
  }

 private:
  std::string bytes_;
  HllRun open_;
  int runs_ = 0;
};

}  // namespace

HllRun HllRun::Of(int rank, int length) {
  if (length == 0) return {};
  return {rank, length, length > kMaxShortZeros ? size_t{2} : size_t{1}};
}

void HllRun::AppendTo(std::string* out) const {
  if (length == 0) return;
  const int code = (rank > 0 ? kValueTag | (rank - 1) << 2 : 0) | (length - 1);
  if (bytes == 2) out->push_back(static_cast<char>(kLongZerosTag | code >> 8));
  out->push_back(static_cast<char>(code));
}

HllRunEditor::Position HllRunEditor::Seek(std::string_view value, int index) {
  const std::optional<HllRun> first = HllRun::Read(value, window_.offset);
  Position window = first && window_.index + first->length <= index ? window_ : Position{begin_, 0};
  Position at = window;
  while (at.offset < value.size()) {
    HllRun run{.length = kLengths[static_cast<uint8_t>(value[at.offset])], .bytes = 1};
    if (run.length == 0) [[unlikely]] {
      run = HllRun::Read(value, at.offset).value_or(HllRun{});
    }
    if (run.length == 0 || at.index + run.length > index) break;
    window = std::exchange(at, {at.offset + run.bytes, at.index + run.length});
  }
  window_ = window;
  return at;
}

HllRunEditor::Outcome HllRunEditor::Raise(std::string* value, int index, int rank) {
  if (rank > kMaxRank) return Outcome::kNeedsDense;
  const Position target = Seek(*value, index);
  const std::optional<HllRun> old = HllRun::Read(*value, target.offset);
  if (!old) return Outcome::kCorrupt;
  if (old->rank >= rank) return Outcome::kUnchanged;

  const HllRun left = HllRun::Of(old->rank, index - target.index);
  const HllRun raised = HllRun::Of(rank, 1);
  const HllRun right = HllRun::Of(old->rank, old->length - left.length - 1);
  // The limit applies to the size before runs are combined.
  const size_t size = value->size() - old->bytes + left.bytes + raised.bytes + right.bytes;
  if (size > value->size() && size > max_bytes_) return Outcome::kNeedsDense;

  WindowEncoder encoder;
  size_t end = window_.offset;
  while (!encoder.full()) {
    const std::optional<HllRun> run = HllRun::Read(*value, end);
    if (!run) break;
    if (end == target.offset) {
      for (const HllRun& piece : {left, raised, right}) encoder.Add(piece);
    } else {
      encoder.Add(*run);
    }
    end += run->bytes;
  }
  value->replace(window_.offset, end - window_.offset, encoder.Finish());
  return Outcome::kRaised;
}

}  // namespace metastore::types
