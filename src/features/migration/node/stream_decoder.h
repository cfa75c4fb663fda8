// Turns a replication stream into steps: one for each command, or for each MULTI...EXEC. An offset
// inside a transaction is therefore never committed.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/algorithms/slot_set.h"
#include "commands/core/command_spec.h"
#include "engine/core/released_versions.h"
#include "features/migration/state/steps.h"
#include "resp/parser.h"
#include "resp/value.h"

namespace metastore::migration {

// The limit for one command or transaction. It admits the longest string.
inline constexpr size_t kMaxStepBytes = size_t{576} << 20;

using EmitStep = std::function<Status(const Step&)>;

// The error for a key that a merged source sends but does not own.
Status ForeignKey(std::string_view key);

// Ends the error for a key that metaStore cannot store.
inline constexpr std::string_view kSkipAdvice =
    "; migrate --skip-unsupported, or REPLICAOF with SKIPUNSUPPORTED, leaves such keys out";

class StreamDecoder {
 public:
  struct Options {
    uint64_t offset = 0;
    uint64_t db = 0;
    std::string_view slots = {};  // of a merged source
    commands::CommandFinder find_command = nullptr;
    size_t max_step_bytes = kMaxStepBytes;
    // That of the cluster, which an upgrade may raise at any time.
    std::function<uint8_t()> machine_version = [] { return engine::kMachineVersion; };
    // Called before each command that may create a Bloom filter with the source's defaults.
    std::function<Status()> check_filter_defaults = Status::Ok;
    // Those of this shard. Commands for other slots are left out, also from transactions.
    std::optional<SlotSet> kept_slots = std::nullopt;
    // Asks the source with COMMAND GETKEYS. Without it, unknown commands are left for apply to
    // refuse.
    std::function<Result<resp::Value>(commands::Args)> ask_keys = nullptr;
    bool skips_unsupported = false;
  };
  StreamDecoder(const Options& options, EmitStep emit);

  // Returns how many bytes it consumed; pass the rest again with what follows. kCorruption: the
  // stream cannot be imported. kBusy: the source needs a new snapshot. Errors of `emit` pass
  // through.
  Result<size_t> Decode(std::string_view bytes);

 private:
  Status OnCommand();
  Status AddCommand();
  bool StaysAboveDatabases() const;
  Status AddUnknownCommand();
  Status AddStaleKeys(const std::vector<resp::Value>& keys);
  const commands::CommandSpec* FindSpec() const;
  Result<bool> ConcernsShard() const;
  Status AdaptToMerge();
  Status Invalid(std::string_view cause) const;

  const Options options_;
  const EmitStep emit_;
  resp::Parser parser_;
  std::vector<std::string_view> args_;
  uint64_t offset_;
  uint64_t db_;
  bool in_transaction_ = false;
  std::string commands_;
};

}  // namespace metastore::migration
