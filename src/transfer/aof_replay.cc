#include "transfer/aof_replay.h"

#include <chrono>
#include <filesystem>
#include <optional>

#include "base/parse.h"
#include "commands/chunk_loading.h"
#include "commands/core/errors.h"
#include "commands/source_commands.h"
#include "engine/core/save_point.h"
#include "rdb/file_writer.h"
#include "rdb/rdb.h"
#include "rdb/rdb_format.h"
#include "transfer/aof_reader.h"
#include "transfer/progress.h"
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
  txn.set_follows_source(true);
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

Status AofReplay::Skip(commands::Args args, const std::string& type) {
  options_.has_skipped_keys = true;
  return options_.visitor->OnUnsupported({db_, args.size() > 1 ? args[1] : "", std::nullopt}, type);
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
  if (options_.find_command(args[0]) == nullptr)
    return Skip(args, "written by " + rdb::QuoteName(args[0]));
  const bool has_db = db_ < engine::kDatabases;
  if (!has_db && !is("FLUSHALL") && !is("FUNCTION") && !is("SWAPDB"))
    return Skip(args, "in a database above 15");
  const auto spec =
      commands::FindSourceCommand(options_.find_command, args, engine::kMachineVersion);
  if (spec.ok() && *spec == nullptr) return Status::Ok();
  commands::WriteContext ctx(NextEntry(), has_db ? db_ : 0);
  ctx.set_scripting(&scripting_);
  std::string reply;
  resp::Writer writer(&reply, 2);
  const Status status = spec.ok() ? (*spec)->handler.write(ctx, args, writer) : spec.status();
  if (status.ok()) return status;
  const auto skip_new_value = [&](size_t key_at, const std::string& type) {
    types::WritableKey(ctx.txn(), db_, args[key_at]).Delete();
    return Skip(commands::Args(args).subspan(key_at - 1), type);
  };
  if (status.code() == Code::kNoSuchKey && options_.has_skipped_keys &&
      (is("RENAME") || is("RENAMENX"))) {
    return skip_new_value(2, "renamed from " + rdb::QuoteName(args[1]));
  }
  if ((is("RESTORE") || is("RESTORE-ASKING")) && spec.ok() && types::HasValidFooter(args[3])) {
    const Status parsed = types::DumpedValue::Parse(args[3]).status();
    if (parsed.code() == Code::kInvalidArgument) return skip_new_value(1, parsed.message());
  }
  reply.clear();
  commands::WriteError(status, writer);
  return Status::Corruption("the command " + rdb::QuoteName(args[0]) + " failed (" +
                            reply.substr(1, reply.size() - 3) +
                            "); import an RDB file of the same server instead");
}

Status AofReplay::WriteFile(const rdb::Sink& sink) {
  engine_->Commit();
  return rdb::WriteFile(*engine_->NewView(now_ms_), {.version = rdb::kReleasedEntriesVersion},
                        sink);
}

}  // namespace metastore::transfer
