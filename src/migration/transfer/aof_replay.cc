#include "migration/transfer/aof_replay.h"

#include <chrono>
#include <filesystem>
#include <optional>

#include "base/parse.h"
#include "commands/chunk_loading.h"
#include "commands/core/errors.h"
#include "commands/core/write_rules.h"
#include "commands/source_commands.h"
#include "engine/core/save_point.h"
#include "migration/transfer/aof_reader.h"
#include "migration/transfer/progress.h"
#include "rdb/file_writer.h"
#include "rdb/rdb.h"
#include "rdb/rdb_format.h"
#include "types/core/keyspace.h"

namespace metastore::transfer {
namespace {

constexpr std::string_view kBaseLoad = "base";
constexpr size_t kCommitBytes = 1 << 20;
// Of each cache, and of the write buffer.
constexpr size_t kCacheBytes = 16 << 20;
// On a full disk the engine would wait forever.
constexpr uint64_t kMinFreeBytes = 128 << 20;

Status AtOffset(uint64_t offset, const Status& status) {
  if (status.code() != Code::kCorruption) return status;
  return Status::Corruption("at offset " + std::to_string(offset) + ": " + status.message());
}

Status CannotReplay(std::string_view command, const std::string& cause) {
  return Status::Corruption("the command " + rdb::QuoteName(command) + " " + cause +
                            "; import an RDB file of the same server instead");
}

// For a COPY that has run without an error.
int DestinationOfCopy(commands::Args args, int selected_db) {
  auto db = static_cast<uint64_t>(selected_db);
  for (size_t i = 3; i + 1 < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "DB")) ParseUint64(args[i + 1], &db);
  }
  return static_cast<int>(db);
}

}  // namespace

AofReplay::AofReplay(const Options& options, backup::TemporaryDirectory directory)
    : options_(options),
      directory_(std::move(directory)),
      scripting_(options.find_command),
      now_ms_(std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1)) {}

Result<std::unique_ptr<AofReplay>> AofReplay::Open(const Options& options) {
  auto directory = backup::TemporaryDirectory::Create(options.temp_dir);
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
  commands::WriteContext ctx(NextEntry(), 0);
  ctx.set_scripting(&scripting_);
  RETURN_IF_ERROR(
      commands::LoadChunk(ctx, kBaseLoad, chunks_++, chunk, commands::Existing::kReplace).status());
  return CommitIfLarge();
}

Status AofReplay::Run(rdb::Input& in, bool may_be_truncated) {
  db_ = 0;
  std::optional<engine::SavePoint> transaction;
  uint64_t valid_bytes = in.offset();
  std::vector<std::string> args;
  for (std::string_view next; in.Peek(1, &next);) {
    const uint64_t offset = in.offset();
    const Status read = ReadAofCommand(in, &args);
    if (in.exhausted()) break;
    RETURN_IF_ERROR(AtOffset(offset, read));
    if (!args.empty() && !transaction && EqualsIgnoreCase(args[0], "MULTI")) {
      transaction.emplace(&engine_->txn());
    } else if (!args.empty() && transaction && EqualsIgnoreCase(args[0], "EXEC")) {
      transaction->Keep();
      transaction.reset();
    } else if (!args.empty()) {
      RETURN_IF_ERROR(AtOffset(offset, RunCommand({args.begin(), args.end()})));
    }
    if (transaction) continue;
    valid_bytes = in.offset();
    RETURN_IF_ERROR(CommitIfLarge());
  }
  RETURN_IF_ERROR(in.source_status());
  if (valid_bytes == in.offset()) return Status::Ok();
  const std::string unit = transaction ? "transaction" : "command";
  if (!may_be_truncated) {
    return AtOffset(valid_bytes,
                    Status::Corruption("the file ends within this " + unit +
                                       "; in the last file, --allow-truncated drops it"));
  }
  PrintNotice("dropped the incomplete " + unit + " at offset " + std::to_string(valid_bytes));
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
  if (args.size() == 1 || EqualsIgnoreCase(args[0], "TRIMSLOTS") ||
      (db_ < engine::kDatabases && types::Exists(NextEntry(), db_, args[1]))) {
    return CannotReplay(args[0], "is not supported, and may change keys of supported types");
  }
  return Skip(db_, args[1], "written by " + rdb::QuoteName(args[0]));
}

Status AofReplay::RunCommand(const std::vector<std::string_view>& args) {
  const auto is = [name = args[0]](std::string_view other) {
    return EqualsIgnoreCase(name, other);
  };
  if (uint64_t db = 0;
      is("SELECT") && args.size() == 2 && ParseUint64(args[1], &db) && db <= INT32_MAX) {
    db_ = static_cast<int>(db);
    return Status::Ok();
  }
  if (options_.find_command(args[0]) == nullptr) return SkipUnknownCommand(args);
  const bool has_db = db_ < engine::kDatabases;
  if (!has_db && !is("FLUSHALL") && !is("FUNCTION") && !is("SWAPDB"))
    return Skip(db_, args.size() > 1 ? args[1] : "", "in a database above 15");
  const auto spec =
      commands::FindSourceCommand(options_.find_command, args, engine::kMachineVersion);
  if (spec.ok() && *spec == nullptr) return Status::Ok();
  commands::WriteContext ctx(NextEntry(), has_db ? db_ : 0);
  ctx.set_scripting(&scripting_);
  std::string reply;
  resp::Writer writer(&reply, 2);
  const Status status = spec.ok() ? (*spec)->handler.write(ctx, args, writer) : spec.status();
  // An AOF holds only the copies that succeeded.
  if (status.ok() && options_.has_skipped_keys && is("COPY") && reply == ":0\r\n") {
    return Skip(DestinationOfCopy(args, db_), args[2], "copied from " + rdb::QuoteName(args[1]));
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

}  // namespace metastore::transfer
