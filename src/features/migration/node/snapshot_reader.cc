#include "features/migration/node/snapshot_reader.h"

#include <fmt/format.h>

#include "base/log.h"
#include "base/parse.h"
#include "features/migration/node/module_commands.h"
#include "features/migration/state/records.h"
#include "rdb/chunk.h"
#include "rdb/file_reader.h"
#include "rdb/piece.h"
#include "types/script_store.h"

namespace metastore::migration {
namespace {

constexpr std::string_view kMarkPrefix = "$EOF:";
constexpr size_t kMarkBytes = 40;

class SnapshotVisitor final : public rdb::FileVisitor {
 public:
  SnapshotVisitor(rdb::ChunkBuilder* chunks, std::string_view slots,
                  const std::optional<SlotSet>& kept_slots)
      : chunks_(chunks), slots_(slots), kept_slots_(kept_slots) {}

  Status OnPiece(const rdb::KeyHeader& key, const rdb::Piece& piece) override {
    if (!client::OwnsKey(slots_, key.name)) return ForeignKey(key.name);
    if (IsOfOtherShard(key)) return Status::Ok();
    return chunks_->AddPiece(key, piece);
  }
  Status OnLibrary(std::string_view code) override {
    if (!held_libraries) return chunks_->AddLibrary(code);
    held_libraries->emplace_back(code);
    return Status::Ok();
  }
  Status OnUnsupported(const rdb::KeyHeader& key, std::string_view type) override {
    if (IsOfOtherShard(key)) return Status::Ok();
    const std::string cause = fmt::format("the key '{}' in database {} is not supported: {}",
                                          Printable(key.name, 128), key.db, type);
    if (!skips_unsupported) return Status::Corruption(cause + std::string(kSkipAdvice));
    OnWarning(cause + "; it is left out");
    return Status::Ok();
  }
  Status OnModuleData(std::string_view module) override {
    // The definitions of indexes are read with commands.
    if (module != "ft_index0") OnWarning(SkippedModuleDataWarning(module));
    return Status::Ok();
  }
  void OnWarning(std::string_view message) override { log::warn("live import: {}", message); }
  // A source that is itself a replica does not start its stream with SELECT.
  Status OnAuxiliary(std::string_view name, std::string_view value) override {
    if (name == "repl-stream-db") ParseUint64(value, &stream_db_);
    return Status::Ok();
  }

  uint64_t stream_db() const { return stream_db_; }

  std::optional<std::vector<std::string>> held_libraries;
  bool skips_unsupported = false;

 private:
  bool IsOfOtherShard(const rdb::KeyHeader& key) const {
    return kept_slots_ && !kept_slots_->ContainsKey(key.name);
  }

  rdb::ChunkBuilder* const chunks_;
  const std::string_view slots_;
  const std::optional<SlotSet>& kept_slots_;
  uint64_t stream_db_ = 0;
};

// Stops at the mark, so that no byte of the command stream is consumed.
Result<size_t> ReadBeforeMark(client::Client* source, std::string_view mark, char* to,
                              size_t size) {
  while (source->buffered().size() < mark.size()) RETURN_IF_ERROR(source->Fill());
  const std::string_view bytes = source->buffered();
  const size_t safe = std::min(bytes.find(mark), bytes.size() - mark.size() + 1);
  const size_t copied = bytes.copy(to, std::min(size, safe));
  source->Consume(copied);
  return copied;
}

}  // namespace

Result<std::string> ReadNonEmptyLine(client::Client* source) {
  for (;;) {
    Result<std::string> line = source->ReadLine();
    if (!line.ok() || !line->empty()) return line;
  }
}

Result<uint64_t> ReadSnapshot(client::Client* source, std::string_view replication_id,
                              std::string_view slots, const EmitStep& emit,
                              const std::optional<SlotSet>& kept_slots, bool is_shadowed,
                              bool skips_unsupported) {
  const Result<std::string> head = ReadNonEmptyLine(source);
  RETURN_IF_ERROR(head.status());
  std::string mark;
  uint64_t size = 0;
  if (head->starts_with(kMarkPrefix) && head->size() == kMarkPrefix.size() + kMarkBytes) {
    mark = head->substr(kMarkPrefix.size());
  } else if (!head->starts_with('$') || !ParseUint64(head->substr(1), &size)) {
    return Status::IoError("the source sent no snapshot: " + *head);
  }
  const auto read = [&](char* to, size_t room) {
    return mark.empty() ? source->Read(to, room) : ReadBeforeMark(source, mark, to, room);
  };
  rdb::Input in(read, mark.empty() ? size : rdb::Input::kUnknownSize);

  // The old data stays until the start of the snapshot has proved readable.
  bool begun = false;
  const auto begin = [&] {
    if (std::exchange(begun, true)) return Status::Ok();
    RETURN_IF_ERROR(
        emit({Step::Kind::kBeginSnapshot, replication_id, size, is_shadowed ? 1U : 0U}));
    return emit({Step::Kind::kPurge});
  };
  rdb::ChunkBuilder chunks([&](const std::string& chunk) {
    if (chunk.size() > kMaxStepBytes) return Status::Corruption("an element is too large");
    RETURN_IF_ERROR(begin());
    return emit({Step::Kind::kChunk, chunk, in.offset()});
  });
  SnapshotVisitor visitor(&chunks, slots, kept_slots);
  visitor.skips_unsupported = skips_unsupported;
  if (is_shadowed) visitor.held_libraries.emplace();
  RETURN_IF_ERROR(rdb::ReadFile(in, visitor));
  RETURN_IF_ERROR(chunks.Flush());
  RETURN_IF_ERROR(begin());

  std::string trailer(in.buffered());
  RETURN_IF_ERROR(source->ReadExactly(mark.size(), &trailer));
  if (trailer != mark || (mark.empty() && in.left() != 0)) {
    return Status::Corruption("the snapshot has extra bytes after its checksum");
  }
  if (!visitor.held_libraries) return visitor.stream_db();
  std::string ids;
  for (const std::string& code : *visitor.held_libraries) {
    ids.append(types::ScriptIdOf(code).data(), sizeof(types::ScriptId));
  }
  RETURN_IF_ERROR(emit({Step::Kind::kPublish, ids}));
  for (const std::string& code : *visitor.held_libraries) RETURN_IF_ERROR(chunks.AddLibrary(code));
  RETURN_IF_ERROR(chunks.Flush());
  return visitor.stream_db();
}

}  // namespace metastore::migration
