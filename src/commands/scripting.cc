#include "commands/scripting.h"

#include <algorithm>
#include <utility>

#include "acl/user.h"
#include "base/dry_run.h"
#include "base/glob.h"
#include "base/log.h"
#include "base/memory_budget.h"
#include "base/parse.h"
#include "base/shortcuts.h"
#include "base/unwind.h"
#include "base/work_watch.h"
#include "commands/blocking.h"
#include "commands/core/errors.h"
#include "commands/core/keys.h"
#include "commands/core/notify.h"
#include "commands/core/reply_samples.h"
#include "commands/core/write_rules.h"
#include "commands/run/bounded_read.h"
#include "commands/run/full_databases.h"
#include "commands/run/run_command.h"
#include "commands/script_locals.h"
#include "commands/slots/script_slots.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/metered_view.h"
#include "engine/core/released_versions.h"
#include "engine/core/save_point.h"
#include "engine/core/uncharged.h"
#include "engine/reads/disk_wait.h"
#include "resp/refusal.h"
#include "resp/value.h"
#include "script/heap_loan.h"
#include "script/pinned_program.h"
#include "types/core/logical_size.h"
#include "types/string.h"

namespace metastore::commands {
namespace {

using script::Host;

Status Error(std::string line) { return errors::Custom(line); }

constexpr std::string_view kFlagsOption = "flags=";
constexpr std::string_view kScriptFlags[] = {"no-writes", "allow-oom", "allow-stale", "no-cluster",
                                             "allow-cross-slot-keys"};

// The first line of a source, "#!lua …", without the rest, which keeps its line numbers.
struct Shebang {
  std::vector<std::string> words;  // none: a quote is not closed
  std::string_view rest;
};
std::optional<Shebang> TakeShebang(std::string_view source) {
  const size_t end = source.find('\n');
  if (end == std::string_view::npos) return std::nullopt;
  Shebang shebang{{}, source.substr(end)};
  if (!SplitWords(source.substr(0, end), &shebang.words)) shebang.words.clear();
  return shebang;
}

// Keys and arguments behind numkeys, with Redis's errors.
struct Parameters {
  Args keys, args;
};
Result<Parameters> SplitParameters(Args args, const Status& no_number) {
  int64_t count;
  if (!ParseInt64(args[0], &count)) return no_number;
  if (count > static_cast<int64_t>(args.size()) - 1) {
    return Error("ERR Number of keys can't be greater than number of args");
  }
  if (count < 0) return Error("ERR Number of keys can't be negative");
  const auto keys = static_cast<size_t>(count);
  return Parameters{args.subspan(1, keys), args.subspan(1 + keys)};
}

bool Contains(const std::vector<std::string>& flags, std::string_view flag) {
  return std::find(flags.begin(), flags.end(), flag) != flags.end();
}

constexpr std::string_view kWriteInReadOnly =
    "ERR Can not execute a script with write flag using *_ro command.";

// The refusal is a status and not a reply, so that ONCE can tell it from a script's own error.
Status CheckSpace(const engine::Txn& txn, int db, const auto& flags) {
  if (!flags.declared || flags.no_writes || flags.allow_oom) return Status::Ok();
  RETURN_IF_ERROR(RulesOf(txn).CheckRoom(db));
  return RulesOf(txn).low_disk ? resp::kDiskFull.ToStatus(Code::kLimit) : Status::Ok();
}

// `reply` is the error with which a limit has stopped the script.
Status StopError(std::string_view reply, std::string_view name) {
  return errors::Limit(std::string(reply.substr(1, reply.size() - 3)) + "; script " +
                       std::string(name) + " had no effect");
}

script::Dialect DialectOf(uint8_t version) {
  if (version >= engine::kRedisNames) return script::Dialect::kRedis88;
  if (version >= engine::kBacklogs) return script::Dialect::kValkey9;
  if (version >= engine::kBoundedWork) return script::Dialect::kRedis8Uncollected;
  return version >= engine::kCurrentRedis ? script::Dialect::kRedis8 : script::Dialect::kRedis7;
}

// See kLongScriptSteps. A slow read of the keyspace that names no key walks over all keys.
uint64_t WeightOf(const CommandSpec& spec, Args args) {
  const bool walks = (spec.categories & kAclKeyspace) != 0 &&
                     (spec.flags & (kReadonly | kFast)) == kReadonly &&
                     FindKeys(spec, args).empty();
  return walks ? kKeyspaceWalkWeight : kCallWeight;
}

}  // namespace

bool DeclaresNoWrites(std::string_view source) {
  if (!source.starts_with("#!")) return false;
  const std::optional<Shebang> shebang = TakeShebang(source);
  return shebang && std::ranges::any_of(shebang->words, [](std::string_view word) {
           if (!word.starts_with(kFlagsOption)) return false;
           return std::ranges::count(SplitAtAny(word.substr(kFlagsOption.size()), ","),
                                     std::string_view("no-writes")) > 0;
         });
}

struct Scripting::Compiled {
  // `steps` are those of making the image from `code`.
  void SetImage(std::string made, std::string_view code, uint64_t steps) {
    image = std::move(made);
    making_steps = steps;
    if (image.size() < script::PinnedProgram::kMinImageBytes || !shortcuts::kPinnedScripts) return;
    text = code;
    runs_before_pinning = script::PinnedProgram::RunsBeforePinning(image.size(), steps);
  }
  uint64_t bytes() const {
    return source.size() + text.size() +
           (pinned ? script::PinnedProgram::BytesFor(pinned->image_bytes()) : image.size());
  }

  script::ProgramKind kind = script::ProgramKind::kScript;
  std::string name;    // of a script: its SHA-1
  std::string image;   // for the shared Vm, until the program is pinned
  std::string source;  // only if EVAL_RO has run it
  uint64_t flushes_before_source = 0;
  Flags flags;
  uint64_t making_steps = 0;
  bool was_kept = false;
  std::string text;                  // what pinning compiles
  uint64_t runs_before_pinning = 0;  // 0: it will not be pinned, or has been
  std::unique_ptr<script::PinnedProgram> pinned;
};

// redis.call: runs commands on the transaction of an entry, or on the view of a read.
class Scripting::Caller final : public Host, private EnclosingScript {
 public:
  Caller(Scripting* scripting, WriteContext* ctx, Flags flags)
      : scripting_(scripting),
        write_(ctx),
        view_(ctx->txn()),
        slots_(view_, &ctx->txn(), scripting->trace_.node()),
        user_(ctx->user()),
        db_(ctx->db()),
        read_only_(flags.no_writes) {
    may_add_data = flags.declared;
  }
  Caller(Scripting* scripting, const ReadContext& ctx)
      : scripting_(scripting),
        view_(ctx.view()),
        slots_(view_, /*txn=*/nullptr, scripting->trace_.node()),
        user_(ctx.user()),
        db_(ctx.db()),
        read_only_(true),
        seeds_(ctx.random()) {}

  // The error if the script may not start.
  Status Begin(Flags flags, Args keys) {
    return slots_.Begin(flags.no_cluster, flags.declared && !flags.allow_cross_slot_keys, keys);
  }

  Answer Call(Args args, int protocol, std::string* out) noexcept override {
    if (!DryRun::active()) return CallOrStop(args, protocol, out);
    const uint64_t misses = DryRun::misses();
    const Answer answer = CallOrStop(args, protocol, out);
    if (answer == Answer::kReplied) samples_.Pass(args, DryRun::misses() != misses, out);
    return answer;
  }

  Answer CallOrStop(Args args, int protocol, std::string* out) noexcept {
    const MemoryBudget::Temporaries temporaries;
    try {
      Run(args, protocol, out);
      if (reached_limit_) return Answer::kStop;
      // A reply lacks the parts that a dry run has skipped.
      if (std::string_view rest = *out; DryRun::active()) resp::TakeEncoded(&rest);
      return Answer::kReplied;
    } catch (const unwind::MemoryExceeded&) {
      *out = resp::Refusal{resp::Cause::kOtherMemory, "the script exceeds command-memory"}.Reply();
      return Answer::kStop;
    } catch (const unwind::CommandStopped& exceeded) {
      out->clear();
      resp::Writer(out, protocol).Error(exceeded.error.message());
      return Answer::kStop;
    } catch (const unwind::Interrupted&) {
      out->clear();
      resp::Writer(out, protocol).Error("ERR the script was interrupted");
      return Answer::kStop;
    } catch (const unwind::WouldWait&) {
      // The caller's NoDiskWait has noticed, and the script starts again on another thread.
      out->clear();
      resp::Writer(out, protocol).Error("ERR the script would wait for the disk");
      return Answer::kStop;
    } catch (...) {
      // Only Lua's own exceptions may unwind through Lua.
      if (!DryRun::active()) std::terminate();
      out->clear();
      resp::Writer(out, protocol).Null();
      return Answer::kReplied;
    }
  }

  void Run(Args args, int protocol, std::string* out) {
    work_ = 0;
    has_begun_ = false;
    command = Find(args);
    is_local_ = command.spec != nullptr && RunsAsScriptLocal(*command.spec, args, view_);
    ScriptTrace& trace = scripting_->trace_;
    if (const Status form = CheckForm(command.spec, args); !form.ok()) {
      trace.Rejected(command);
      return resp::Writer(out, protocol).Error(form.message());
    }
    const Status status = is_local_                                ? CallLocal(args, protocol, out)
                          : command.spec->handler.write != nullptr ? CallWrite(args, protocol, out)
                                                                   : CallRead(args, protocol, out);
    if (!has_begun_) return trace.Rejected(command);
    // A script that only reads has nothing to undo, so it may catch such an error.
    reached_limit_ |=
        status.code() == Code::kLimit && write_ != nullptr && write_->Has(engine::kBacklogs);
    trace.End(command, db_, args, *out);
    call_weight_ += work_ * kWeightPerCommandStep;
  }

  uint64_t work() const override { return work_; }

  uint8_t machine_version() const { return view_.machine_version(); }
  void set_watcher(ScriptWatcher* watcher) { watcher_ = watcher; }
  ScriptProgress Progress(uint64_t steps) const {
    return {steps, steps + call_weight_ > kLongScriptSteps};
  }
  bool MayContinue(uint64_t steps) noexcept override {
    steps_ = steps;
    if (MemoryBudget::GivesWay()) return false;
    return watcher_ == nullptr || watcher_->MayContinue(Progress(steps));
  }

  Result<bool> MayCall(Args args) override {
    const engine::UnpaidWork unpaid(view_);  // no poll may throw through Lua
    const NamedCommand asked = Find(args);
    if (asked.spec == nullptr) return Status::NotFound();
    return user_ == nullptr || user_->Check(asked, args, {db_}).ok();
  }

  void Log(int level, std::string_view line) override {
    needs_log_ |= IsTrial();  // it might otherwise write the line twice
    if ((write_ != nullptr && !write_->own()) || DryRun::active() || needs_log_) return;
    constexpr log::Level kLevels[] = {log::Level::kDebug, log::Level::kDebug, log::Level::kInfo,
                                      log::Level::kWarn};
    log::Write(kLevels[level], "script: {}", fmt::make_format_args(line));
  }

  bool needs_log() const { return needs_log_; }

 private:
  // See machine/trial_txn.h.
  bool IsTrial() const { return write_ != nullptr && !view_.in_apply(); }

  Route RouteOn(const engine::View* view) {
    return {
        .kind = Route::kScript,
        .view = view,
        .txn = write_ != nullptr ? &write_->txn() : nullptr,
        .sender = {.user = user_, .is_own = write_ != nullptr && write_->own(), .in_script = true},
        // Draws differ from call to call, and in the log they are the same on every replica.
        .seeds = write_ != nullptr ? &write_->txn().random() : &seeds_,
        .script = this};
  }

  Status BeginCall(Args args) override {
    RETURN_IF_ERROR(slots_.Check(command, args));
    has_begun_ = true;
    call_weight_ += WeightOf(*command.spec, args);
    scripting_->trace_.Begin(command, db_, args);
    if (is_local_) needs_log_ |= IsTrial();  // TIME, above all, is that of an entry
    if (is_local_ || command.spec->handler.write == nullptr) return Status::Ok();
    engine::Txn& txn = write_->txn();
    if (!std::exchange(has_effects, true)) RulesOf(txn).refused_script = false;
    may_add_data |= (command.spec->flags & kWrite) != 0;
    reached_limit_ = txn.weight().bytes() >= engine::kMaxEntryWeight && scripting_->limits_weight_;
    if (!reached_limit_) txn.observers().Notify(&engine::KeyObserver::BeginCommand);
    steps_before_write_ = txn.script_steps();
    if (!reached_limit_) return Status::Ok();
    return Error("ERR the script was stopped: it has written 1 GB, the limit for one script");
  }

  Status CallLocal(Args args, int protocol, std::string* out) {
    const engine::MeteredView view(view_);
    const ScriptLocals locals = {view, scripting_->subscribers_, &db_};
    Route route = RouteOn(&view);
    route.locals = &locals;
    resp::Writer reply(out, protocol);
    Status status = RunCommand(route, *command.spec, db_, args, reply).status;
    work_ = view.script_steps();
    return status;
  }

  Status CallWrite(Args args, int protocol, std::string* out) {
    resp::Writer reply(out, protocol);
    Status status = RunCommand(RouteOn(&view_), *command.spec, db_, args, reply).status;
    if (has_begun_) work_ = write_->txn().script_steps() - steps_before_write_;
    return status;
  }

  Status CallRead(Args args, int protocol, std::string* out) {
    const CommandSpec& spec = *command.spec;
    bool polls = true;
    const engine::MeteredView view(view_, [this, &polls] {
      if (polls) Poll();
    });
    Status status = RunWhole(RouteOn(&view), spec, db_, args, protocol, out);
    if (!has_begun_) return status;
    // Before what only the client's own node reads.
    polls = false;
    work_ = view.script_steps();
    const engine::NodeLocalWork uncharged(view_);
    if (spec.Has(Trait::kComparesStrings)) work_ += Size(args[1]) * Size(args[2]) / 4;
    if (write_ != nullptr && write_->own()) NotifyMisses(view, db_, spec, args, &write_->events());
    return status;
  }

  // Lets a read of many rows make its script long, and be ended in the middle.
  void Poll() override {
    call_weight_ += kWeightPerReadPoll;
    if (!MayContinue(steps_)) throw unwind::Interrupted();
  }

  NamedCommand Find(Args args) const {
    const CommandSpec* named = scripting_->find_command_(args[0]);
    while (named != nullptr && named->machine_version > view_.machine_version()) {
      named = named->predecessor;
    }
    if (named == nullptr) return {};
    const CommandSpec* found = FindSubcommand(named, args);
    if (found->machine_version > view_.machine_version()) found = named;
    const bool is_old_wait =
        found->Has(Trait::kAwaitsReplicas) && view_.machine_version() < engine::kRedisNames;
    return {found, found == named ? nullptr : named, is_old_wait ? uint32_t{kAclBlocking} : 0};
  }

  // Whether scripts can call the command with these arguments at all.
  Status CheckForm(const CommandSpec* spec, Args args) const {
    if (spec == nullptr) return Error("ERR Unknown Redis command called from script");
    const Handler& handler = spec->handler;
    const bool container = handler.write == nullptr && handler.read == nullptr &&
                           handler.local == nullptr && !spec->subcommands.empty();
    if (container && args.size() > 1) return Error("ERR Unknown Redis command called from script");
    const bool too_many = spec->Has(Trait::kFixedArityInScripts) && std::ssize(args) > -spec->arity;
    if (container || too_many || !ArityFits(*spec, args)) {
      return Error("ERR Wrong number of args calling Redis command from script");
    }
    const bool read =
        handler.read != nullptr && (handler.is_read == nullptr || handler.is_read(args));
    if (!is_local_ && ((spec->flags & kNoscript) != 0 || (handler.write == nullptr && !read))) {
      return Error("ERR This Redis command is not allowed from script");
    }
    if (read_only_ && handler.write != nullptr) {
      return Error("ERR Write commands are not allowed from read-only scripts.");
    }
    if (view_.machine_version() < engine::kCurrentRedis && HasBlockOption(*spec, args)) {
      return Error("ERR " + std::string(args[0]) +
                   " command is not allowed with BLOCK option from scripts");
    }
    return Status::Ok();
  }

  uint64_t Size(std::string_view key) const {
    const Result<types::String> string = types::String::Find(view_, db_, key);
    return string.ok() ? string->size() : 0;
  }

  Scripting* const scripting_;
  WriteContext* const write_ = nullptr;
  const engine::View& view_;
  ScriptSlots slots_;
  bool needs_log_ = false;
  bool reached_limit_ = false;
  const User* const user_;  // null: anything is allowed
  int db_;                  // SELECT holds until the script ends
  const bool read_only_;
  bool is_local_ = false;   // the current call is of a local command
  bool has_begun_ = false;  // and it was admitted
  uint64_t steps_before_write_ = 0;
  Random seeds_{0};     // of the calls where there is no entry
  uint64_t work_ = 0;   // of the last command
  uint64_t steps_ = 0;  // at the last MayContinue
  uint64_t call_weight_ = 0;
  ScriptWatcher* watcher_ = nullptr;
  ReplySamples samples_;
};

void Scripting::SetMachineVersion(uint8_t version) {
  const script::Dialect dialect = DialectOf(version);
  const bool takes_flag = version >= engine::kKeyLockingFlag;
  if (std::exchange(takes_locking_flag_, takes_flag) && !takes_flag) compiled_.Clear();
  if (std::exchange(dialect_, dialect) == dialect) return;
  // The math functions change at the same version, and an image holds constants folded with them.
  compiled_.Clear();
  vm_.reset();
}

Scripting::CompiledRef Scripting::Kept(const std::string& key) {
  return std::static_pointer_cast<Compiled>(compiled_.Find(key));
}

Scripting::CompiledRef Scripting::Keep(const std::string& key, CompiledRef compiled) {
  compiled->was_kept = true;
  compiled_.Keep(key, compiled, compiled->bytes());
  return compiled;
}

Scripting::CompiledRef Scripting::KeptToRun(const std::string& key) {
  CompiledRef kept = Kept(key);
  if (kept == nullptr || kept->runs_before_pinning == 0 || --kept->runs_before_pinning > 0) {
    return kept;
  }
  const std::string text = std::exchange(kept->text, {});
  // One program must not displace all others.
  if (script::PinnedProgram::BytesFor(kept->image.size()) <=
      script::CompiledCache::Capacity() / 2) {
    const engine::NodeLocalWork uncharged;
    kept->pinned = script::PinnedProgram::Make(dialect_, kept->kind, text);
  }
  if (kept->pinned != nullptr) std::string().swap(kept->image);
  return Keep(key, kept);
}

Result<Scripting::CompiledRef> Scripting::Compile(const types::ScriptId& id,
                                                  std::string_view source,
                                                  CompileWatch::Cause cause, bool keeps) {
  Compiled compiled;
  if (source.starts_with("#!")) {
    const std::optional<Shebang> shebang = TakeShebang(source);
    if (!shebang) return Error("ERR Invalid script shebang");
    if (shebang->words.empty()) return Error("ERR Invalid engine in script shebang");
    if (shebang->words[0] != "#!lua") {
      return Error("ERR Unexpected engine in script shebang: " + shebang->words[0]);
    }
    for (std::string_view word : std::span(shebang->words).subspan(1)) {
      if (!word.starts_with(kFlagsOption)) {
        return Error("ERR Unknown lua shebang option: " + std::string(word));
      }
      for (std::string_view flag : SplitAtAny(word.substr(kFlagsOption.size()), ",")) {
        if (takes_locking_flag_ && flag == "allow-key-locking") continue;
        if (std::find(std::begin(kScriptFlags), std::end(kScriptFlags), flag) ==
            std::end(kScriptFlags)) {
          return Error("ERR Unexpected flag in script shebang: " + std::string(flag));
        }
        compiled.flags.no_writes |= flag == "no-writes";
        compiled.flags.allow_oom |= flag == "allow-oom";
        compiled.flags.no_cluster |= flag == "no-cluster";
        compiled.flags.allow_cross_slot_keys |= flag == "allow-cross-slot-keys";
      }
    }
    compiled.flags.declared = true;
    source = shebang->rest;
  }
  CompileWatch watch(&vm(), cause);
  Result<std::string> image = vm().Compile(source);
  RETURN_IF_ERROR(watch.Finish());
  if (!image.ok()) return image.status();
  compiled.name = types::ToHex(id);
  compiled.SetImage(std::move(*image), source, vm().steps());
  CompiledRef made = std::make_shared<Compiled>(std::move(compiled));
  return keeps ? Keep(std::string(id.data(), id.size()), std::move(made)) : made;
}

void Scripting::ChargeCompiling(const engine::View& view, std::string_view source) {
  // An estimate for the heap and its image.
  constexpr uint64_t kBytesPerSourceByte = 16;
  if (view.machine_version() < engine::kFullBudget) return;
  const uint64_t bytes = kBytesPerSourceByte * source.size();
  // The image is kept while the script runs.
  view.machine_version() >= engine::kBacklogs ? MemoryBudget::Hold(bytes)
                                              : MemoryBudget::Require(bytes);
}

Status Scripting::Check(const types::ScriptId& id, std::string_view source) {
  const CompiledRef kept = Kept(std::string(id.data(), id.size()));
  if (kept == nullptr) return Compile(id, source, {.is_weighed = true}).status();
  WorkWatch::Add(CompileWatch::kStepWeight * kept->making_steps);
  return Status::Ok();
}

Result<Scripting::CompiledRef> Scripting::Find(const engine::View& view, const types::ScriptId& id,
                                               const std::string_view* source,
                                               CompileWatch::Cause cause, bool keeps) {
  if (CompiledRef kept = KeptToRun(std::string(id.data(), id.size()))) {
    if (cause.is_weighed) WorkWatch::Add(CompileWatch::kStepWeight * kept->making_steps);
    return kept;
  }
  if (source != nullptr) return Compile(id, *source, cause, keeps);
  std::optional<std::string> stored;
  {
    const engine::NodeLocalWork uncharged(view);  // other replicas may have it cached
    stored = types::ScriptSource(view, id);
  }
  if (!stored) return resp::kNoScript.ToStatus();
  return Compile(id, *stored, cause, keeps);
}

std::shared_ptr<const std::string> Scripting::ReadOnlySource(const types::ScriptId& id) {
  CompiledRef kept = Kept(std::string(id.data(), id.size()));
  if (kept == nullptr || kept->source.empty()) return nullptr;
  if (kept->flushes_before_source != types::ScriptFlushes()) return nullptr;
  return {kept, &kept->source};
}

Result<script::End> Scripting::Run(const Compiled& compiled, const script::Call& call,
                                   Caller* caller, ScriptWatcher* watcher, resp::Writer& reply) {
  script::PinnedProgram* const pinned = compiled.pinned.get();
  script::Call versioned = call;
  versioned.measures_reply = caller->machine_version() >= engine::kMeasuredReplies;
  const auto run = [&] {
    return pinned != nullptr ? pinned->Run(versioned, limits_, caller, reply)
                             : vm().Run(compiled.image, versioned, limits_, caller, reply);
  };
  if (watcher == nullptr) return run();
  caller->set_watcher(watcher);
  watcher->Begin(call.name, call.is_function);
  if (!watcher->MayContinue({})) return watcher->End({}, {});
  script::End end = script::End::kStopped;
  try {
    end = run();
  } catch (const unwind::MemoryExceeded&) {
    // The budget remains exceeded, so the command fails unless the watcher decides otherwise.
  } catch (const unwind::Interrupted&) {
    // It was waiting for memory, and the watcher has the error.
  }
  const script::Vm& used = pinned != nullptr ? pinned->vm() : vm();
  const std::string limit_error = MemoryBudget::CurrentIsExceeded() ? "" : used.LimitError();
  RETURN_IF_ERROR(watcher->End(caller->Progress(used.steps()), limit_error));
  return end;
}

Status Scripting::RunRead(const Compiled& compiled, const script::Call& call, Caller* caller,
                          resp::Writer& reply) {
  const size_t start = reply.out()->size();
  const Result<script::End> end = Run(compiled, call, caller, read_watcher_, reply);
  if (!end.ok() || *end != script::End::kStopped || dialect_ < script::Dialect::kValkey9 ||
      MemoryBudget::CurrentIsExceeded()) {
    return end.status();
  }
  return StopError(std::string_view(*reply.out()).substr(start), call.name);
}

Status Scripting::RunInLog(WriteContext& ctx, const Compiled& compiled, const script::Call& call,
                           Flags flags, resp::Writer& reply) {
  // Any replica may have had to compile it again, so a transaction of many such calls is long.
  WorkWatch::Weigh(
      std::min(CompileWatch::kStepWeight * compiled.making_steps, WorkWatch::kLongWeight / 16));
  Caller caller(this, &ctx, flags);
  RETURN_IF_ERROR(caller.Begin(flags, call.keys));
  script::Call seeded = call;
  const size_t start = reply.out()->size();
  engine::SavePoint save_point(&ctx.txn());
  seeded.seed = ctx.txn().random().Next();
  const bool is_current = ctx.Has(engine::kBacklogs);
  std::optional<script::HeapLoan> heap;
  if (is_current && ctx.txn().in_apply()) heap.emplace();
  WriteRules& rules = RulesOf(ctx.txn());
  rules.refused_script = false;
  const bool must_not_grow = rules.low_disk && rules.near_floor;
  const int64_t bytes_before = must_not_grow ? types::LogicalBytes(ctx.txn()) : 0;
  const FullDatabases others(ctx.txn(), ctx.db());
  const Result<script::End> end = Run(compiled, seeded, &caller, write_watcher_, reply);
  if (!end.ok()) throw unwind::CommandStopped{end.status()};
  if (caller.needs_log()) return Status(Code::kUnavailable);
  if (*end != script::End::kStopped) {
    // Redis has no such limit, so it undoes a transaction instead of splitting it.
    const bool is_refused = rules.low_disk && rules.refused_script && (*reply.out())[start] == '-';
    if (is_refused || (must_not_grow && types::LogicalBytes(ctx.txn()) > bytes_before)) {
      return resp::kDiskFull.ToStatus(Code::kLimit);
    }
    RETURN_IF_ERROR(others.CheckNoneHasGrown());
    save_point.Keep();
  } else if (is_current && !MemoryBudget::CurrentIsExceeded()) {
    return StopError(std::string_view(*reply.out()).substr(start), call.name);
  }
  return Status::Ok();
}

Status Scripting::Eval(WriteContext& ctx, const types::ScriptId& id, const std::string_view* source,
                       Args args, resp::Writer& reply) {
  const Result<Parameters> parameters = SplitParameters(args, Status(Code::kNotInteger));
  if (!parameters.ok()) return parameters.status();
  // What this thread has compiled says nothing of what the state knows.
  if (source == nullptr && !types::ScriptExists(ctx.txn(), id)) {
    return resp::kNoScript.ToStatus();
  }
  if (source != nullptr) ChargeCompiling(ctx.txn(), *source);
  // Some clients write their arguments into the text, so a script is cached from its second run on.
  // The golden logs of older versions record the reads that follow from caching it at once.
  const bool keeps = source == nullptr || ctx.txn().machine_version() < engine::kBoundedWork;
  const Result<CompiledRef> compiled =
      Find(ctx.txn(), id, source, {source != nullptr, CompilerWatcher(ctx)}, keeps);
  if (!compiled.ok()) return compiled.status();
  Flags flags = (*compiled)->flags;
  if (ctx.read_only()) {
    if (flags.declared && !flags.no_writes) return errors::Custom(kWriteInReadOnly);
    flags.no_writes = true;
  }
  if (source != nullptr && !types::ScriptExists(ctx.txn(), id)) {
    types::StoreEvaluatedScript(ctx.txn(), id, *source, &oldest_script_);
  } else if (!keeps && !(*compiled)->was_kept) {
    Keep(std::string(id.data(), id.size()), *compiled);
  }
  RETURN_IF_ERROR(CheckSpace(ctx.txn(), ctx.db(), flags));
  return RunInLog(ctx, **compiled,
                  {.name = (*compiled)->name,
                   .is_function = false,
                   .keys = parameters->keys,
                   .args = parameters->args},
                  flags, reply);
}

Status Scripting::Eval(ReadContext& ctx, const types::ScriptId& id, const std::string_view* source,
                       Args args, resp::Writer& reply) {
  const Result<Parameters> parameters = SplitParameters(args, Status(Code::kNotInteger));
  if (!parameters.ok()) return parameters.status();
  if (source != nullptr) ChargeCompiling(ctx.view(), *source);
  // This thread may have compiled a script that SCRIPT FLUSH has since removed.
  if (source == nullptr && ReadOnlySource(id) == nullptr && !types::ScriptExists(ctx.view(), id)) {
    return resp::kNoScript.ToStatus();
  }
  const Result<CompiledRef> compiled = Find(ctx.view(), id, source, {.reads = read_watcher_});
  if (!compiled.ok()) return compiled.status();
  if ((*compiled)->flags.declared && !(*compiled)->flags.no_writes)
    return errors::Custom(kWriteInReadOnly);
  if (source != nullptr) (*compiled)->flushes_before_source = types::ScriptFlushes();
  if (source != nullptr && (*compiled)->source.empty()) {
    (*compiled)->source = *source;
    Keep(std::string(id.data(), id.size()), *compiled);
  }
  Caller caller(this, ctx);
  RETURN_IF_ERROR(caller.Begin((*compiled)->flags, parameters->keys));
  const script::Call call = {.name = (*compiled)->name,
                             .is_function = false,
                             .keys = parameters->keys,
                             .args = parameters->args,
                             .seed = ctx.random().Next()};
  return RunRead(**compiled, call, &caller, reply);
}

// --- functions -------------------------------------------------------------------------------

Result<types::Library> Scripting::LoadLibrary(std::string_view code, uint64_t memory_bytes) {
  if (!code.starts_with("#!")) return Error("ERR Missing library metadata");
  const std::optional<Shebang> shebang = TakeShebang(code);
  if (!shebang || shebang->words.empty()) return Error("ERR Invalid library metadata");
  std::optional<std::string_view> name;
  for (std::string_view word : std::span(shebang->words).subspan(1)) {
    constexpr std::string_view kName = "name=";
    if (!script::IsLibraryWord(dialect_, word.substr(0, kName.size()), kName)) {
      return Error("ERR Invalid metadata value given: " + std::string(word));
    }
    if (name) return Error("ERR Invalid metadata value, name argument was given multiple times");
    name = word.substr(kName.size());
  }
  if (!name) return Error("ERR Library name was not given");
  if (!script::IsLibraryName(*name)) {
    return Error(
        "ERR Library names can only contain letters, numbers, or underscores(_) and must be at "
        "least one character long");
  }
  const std::string engine = shebang->words[0].substr(2);
  if (!EqualsIgnoreCase(engine, "lua")) {
    return Error("ERR Engine '" + engine + "' not found");
  }
  std::vector<script::Function> functions;
  WorkWatch::Add(code.size());
  CompileWatch watch(&vm(), {.is_weighed = true});
  const Result<std::string> image = vm().Load(shebang->rest, &functions, memory_bytes);
  RETURN_IF_ERROR(watch.Finish());
  if (!image.ok()) return image.status();
  types::Library library;
  library.name = *name;
  library.code = code;
  for (script::Function& function : functions) {
    types::FunctionInfo& info = library.functions.emplace_back();
    info.name = std::move(function.name);
    if (function.has_description) info.description = std::move(function.description);
    info.flags = std::move(function.flags);
  }
  return library;
}

Result<types::Library> Scripting::LoadLibrary(const WriteContext& ctx, std::string_view code) {
  uint64_t bytes = ctx.Has(engine::kFullBudget) ? limits_.memory_bytes : 0;
  // Its heap, the image of that and what it registers must fit in a large command's memory
  // together.
  constexpr uint64_t kSmallLibraryBytes = 64 << 20;
  if (ctx.Has(engine::kBacklogs)) bytes = std::min(bytes, std::max(kSmallLibraryBytes, bytes / 3));
  return LoadLibrary(code, bytes);
}

Result<Scripting::CompiledRef> Scripting::FindLibrary(const engine::View& view,
                                                      const types::FunctionPlace& place,
                                                      CompileWatch::Cause cause) {
  // No script's key is of this length.
  const std::string key = "library " + place.library + " " + std::to_string(place.version);
  if (CompiledRef kept = KeptToRun(key)) return kept;
  std::optional<types::Library> library;
  {
    const engine::NodeLocalWork uncharged(view);  // other replicas may have it cached
    library = types::FindLibrary(view, place.library);
  }
  CHECK_MSG(library.has_value(), "a function without its library");
  std::vector<script::Function> functions;
  const std::string_view code = TakeShebang(library->code)->rest;
  CompileWatch watch(&vm(), cause);
  Result<std::string> image = vm().Load(code, &functions);
  RETURN_IF_ERROR(watch.Finish());
  if (!image.ok()) return image.status();
  Compiled compiled;
  compiled.kind = script::ProgramKind::kLibrary;
  compiled.SetImage(std::move(*image), code, vm().steps());
  return Keep(key, std::make_shared<Compiled>(std::move(compiled)));
}

Scripting::Flags Scripting::FlagsOf(const types::FunctionPlace& function) {
  return {.declared = true,
          .no_writes = Contains(function.flags, "no-writes"),
          .allow_oom = Contains(function.flags, "allow-oom"),
          .no_cluster = Contains(function.flags, "no-cluster"),
          .allow_cross_slot_keys = Contains(function.flags, "allow-cross-slot-keys")};
}

Status Scripting::CallFunction(WriteContext& ctx, Args args, resp::Writer& reply) {
  const std::optional<types::FunctionPlace> place = types::FindFunction(ctx.txn(), args[0]);
  if (!place) return Error("ERR Function not found");
  const Result<Parameters> parameters =
      SplitParameters(args.subspan(1), Error("ERR Bad number of keys provided"));
  if (!parameters.ok()) return parameters.status();
  const Flags flags = FlagsOf(*place);
  if (ctx.read_only() && !flags.no_writes) return errors::Custom(kWriteInReadOnly);
  const Result<CompiledRef> library =
      FindLibrary(ctx.txn(), *place, {.reads = CompilerWatcher(ctx)});
  if (!library.ok()) return library.status();
  RETURN_IF_ERROR(CheckSpace(ctx.txn(), ctx.db(), flags));
  return RunInLog(ctx, **library,
                  {.name = place->name,
                   .is_function = true,
                   .keys = parameters->keys,
                   .args = parameters->args},
                  flags, reply);
}

Status Scripting::CallFunction(ReadContext& ctx, Args args, resp::Writer& reply) {
  const std::optional<types::FunctionPlace> place = types::FindFunction(ctx.view(), args[0]);
  if (!place) return Error("ERR Function not found");
  const Result<Parameters> parameters =
      SplitParameters(args.subspan(1), Error("ERR Bad number of keys provided"));
  if (!parameters.ok()) return parameters.status();
  if (!Contains(place->flags, "no-writes")) return errors::Custom(kWriteInReadOnly);
  const Result<CompiledRef> library = FindLibrary(ctx.view(), *place, {.reads = read_watcher_});
  if (!library.ok()) return library.status();
  Caller caller(this, ctx);
  RETURN_IF_ERROR(caller.Begin(FlagsOf(*place), parameters->keys));
  const script::Call call = {.name = place->name,
                             .is_function = true,
                             .keys = parameters->keys,
                             .args = parameters->args,
                             .seed = ctx.random().Next()};
  return RunRead(**library, call, &caller, reply);
}

}  // namespace metastore::commands
