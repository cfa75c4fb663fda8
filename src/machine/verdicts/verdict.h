// The log records that decide long scripts (docs/using/scripting.md). Each is the only argument of
// a kVerdict item, and such an item is the only one of its batch.
//
//   commit := 'c' entry:varint number:varint
//   abort  := 'a' entry:varint number:varint error:bytes
//   drop   := 'd' lane:varint (ticket:varint first:varint count:varint)*
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "resp/refusal.h"

namespace metastore::replica {

inline constexpr size_t kMaxVerdictErrorBytes = 512;

// Programs match the first sentence.
inline constexpr std::string_view kScriptKilledError =
    "ERR Script killed by user with SCRIPT KILL... It had no effect.";
inline constexpr std::string_view kScriptTimeoutError = "ERR the script was stopped after ";

inline bool IsKillOrTimeout(const resp::Refusal& error) {
  return error.cause == resp::Cause::kScriptKilled || error.cause == resp::Cause::kScriptRanTooLong;
}

// A run and its log entry. Scripts that may write are numbered from 0. The n-th command or part of
// a transaction (script_gate.h) has the number (n << kPartShift) - 1, and if it is aborted, the
// numbers of later scripts follow its own.
inline constexpr int kPartShift = 32;
struct RunId {
  uint64_t entry = 0;
  uint64_t number = 0;
  friend bool operator==(const RunId&, const RunId&) = default;
  friend bool operator<(const RunId& a, const RunId& b) {
    return a.entry != b.entry ? a.entry < b.entry : a.number < b.number;
  }
};

// Only a node that has seen the run become long proposes one. The first in the log counts.
struct Verdict {
  RunId run;
  std::string error;  // the reply of an aborted script; empty for a commit
  bool aborts() const { return !error.empty(); }
};

// Consecutive commands of a batch. Items without a reply are not numbered.
struct CommandRange {
  uint64_t ticket = 0;
  uint64_t first = 0;
  uint64_t count = 0;
};

// The commands of a killed client, which the record's own node has submitted before.
struct DropRequest {
  uint64_t lane = 0;
  std::vector<CommandRange> commands;
};

// A DropRequest and the batch that carried it.
struct Drop {
  uint64_t node = 0;
  uint64_t incarnation = 0;
  uint64_t seq = 0;
  DropRequest request;
};

std::string EncodeVerdict(const Verdict& verdict);
std::string EncodeDropRequest(const DropRequest& request);
// Empty if the record is malformed.
std::optional<std::variant<Verdict, DropRequest>> DecodeVerdictRecord(std::string_view record);

}  // namespace metastore::replica
