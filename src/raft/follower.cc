#include "raft/follower.h"

#include <algorithm>

#include "base/check.h"

namespace metastore::raft {

std::string_view FollowerLog::Describe() const {
  if (transfer_index_) return "snapshot";
  return anchored_ ? "replicate" : "probe";
}

std::optional<AppendKind> FollowerLog::NextAppend(Index last_index, Index commit_index) const {
  if (transfer_index_) return std::nullopt;
  const bool has_entries = next_index_ <= last_index;
  const bool has_commit = commit_sent_ < std::min(commit_index, next_index_ - 1);
  if (anchored_) {
    if (question_due_) return AppendKind::kCheck;
    if (has_entries && !IsPipelineFull()) return AppendKind::kEntries;
    if (has_commit) return AppendKind::kCommit;
  } else if (question_due_ && (match_index_ < last_index || has_commit)) {
    return has_entries && !guessed_with_entries_ ? AppendKind::kEntries : AppendKind::kCheck;
  }
  return std::nullopt;
}

void FollowerLog::OnAppendSent(size_t entry_count, size_t bytes, Index commit_index) {
  CHECK(!transfer_index_);
  const Index last_index = next_index_ - 1 + entry_count;
  commit_sent_ = std::max(commit_sent_, std::min(commit_index, last_index));
  question_due_ = false;
  if (!anchored_) {
    guessed_with_entries_ |= entry_count > 0;
  } else if (entry_count > 0) {
    pipeline_.push_back({last_index, stream_bytes_});
    stream_bytes_ += bytes;
    next_index_ = last_index + 1;
  }
}

bool FollowerLog::OnAcknowledged(Index index) {
  guessed_with_entries_ = false;
  if (index < match_index_ || (index == match_index_ && anchored_)) return false;
  match_index_ = index;
  next_index_ = std::max(next_index_, index + 1);
  while (!pipeline_.empty() && pipeline_.front().last_index <= index) pipeline_.pop_front();
  if (!anchored_ && index >= transfer_index_.value_or(delivered_index_)) {
    transfer_index_.reset();
    anchored_ = true;
    question_due_ = false;
    next_index_ = index + 1;
  }
  return true;
}

void FollowerLog::OnRefused(Index index, Index upper_bound) {
  if (anchored_) {
    // An append of the pipeline was lost, unless the entry has been acknowledged meanwhile.
    if (index <= match_index_) return;
    Assume(match_index_);
  } else {
    // Only the answer to the current guess counts. It rules out at least the entry that it names.
    if (transfer_index_ || index != next_index_ - 1) return;
    next_index_ = std::max(match_index_ + 1, std::min(index, upper_bound + 1));
    guessed_with_entries_ = false;
    delivered_index_ = 0;
  }
  question_due_ = true;
}

void FollowerLog::OnHeartbeatReply(Index last_index) {
  const bool stalled = match_index_ < last_index && match_index_ == match_at_last_heartbeat_;
  question_due_ |= stalled || !anchored_;
  match_at_last_heartbeat_ = match_index_;
}

void FollowerLog::OnTransferStarted(Index least_index) {
  transfer_index_ = least_index;
  anchored_ = false;
  pipeline_.clear();
}

void FollowerLog::OnTransferEnded(Index delivered_index) {
  if (!transfer_index_ && delivered_index < next_index_) return;
  transfer_index_.reset();
  delivered_index_ = delivered_index;
  Assume(std::max(match_index_, delivered_index));
  // The follower speaks first. After a failure, asking now would start the next transfer at once;
  // after a success, the follower may still be installing the snapshot.
  question_due_ = false;
}

bool FollowerLog::IsPipelineFull() const {
  if (pipeline_.empty()) return false;
  return pipeline_.size() >= limits_.appends ||
         stream_bytes_ - pipeline_.front().stream_offset >= limits_.bytes;
}

// Writes off everything in flight, including the commit indexes that it carried.
void FollowerLog::Assume(Index agreed_index) {
  anchored_ = false;
  pipeline_.clear();
  next_index_ = agreed_index + 1;
  commit_sent_ = std::min(commit_sent_, match_index_);
}

}  // namespace metastore::raft
