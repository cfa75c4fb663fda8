#include "features/migration/cli/transfer/aof_replay.h"

#include <fmt/format.h>

#include <chrono>
#include <filesystem>
#include <optional>

#include "base/parse.h"
#include "cli/subcommands/progress.h"
#include "commands/chunk_loading.h"
#include "commands/core/errors.h"
#include "commands/core/write_rules.h"
#include "commands/run/run_command.h"
#include "commands/source_commands.h"
#include "engine/core/save_point.h"
#include "features/migration/node/aof_reader.h"
#include "features/migration/node/module_commands.h"
#include "features/migration/state/destination.h"
#include "rdb/file_writer.h"
#include "rdb/rdb.h"
#include "rdb/rdb_format.h"
#include "types/core/keyspace.h"

namespace metastore::migration {
namespace {

constexpr std::string_view kBaseLoad = "base";
constexpr size_t kCommitBytes = 1 << 20;
// Of each cache, and of the write buffer.
constexpr size_t kCacheBytes = 16 << 20;
// On a full disk the engine would wait forever.
constexpr uint64_t kMinFreeBytes = 128 << 20;
// Later ones are only counted.
constexpr uint64_t kMaxListedFailures = 100;

Status AtOffset(uint64_t offset, const Status& status) {
  if (status.code() != Code::kCorruption) return status;
  return Status::Corruption("at offset " + std::to_string(offset) + ": " + status.message());
}

Status CannotReplay(std::string_view command, const std::string& cause) {
  return Status::Corruption("the command " + rdb::QuoteName(command) + " " + cause);
}

// Decides about the bytes from `valid_bytes` on, which begin with a `unit`. `damage` is the error
// at which parsing stopped, if any. After a power cut, a file can have its new size, but zeros in
// place of the last blocks.
Status DropTail(rdb::Input& in, uint64_t valid_bytes, const std::string& unit, const Status& damage,
                AofReplay::Droppable droppable) {
  const bool is_incomplete = OnlyZerosAreLeft(in);
  RETURN_IF_ERROR(in.source_status());
  const uint64_t bytes = in.offset() - valid_bytes;
  if (is_incomplete && droppable == AofReplay::Droppable::kNothing) {
    return AtOffset(valid_bytes,
                    Status::Corruption("the file ends within this " + unit +
                                       "; in the last file, --allow-truncated drops it"));
  }
  if (!is_incomplete && droppable != AofReplay::Droppable::kUnreadable) {
    return Status::Corruption(
        fmt::format("{}; in the last file, --drop-unreadable-tail drops the last {} bytes",
                    damage.message(), bytes));
  }
  PrintNotice(fmt::format("dropped the {} {} at offset {}, and with it the last {} bytes",
                          is_incomplete ? "incomplete" : "damaged", unit, valid_bytes, bytes));
  return Status::Ok();
}

// Whether an unknown command has the arguments of a renamed SWAPDB, FLUSHDB or FLUSHALL.
bool MayReplaceDatabase(commands::Args args) {
  uint64_t db = 0;
  if (args.size() == 3) return ParseUint64(args[1], &db) && ParseUint64(args[2], &db);
  return args.size() == 1 || EqualsIgnoreCase(args[1], "SYNC") ||
         EqualsIgnoreCase(args[1], "ASYNC");
}

}  // namespace

bool OnlyZerosAreLeft(rdb::Input& in) {
  bool only_zeros = true;
  for (uint8_t byte = 0; in.Byte(&byte);) only_zeros = only_zeros && byte == 0;
  return only_zeros;
}

AofReplay::AofReplay(const Options& options, TemporaryDirectory directory)
    : options_(options),
      directory_(std::move(directory)),
      scripting_(options.find_command),
      now_ms_(std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1)) {}

Result<std::unique_ptr<AofReplay>> AofReplay::Open(const Options& options) {
  auto directory = TemporaryDirectory::Create(options.temp_dir);
  if (!directory.ok()) return directory.status();
  std::unique_ptr<AofReplay> replay(new AofReplay(options, std::move(*directory)));
  engine::EngineOptions sizes;
  sizes.directory = replay->directory_.path();
  sizes.block_cache_bytes = sizes.record_cache_bytes = sizes.page_cache_bytes = kCacheBytes;
  sizes.write_buffer_bytes = kCacheBytes;
  sizes.max_open_files = 512;
  auto engine = engine::Engine::Open(sizes);
  if (!engine.ok()) return engine.status();
  replay->engine_ = std::move(*engine);
  types::BeginLoad(replay->NextEntry(), kBaseLoad);
  return replay;
}

engine::Txn& AofReplay::NextEntry() {
  engine::Txn& txn = engine_->txn();
  txn.BeginEntry(++index_, now_ms_, /*seed=*/0);
  txn.SuspendExpiry(true);
  commands::RulesOf(txn).follows_source = true;
  txn.Attached<commands::SourceRules>().set = options_.rules.value_or(commands::RuleSet::kRedis88);
  txn.removals().clear();
  return txn;
}

Status AofReplay::CommitIfLarge() {
  if (engine_->txn().bytes() < kCommitBytes) return Status::Ok();
  std::error_code error;
  if (std::filesystem::space(directory_.path(), error).available < kMinFreeBytes) {
    return {Code::kNoSpace,
            options_.temp_dir + " is nearly full; choose another directory with --temp-dir"};
  }
  engine_->Commit();
  types::Reclaim(NextEntry());
  engine_->Commit();
  return Status::Ok();
}

Status AofReplay::LoadChunk(std::string_view chunk) {
  commands::WriteContext ctx(NextEntry(), 0, {.scripting = &scripting_});
  RETURN_IF_ERROR(
      commands::LoadChunk(ctx, kBaseLoad, chunks_++, chunk, commands::Existing::kReplace).status());
  return CommitIfLarge();
}

Status AofReplay::Run(rdb::Input& in, Droppable droppable) {
  db_ = 0;
  std::optional<engine::SavePoint> transaction;
  uint64_t valid_bytes = in.offset();
  std::vector<std::string> args;
  Status read;
  for (std::string_view next; in.Peek(1, &next);) {
    const uint64_t offset = in.offset();
    read = AtOffset(offset, ReadAofCommand(in, &args));
    if (!read.ok()) break;
    if (!args.empty() && !transaction && EqualsIgnoreCase(args[0], "MULTI")) {
      transaction.emplace(&engine_->txn());
    } else if (!args.empty() && transaction && EqualsIgnoreCase(args[0], "EXEC")) {
      transaction->Keep();
      transaction.reset();
    } else if (!args.empty()) {
      RETURN_IF_ERROR(RunOrSkip(offset, {args.begin(), args.end()}));
    }
    if (transaction) continue;
    valid_bytes = in.offset();
    RETURN_IF_ERROR(CommitIfLarge());
  }
  RETURN_IF_ERROR(in.source_status());
  if (valid_bytes == in.offset()) return Status::Ok();
  // A file without one valid command may not be an AOF at all.
  if (droppable == Droppable::kCutShort) {
    const bool is_cut_short = valid_bytes > 0 && (read.ok() || in.exhausted());
    if (!is_cut_short) droppable = Droppable::kNothing;
  }
  // The bytes of a command that the end of the file cuts short need not be zeros.
  if (!read.ok() && in.exhausted()) in.Skip(in.buffered().size());
  return DropTail(in, valid_bytes, transaction ? "transaction" : "command", read, droppable);
}

Status AofReplay::RunOrSkip(uint64_t offset, std::vector<std::string_view> args) {
  Status status = AtOffset(offset, RunCommand(std::move(args)));
  if (status.code() != Code::kCorruption) return status;
  if (!options_.skip_failed_commands) {
    return Status::Corruption(status.message() +
                              "; import an RDB file of the same server instead, or leave the "
                              "command out with --skip-failed-commands");
  }
  if (++failed_commands_ <= kMaxListedFailures) PrintNotice("skipped: " + status.message());
  return Status::Ok();
}

Status AofReplay::Skip(int db, std::string_view key, const std::string& type) {
  if (db < engine::kDatabases) types::WritableKey(NextEntry(), db, key).Delete();
  options_.has_skipped_keys = true;
  return options_.visitor->OnUnsupported({db, key, std::nullopt}, type);
}

// Only a command that writes a key of an unsupported type can be left out. Without any other, keys
// that the source has changed or deleted would be imported with their old values.
Status AofReplay::SkipUnknownCommand(commands::Args args) {
  if (MayReplaceDatabase(args) || EqualsIgnoreCase(args[0], "TRIMSLOTS") || NamesIndex(args[0]) ||
      (db_ < engine::kDatabases && types::Exists(NextEntry(), db_, args[1]))) {
    return CannotReplay(args[0], "is not supported, and may change keys of supported types");
  }
  return Skip(db_, args[1], "written by " + rdb::QuoteName(args[0]));
}

// Such a command would create a filter that lacks the earlier items, or fail for a missing
// document.
// One with several keys must run, because leaving it out would lose its changes to the others.
bool AofReplay::ContinuesSkippedKey(commands::Args args) {
  const bool has_one_key = options_.find_command(args[0])->keys.last == 1 && args.size() > 1;
  return options_.has_skipped_keys && has_one_key && db_ < engine::kDatabases &&
         options_.visitor->MayBeUnsupported(args[1]) && !types::Exists(NextEntry(), db_, args[1]);
}

Status AofReplay::RunCommand(std::vector<std::string_view> args) {
  const auto is = [name = args[0]](std::string_view other) {
    return EqualsIgnoreCase(name, other);
  };
  if (uint64_t db = 0;
      is("SELECT") && args.size() == 2 && ParseUint64(args[1], &db) && db <= INT32_MAX) {
    db_ = static_cast<int>(db);
    return Status::Ok();
  }
  const ModuleCommand kind = ClassifyModuleCommand(args);
  if (kind == ModuleCommand::kIndexDefinition) {
    options_.visitor->OnWarning(SkippedIndexWarning(args));
    return Status::Ok();
  }
  if (kind == ModuleCommand::kValkeyFilter) return Skip(db_, args[1], std::string(kValkeyFilter));
  if (kind == ModuleCommand::kSuggestionWrite) return Skip(db_, args[1], "search suggestions");
  if (options_.find_command(args[0]) == nullptr) return SkipUnknownCommand(args);
  if (kind != ModuleCommand::kNone && ContinuesSkippedKey(args)) {
    return Skip(db_, args[1], "written by " + rdb::QuoteName(args[0]));
  }
  if (!options_.rules && EqualsIgnoreCase(args[0].substr(0, 5), "JSON.")) {
    options_.rules = commands::RuleSet::kRedis88;
    options_.visitor->OnWarning(
        "the AOF does not name its server, so JSON commands follow Redis 8.8; --source-rules names "
        "another");
  }
  TolerateFullFilter(&args);
  const auto spec =
      commands::FindSourceCommand(options_.find_command, args, engine::kMachineVersion);
  std::optional<Destination> to;
  if (spec.ok() && *spec != nullptr) to = DestinationOf(**spec, db_, args);
  const bool has_db = db_ < engine::kDatabases;
  if (!has_db && to && to->db < engine::kDatabases) {
    return CannotReplay(args[0], "takes " + rdb::QuoteName(to->key) + " from a database above 15");
  }
  if (!has_db && !is("FLUSHALL") && !is("FUNCTION") && !is("SWAPDB"))
    return Skip(db_, args.size() > 1 ? args[1] : "", "in a database above 15");
  if (spec.ok() && *spec == nullptr) return Status::Ok();
  engine::Txn& txn = NextEntry();
  const commands::Route route = {.kind = commands::Route::kUnmetered,
                                 .view = &txn,
                                 .txn = &txn,
                                 .sender = {.scripting = &scripting_}};
  std::string reply;
  resp::Writer writer(&reply, 2);
  const Status status =
      spec.ok() ? commands::RunCommand(route, **spec, has_db ? db_ : 0, args, writer).status
                : spec.status();
  // An AOF holds only the copies and moves that succeeded.
  if (status.ok() && options_.has_skipped_keys && to && reply == ":0\r\n") {
    return Skip(to->db, to->key, "copied from " + rdb::QuoteName(args[1]));
  }
  if (status.ok()) return status;
  if (status.code() == Code::kNoSuchKey && options_.has_skipped_keys &&
      (is("RENAME") || is("RENAMENX"))) {
    return Skip(db_, args[2], "renamed from " + rdb::QuoteName(args[1]));
  }
  if ((is("RESTORE") || is("RESTORE-ASKING")) && spec.ok() && types::HasValidFooter(args[3])) {
    const Status parsed = types::DumpedValue::Parse(args[3]).status();
    if (parsed.code() == Code::kInvalidArgument) return Skip(db_, args[1], parsed.message());
  }
  reply.clear();
  commands::WriteError(status, writer);
  return CannotReplay(args[0], "failed (" + reply.substr(1, reply.size() - 3) + ")");
}

Status AofReplay::WriteFile(const rdb::Sink& sink) {
  engine_->Commit();
  return rdb::WriteFile(*engine_->NewView(now_ms_), {.version = rdb::kReleasedEntriesVersion},
                        sink);
}

}  // namespace metastore::migration
