#include "raft/progress.h"

#include <algorithm>

#include "base/check.h"

namespace metastore::raft {

std::string_view ProgressStateName(ProgressState state) {
  switch (state) {
    case ProgressState::kProbe:
      return "probe";
    case ProgressState::kReplicate:
      return "replicate";
    case ProgressState::kSnapshot:
      return "snapshot";
  }
  return "unknown";
}

void Inflights::Add(Index last, size_t bytes) {
  items_.push_back({last, bytes});
  bytes_ += bytes;
}

void Inflights::FreeUpTo(Index index) {
  for (; !items_.empty() && items_.front().last <= index; items_.pop_front()) {
    bytes_ -= items_.front().bytes;
  }
}

void Inflights::Clear() { FreeUpTo(UINT64_MAX); }

void Progress::BecomeProbe() {
  next = state == ProgressState::kSnapshot ? std::max(match, pending_snapshot) + 1 : match + 1;
  state = ProgressState::kProbe;
  commit_sent = std::min(commit_sent, match);
  pending_snapshot = 0;
  paused = false;
  resend = false;
  inflights.Clear();
}

void Progress::BecomeReplicate() {
  state = ProgressState::kReplicate;
  next = match + 1;
  pending_snapshot = 0;
  paused = false;
  resend = false;
  inflights.Clear();
}

void Progress::BecomeSnapshot(Index snapshot_index) {
  state = ProgressState::kSnapshot;
  pending_snapshot = snapshot_index;
  paused = false;
  resend = false;
  inflights.Clear();
}

bool Progress::OnAccepted(Index index) {
  bool news = index > match;
  match = std::max(match, index);
  next = std::max(next, index + 1);
  switch (state) {
    case ProgressState::kProbe:
      // An old acknowledgement says nothing about the append under way.
      if (!news && index != match) return false;
      BecomeReplicate();
      return true;
    case ProgressState::kReplicate:
      inflights.FreeUpTo(index);
      return news;
    case ProgressState::kSnapshot:
      if (match < pending_snapshot) return news;
      BecomeReplicate();
      return true;
  }
  return news;
}

bool Progress::OnRejected(Index rejected, Index candidate) {
  switch (state) {
    case ProgressState::kReplicate:
      if (rejected <= match) return false;
      BecomeProbe();
      return true;
    case ProgressState::kProbe:
      if (rejected != next - 1) return false;
      next = std::max(std::min(rejected, candidate + 1), match + 1);
      paused = false;
      return true;
    case ProgressState::kSnapshot:
      return false;
  }
  return false;
}

void Progress::OnHeartbeatReply(uint64_t round, Index last_index) {
  acked_round = std::max(acked_round, round);
  paused = false;
  if (state == ProgressState::kReplicate && match < last_index && match == match_at_heartbeat) {
    resend = true;
  }
  match_at_heartbeat = match;
}

}  // namespace metastore::raft
