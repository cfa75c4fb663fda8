#include "features/migration/cli/transfer/shard_upload.h"

#include <algorithm>
#include <utility>

#include "cli/subcommands/progress.h"
#include "features/migration/cli/transfer/parallel.h"

namespace metastore::migration {
namespace {

// The memory in which all spools together sort, as long as each gets kMinRunBytes.
constexpr size_t kAllRunBytes = 128 << 20;
constexpr size_t kMinRunBytes = 1 << 20;

}  // namespace

ShardSpools::ShardSpools(const ShardLayout& layout, const std::string& directory)
    : group_of_slot_(kSlots) {
  const size_t run_bytes =
      std::clamp(kAllRunBytes / layout.groups().size(), kMinRunBytes, Spool::kRunBytes);
  for (const ShardLayout::Group& group : layout.groups()) {
    for (const int slot : group.slots.Slots()) {
      group_of_slot_[static_cast<size_t>(slot)] = static_cast<uint16_t>(spools_.size());
    }
    spools_.emplace_back(directory, run_bytes);
  }
}

Status ShardSpools::AddPiece(const rdb::KeyHeader& key, const rdb::Piece& piece) {
  if (spools_.size() == 1) return spools_[0].AddPiece(key, piece);
  return spools_[group_of_slot_[static_cast<size_t>(KeySlot(key.name))]].AddPiece(key, piece);
}

Status ShardSpools::AddLibrary(std::string_view code) {
  for (Spool& spool : spools_) RETURN_IF_ERROR(spool.AddLibrary(code));
  return Status::Ok();
}

Status ShardSpools::Finish() {
  for (Spool& spool : spools_) RETURN_IF_ERROR(spool.Finish());
  return Status::Ok();
}

Status ShardSpools::Drain(const rdb::ChunkBuilder::Emit& emit) {
  for (Spool& spool : spools_) RETURN_IF_ERROR(spool.Drain(emit));
  return Status::Ok();
}

uint64_t ShardSpools::bytes() const {
  uint64_t bytes = 0;
  for (const Spool& spool : spools_) bytes += spool.bytes();
  return bytes;
}

ShardUploaders::ShardUploaders(const ShardLayout* layout, bool replace) : layout_(*layout) {
  for (const ShardLayout::Group& group : layout_.groups()) {
    uploaders_.emplace_back(client::Remote(group.members), replace);
  }
}

Status ShardUploaders::Probe() {
  RETURN_IF_ERROR(layout_.CheckNoPendingMoves());
  for (Uploader& uploader : uploaders_) RETURN_IF_ERROR(uploader.Probe());
  return Status::Ok();
}

Status ShardUploaders::Begin(int highest_db) {
  for (Uploader& uploader : uploaders_) RETURN_IF_ERROR(uploader.Begin(highest_db));
  return layout_.Confirm();
}

Status ShardUploaders::Upload(ShardSpools* spools) {
  Progress progress("loading", spools->bytes());
  return RunInParallel(uploaders_.size(), [&](size_t group, const std::atomic<bool>& has_failed) {
    Uploader& uploader = uploaders_[group];
    RETURN_IF_ERROR(spools->OfGroup(group).Drain([&](std::string chunk) {
      if (has_failed) return Status(Code::kUnavailable);
      progress.Add(chunk.size());
      return uploader.Add(std::move(chunk));
    }));
    return uploader.Finish();
  });
}

types::Load ShardUploaders::Totals() const {
  types::Load sum;
  for (const Uploader& uploader : uploaders_) {
    const types::Load& part = uploader.totals();
    if (sum.kept == 0) sum.first_kept = part.first_kept;
    sum.stored += part.stored;
    sum.expired += part.expired;
    sum.kept += part.kept;
  }
  return sum;
}

}  // namespace metastore::migration
