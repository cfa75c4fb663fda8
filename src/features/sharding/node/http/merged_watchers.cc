#include "features/sharding/node/http/merged_watchers.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "machine/shards/removed_shard.h"
#include "net/io_loop.h"
#include "net/keys/listing.h"

namespace metastore::sharding {
namespace {

using shards::IsRemoved;
using Need = WatchPosition::Need;

bool Concerns(const net::WatchRequest& watch, const changes::Change& change) {
  if (change.move || change.db != 0) return false;
  if (change.is_of_database()) return true;
  return watch.is_prefix ? change.key.starts_with(watch.key) : change.key == watch.key;
}

}  // namespace

MergedWatchers::MergedWatchers(net::IoLoop* loop) : WatcherSet(&loop->server()), calls_(loop) {}

std::optional<MergedWatchers::Poll> MergedWatchers::PollFor(Watcher* watcher, ShardId shard) {
  const Position& position = watcher->position;
  if (const auto found = watcher->stops.find(shard); found != watcher->stops.end()) {
    const Stop& stop = found->second;
    if (stop.need == Need::kTarget) {
      return Poll{stop.other, FeedArrival::Request(shard, stop.at_marker.move, !position.slot)};
    }
    if (!position.HasPassed(stop.other, stop.at_marker.move)) return std::nullopt;
    watcher->stops.erase(found);
  }
  // The last thing that a removed shard did was to give slots away, so another cursor waits for it
  // if it has unread changes.
  if (!position.slot && IsRemoved(*calls_.map(), shard) &&
      std::ranges::none_of(watcher->stops, [&](const auto& each) {
        const Stop& stop = each.second;
        return stop.need == Need::kSource && stop.other == shard &&
               !position.HasPassed(shard, stop.at_marker.move);
      })) {
    return std::nullopt;
  }
  return Poll{shard, FeedPage::Request(position.cursors.at(shard).id)};
}

void MergedWatchers::Run() {
  if (!std::exchange(has_work_, false)) return;
  auto it = watchers_.upper_bound(last_polled_);
  for (size_t left = watchers_.size(); left > 0; --left, ++it) {
    if (it == watchers_.end()) it = watchers_.begin();
    Watcher& watcher = it->second;
    if (watcher.connection->IsBackedUp()) continue;
    for (const auto& [shard, cursor] : watcher.position.cursors) {
      const std::optional<Poll> poll = PollFor(&watcher, shard);
      if (!poll || resting_.contains(*poll)) continue;
      std::set<std::string>& sent = in_flight_[poll->first];
      if (sent.size() >= kMaxPollsPerShard || !sent.insert(poll->second).second) continue;
      last_polled_ = watcher.id;
      const bool is_page = poll->first == shard;
      calls_.Call(poll->first, poll->second,
                  [this, poll, is_page, after = cursor.id](const Result<std::string>& reply) {
                    if (is_page) {
                      OnPage(*poll, after, reply);
                    } else {
                      OnArrival(*poll, reply);
                    }
                  });
    }
  }
}

void MergedWatchers::ForEachWaiting(const Poll& poll,
                                    const std::function<void(Watcher*, ShardId)>& visit) {
  ForEach([&](Watcher* watcher) {
    for (const auto& [shard, cursor] : watcher->position.cursors) {
      if (PollFor(watcher, shard) == poll) return visit(watcher, shard);
    }
  });
}

bool MergedWatchers::EndPoll(const Poll& poll, const Status& status) {
  const ShardId shard = poll.first;
  in_flight_[shard].erase(poll.second);
  has_work_ = true;
  if (status.ok()) {
    failing_since_ms_.erase(shard);
    return true;
  }
  resting_.insert(poll);
  const bool is_gap = status.code() == Code::kReply;
  if (!is_gap) {
    const int64_t since_ms = failing_since_ms_.emplace(shard, calls_.now_ms()).first->second;
    if (calls_.now_ms() - since_ms < calls_.request_timeout_ms()) return false;
    failing_since_ms_.erase(shard);
  }
  ForEachWaiting(poll, [&](Watcher* watcher, ShardId) {
    if (is_gap || IsRemoved(*calls_.map(), shard))
      return End(watcher, "gone", changes::kMissedChangesError);
    End(watcher, "service_unavailable",
        fmt::format("shard {} is not available ({}); resume later", shard, status.message()));
  });
  return false;
}

void MergedWatchers::OnPage(const Poll& poll, types::StreamId after,
                            const Result<std::string>& reply) {
  const std::optional<FeedPage> page = reply.ok() ? FeedPage::Decode(*reply) : std::nullopt;
  if (!EndPoll(poll, reply.ok() && !page ? Status(Code::kReply) : reply.status())) return;
  const ShardId shard = poll.first;
  const std::span<const FeedPage::Entry> entries = page->entries;
  if (page->is_last) {
    resting_.emplace(shard, FeedPage::Request(entries.empty() ? after : entries.back().id));
  }
  CheckAccess();
  ForEach([&](Watcher* watcher) {
    const auto cursor = watcher->position.cursors.find(shard);
    if (cursor == watcher->position.cursors.end() || watcher->stops.contains(shard)) return;
    const uint64_t seq = cursor->second.id.seq;
    if (seq < after.seq || seq - after.seq >= entries.size()) return;
    if (!watcher->connection->IsBackedUp()) Serve(watcher, shard, entries.subspan(seq - after.seq));
  });
}

void MergedWatchers::OnArrival(const Poll& poll, const Result<std::string>& reply) {
  const std::optional<types::StreamId> id = reply.ok() ? FeedArrival::Decode(*reply) : std::nullopt;
  if (!EndPoll(poll, reply.ok() && !id ? Status(Code::kReply) : reply.status())) return;
  ForEachWaiting(poll, [&](Watcher* watcher, ShardId source) {
    watcher->position.PassTo(source, watcher->stops.at(source).at_marker, poll.first, *id);
    watcher->stops.erase(source);
  });
}

void MergedWatchers::Serve(Watcher* watcher, ShardId shard,
                           std::span<const FeedPage::Entry> entries) {
  Position& position = watcher->position;
  std::string& events = watcher->output;
  for (const auto& [id, change] : entries) {
    if (const Need need = position.NeedAt(change); need != Need::kNothing) {
      const changes::MoveMarker& marker = *change.move;
      const auto other = static_cast<ShardId>(need == Need::kSource ? marker.from : marker.to);
      watcher->stops.emplace(shard, Stop{need, other, {id, static_cast<uint64_t>(marker.id)}});
      break;
    }
    position.Pass(shard, id, change);
    if (!Concerns(watcher->request, change)) continue;
    if (!change.is_of_database() && !net::MaySee(*watcher->user, change.key)) continue;
    events += changes::FormatEvent(position.ToString(), change, shard);
    if (events.size() >= kMaxFeedBytes) break;
  }
  Send(watcher);
}

void MergedWatchers::Tick() {
  resting_.clear();
  const int64_t now_ms = calls_.now_ms();
  if (watchers_.empty()) failing_since_ms_.clear();
  if (watchers_.empty() || server_->replica().Info().leader != 0) had_leader_ms_ = now_ms;
  if (watchers_.empty()) return;
  // In both cases this node would not learn that a user's permissions were revoked.
  if (IsRemoved(*calls_.map(), calls_.map()->own)) {
    return EndWatchers("this node's shard was removed; resume on another node");
  }
  if (now_ms - had_leader_ms_ >= calls_.request_timeout_ms()) {
    return EndWatchers("this node has no leader; resume on another node");
  }
  has_work_ = true;
  Maintain();
}

}  // namespace metastore::sharding
