// The log items of a live import. An item of kind kFollow has one argument, a request:
//
//   request := kStart plan:bytes [slots:bytes]   replies +OK
//            | kStop generation force [adopted]  replies +OK
//            | kAdopt generation is_first page   replies with the generation
//            | kAttach generation source token   replies with the encoded ImportProgress
//            | kSteps source token first step*   replies with the number of steps applied so far;
//                                                while keys are stale, with that and SettledOffset
//   step    := kind number extra body:bytes      (all numbers are varints)
//
// `slots` are those for which a shard has chosen the masters in its plan.
//
// From engine::kNewHistories on, the pages of features/coordination/state/handover.h precede a
// kStop with `adopted`. The first removes all locks and changes the generation, which fences an
// earlier attempt.
//
// A link attaches with a new token, which fences every earlier link, and numbers its steps from 0.
// Apply runs only the next step, so a link can resend whatever has an unknown outcome.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "machine/fields.h"

namespace metastore::migration {

// Stored in the log: never renumber.
enum class ImportRequest : uint8_t { kStart = 0, kStop = 1, kAttach = 2, kSteps = 3, kAdopt = 4 };

template <class... Fields>
std::string EncodeRequest(ImportRequest request, const Fields&... fields) {
  std::string out;
  PutFields(&out, request, fields...);
  return out;
}

struct Step {
  // Stored in the log: never renumber.
  enum class Kind : uint8_t {
    kCommands = 0,       // body: commands, applied atomically; number, extra: offset, db after them
    kBeginSnapshot = 1,  // body: replication ID; number: size in bytes, or 0; extra: below
    kPurge = 2,          // deletes a merged source's earlier copy; repeats until that is done
    kChunk = 3,          // body: rdb/chunk.h; number: bytes of the snapshot read so far
    kEndSnapshot = 4,    // number, extra: the offset and db at which the stream starts
    kResume = 5,         // body: replication ID, which changes when the source fails over
    kInvalidate = 6,     // the source needs a new snapshot
    kLag = 7,            // number: the source's offset; extra: the lag in bytes
    kDown = 8,           // body: the cause; the link retries
    kFail = 9,           // body: the cause; the import waits for an operator
    // From engine::kRuleSets on. kRules allows the other two, and the commands below.
    kRules = 10,        // number: the commands::RuleSet of the source
    kBeginCopies = 11,  // kChunk steps follow, with values that the source had at this offset
    kEndCopies = 12,    // body: (db key:bytes exists)*, which are no longer stale
    // From engine::kWayBack on, a snapshot whose `extra` is 1 is loaded into shadow databases. Its
    // libraries follow this step, which replaces the data.
    kPublish = 13,  // body: the ScriptId of each library that the snapshot has
  };

  static constexpr uint64_t kUnknownLag = UINT64_MAX;

  void AppendTo(std::string* out) const { PutFields(out, kind, number, extra, body); }
  bool TakeFrom(std::string_view* in) { return TakeFields(in, kind, number, extra, body); }

  Kind kind = Kind::kCommands;
  std::string_view body = {};
  uint64_t number = 0;
  uint64_t extra = 0;
};

// Names that the link gives to commands of its own. The first is followed by the name of a command
// that cannot run here, and by its keys. The second is followed by a command that may be refused.
inline constexpr std::string_view kStaleCommand = "(stale)";
inline constexpr std::string_view kIndexCommand = "(index)";

//   command := db argc arg:bytes*
inline void AppendCommand(uint64_t db, std::span<const std::string_view> args, std::string* out) {
  PutFields(out, db, args.size());
  for (const std::string_view arg : args) PutBytes(out, arg);
}

inline bool TakeCommand(std::string_view* in, uint64_t* db, std::vector<std::string_view>* args) {
  size_t count = 0;
  if (!TakeFields(in, *db, count) || count == 0 || count > in->size()) return false;
  args->resize(count);
  for (std::string_view& arg : *args) {
    if (!TakeBytes(in, &arg)) return false;
  }
  return true;
}

}  // namespace metastore::migration
