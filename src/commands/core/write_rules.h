// WriteRules: the conditions that the state machine sets for the commands that run on a Txn.
#pragma once

#include <string>
#include <string_view>

#include "commands/core/command_spec.h"
#include "commands/core/keys.h"
#include "engine/core/txn.h"
#include "resp/refusal.h"

namespace metastore::commands {

// Whether the command is refused while the disk is nearly full.
inline bool NeedsDiskSpace(const CommandSpec& spec) {
  return (spec.flags & kDenyOom) != 0 && !spec.Has(Trait::kMovesElement);
}

inline constexpr std::string_view kAdminOverHttpError =
    "ERR administrative commands are refused over HTTP; use the Redis port";

inline bool IsAdministrative(const CommandSpec& spec) {
  return (spec.flags & kAdmin) != 0 || (spec.categories & kAclAdmin) != 0 ||
         spec.Has(Trait::kReachesData);
}

// A write command that RunCommand has admitted.
struct WriteCall {
  // Calls its handler (commands/run/run_command.cc).
  Status Run() const;

  const CommandSpec& spec;
  WriteContext& context;
  Args args;
  resp::Writer& reply;
};

// Surrounds each single write command, also within scripts and transactions.
class WriteRecorder {
 public:
  virtual ~WriteRecorder() = default;
  virtual Status Record(const WriteCall& call) = 0;
  virtual void AddRecord(int slot, uint8_t tag, std::string_view record) = 0;
};

struct WriteRules {
  // For a command that may add data to the database.
  Status CheckRoom(int db) const {
    if (out_of_memory) return resp::kOverMaxMemory.ToStatus();
    if ((full_databases >> db & 1) == 0) return Status::Ok();
    const std::string reason =
        "command not allowed when used memory > 'maxmemory-databases' in database " +
        std::to_string(db) + ".";
    return resp::Refusal{resp::Cause::kMaxMemory, reason}.ToStatus();
  }

  // unwind::CommandStopped may be thrown. Background work must make progress instead.
  bool limits_work = false;
  // The steps that features have spent on following the writes of the running command.
  uint64_t upkeep_steps = 0;
  // REPLICAOF or `read-only` is in force, so only a source's commands may change or expire keys.
  bool follows_source = false;
  // The data exceeded maxmemory, with nothing to evict, when the current item began.
  bool out_of_memory = false;
  // The same for the limits of single databases, with a bit for each.
  uint32_t full_databases = 0;
  // The node that sent the current batch was below disk-reserve. It has refused other commands
  // itself, so this concerns only scripts.
  bool low_disk = false;
  // One of those has refused a call of the last script, which has not run any write.
  bool refused_script = false;
  // With low_disk: the log is about to stop, so no script may leave more data than it found.
  bool near_floor = false;
  // The running script came over HTTP, which refuses administrative commands.
  bool is_over_http = false;
  // Set while slots are copied to another shard.
  WriteRecorder* recorder = nullptr;
};

inline WriteRules& RulesOf(const engine::Txn& txn) { return txn.Attached<WriteRules>(); }

// Has the target of a slot move pass `record` to Participant::ImportRecord of the feature with this
// tag, after the writes that ran before this call. A rollback takes the record back. Nothing
// happens unless this node records the slot, so the caller's effects must not depend on the call.
inline void SpoolRecord(engine::Txn& txn, int slot, uint8_t tag, std::string_view record) {
  if (WriteRecorder* const recorder = RulesOf(txn).recorder) recorder->AddRecord(slot, tag, record);
}

}  // namespace metastore::commands
