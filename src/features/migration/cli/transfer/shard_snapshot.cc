#include "features/migration/cli/transfer/shard_snapshot.h"

#include <functional>
#include <optional>

#include "base/parse.h"
#include "features/migration/cli/transfer/file_request.h"
#include "rdb/file_reader.h"
#include "rdb/rdb_format.h"

namespace metastore::migration {
namespace {

constexpr size_t kMagicBytes = 9;
constexpr size_t kVersionDigits = 2;

class NodeFileVisitor : public rdb::FileVisitor {
 public:
  Status OnUnsupported(const rdb::KeyHeader& key, std::string_view /*type*/) override {
    return Status::Corruption("this binary cannot read the key " + rdb::QuoteName(key.name) +
                              "; use that of the nodes");
  }
};

// Stops at the first data, with kNotFound.
class HeadReader final : public NodeFileVisitor {
 public:
  explicit HeadReader(FileHead* head) : head_(*head) {}

  Status OnPiece(const rdb::KeyHeader& /*key*/, const rdb::Piece& /*piece*/) override {
    return Status::NotFound();
  }
  Status OnLibrary(std::string_view /*code*/) override { return Status::NotFound(); }
  Status OnAuxiliary(std::string_view name, std::string_view value) override {
    if (name == rdb::kSlotsField) head_.slots = SlotSet::Decode(value).value_or(SlotSet());
    if (name != rdb::kChangeStreamField) return Status::Ok();
    head_.change_stream = value;
    return Status::NotFound();
  }

 private:
  FileHead& head_;
};

// Holds the bytes of an item until its first piece shows whether they are wanted.
class KeyCopier final : public NodeFileVisitor {
 public:
  using Wanted = std::function<bool(const rdb::KeyHeader& key)>;

  KeyCopier(client::Client* node, Wanted wanted, const rdb::Sink& sink)
      : node_(*node),
        wanted_(std::move(wanted)),
        sink_(sink),
        in_([this](char* to, size_t size) { return Read(to, size); }) {}

  Status Run(std::string_view mark) {
    RETURN_IF_ERROR(rdb::ReadFile(in_, *this));
    std::string_view trailer;
    if (in_.Take(mark.size(), &trailer) && trailer == mark) return sink_(copied_);
    RETURN_IF_ERROR(in_.source_status());
    return Status::Corruption("the node sent unexpected bytes after the file");
  }
  std::vector<std::string> TakeLibraries() { return std::move(libraries_); }

  void OnOpcode(uint8_t opcode) override {
    // An expiry time belongs to the key that follows it.
    if (std::exchange(last_opcode_, opcode) == rdb::kRdbExpireMs) return;
    SettleUpTo(in_.offset() - 1);
    is_wanted_ = false;
  }
  Status OnPiece(const rdb::KeyHeader& key, const rdb::Piece& /*piece*/) override {
    is_wanted_ = wanted_(key);
    // Only a cluster without shards has other databases. A number below 64 takes one byte.
    if (is_wanted_ && std::exchange(db_, key.db) != key.db) {
      copied_ += {static_cast<char>(rdb::kRdbSelect), static_cast<char>(key.db)};
    }
    SettleUpTo(in_.offset());
    return Status::Ok();
  }
  Status OnLibrary(std::string_view code) override {
    libraries_.emplace_back(code);
    return Status::Ok();
  }

 private:
  Result<size_t> Read(char* to, size_t size) {
    RETURN_IF_ERROR(sink_(copied_));
    copied_.clear();
    held_.erase(0, settled_ - held_offset_);
    held_offset_ = settled_;
    Result<size_t> read = node_.Read(to, size);
    if (read.ok()) held_.append(to, *read);
    return read;
  }

  void SettleUpTo(uint64_t offset) {
    if (is_wanted_) copied_.append(held_, settled_ - held_offset_, offset - settled_);
    settled_ = offset;
  }

  client::Client& node_;
  const Wanted wanted_;
  const rdb::Sink& sink_;
  rdb::Input in_;
  std::string held_;  // the file from held_offset_ on
  uint64_t held_offset_ = 0;
  uint64_t settled_ = 0;  // the bytes before this offset were copied or dropped
  std::string copied_;
  int db_ = 0;  // that the copy has selected
  uint8_t last_opcode_ = 0;
  bool is_wanted_ = false;  // the current item
  std::vector<std::string> libraries_;
};

}  // namespace

Status ShardSnapshot::ReadHead() {
  Result<std::string> mark = AwaitFile(*node_);
  RETURN_IF_ERROR(mark.status());
  mark_ = std::move(*mark);
  // Nothing is consumed, so CopyKeys reads the file from its start.
  rdb::Input in([this, offset = size_t{0}](char* to, size_t size) mutable -> Result<size_t> {
    if (offset == node_->buffered().size()) RETURN_IF_ERROR(node_->Fill());
    const size_t copied = node_->buffered().copy(to, size, offset);
    offset += copied;
    return copied;
  });
  HeadReader reader(&head_);
  const Status read = rdb::ReadFile(in, reader);
  if (read.code() != Code::kNotFound) RETURN_IF_ERROR(read);
  head_.magic = node_->buffered().substr(0, kMagicBytes);
  uint64_t version = 0;
  if (!ParseUint64(head_.magic.substr(kMagicBytes - kVersionDigits), &version) ||
      !rdb::IsWritableVersion(version)) {
    return Status::Corruption("this binary cannot write the RDB version that a node has sent");
  }
  head_.version = static_cast<uint16_t>(version);
  return Status::Ok();
}

Status ShardSnapshot::CopyKeys(const SlotSet& slots, const rdb::FileOptions& options,
                               const rdb::Sink& sink) {
  const auto wanted = [&](const rdb::KeyHeader& key) {
    return slots.ContainsKey(key.name) && (key.name.empty() || key.name != head_.change_stream) &&
           (!options.has_key || options.has_key(key.db, key.name));
  };
  KeyCopier copier(node_.get(), wanted, sink);
  RETURN_IF_ERROR(copier.Run(mark_));
  libraries_ = copier.TakeLibraries();
  return Status::Ok();
}

}  // namespace metastore::migration
