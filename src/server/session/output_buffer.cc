#include "server/session/output_buffer.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace metastore::server {

size_t OutputBuffer::memory() const {
  if (chunks_.empty()) return 0;
  return chunks_.capacity() * sizeof(Chunk) + sealed_memory_ + chunks_.back().memory();
}

void OutputBuffer::Push(Chunk chunk) {
  if (!chunks_.empty()) sealed_memory_ += chunks_.back().memory();
  bytes_ += chunk.size();
  if (chunk.spilled != nullptr) spilled_bytes_ += chunk.size();
  if (chunk.shared != nullptr) shared_bytes_ += chunk.size();
  chunks_.push_back(std::move(chunk));
}

std::string* OutputBuffer::Tail() {
  if (chunks_.empty() || !chunks_.back().is_own() || chunks_.back().own.size() >= kChunkBytes) {
    Push({});
  }
  tail_start_ = chunks_.back().own.size();
  return &chunks_.back().own;
}

void OutputBuffer::Appended() {
  CHECK_GE(chunks_.back().own.size(), tail_start_);
  bytes_ += chunks_.back().own.size() - tail_start_;
}

void OutputBuffer::Append(std::string_view bytes) {
  if (bytes.empty()) return;
  Tail()->append(bytes);
  Appended();
}

void OutputBuffer::Append(std::string&& bytes) {
  if (bytes.size() < kMoveBytes) return Append(std::string_view(bytes));
  if (!chunks_.empty() && chunks_.back().size() == 0) {
    bytes_ += bytes.size();
    chunks_.back().own = std::move(bytes);
  } else {
    Push({.own = std::move(bytes)});
  }
}

void OutputBuffer::Append(std::shared_ptr<SharedBytes> bytes) {
  Push({.shared = std::move(bytes)});
}

void OutputBuffer::Append(std::shared_ptr<const SpilledBytes> bytes) {
  Push({.spilled = std::move(bytes)});
}

void OutputBuffer::Splice(OutputBuffer* other) {
  if (empty()) {
    std::swap(*this, *other);
  } else {
    CHECK_EQ(other->first_sent_, 0u);
    for (Chunk& chunk : other->chunks_) {
      if (chunk.size() > 0) Push(std::move(chunk));
    }
  }
  *other = OutputBuffer();
}

void OutputBuffer::Spill(SpillFile* file) {
  for (size_t i = std::max(first_, next_to_spill_); i < chunks_.size(); ++i) {
    next_to_spill_ = i;
    Chunk& chunk = chunks_[i];
    if (chunk.spilled != nullptr || chunk.size() == 0) continue;
    std::shared_ptr<const SpilledBytes>& copy =
        chunk.is_own() ? chunk.spilled : chunk.shared->spilled;
    if (copy == nullptr) copy = file->Write(chunk.bytes());
    if (copy == nullptr) return;
    chunk.spilled = copy;
    const size_t unsent = chunk.size() - (i == first_ ? first_sent_ : 0);
    spilled_bytes_ += unsent;
    if (chunk.shared != nullptr) shared_bytes_ -= unsent;
    const size_t memory = chunk.memory();
    std::string().swap(chunk.own);
    chunk.shared.reset();
    if (i + 1 < chunks_.size()) sealed_memory_ += chunk.memory() - memory;
  }
}

int OutputBuffer::Gather(struct iovec* pieces, int max, std::span<char> scratch) const {
  int n = 0;
  for (size_t i = first_; i < chunks_.size() && n < max; ++i) {
    const size_t skip = i == first_ ? first_sent_ : 0;
    const Chunk& chunk = chunks_[i];
    const size_t left = chunk.size() - skip;
    if (left == 0) continue;
    if (chunk.spilled == nullptr) {
      pieces[n++] = {const_cast<char*>(chunk.bytes().data() + skip), left};
      continue;
    }
    if (scratch.empty()) break;
    const std::span<char> part = scratch.first(std::min(left, scratch.size()));
    if (!chunk.spilled->ReadCached(skip, part)) return -1;
    pieces[n++] = {part.data(), part.size()};
    if (part.size() < left) break;
    scratch = scratch.subspan(part.size());
  }
  return n;
}

std::function<std::string()> OutputBuffer::FrontReader(int max, size_t max_bytes) const {
  struct Gap {
    std::shared_ptr<const SpilledBytes> source;
    size_t from, at, size;
  };
  std::string front;
  std::vector<Gap> gaps;
  for (size_t i = first_; i < chunks_.size() && max > 0 && front.size() < max_bytes; ++i) {
    const size_t skip = i == first_ ? first_sent_ : 0;
    const Chunk& chunk = chunks_[i];
    const size_t size = std::min(chunk.size() - skip, max_bytes - front.size());
    if (size == 0) continue;
    --max;
    if (chunk.spilled == nullptr) {
      front.append(chunk.bytes(), skip, size);
    } else {
      gaps.push_back({chunk.spilled, skip, front.size(), size});
      front.append(size, '\0');
    }
  }
  return [front = std::move(front), gaps = std::move(gaps)] {
    std::string bytes = front;
    for (const Gap& gap : gaps) {
      if (!gap.source->Read(gap.from, std::span(bytes).subspan(gap.at, gap.size))) {
        return std::string();
      }
    }
    return bytes;
  };
}

void OutputBuffer::Consume(size_t n) {
  CHECK_LE(n, bytes_);
  bytes_ -= n;
  if (bytes_ == 0) return Clear();
  while (n > 0) {
    Chunk& front = chunks_[first_];
    const size_t left = front.size() - first_sent_;
    if (front.spilled != nullptr) spilled_bytes_ -= std::min(n, left);
    if (front.shared != nullptr) shared_bytes_ -= std::min(n, left);
    if (n < left) {
      first_sent_ += n;
      return;
    }
    n -= left;
    sealed_memory_ -= front.memory();
    // Sent memory goes back at once. Assigning an empty string would keep it.
    std::string().swap(front.own);
    front = Chunk();
    first_sent_ = 0;
    ++first_;
  }
  // The empty strings in front are dropped once they are the greater part.
  if (first_ >= 64 && first_ * 2 >= chunks_.size()) {
    chunks_.erase(chunks_.begin(), chunks_.begin() + static_cast<ptrdiff_t>(first_));
    next_to_spill_ -= std::min(next_to_spill_, first_);
    first_ = 0;
  }
}

void OutputBuffer::Clear() {
  bytes_ = first_ = first_sent_ = sealed_memory_ = spilled_bytes_ = shared_bytes_ = 0;
  next_to_spill_ = 0;
  if (chunks_.size() == 1 && chunks_[0].is_own() && chunks_[0].own.capacity() <= kKeptBytes) {
    chunks_[0].own.clear();
    return;
  }
  std::vector<Chunk>().swap(chunks_);
}

std::string OutputBuffer::TakeAll() {
  OutputBuffer taken = std::exchange(*this, OutputBuffer());
  if (taken.chunks_.size() == 1 && taken.first_sent_ == 0 && taken.chunks_[0].is_own()) {
    return std::move(taken.chunks_[0].own);
  }
  std::string all;
  all.reserve(taken.bytes_);
  for (size_t i = taken.first_; i < taken.chunks_.size(); ++i) {
    const Chunk& chunk = taken.chunks_[i];
    const size_t skip = i == taken.first_ ? taken.first_sent_ : 0;
    if (chunk.spilled == nullptr) {
      all.append(chunk.bytes(), skip);
      continue;
    }
    const size_t start = all.size();
    all.resize(start + chunk.size() - skip);
    if (!chunk.spilled->Read(skip, std::span(all).subspan(start))) {
      return "-ERR the reply could not be read back from disk. The command took effect\r\n";
    }
  }
  return all;
}

}  // namespace metastore::server
