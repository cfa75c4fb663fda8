// Route: the way by which a command has reached its handler. RunCommand derives from it which rules
// apply, who pays for the command's memory, and what is counted.
#pragma once

#include <cstddef>
#include <cstdint>

#include "acl/selector.h"
#include "base/random.h"
#include "commands/core/budgeted.h"
#include "commands/core/context.h"
#include "types/core/key_uses.h"
#include "types/core/lookups.h"

namespace metastore::commands {

struct ScriptLocals;

// The script whose redis.call is running.
class EnclosingScript {
 public:
  // Called when the command is admitted. An error replaces the command.
  virtual Status BeginCall(Args args) = 0;
  // Called at intervals while a read matches patterns. It may throw.
  virtual void Poll() = 0;

  NamedCommand command;
  // A script is not refused halfway: it was checked at its start, or it has already written.
  bool may_add_data = false;
  bool has_effects = false;  // it has written or published

 protected:
  ~EnclosingScript() = default;
};

struct Route {
  enum Kind : uint8_t {
    // The client's node answers from its own state. All reads of a node share one pool of memory,
    // and so do these.
    kLocal,
    // A read that only the client's node runs.
    kRead,
    // All replicas run the command, under the budget of its entry. It is a write, or a read of a
    // transaction.
    kLog,
    // A write of an import or a slot move. It is like kLog, but another server has admitted it.
    kReplay,
    // A read under ONCE, which may use `memory_bytes`.
    kStored,
    // A write that is tried on a View, and may use `memory_bytes`. It has nothing to roll back.
    kTrial,
    // A script calls the command, pays for it, and handles the exceptions that stop the script.
    kScript,
    // Nothing is checked or charged: a tool replays a file, or a read that has succeeded is
    // repeated.
    kUnmetered,
  };
  // Which commands count as uses of their keys. kExplicit is for CLIENT NO-TOUCH.
  enum class Touch : uint8_t { kAll, kExplicit, kNone };

  Kind kind;
  const engine::View* view = nullptr;  // null for kLocal
  engine::Txn* txn = nullptr;          // the same object, or null if the command cannot write
  Sender sender = {};

  // A read draws its seed from `seeds` once it is admitted, or has `seed` if that is null.
  Random* seeds = nullptr;
  uint64_t seed = 0;

  // Where these are null, the command is counted with the work that encloses it.
  types::Lookups* lookups = nullptr;
  types::UseRecorder* uses = nullptr;
  Touch touch = Touch::kAll;

  EntryBudget* entry = nullptr;    // for kLog and kReplay
  uint64_t memory_bytes = 0;       // for kStored and kTrial
  size_t earlier_reply_bytes = 0;  // of its transaction; kRead pays for those too

  server::LocalContext* local = nullptr;  // for kLocal
  EnclosingScript* script = nullptr;      // for kScript
  const ScriptLocals* locals = nullptr;   // for kScript, if the command is a local one
};

}  // namespace metastore::commands
