#include "features/migration/cli/transfer/import.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <optional>

#include "base/clock.h"
#include "base/parse.h"
#include "cli/subcommands/progress.h"
#include "features/migration/cli/compare/dataset.h"
#include "features/migration/cli/transfer/aof_replay.h"
#include "features/migration/cli/transfer/inventory.h"
#include "features/migration/cli/transfer/shard_upload.h"
#include "features/migration/node/module_commands.h"
#include "features/migration/node/redis_files.h"
#include "rdb/file_writer.h"
#include "rdb/piece.h"
#include "rdb/rdb_format.h"

namespace metastore::migration {
namespace {

struct InputFile {
  std::string path;
  ByteSource bytes;
  uint64_t size = 0;  // 0 for a pipe
};

// All are opened first, because a rewrite by a running server deletes them.
Result<std::vector<InputFile>> OpenInputFiles(const std::string& path) {
  const Result<std::vector<std::string>> paths = InputFilesOf(path);
  if (!paths.ok()) return paths.status();
  std::vector<InputFile> files;
  for (const std::string& name : *paths) {
    Result<ByteSource> bytes = OpenInput(name);
    if (!bytes.ok()) return bytes.status();
    std::error_code error;
    const uint64_t size = std::filesystem::file_size(name, error);
    files.push_back({name, std::move(*bytes), error ? 0 : size});
  }
  return files;
}

rdb::Source SourceOf(const InputFile& file, Progress& progress) {
  return [&file, &progress, rest = std::string_view()](char* buffer,
                                                       size_t size) mutable -> Result<size_t> {
    if (rest.empty()) {
      const Result<std::string_view> bytes = file.bytes();
      if (!bytes.ok()) return bytes.status();
      rest = *bytes;
      progress.Add(rest.size());
    }
    const size_t copied = rest.copy(buffer, size);
    rest.remove_prefix(copied);
    return copied;
  };
}

// `redis-cli --rdb -` cannot remove SYNC's end mark from a pipe.
bool OnlyEndMarkIsLeft(rdb::Input& in) {
  std::string_view rest;
  // Peeking past the end marks the input as exhausted, which would make short commands look cut.
  if (!in.Peek(1, &rest) || HexDigit(rest[0]) < 0) return false;
  return !in.Peek(rdb::kEndMarkBytes + 1, &rest) && in.Peek(rdb::kEndMarkBytes, &rest) &&
         std::ranges::all_of(rest, [](char c) { return HexDigit(c) >= 0; });
}

// Fills spools with the final state that the input describes.
class InputReader final : public Inventory {
 public:
  InputReader(const ImportOptions& options, const ShardLayout& layout)
      : options_(options),
        layout_(layout),
        scripting_(options.find_command),
        spool_(std::in_place, layout, options.temp_dir),
        left_out_(std::in_place, options.temp_dir) {}

  Status Read(const std::vector<InputFile>& files) {
    RETURN_IF_ERROR(ReadFiles(files));
    if (unsupported() > 0 && !options_.skip_unsupported) {
      return Status::InvalidArgument(CountKeys(unsupported()) +
                                     " cannot be stored; --skip-unsupported imports the rest");
    }
    if (replay_ != nullptr) RETURN_IF_ERROR(SpoolReplayedState());
    left_out_.reset();
    std::ranges::sort(chosen_);
    return spool_->Finish();
  }
  ShardSpools* spools() { return &*spool_; }
  // Only with `prune`. A filtered export says nothing about the keys that it has left out.
  bool LacksKey(int db, std::string_view key) const {
    return exported_.Has(db, key) &&
           !std::ranges::binary_search(chosen_, HashOf(key, static_cast<uint64_t>(db)));
  }
  uint64_t expired() const { return expired_; }

  Status OnPiece(const rdb::KeyHeader& key, const rdb::Piece& piece) override {
    const bool is_chosen = Chooses(key);
    if (is_chosen && options_.prune && piece.last)
      chosen_.push_back(HashOf(key.name, static_cast<uint64_t>(key.db)));
    // It would only delete a key whose expiry time has been extended since.
    const bool has_expired =
        is_chosen && options_.filter.IsSet() && key.expire_at_ms.value_or(INT64_MAX) <= began_ms_;
    if (has_expired && piece.last) ++expired_;
    if (!is_chosen || has_expired)
      return left_out_ ? left_out_->AddPiece(key, piece) : Status::Ok();
    RETURN_IF_ERROR(Inventory::OnPiece(key, piece));
    return spool_->AddPiece(key, piece);
  }

  Status OnLibrary(std::string_view code) override {
    const Status loaded = scripting_.LoadLibrary(code).status();
    if (options_.filter.IsSet())
      return loaded.ok() && left_out_ ? left_out_->AddLibrary(code) : Status::Ok();
    if (loaded.ok()) {
      RETURN_IF_ERROR(Inventory::OnLibrary(code));
      return spool_->AddLibrary(code);
    }
    return Tolerate(fmt::format("at offset {}: the library {} does not load: {}", input_->offset(),
                                rdb::QuoteName(code.substr(0, code.find('\n'))),
                                rdb::QuoteName(loaded.message())),
                    options_.skip_unsupported, "--skip-unsupported leaves it out");
  }

  Status OnAuxiliary(std::string_view name, std::string_view value) override {
    if (name == "aof-base" || name == "aof-preamble") is_aof_base_ = value == "1";
    if (name == "valkey-ver") named_rules_ = commands::RuleSet::kValkey;
    if (name == "redis-ver" && !named_rules_) named_rules_ = RulesOfRedis(value);
    if (name == rdb::kFilterField && !exported_.Decode(value)) {
      return Status::Corruption("its record of the export's filter is damaged");
    }
    if (name == rdb::kSlotsField && options_.refuses_one_shard &&
        SlotSet::Decode(value) != SlotSet::All()) {
      return Status::InvalidArgument("it has the keys of only one of several shards");
    }
    return Status::Ok();
  }

  Status OnFault(rdb::FileFault fault, const Status& error) override {
    if (fault == rdb::FileFault::kWrongChecksum) {
      return Tolerate(error.message(), options_.ignore_checksum,
                      "--ignore-checksum imports values that may be damaged");
    }
    // The commands of later files would run without the keys that they change.
    if (!in_last_file_) return error;
    met_unknown_type_ = true;
    return Tolerate(error.message(), options_.drop_unreadable_tail,
                    fmt::format("--drop-unreadable-tail imports only the {} before it, without "
                                "verifying the checksum",
                                CountKeys(keys())));
  }

 private:
  bool Chooses(const rdb::KeyHeader& key) const override {
    return options_.filter.Has(key.db, key.name);
  }

  // `effect` names the option that accepts the fault, and what is lost by it.
  Status Tolerate(const std::string& fault, bool accepted, const std::string& effect) {
    if (!accepted) return Status::Corruption(fault + "; " + effect);
    OnWarning(fault + "; " + effect);
    return Status::Ok();
  }

  AofReplay::Droppable DroppableTail() const {
    if (!in_last_file_) return AofReplay::Droppable::kNothing;
    if (options_.drop_unreadable_tail) return AofReplay::Droppable::kUnreadable;
    if (options_.allow_truncated) return AofReplay::Droppable::kIncomplete;
    return options_.allow_cut_short ? AofReplay::Droppable::kCutShort
                                    : AofReplay::Droppable::kNothing;
  }

  Status ReadFiles(const std::vector<InputFile>& files) {
    uint64_t total_bytes = 0;
    for (const InputFile& file : files) total_bytes += file.size;
    Progress progress("reading", total_bytes);
    for (const InputFile& file : files) {
      rdb::Input in(SourceOf(file, progress));
      in_last_file_ = &file == &files.back();
      Status status = ReadOneFile(in, &file == &files.front());
      // Usually a failed copy or download. A manifest may list empty files.
      if (status.ok() && in.offset() == 0 && file.path == options_.path) {
        status = Status::Corruption("at offset 0: the file is empty");
      }
      if (status.code() == Code::kCorruption)
        return Status::Corruption(file.path + ": " + status.message());
      RETURN_IF_ERROR(status);
    }
    return Status::Ok();
  }

  Status ReadRdb(rdb::Input& in) {
    input_ = &in;
    Status status = rdb::ReadFile(in, *this);
    input_ = nullptr;
    return status;
  }

  Status ReadOneFile(rdb::Input& in, bool is_first) {
    if (is_first && rdb::StartsWithMagic(in)) {
      RETURN_IF_ERROR(ReadRdb(in));
      if (met_unknown_type_ || OnlyEndMarkIsLeft(in)) return in.source_status();
      // In an AOF, zeros may stand where commands were lost.
      std::string_view next;
      if (!is_aof_base_ && in.Peek(1, &next) && next[0] == 0) return SkipPadding(in);
    }
    if (std::string_view next; !in.Peek(1, &next)) return in.source_status();
    if (replay_ == nullptr) RETURN_IF_ERROR(StartReplay());
    return replay_->Run(in, DroppableTail());
  }

  // A copy in whole blocks leaves zeros after the checksum.
  Status SkipPadding(rdb::Input& in) {
    const uint64_t end = in.offset();
    const bool is_padding = OnlyZerosAreLeft(in);
    RETURN_IF_ERROR(in.source_status());
    const std::string rest =
        fmt::format("at offset {}: {} bytes follow the RDB file", end, in.offset() - end);
    if (!is_padding) {
      return Tolerate(rest + " and are not commands", options_.drop_unreadable_tail,
                      "--drop-unreadable-tail ignores them");
    }
    OnWarning(rest + "; they are zeros, and are ignored");
    return Status::Ok();
  }

  Status StartReplay() {
    auto replay = AofReplay::Open({options_.temp_dir, options_.find_command, this,
                                   has_met_unsupported(), options_.skip_failed_commands,
                                   options_.rules ? options_.rules : named_rules_});
    if (!replay.ok()) return replay.status();
    replay_ = std::move(*replay);
    RETURN_IF_ERROR(spool_->Finish());
    RETURN_IF_ERROR(left_out_->Finish());
    Progress progress("preparing", spool_->bytes() + left_out_->bytes());
    const auto load = [&](const std::string& chunk) {
      progress.Add(chunk.size());
      return replay_->LoadChunk(chunk);
    };
    RETURN_IF_ERROR(spool_->Drain(load));
    RETURN_IF_ERROR(left_out_->Drain(load));
    spool_.emplace(layout_, options_.temp_dir);
    left_out_.reset();
    chosen_.clear();
    expired_ = 0;
    ResetCounts();
    return Status::Ok();
  }

  Status SpoolReplayedState() {
    if (replay_->failed_commands() > 0) {
      OnWarning(fmt::format("commands skipped: {}", replay_->failed_commands()));
    }
    ScratchFile file(options_.temp_dir);
    Progress progress("packing", 0);
    RETURN_IF_ERROR(replay_->WriteFile([&](std::string_view bytes) {
      progress.Add(bytes.size());
      return file.Append(bytes);
    }));
    replay_.reset();
    rdb::Input in(file.ReadFrom(0), file.size());
    return ReadRdb(in);
  }

  const ImportOptions& options_;
  const ShardLayout& layout_;
  commands::Scripting scripting_;
  std::optional<ShardSpools> spool_;
  // What the filter leaves out of the first file. Commands may follow that rename or read it.
  std::optional<Spool> left_out_;
  std::vector<uint64_t> chosen_;  // hashes of keys
  KeyFilter exported_;
  const int64_t began_ms_ = SystemClock()->WallMs();
  uint64_t expired_ = 0;
  std::unique_ptr<AofReplay> replay_;
  const rdb::Input* input_ = nullptr;  // during ReadRdb
  std::optional<commands::RuleSet> named_rules_;
  bool in_last_file_ = false;
  bool met_unknown_type_ = false;
  bool is_aof_base_ = false;
};

Result<ShardLayout> LayoutOfTarget(const ImportOptions& options) {
  if (options.dry_run) return ShardLayout({options.endpoint});
  const auto node = client::Client::Connect(options.endpoint, WasInterrupted);
  RETURN_IF_ERROR(node.status());
  return ShardLayout::AskConfirmed(node->get());
}

// Deletes the cluster's keys that the filter chooses and the input lacks, and counts them.
Result<uint64_t> Prune(const ImportOptions& options, const InputReader& input) {
  const cli::Arguments& patterns = options.filter.patterns;
  Dataset cluster;
  RETURN_IF_ERROR(cluster.Connect(options.endpoint, /*whole_cluster=*/false));
  std::set<uint64_t> databases;
  RETURN_IF_ERROR(cluster.ListDatabases(&databases));
  uint64_t deleted = 0;
  for (const uint64_t number : databases) {
    const int db = static_cast<int>(number);
    RETURN_IF_ERROR(cluster.Select(number));
    RETURN_IF_ERROR(cluster.Scan(patterns.size() == 1 ? patterns[0] : "*", [&](Dataset::Keys keys) {
      std::erase_if(keys, [&](const std::string& key) {
        return !options.filter.Has(db, key) || !input.LacksKey(db, key) ||
               (db == 0 && cluster.IsChangeStream(key));
      });
      deleted += keys.size();
      RETURN_IF_ERROR(CheckInterrupt());
      return cluster.Delete(keys);
    }));
  }
  RETURN_IF_ERROR(cluster.CheckUnmoved());
  return deleted;
}

void PrintSummary(const std::string& text) {
  std::fputs(text.c_str(), stdout);
  std::fflush(stdout);
}

}  // namespace

Status ImportFiles(const ImportOptions& options) {
  const Result<std::vector<InputFile>> files = OpenInputFiles(options.path);
  if (!files.ok()) return files.status();
  const Result<ShardLayout> layout = LayoutOfTarget(options);
  RETURN_IF_ERROR(layout.status());
  ShardUploaders uploader(&*layout, options.replace);
  if (!options.dry_run) RETURN_IF_ERROR(uploader.Probe());
  InputReader input(options, *layout);
  Status status = input.Read(*files);
  if (status.ok()) PrintSummary(input.Describe());
  if (status.ok() && !options.dry_run) status = uploader.Begin(input.highest_db());
  if (!status.ok()) return {status.code(), status.message() + ". Nothing was imported"};
  if (options.dry_run) {
    PrintSummary(fmt::format("dry run: {} can be imported\n", CountKeys(input.keys())));
    return Status::Ok();
  }
  status = uploader.Upload(input.spools());
  const types::Load totals = uploader.Totals();
  if (!status.ok()) {
    return {status.code(), fmt::format("{}. Imported at least {} of {}, each of them whole; run "
                                       "again with --keep-existing to add the rest",
                                       status.message(), totals.stored, CountKeys(input.keys()))};
  }
  PrintSummary(fmt::format("imported {}; skipped {} expired, {} existing, {} unsupported\n",
                           CountKeys(totals.stored), totals.expired + input.expired(), totals.kept,
                           input.unsupported()));
  if (totals.stored + totals.expired + totals.kept < input.keys()) {
    PrintSummary("left out the change stream in the input; the cluster continues its own\n");
  }
  if (options.prune) {
    const Result<uint64_t> deleted = Prune(options, input);
    if (!deleted.ok()) return {deleted.code(), "cannot prune: " + deleted.status().message()};
    PrintSummary(fmt::format("deleted {} that the input lacks\n", CountKeys(*deleted)));
  }
  if (totals.kept == 0 || options.keep_existing) return Status::Ok();
  const std::string name = rdb::QuoteName(totals.first_kept);
  if (options.replace)
    return {Code::kAlreadyExists, name + " is the change stream, and was not replaced"};
  return {Code::kAlreadyExists,
          "existing keys or libraries, such as " + name +
              ", were not replaced; use --replace to overwrite them, or --keep-existing"};
}

Status ReadAsChunks(const ImportOptions& options, const rdb::ChunkBuilder::Emit& emit) {
  const Result<std::vector<InputFile>> files = OpenInputFiles(options.path);
  RETURN_IF_ERROR(files.status());
  const ShardLayout layout({options.endpoint});
  InputReader input(options, layout);
  RETURN_IF_ERROR(input.Read(*files));
  if (options.refuses_databases && input.highest_db() > 0) {
    return Status::InvalidArgument("cluster-enabled allows only database 0; --db 0 imports that");
  }
  Progress progress("loading", input.spools()->bytes());
  return input.spools()->Drain([&](std::string chunk) {
    progress.Add(chunk.size());
    return emit(std::move(chunk));
  });
}

}  // namespace metastore::migration
