#include "replica/pending.h"

#include <algorithm>
#include <utility>

namespace metastore::replica {

void Pending::Add(Lane lane, uint64_t ticket, std::string body, uint32_t count,
                  int64_t deadline_ns) {
  Batch batch;
  batch.lane = lane;
  batch.ticket = ticket;
  batch.count = count;
  batch.deadline_ns = deadline_ns;
  batch.bytes = std::make_shared<std::string>(std::move(body));
  bytes_ += batch.bytes->size();
  batches_.push_back(std::move(batch));
}

bool Pending::HoldsFrom(size_t first, std::string_view body) const {
  const auto begin = batches_.begin() + static_cast<ptrdiff_t>(first);
  return std::any_of(begin, batches_.end(), [body](const Batch& batch) {
    return batch.lane == kNoLane && !batch.answered && batch.bytes->ends_with(body);
  });
}

const std::string* Pending::Next() {
  if (handed_ == batches_.size()) return nullptr;
  Batch& batch = batches_[handed_];
  if (batch.seq == 0) {
    batch.seq = ++last_seq_;
    bytes_ -= batch.bytes->size();
    *batch.bytes =
        EncodeBatch({node_, incarnation_, batch.seq, batch.lane, batch.ticket, batch.count},
                    std::move(*batch.bytes));
    bytes_ += batch.bytes->size();
  }
  return batch.bytes.get();
}

raft::Payload Pending::Advance() {
  CHECK_LT(handed_, batches_.size());
  CHECK_NE(batches_[handed_].seq, 0u);
  return batches_[handed_++].bytes;
}

size_t Pending::WaitingBytes(size_t most) const {
  size_t bytes = 0;
  for (size_t i = handed_; i < batches_.size() && bytes < most; ++i) {
    bytes += batches_[i].bytes->size() + kMaxBatchHeaderBytes;
  }
  return bytes;
}

bool Pending::OnCommitted(uint64_t seq) {
  if (committed_ == batches_.size() || batches_[committed_].seq != seq || seq == 0) return false;
  Batch& batch = batches_[committed_++];
  committed_bytes_ += batch.bytes->size();
  // It is never sent again, and apply has a copy. Holds still needs those of the node itself.
  if (batch.lane != kNoLane) batch.freed_bytes = std::exchange(batch.bytes, nullptr)->size();
  handed_ = std::max(handed_, committed_);
  unexpired_ = std::max(unexpired_, committed_);
  return true;
}

bool Pending::OnApplied(uint64_t seq, bool replies_lost, std::vector<ExpiredBatch>* unknown) {
  const size_t before = batches_.size();
  while (!batches_.empty() && batches_.front().seq != 0 && batches_.front().seq <= seq) {
    Batch& batch = batches_.front();
    if (replies_lost && !batch.answered) {
      unknown->push_back({batch.lane, batch.ticket, batch.seq, BatchOutcome::kUnknown});
    }
    const size_t bytes = batch.bytes != nullptr ? batch.bytes->size() : batch.freed_bytes;
    bytes_ -= bytes;
    if (committed_ > 0) {
      --committed_;
      committed_bytes_ -= bytes;
    }
    batches_.pop_front();
    if (handed_ > 0) --handed_;
    if (unexpired_ > 0) --unexpired_;
  }
  return batches_.size() != before;
}

void Pending::ExpireAll(std::vector<ExpiredBatch>* expired) {
  for (size_t i = 0; i < committed_; ++i) {
    Batch& batch = batches_[i];
    if (std::exchange(batch.answered, true)) continue;
    expired->push_back({batch.lane, batch.ticket, batch.seq, BatchOutcome::kUnknown});
  }
  Expire(INT64_MAX, expired);
}

void Pending::Expire(int64_t now_ns, std::vector<ExpiredBatch>* expired) {
  while (unexpired_ < batches_.size() && batches_[unexpired_].deadline_ns <= now_ns) {
    Batch& batch = batches_[unexpired_];
    if (batch.seq == 0) {
      bytes_ -= batch.bytes->size();
      expired->push_back({batch.lane, batch.ticket, 0, BatchOutcome::kNotApplied});
      batches_.erase(batches_.begin() + static_cast<ptrdiff_t>(unexpired_));
      continue;
    }
    expired->push_back({batch.lane, batch.ticket, batch.seq, BatchOutcome::kUnknown});
    batch.answered = true;
    MakeEmpty(&batch);
    ++unexpired_;
  }
}

void Pending::Withdraw(std::vector<ExpiredBatch>* dropped) {
  for (size_t i = unexpired_; i < batches_.size(); ++i) {
    if (batches_[i].lane < kNoLane && batches_[i].seq != 0) MakeEmpty(&batches_[i]);
  }
  std::erase_if(batches_, [this, dropped](const Batch& batch) {
    if (batch.lane >= kNoLane || batch.seq != 0) return false;
    bytes_ -= batch.bytes->size();
    dropped->push_back({batch.lane, batch.ticket, 0, BatchOutcome::kNotApplied});
    return true;
  });
}

void Pending::MakeEmpty(Batch* batch) {
  bytes_ -= batch->bytes->size();
  batch->count = 0;
  batch->bytes = std::make_shared<std::string>(
      EncodeBatch({node_, incarnation_, batch->seq, batch->lane, batch->ticket, 0}, {}));
  bytes_ += batch->bytes->size();
}

}  // namespace metastore::replica
