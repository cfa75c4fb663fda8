#include "features/sharding/node/moves/write_backlog.h"

#include "machine/shards/items.h"

namespace metastore::sharding {
namespace {

constexpr size_t kBlockBytes = 1 << 20;
constexpr uint64_t kMaxUnspilledBytes = 8 << 20;
constexpr uint64_t kMaxBacklogBytes = uint64_t{16} << 30;

}  // namespace

Status WriteBacklog::Append(std::string_view steps) {
  bytes_ += steps.size();
  if (bytes_ > kMaxBacklogBytes) {
    return shards::Refusal("more than 16 GB of writes wait for the target; raise shard-move-rate");
  }
  open_block_.append(steps);
  return open_block_.size() < kBlockBytes ? Status::Ok() : Seal().status();
}

Result<size_t> WriteBacklog::Seal() {
  if (open_block_.empty()) return blocks_.size();
  if (bytes_ <= kMaxUnspilledBytes || directory_.empty()) {
    blocks_.push_back({std::exchange(open_block_, {}), nullptr});
    return blocks_.size();
  }
  if (file_ == nullptr) {
    Result<std::shared_ptr<SpillFile>> opened = SpillFile::Open(directory_);
    RETURN_IF_ERROR(opened.status());
    file_ = std::move(*opened);
  }
  std::shared_ptr<const SpilledBytes> spilled = file_->Write(open_block_);
  if (spilled == nullptr) {
    return shards::Refusal("the source's disk has no space for the writes that wait to be sent");
  }
  open_block_.clear();
  blocks_.push_back({{}, std::move(spilled)});
  return blocks_.size();
}

Result<std::string> WriteBacklog::Pop() {
  Block block = std::move(blocks_.front());
  blocks_.pop_front();
  if (block.spilled != nullptr) {
    block.steps.resize(block.spilled->size());
    if (!block.spilled->Read(0, block.steps)) {
      return Status::IoError("cannot read the writes that wait to be sent");
    }
  }
  bytes_ -= block.steps.size();
  return std::move(block.steps);
}

}  // namespace metastore::sharding
