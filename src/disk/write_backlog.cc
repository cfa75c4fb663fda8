#include "disk/write_backlog.h"

#include <algorithm>

namespace metastore {
namespace {

constexpr size_t kBlockBytes = 1 << 20;
constexpr uint64_t kMaxUnspilledBytes = 8 << 20;

}  // namespace

Status WriteBacklog::Append(std::string_view steps) {
  bytes_ += steps.size();
  end_ += steps.size();
  open_block_.append(steps);
  return open_block_.size() < kBlockBytes ? Status::Ok() : Seal().status();
}

Result<size_t> WriteBacklog::Seal() {
  if (open_block_.empty()) return blocks_.size();
  if (bytes_ <= kMaxUnspilledBytes || directory_.empty()) {
    blocks_.push_back({end_, std::exchange(open_block_, {}), nullptr});
    return blocks_.size();
  }
  if (file_ == nullptr) {
    Result<std::shared_ptr<SpillFile>> opened = SpillFile::Open(directory_);
    RETURN_IF_ERROR(opened.status());
    file_ = std::move(*opened);
  }
  std::shared_ptr<const SpilledBytes> spilled = file_->Write(open_block_);
  if (spilled == nullptr) {
    return Status(Code::kReply,
                  "the source's disk has no space for the writes that wait to be sent");
  }
  open_block_.clear();
  if (open_block_.capacity() > kMaxUnspilledBytes) open_block_.shrink_to_fit();
  blocks_.push_back({end_, {}, std::move(spilled)});
  return blocks_.size();
}

Result<std::string> WriteBacklog::Pop() {
  Result<std::string> block = Read(end_ - bytes_, SIZE_MAX);
  DropBefore(blocks_.front().end);
  return block;
}

Result<std::string> WriteBacklog::Read(uint64_t position, size_t max_bytes) const {
  const auto block = std::ranges::upper_bound(blocks_, position, {}, &Block::end);
  if (block == blocks_.end()) {
    return open_block_.substr(open_block_.size() - (end_ - position), max_bytes);
  }
  const uint64_t left = block->end - position;
  if (block->spilled == nullptr) return block->steps.substr(block->steps.size() - left, max_bytes);
  std::string bytes(std::min<uint64_t>(left, max_bytes), '\0');
  if (block->spilled->Read(block->spilled->size() - left, bytes)) return bytes;
  return Status::IoError("cannot read the writes that wait to be sent");
}

void WriteBacklog::DropBefore(uint64_t position) {
  for (; !blocks_.empty() && blocks_.front().end <= position; blocks_.pop_front()) {
    bytes_ = end_ - blocks_.front().end;
  }
}

}  // namespace metastore
