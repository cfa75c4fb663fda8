// Referee: tells the state machine what later log entries say about the work that it runs. A live
// node reads them as they commit; point-in-time recovery reads them from the archive.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "commands/script_watcher.h"
#include "machine/verdicts/verdict.h"

namespace metastore::replica {

enum class RunKind : uint8_t { kScript, kFunction, kCommand, kTransaction, kBackground };

struct ScriptRun {
  RunId id;
  std::string_view name;
  RunKind kind = RunKind::kScript;
  bool abortable = false;  // scripts are from state machine 10, commands and transactions from 11
  bool continues = false;  // its time counts from the start of the last run, in the same command
};

struct Ruling {
  std::string error;  // empty: the script's own outcome stands
  // The requests between the script's entry and its verdict. No replica has gone past the script
  // without knowing them, so all replicas skip the same commands.
  std::vector<Drop> drops = {};
  // No verdict will arrive: the node is stopping, or a snapshot replaces its state.
  bool abandons = false;
};

// The calls are those of commands::ScriptWatcher. Apply role.
class Referee {
 public:
  virtual ~Referee() = default;
  virtual void Begin(const ScriptRun& run) = 0;
  virtual bool MayContinue(const commands::ScriptProgress& progress) = 0;
  // Waits for the verdict if the run is long and abortable.
  virtual Ruling End(const commands::ScriptProgress& progress, std::string_view limit_error) = 0;
};

}  // namespace metastore::replica
