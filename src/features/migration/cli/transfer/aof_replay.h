// AofReplay: computes the final state of an append-only file in a private, temporary database.
//
// The commands cannot run on the cluster. Its clients would see intermediate states, an old
// FLUSHALL would delete its own keys, and a key would expire before a later command renews its TTL.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "commands/core/rule_set.h"
#include "commands/scripting.h"
#include "disk/stream_files.h"
#include "engine/engine.h"
#include "features/migration/cli/transfer/inventory.h"
#include "rdb/output.h"

namespace metastore::migration {

class AofReplay {
 public:
  struct Options {
    std::string temp_dir;
    commands::CommandFinder find_command = nullptr;
    // Gets OnUnsupported for each command that cannot run.
    Inventory* visitor = nullptr;
    // Whether the base file had unsupported keys.
    bool has_skipped_keys = false;
    bool skip_failed_commands = false;
    // Of the server that wrote the file, if that is known.
    std::optional<commands::RuleSet> rules = std::nullopt;
  };
  // What may be dropped at the end of a file. Each value includes those before it.
  enum class Droppable : uint8_t {
    kNothing,
    kCutShort,    // as in Redis: a command or transaction that the end of the file cuts short
    kIncomplete,  // a last command or transaction, also if it ends in zero bytes
    kUnreadable,  // all from the first command that does not parse
  };

  static Result<std::unique_ptr<AofReplay>> Open(const Options& options);

  // For the base file.
  Status LoadChunk(std::string_view chunk);
  // Runs the commands in the rest of `in`. kCorruption names the offset and cause.
  Status Run(rdb::Input& in, Droppable droppable);
  Status WriteFile(const rdb::Sink& sink);
  uint64_t failed_commands() const { return failed_commands_; }

 private:
  AofReplay(const Options& options, TemporaryDirectory directory);
  engine::Txn& NextEntry();
  Status CommitIfLarge();
  Status RunOrSkip(uint64_t offset, std::vector<std::string_view> args);
  Status RunCommand(std::vector<std::string_view> args);
  bool ContinuesSkippedKey(commands::Args args);
  Status SkipUnknownCommand(commands::Args args);
  // Reports the key as unsupported, and deletes its earlier value.
  Status Skip(int db, std::string_view key, const std::string& type);

  Options options_;
  const TemporaryDirectory directory_;
  std::unique_ptr<engine::Engine> engine_;
  commands::Scripting scripting_;
  const int64_t now_ms_;
  uint64_t index_ = 0;
  uint64_t chunks_ = 0;
  uint64_t failed_commands_ = 0;
  int db_ = 0;
};

// Takes the rest of the input.
bool OnlyZerosAreLeft(rdb::Input& in);

}  // namespace metastore::migration
