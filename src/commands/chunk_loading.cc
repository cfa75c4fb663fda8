#include "commands/chunk_loading.h"

#include <span>
#include <vector>

#include "base/memory_budget.h"
#include "commands/core/errors.h"
#include "commands/function_commands.h"
#include "commands/scripting.h"
#include "engine/core/save_point.h"
#include "rdb/chunk.h"
#include "rdb/piece.h"
#include "rdb/rdb_format.h"
#include "types/core/keyspace_rows.h"
#include "types/string_value.h"

namespace metastore::commands {
namespace {

using rdb::ChunkRecord;
using rdb::KeyHeader;
using types::kStagingDb;
using types::WritableKey;

constexpr size_t kMaxKeptNameBytes = 256;

Status InvalidChunk() { return errors::Custom("ERR invalid import chunk"); }

Status InconsistentValue(const KeyHeader& key) {
  return errors::Custom("ERR the value of key " + rdb::QuoteName(key.name) +
                        " is damaged: it repeats an element, or its parts contradict each other");
}

class ChunkLoader {
 public:
  ChunkLoader(WriteContext& ctx, std::string_view id, Existing existing, types::Load* load)
      : ctx_(ctx), txn_(ctx.txn()), id_(id), existing_(existing), load_(*load) {}

  Status Apply(const ChunkRecord& record) {
    if (record.kind == ChunkRecord::kPiece) return ApplyPiece(record);
    if (load_.pieces != 0) return InvalidChunk();
    if (record.kind == ChunkRecord::kLibrary) return ApplyLibrary(record.body);
    WritableKey target(txn_, record.key.db, record.key.name);
    if (Admit(record.key, &target)) {
      types::PutString(&target, record.body, DeadlineOf(record.key));
      CountStored(record.key);
    }
    return Status::Ok();
  }

 private:
  std::optional<int64_t> DeadlineOf(const KeyHeader& key) const {
    if (!key.expire_at_ms) return std::nullopt;
    return txn_.ToExpiryClock(*key.expire_at_ms);
  }

  void CountKept(std::string_view name) {
    if (load_.kept++ == 0) load_.first_kept = name.substr(0, kMaxKeptNameBytes);
  }

  void CountStored(const KeyHeader& key) {
    ++load_.stored;
    txn_.events().Notify(engine::kNotifyGeneric, "restore", key.db, key.name);
  }

  // Whether to store the key. Otherwise it is counted here.
  bool Admit(const KeyHeader& key, WritableKey* target, bool expired = false) {
    const bool is_change_stream = txn_.observers().IsOwned(key.db, key.name);
    const bool exists = target->found() != nullptr;
    const bool keep = is_change_stream || (exists && existing_ == Existing::kKeep);
    if (!expired && !txn_.Expired(DeadlineOf(key))) {
      if (keep) CountKept(key.name);
      return !keep;
    }
    ++load_.expired;
    if (exists && !keep) {
      target->Delete();
      txn_.events().Notify(engine::kNotifyGeneric, "del", key.db, key.name);
    }
    return false;
  }

  Status ApplyPiece(const ChunkRecord& record) {
    const MemoryBudget::Temporaries temporaries;
    if (!rdb::DecodePiece(record.body, &piece_) || piece_.number != load_.pieces)
      return InvalidChunk();
    if (rdb::IsOfModule(piece_) && !ctx_.Has(engine::kBoundedWork)) return InvalidChunk();
    if (!rdb::StorePiece(txn_, kStagingDb, id_, piece_)) return InconsistentValue(record.key);
    load_.pieces = piece_.last ? 0 : piece_.number + 1;
    if (piece_.last) Publish(record.key);
    return Status::Ok();
  }

  // The change stream of an export describes the history of its source. The import itself is
  // recorded in this cluster's stream, so the two do not conflict.
  bool StagedValueIsSuperseded(const KeyHeader& key) const {
    return txn_.machine_version() >= engine::kBoundedWork &&
           txn_.observers().IsOwned(key.db, key.name) &&
           txn_.observers().owner()->Recognizes(kStagingDb, id_);
  }

  // Moves the staged record to its key, in O(1).
  void Publish(const KeyHeader& key) {
    if (StagedValueIsSuperseded(key)) return WritableKey(txn_, kStagingDb, id_).Delete();
    WritableKey staged(txn_, kStagingDb, id_);
    WritableKey target(txn_, key.db, key.name);
    // A hash whose fields have all expired leaves no record.
    const bool expired = staged.found() == nullptr;
    if (!Admit(key, &target, expired)) return staged.Delete();
    types::Header header = staged.found()->header();
    header.deadline_ms = DeadlineOf(key);
    target.Put(header, staged.found()->payload());
    staged.Release();
    CountStored(key);
  }

  Status ApplyLibrary(std::string_view code) {
    Result<types::Library> library = ctx_.scripting().LoadLibrary(ctx_, code);
    if (!library.ok()) return library.status();
    const std::optional<types::Library> old = types::FindLibrary(txn_, library->name);
    if (old && old->code == library->code) return Status::Ok();
    if (!old || existing_ == Existing::kReplace) return ReplaceLibrary(txn_, std::move(*library));
    CountKept(library->name);
    return Status::Ok();
  }

  WriteContext& ctx_;
  engine::Txn& txn_;
  const std::string_view id_;
  const Existing existing_;
  types::Load& load_;
  rdb::Piece piece_;
};

}  // namespace

Result<types::Load> LoadChunk(WriteContext& ctx, std::string_view load_id, uint64_t number,
                              std::string_view chunk, Existing existing) {
  std::optional<types::Load> load = types::FindLoad(ctx.txn(), load_id);
  if (!load) return errors::Custom("ERR no such import: it has ended, or was idle for 10 minutes");
  if (number < load->chunks) return *load;
  if (number > load->chunks) {
    return errors::Custom("ERR the import expects chunk " + std::to_string(load->chunks));
  }
  std::vector<ChunkRecord> records;
  if (!rdb::SplitChunk(chunk, &records)) return InvalidChunk();
  engine::SavePoint save_point(&ctx.txn());
  ChunkLoader loader(ctx, load_id, existing, &*load);
  for (const ChunkRecord& record : records) {
    if (ctx.txn().weight().bytes() >= engine::kMaxEntryWeight) return errors::EntryTooLarge();
    RETURN_IF_ERROR(loader.Apply(record));
  }
  ++load->chunks;
  types::SaveLoad(ctx.txn(), load_id, *load);
  save_point.Keep();
  return *load;
}

}  // namespace metastore::commands
