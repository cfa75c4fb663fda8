#include "server/session/group_commit.h"

#include <algorithm>

#include "base/check.h"
#include "base/shortcuts.h"

namespace metastore::server {

void GroupCommit::TurnBegins(int64_t now_ns) {
  now_ns_ = now_ns;
  idle_ns_ = free_since_ns_ == 0 ? 0 : now_ns - free_since_ns_;
}

void GroupCommit::Heard(Client* client) {
  StopAwaiting(client);
  if (client->heard_in_ == batch_) return;
  client->heard_in_ = batch_;
  ++heard_;
  const bool quick = now_ns_ - client->answered_ns_ < kGatherNs && !WasIdle();
  uint32_t& returns = client->quick_returns_;
  returns = quick ? std::min(returns + 1, 2 * kQuickReturns) : returns / 2;
}

void GroupCommit::Joined(Client* client) {
  if (client->joined_in_ == batch_) return;
  StopAwaiting(client);
  client->joined_in_ = batch_;
  // One that waits for a key joins when that is written, unheard.
  if (client->heard_in_ == batch_) ++joined_;
  if (client->quick_returns_ < kQuickReturns) return;
  client->awaited_in_ = round_;
  ++joined_quick_;
}

void GroupCommit::Gone(Client* client) {
  if (client->joined_in_ == batch_ && client->awaited_in_ == round_) {
    client->awaited_in_ = 0;
    --joined_quick_;
  }
  StopAwaiting(client);
}

void GroupCommit::StopAwaiting(Client* client) {
  if (client->awaited_in_ != round_ || client->joined_in_ == batch_) return;
  client->awaited_in_ = 0;
  CHECK_GT(awaited_, 0u);
  --awaited_;
}

bool GroupCommit::Waits(size_t bytes) {
  if (!shortcuts::kGroupCommit) return false;
  if (batches_without_wait_ > 0 || bytes > kMaxGatheredBytes) return false;
  const bool waited = deadline_ns_ != INT64_MAX;
  if (waited && (now_ns_ >= deadline_ns_ || (!under_way_ && WasIdle()))) {
    WaitedInVain();
    return false;
  }
  if (joined_quick_ * 2 >= joined_ && awaited_ * kFewOf > joined_) {
    if (!waited) deadline_ns_ = now_ns_ + (under_way_ ? kAnswerNs : kGatherNs);
    return true;
  }
  if (waited && ++good_waits_ == kGoodWaitsPerLevel) {
    good_waits_ = 0;
    if (level_ > 0) --level_;
  }
  return false;
}

void GroupCommit::WaitedInVain() {
  good_waits_ = 0;
  level_ = std::min(level_ + 1, kMaxLevel);
  batches_without_wait_ = 1u << level_;  // this one among them
  ++round_;
  awaited_ = joined_quick_ = 0;
}

void GroupCommit::LastAnswered() {
  batch_ns_ = now_ns_ - closed_ns_;
  under_way_ = false;
  if (deadline_ns_ != INT64_MAX) deadline_ns_ = std::min(deadline_ns_, now_ns_ + kGatherNs);
}

void GroupCommit::Closed(bool alone) {
  closed_ns_ = now_ns_;
  under_way_ = true;
  deadline_ns_ = INT64_MAX;
  if (batches_without_wait_ > 0) --batches_without_wait_;
  alone_ = alone;
  batches_of_all_ = heard_ == joined_ ? std::min(batches_of_all_ + 1, kBatchesOfAll) : 0;
  awaited_ += joined_quick_;
  heard_ = joined_ = joined_quick_ = 0;
  ++batch_;
}

}  // namespace metastore::server
