#include "server/dispatch/parked_reads.h"

#include <algorithm>

#include "server/offload/read_job.h"

namespace metastore::server {

namespace {

using Place = QueuedRead::Place;

// Such a read was permitted before it was parked. A local read's bound must be checked again.
bool IsLinearizable(const ReadGroup& group) {
  for (size_t i = 0; i < group.size(); ++i) {
    if (group.at(i).max_staleness != kLinearizable) return false;
  }
  return true;
}

}  // namespace

void ParkedReads::Park(QueuedRead&& read, commands::Args args, int64_t now_ns) {
  ReadGroup& group = parked_[read.session];
  read.session->in_flight.reads_parked = true;
  if (read.place == Place::kWanted) place_waiters_.push_back(read.session);
  trials_ += read.trial != 0;
  bytes_ -= group.counted_bytes();
  group.Add(std::move(read), args, now_ns);
  bytes_ += group.counted_bytes();
}

// In the order of their commands: the first of them is the next to be answered, and none of the
// session's reads is under way elsewhere and could overtake it. What waits behind it does not
// count: only the output drains by itself.
bool ParkedReads::MayRun(const ReadGroup& parked) const {
  const QueuedRead& first = parked.at(0);
  const Session& session = *first.session;
  if (holds_trials_ && session.in_flight.trials > 0) return false;
  if (session.closed()) return true;
  if (session.in_flight.job != nullptr && !session.in_flight.job->done()) return false;
  if (first.awaits_time && first.time_ticket > time_answered_) return false;
  // What was queued before they were parked, in this turn, runs into the park first.
  return session.replies.IsFirst(first.slot) && session.in_flight.reads_waiting == 0 &&
         session.in_flight.reads_queued == parked.size() && session.replies.stream() == nullptr &&
         (session.replies.output().bytes() <= kMaxReplyBytes / 2 || !WaitsForClient(first));
}

bool ParkedReads::HasRunnable() const {
  for (const auto& [session, group] : parked_) {
    const bool lacks_place = group.at(0).place == Place::kWanted && !streams_->has_place();
    if (MayRun(group) && (session->closed() || !lacks_place)) return true;
  }
  return false;
}

void ParkedReads::Unpark(ReadGroup* unparked, ReadGroup* permitted, int64_t now_ns) {
  std::erase_if(place_waiters_, [this](Session* session) {
    ReadGroup& group = parked_.at(session);
    if (session->closed()) return true;
    if (!MayRun(group) || !streams_->TakePlace()) return false;
    group.at(0).place = Place::kTaken;
    return true;
  });
  std::vector<ReadGroup> ready;
  for (auto it = parked_.begin(); it != parked_.end();) {
    auto& [session, group] = *it;
    const bool lacks_place = group.at(0).place == Place::kWanted && !session->closed();
    if (lacks_place || !MayRun(group)) {
      ++it;
      continue;
    }
    session->in_flight.reads_parked = session->in_flight.has_logged_trial = false;
    bytes_ -= group.counted_bytes();
    for (size_t i = 0; trials_ > 0 && i < group.size(); ++i) trials_ -= group.at(i).trial != 0;
    ready.push_back(std::move(group));
    it = parked_.erase(it);
  }
  std::ranges::stable_sort(ready, {}, [](const ReadGroup& group) { return group.at(0).postponed; });
  for (ReadGroup& group : ready) {
    const QueuedRead& first = group.at(0);
    const bool had_permission =
        first.session->in_flight.job != nullptr || (first.postponed != 0 && !first.awaits_time);
    const bool is_permitted = first.is_deferred() || (had_permission && IsLinearizable(group));
    (is_permitted ? permitted : unparked)->Add(std::move(group), now_ns);
  }
}

}  // namespace metastore::server
