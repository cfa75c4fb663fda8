#include "commands/scripting.h"

#include <algorithm>
#include <utility>

#include "acl/user.h"
#include "base/algorithms/elementary.h"
#include "base/log.h"
#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/blocking.h"
#include "commands/core/bounded_read.h"
#include "commands/core/errors.h"
#include "commands/core/integers.h"
#include "commands/core/keys.h"
#include "commands/core/notify.h"
#include "engine/core/metered_view.h"
#include "engine/core/save_point.h"
#include "types/string.h"

namespace metastore::commands {
namespace {

using script::Host;

Status Error(std::string line) { return errors::Custom(line); }

constexpr std::string_view kScriptFlags[] = {"no-writes", "allow-oom", "allow-stale", "no-cluster",
                                             "allow-cross-slot-keys"};

std::vector<std::string_view> Split(std::string_view text, char at) {
  std::vector<std::string_view> parts;
  while (!text.empty()) {
    const size_t end = std::min(text.find(at), text.size());
    if (end > 0) parts.push_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return parts;
}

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

// An image holds folded constants and whatever a library computed while loading, so images made
// with the legacy math functions are cached under their own keys.
constexpr char kLegacyMathSuffix[] = " with legacy math functions";

constexpr std::string_view kWriteInReadOnly =
    "ERR Can not execute a script with write flag using *_ro command.";

}  // namespace

// redis.call: runs commands on the transaction of an entry, or on the view of a read.
class Scripting::Caller final : public Host {
 public:
  Caller(const Finder& find, WriteContext* ctx, bool read_only)
      : find_(find),
        write_(ctx),
        view_(ctx->txn()),
        user_(ctx->user()),
        db_(ctx->db()),
        read_only_(read_only) {}
  Caller(const Finder& find, const ReadContext& ctx)
      : find_(find),
        view_(ctx.view()),
        user_(ctx.user()),
        db_(ctx.db()),
        read_only_(true),
        seeds_(ctx.random()) {}

  Answer Call(Args args, int protocol, std::string* out) noexcept override {
    const MemoryBudget::Temporaries temporaries;
    try {
      return Run(args, protocol, out);
    } catch (const MemoryBudget::Exceeded&) {
      out->clear();
      resp::Writer(out, protocol).Error("OOM the script exceeds command-memory");
      return Answer::kStop;
    }
  }

  Answer Run(Args args, int protocol, std::string* out) {
    work_ = 0;
    resp::Writer reply(out, protocol);
    const NamedCommand command = Find(args);
    const CommandSpec* spec = command.spec;
    std::string refusal = Refusal(spec, args);
    if (refusal.empty() && user_ != nullptr) refusal = Denial(command, args);
    if (!refusal.empty()) {
      reply.Error(refusal);
      return Answer::kReplied;
    }
    const Handler& handler = spec->handler;
    if (handler.write != nullptr) {
      if (write_->txn().weight().bytes() >= engine::kMaxEntryWeight) {
        reply.Error("ERR the script was stopped: it has written 1 GB, the limit for one script");
        return Answer::kStop;
      }
      WriteContext ctx(write_->txn(), db_);
      ctx.set_own(write_->own());
      ctx.set_in_script();
      const uint64_t before = write_->txn().work();
      Finish(handler.write(ctx, args, reply), out, reply);
      work_ = write_->txn().work() - before;
    } else if (handler.read != nullptr) {
      // Draws differ from call to call, and those of a script in the log are the same on every
      // replica.
      const engine::MeteredView view(view_);
      ReadContext ctx(view, db_, write_ != nullptr ? write_->txn().random().Next() : seeds_.Next());
      ctx.set_in_script();
      RunWhole(*spec, ctx, args, protocol, kMaxWholeReplyBytes, out);
      // Before what only the client's own node reads.
      work_ = view.steps();
      if (spec->name == "lcs") work_ += Size(args[1]) * Size(args[2]) / 4;
      if (write_ != nullptr && write_->own()) NotifyMisses(ctx, *spec, args, &write_->events());
    } else {
      Finish(RunLocal(spec->name, args, reply), out, reply);
    }
    return Answer::kReplied;
  }

  uint64_t work() const override { return work_; }

  Result<bool> MayCall(Args args) override {
    const NamedCommand command = Find(args);
    if (command.spec == nullptr) return Status::NotFound();
    return user_ == nullptr || user_->Check(command, args).ok();
  }

  void Log(int level, std::string_view line) override {
    if (write_ != nullptr && !write_->own()) return;
    constexpr log::Level kLevels[] = {log::Level::kDebug, log::Level::kDebug, log::Level::kInfo,
                                      log::Level::kWarn};
    log::Write(kLevels[level], "script: {}", fmt::make_format_args(line));
  }

 private:
  NamedCommand Find(Args args) const {
    const CommandSpec* command = find_(args[0]);
    if (command == nullptr || command->machine_version > view_.machine_version()) return {};
    const CommandSpec* found = FindSubcommand(command, args);
    if (found->machine_version > view_.machine_version()) found = command;
    return {found, found == command ? nullptr : command};
  }

  // What the user may not. Only the client's own node records it.
  std::string Denial(const NamedCommand& command, Args args) const {
    const Verdict verdict = user_->Check(command, args);
    if (verdict.ok()) return {};
    if (write_ != nullptr && write_->own()) {
      write_->events().Deny(ObjectOf(verdict, command, args), ReasonOf(verdict));
    }
    return "ERR ACL failure in script: " + user_->Explain(verdict, command, args);
  }

  // "": it may run.
  std::string Refusal(const CommandSpec* spec, Args args) const {
    if (spec == nullptr) return "ERR Unknown Redis command called from script";
    const Handler& handler = spec->handler;
    const bool container = handler.write == nullptr && handler.read == nullptr &&
                           handler.local == nullptr && !spec->subcommands.empty();
    if (container && args.size() > 1) return "ERR Unknown Redis command called from script";
    if (container || !ArityFits(*spec, args)) {
      return "ERR Wrong number of args calling Redis command from script";
    }
    const bool read =
        handler.read != nullptr && (handler.is_read == nullptr || handler.is_read(args));
    if ((spec->flags & kNoscript) != 0 ||
        (handler.write == nullptr && !read && !IsLocal(spec->name))) {
      return "ERR This Redis command is not allowed from script";
    }
    if (read_only_ && handler.write != nullptr) {
      return "ERR Write commands are not allowed from read-only scripts.";
    }
    if (spec->name.starts_with("xread") && HasBlockOption(args)) {
      return "ERR " + std::string(args[0]) +
             " command is not allowed with BLOCK option from scripts";
    }
    return {};
  }

  // Of what a node answers by itself, these are the same on every node.
  static bool IsLocal(std::string_view name) {
    return name == "ping" || name == "echo" || name == "time" || name == "select";
  }
  Status RunLocal(std::string_view name, Args args, resp::Writer& reply) {
    if (name == "time") {
      reply.Array(2);
      reply.BulkInteger(view_.wall_ms() / 1000);
      reply.BulkInteger(view_.wall_ms() % 1000 * 1000);
    } else if (name == "select") {
      const Result<int> db = ParseInt(args[1]);
      if (!db.ok()) return db.status();
      if (*db < 0 || *db >= engine::kDatabases) return Error("ERR DB index is out of range");
      db_ = *db;
      reply.Ok();
    } else if (args.size() > 1) {
      reply.Bulk(args[1]);
    } else {
      reply.SimpleString("PONG");
    }
    return Status::Ok();
  }

  uint64_t Size(std::string_view key) const {
    const Result<types::String> string = types::String::Find(view_, db_, key);
    return string.ok() ? string->size() : 0;
  }

  static void Finish(const Status& status, std::string* out, resp::Writer& reply) {
    if (status.ok()) return;
    out->clear();
    WriteError(status, reply);
  }

  const Finder& find_;
  WriteContext* const write_ = nullptr;
  const engine::View& view_;
  const User* const user_;  // null: anything is allowed
  int db_;                  // SELECT holds until the script ends
  const bool read_only_;
  Random seeds_{0};    // of the calls where there is no entry
  uint64_t work_ = 0;  // of the last command
};

const Scripting::Compiled* Scripting::Kept(const std::string& key) {
  const auto found =
      MathScope::IsPortable() ? compiled_.find(key) : compiled_.find(key + kLegacyMathSuffix);
  if (found == compiled_.end()) return nullptr;
  found->second.last_use = ++uses_;
  return &found->second;
}

const Scripting::Compiled* Scripting::Keep(std::string key, Compiled compiled) {
  if (!MathScope::IsPortable()) key += kLegacyMathSuffix;
  compiled_bytes_ += compiled.image.size();
  while (compiled_bytes_ > kMaxCompiledBytes && !compiled_.empty()) {
    const auto oldest = std::min_element(
        compiled_.begin(), compiled_.end(),
        [](const auto& a, const auto& b) { return a.second.last_use < b.second.last_use; });
    compiled_bytes_ -= oldest->second.image.size();
    compiled_.erase(oldest);
  }
  compiled.last_use = ++uses_;
  return &compiled_.insert_or_assign(std::move(key), std::move(compiled)).first->second;
}

Result<const Scripting::Compiled*> Scripting::Compile(const types::ScriptId& id,
                                                      std::string_view source) {
  Compiled compiled;
  if (source.starts_with("#!")) {
    const std::optional<Shebang> shebang = TakeShebang(source);
    if (!shebang) return Error("ERR Invalid script shebang");
    if (shebang->words.empty()) return Error("ERR Invalid engine in script shebang");
    if (shebang->words[0] != "#!lua") {
      return Error("ERR Unexpected engine in script shebang: " + shebang->words[0]);
    }
    for (std::string_view word : std::span(shebang->words).subspan(1)) {
      constexpr std::string_view kFlags = "flags=";
      if (!word.starts_with(kFlags)) {
        return Error("ERR Unknown lua shebang option: " + std::string(word));
      }
      for (std::string_view flag : Split(word.substr(kFlags.size()), ',')) {
        if (std::find(std::begin(kScriptFlags), std::end(kScriptFlags), flag) ==
            std::end(kScriptFlags)) {
          return Error("ERR Unexpected flag in script shebang: " + std::string(flag));
        }
        compiled.no_writes |= flag == "no-writes";
      }
    }
    compiled.has_flags = true;
    source = shebang->rest;
  }
  Result<std::string> image = vm().Compile(source);
  if (!image.ok()) return image.status();
  compiled.name = types::ToHex(id);
  compiled.image = std::move(*image);
  return Keep(std::string(id.data(), id.size()), std::move(compiled));
}

Status Scripting::Check(const types::ScriptId& id, std::string_view source) {
  if (Kept(std::string(id.data(), id.size())) != nullptr) return Status::Ok();
  return Compile(id, source).status();
}

Result<const Scripting::Compiled*> Scripting::Find(const engine::View& view,
                                                   const types::ScriptId& id,
                                                   const std::string_view* source) {
  if (const Compiled* kept = Kept(std::string(id.data(), id.size()))) return kept;
  if (source != nullptr) return Compile(id, *source);
  const std::optional<std::string> stored = types::ScriptSource(view, id);
  if (!stored) return Error("NOSCRIPT No matching script. Please use EVAL.");
  return Compile(id, *stored);
}

void Scripting::RunInLog(WriteContext& ctx, const Compiled& compiled, const script::Call& call,
                         bool read_only, resp::Writer& reply) {
  Caller caller(find_command_, &ctx, read_only);
  script::Call seeded = call;
  seeded.seed = ctx.txn().random().Next();
  engine::SavePoint save_point(&ctx.txn());
  if (vm().Run(compiled.image, seeded, limits_, &caller, reply) != script::End::kStopped) {
    save_point.Keep();
  }
}

Status Scripting::Eval(WriteContext& ctx, const types::ScriptId& id, const std::string_view* source,
                       Args args, resp::Writer& reply) {
  const Result<Parameters> parameters = SplitParameters(args, Status(Code::kNotInteger));
  if (!parameters.ok()) return parameters.status();
  // What this thread has compiled says nothing of what the state knows.
  if (source == nullptr && !types::ScriptExists(ctx.txn(), id)) {
    return Error("NOSCRIPT No matching script. Please use EVAL.");
  }
  const Result<const Compiled*> compiled = Find(ctx.txn(), id, source);
  if (!compiled.ok()) return compiled.status();
  if (source != nullptr) types::StoreEvaluatedScript(ctx.txn(), id, *source, &oldest_script_);
  RunInLog(ctx, **compiled,
           {.name = (*compiled)->name,
            .is_function = false,
            .keys = parameters->keys,
            .args = parameters->args},
           (*compiled)->no_writes, reply);
  return Status::Ok();
}

Status Scripting::Eval(ReadContext& ctx, const types::ScriptId& id, const std::string_view* source,
                       Args args, resp::Writer& reply) {
  const Result<Parameters> parameters = SplitParameters(args, Status(Code::kNotInteger));
  if (!parameters.ok()) return parameters.status();
  const Result<const Compiled*> compiled = Find(ctx.view(), id, source);
  if (!compiled.ok()) return compiled.status();
  if ((*compiled)->has_flags && !(*compiled)->no_writes) return errors::Custom(kWriteInReadOnly);
  Caller caller(find_command_, ctx);
  vm().Run((*compiled)->image,
           {.name = (*compiled)->name,
            .is_function = false,
            .keys = parameters->keys,
            .args = parameters->args,
            .seed = ++uses_},
           limits_, &caller, reply);
  return Status::Ok();
}

// --- functions -------------------------------------------------------------------------------

Result<types::Library> Scripting::LoadLibrary(std::string_view code) {
  if (!code.starts_with("#!")) return Error("ERR Missing library metadata");
  const std::optional<Shebang> shebang = TakeShebang(code);
  if (!shebang || shebang->words.empty()) return Error("ERR Invalid library metadata");
  std::optional<std::string_view> name;
  for (std::string_view word : std::span(shebang->words).subspan(1)) {
    constexpr std::string_view kName = "name=";
    if (!word.starts_with(kName)) {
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
  const Result<std::string> image = vm().Load(shebang->rest, &functions);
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

Result<const Scripting::Compiled*> Scripting::FindLibrary(const engine::View& view,
                                                          const types::FunctionPlace& place) {
  // No script's key is of this length.
  const std::string key = "library " + place.library + " " + std::to_string(place.version);
  if (const Compiled* kept = Kept(key)) return kept;
  const std::optional<types::Library> library = types::FindLibrary(view, place.library);
  CHECK_MSG(library.has_value(), "a function without its library");
  std::vector<script::Function> functions;
  Result<std::string> image = vm().Load(TakeShebang(library->code)->rest, &functions);
  if (!image.ok()) return image.status();
  Compiled compiled;
  compiled.image = std::move(*image);
  return Keep(key, std::move(compiled));
}

Status Scripting::CallFunction(WriteContext& ctx, Args args, resp::Writer& reply) {
  const std::optional<types::FunctionPlace> place = types::FindFunction(ctx.txn(), args[0]);
  if (!place) return Error("ERR Function not found");
  const Result<Parameters> parameters =
      SplitParameters(args.subspan(1), Error("ERR Bad number of keys provided"));
  if (!parameters.ok()) return parameters.status();
  const Result<const Compiled*> library = FindLibrary(ctx.txn(), *place);
  if (!library.ok()) return library.status();
  RunInLog(ctx, **library,
           {.name = place->name,
            .is_function = true,
            .keys = parameters->keys,
            .args = parameters->args},
           Contains(place->flags, "no-writes"), reply);
  return Status::Ok();
}

Status Scripting::CallFunction(ReadContext& ctx, Args args, resp::Writer& reply) {
  const std::optional<types::FunctionPlace> place = types::FindFunction(ctx.view(), args[0]);
  if (!place) return Error("ERR Function not found");
  const Result<Parameters> parameters =
      SplitParameters(args.subspan(1), Error("ERR Bad number of keys provided"));
  if (!parameters.ok()) return parameters.status();
  if (!Contains(place->flags, "no-writes")) return errors::Custom(kWriteInReadOnly);
  const Result<const Compiled*> library = FindLibrary(ctx.view(), *place);
  if (!library.ok()) return library.status();
  Caller caller(find_command_, ctx);
  vm().Run((*library)->image,
           {.name = place->name,
            .is_function = true,
            .keys = parameters->keys,
            .args = parameters->args,
            .seed = ++uses_},
           limits_, &caller, reply);
  return Status::Ok();
}

}  // namespace metastore::commands
