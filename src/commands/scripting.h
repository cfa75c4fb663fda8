// Scripting: runs the scripts and functions of the state for one thread: apply has one, and each io
// loop for those that only read. What is compiled is kept, so a script costs its run and the copy
// of a small state.
//
// Scripts that may write run in the log, on every replica: src/script gives them the same memory,
// time and chance everywhere, and no command whose reply depends on the node.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/unwind.h"
#include "commands/core/command_spec.h"
#include "commands/core/compile_watch.h"
#include "commands/script_trace.h"
#include "commands/script_watcher.h"
#include "script/compiled_cache.h"
#include "script/vm.h"
#include "types/script_store.h"

namespace metastore::commands {

// Whether the script's shebang line has the flag no-writes.
bool DeclaresNoWrites(std::string_view source);

class Scripting {
 public:
  using Finder = std::function<const CommandSpec*(std::string_view name)>;
  explicit Scripting(Finder find_command) : find_command_(std::move(find_command)) {}

  // Of the scripts to come. Where they write, all replicas must have the same.
  void set_limits(const script::Limits& limits) { limits_ = limits; }
  // The same holds for the state-machine version, which selects the dialect of Lua.
  void SetMachineVersion(uint8_t version);
  // See EntryBudget::limits_weight.
  void set_limits_weight(bool limits) { limits_weight_ = limits; }
  // Call it after rolling back a FUNCTION LOAD, because the library's version is used again.
  void ForgetCompiled() { compiled_.Clear(); }
  // For PUBSUB. The pointer outlives the object.
  void set_subscribers(const engine::SubscriberCounts* subscribers) { subscribers_ = subscribers; }
  ScriptTrace& trace() { return trace_; }
  // For scripts that may write, and for those that only read. Each is null or outlives its runs.
  // With the first, a write command may throw unwind::CommandStopped.
  void set_write_watcher(ScriptWatcher* watcher) { write_watcher_ = watcher; }
  void set_read_watcher(ScriptWatcher* watcher) { read_watcher_ = watcher; }

  // EVAL and EVALSHA: args are numkeys, the keys and the arguments. Without a source the id must be
  // one that the state knows. A script that meets a limit has no effects.
  Status Eval(WriteContext& ctx, const types::ScriptId& id, const std::string_view* source,
              Args args, resp::Writer& reply);
  // EVAL_RO and EVALSHA_RO. A source is known to this thread until the next SCRIPT FLUSH.
  Status Eval(ReadContext& ctx, const types::ScriptId& id, const std::string_view* source,
              Args args, resp::Writer& reply);

  // The source of a script that is known to this thread because EVAL_RO has run it; null if none.
  std::shared_ptr<const std::string> ReadOnlySource(const types::ScriptId& id);

  // Compiles the script; the error says why it is none.
  Status Check(const types::ScriptId& id, std::string_view source);

  // FCALL and FCALL_RO: args are the name, numkeys, the keys and the arguments.
  Status CallFunction(WriteContext& ctx, Args args, resp::Writer& reply);
  Status CallFunction(ReadContext& ctx, Args args, resp::Writer& reply);

  // Runs the code of a library, to learn its functions. The name is not checked against others.
  Result<types::Library> LoadLibrary(std::string_view code, uint64_t memory_bytes = 0);
  // For a client's new library, which from state machine 11 may take no more memory than a run.
  Result<types::Library> LoadLibrary(const WriteContext& ctx, std::string_view code);
  // Charges a write for compiling `source`, whether or not this replica has it in its cache.
  static void ChargeCompiling(const engine::View& view, std::string_view source);
  // Of the last script or library that was not pinned.
  uint64_t steps() const { return vm_ == nullptr ? 0 : vm_->steps(); }

 private:
  struct Flags {
    bool declared = false;  // a function, or a script with a shebang line
    bool no_writes = false;
    bool allow_oom = false;
    bool no_cluster = false;
    bool allow_cross_slot_keys = false;
  };
  struct Compiled;
  // Another thread may evict it from the cache while it runs.
  using CompiledRef = std::shared_ptr<Compiled>;
  class Caller;

  Result<CompiledRef> Compile(const types::ScriptId& id, std::string_view source,
                              CompileWatch::Cause cause, bool keeps = true);
  // Finds the compiled script, or compiles it. kReply: NOSCRIPT, or why it cannot be.
  Result<CompiledRef> Find(const engine::View& view, const types::ScriptId& id,
                           const std::string_view* source, CompileWatch::Cause cause,
                           bool keeps = true);
  Result<CompiledRef> FindLibrary(const engine::View& view, const types::FunctionPlace& place,
                                  CompileWatch::Cause cause);
  CompiledRef Keep(const std::string& key, CompiledRef compiled);
  CompiledRef Kept(const std::string& key);
  // Kept, for a run. It pins a large program that is run often (script/pinned_program.h).
  CompiledRef KeptToRun(const std::string& key);
  script::Vm& vm() {
    if (vm_ == nullptr) vm_ = std::make_unique<script::Vm>(dialect_);
    return *vm_;
  }
  // The watcher's error, if any, replaces the reply, which may be incomplete then.
  Result<script::End> Run(const Compiled& compiled, const script::Call& call, Caller* caller,
                          ScriptWatcher* watcher, resp::Writer& reply);
  Status RunRead(const Compiled& compiled, const script::Call& call, Caller* caller,
                 resp::Writer& reply);
  // Runs it in the transaction, and takes back what it did where it met a limit.
  Status RunInLog(WriteContext& ctx, const Compiled& compiled, const script::Call& call,
                  Flags flags, resp::Writer& reply);
  // A write that runs outside apply is stopped like a read while it compiles.
  ScriptWatcher* CompilerWatcher(WriteContext& ctx) const {
    return ctx.txn().in_apply() ? nullptr : write_watcher_;
  }
  static Flags FlagsOf(const types::FunctionPlace& function);

  const Finder find_command_;
  script::Limits limits_;
  script::Dialect dialect_ = script::Dialect::kRedis88;
  bool limits_weight_ = true;
  bool takes_locking_flag_ = true;
  const engine::SubscriberCounts* subscribers_ = nullptr;
  ScriptTrace trace_;
  ScriptWatcher* write_watcher_ = nullptr;
  ScriptWatcher* read_watcher_ = nullptr;
  std::unique_ptr<script::Vm> vm_;  // made with the first script: it takes many addresses
  script::CompiledCache compiled_;
  // Scripts of the log never become older than this, whatever state a snapshot brings.
  uint64_t oldest_script_ = 0;
};

}  // namespace metastore::commands
