// The run-length encoding of a sparse HyperLogLog (grammar in hyperloglog.cc). The same registers
// have many encodings and GET shows the stored one, so the rule for rewriting runs must not change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace metastore::types {

// Consecutive registers of one rank.
struct HllRun {
  static constexpr int kLongZerosTag = 0x40;
  static constexpr int kValueTag = 0x80;

  // Uses the shortest encoding. An empty run takes no bytes.
  static HllRun Of(int rank, int length);
  // Returns nothing if the value ends before the run does.
  static constexpr std::optional<HllRun> Read(std::string_view value, size_t at) {
    if (at >= value.size()) return std::nullopt;
    const auto byte = static_cast<uint8_t>(value[at]);
    if (byte >= kValueTag) return HllRun{(byte >> 2 & 0x1f) + 1, (byte & 3) + 1, 1};
    if (byte < kLongZerosTag) return HllRun{0, byte + 1, 1};
    if (at + 1 >= value.size()) return std::nullopt;
    return HllRun{0, ((byte & 0x3f) << 8 | static_cast<uint8_t>(value[at + 1])) + 1, 2};
  }
  void AppendTo(std::string* out) const;

  int rank = 0;
  int length = 0;
  size_t bytes = 0;
};

// Raises registers of one sparse value by re-encoding a window of runs. The window keeps its
// position between calls, so updates in ascending order rarely rescan the value.
class HllRunEditor {
 public:
  enum class Outcome : uint8_t { kUnchanged, kRaised, kNeedsDense, kCorrupt };

  // The runs start at offset `begin`. The value does not grow beyond `max_bytes`.
  HllRunEditor(size_t begin, size_t max_bytes)
      : begin_(begin), max_bytes_(max_bytes), window_{begin, 0} {}

  // Modifies the value only for kRaised. Nothing else may modify its runs between calls.
  Outcome Raise(std::string* value, int index, int rank);

 private:
  struct Position {
    size_t offset;
    int index;
  };

  // Returns the start of the register's run, or the end of the readable runs. Moves the window to
  // the preceding run, if there is one.
  Position Seek(std::string_view value, int index);

  size_t begin_;
  size_t max_bytes_;
  Position window_;
};

}  // namespace metastore::types
