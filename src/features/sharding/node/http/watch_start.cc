#include "features/sharding/node/http/watch_start.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "features/changes/node/events.h"
#include "features/sharding/node/http/forwarder.h"
#include "features/sharding/node/shared/change_feed.h"
#include "machine/shards/removed_shard.h"
#include "resp/refusal.h"

namespace metastore::sharding {
namespace {

using shards::IsRemoved;
using shards::ShardId;

using Messages = std::map<ShardId, std::string>;
using Replies = std::map<ShardId, Result<std::string>>;

// Further rounds wait for the next tick.
constexpr int kPromptRounds = 8;

void CallEach(ShardCalls* calls, Messages messages, std::function<void(const Replies&)> done) {
  if (messages.empty()) return done({});
  const auto replies = std::make_shared<Replies>();
  const size_t count = messages.size();
  for (auto& [shard, message] : messages) {
    calls->Call(shard, std::move(message), [=, from = shard](Result<std::string> reply) {
      replies->emplace(from, std::move(reply));
      if (replies->size() == count) done(*replies);
    });
  }
}

bool HaveSameMoves(const WatchPosition& a, const WatchPosition& b) {
  return std::ranges::equal(a.cursors, b.cursors, [](const auto& x, const auto& y) {
    return x.first == y.first && x.second.move == y.second.move;
  });
}

// Asks the shards in rounds, each of which includes the owners that the round before has named. If
// no shard has decided a move between two rounds, the first of them is consistent.
class PresentSearch : public std::enable_shared_from_this<PresentSearch> {
 public:
  PresentSearch(ShardCalls* calls, std::optional<int> slot, OnWatchStart done)
      : calls_(calls),
        slot_(slot),
        deadline_ms_(calls->now_ms() + calls->request_timeout_ms()),
        done_(std::move(done)) {
    const shards::ShardMap& map = *calls->map();
    if (slot) shards_.insert(map.OwnerOf(*slot).shard);
    for (const shards::Shard& shard : map.shards) {
      const bool may_have_slots = shard.status == shards::ShardStatus::kActive ||
                                  shard.status == shards::ShardStatus::kLeaving;
      if (!slot && may_have_slots) shards_.insert(shard.id);
    }
  }

  void Ask() {
    Messages messages;
    for (const ShardId shard : shards_) messages[shard] = FeedHead::Request(slot_);
    CallEach(calls_, std::move(messages),
             [self = shared_from_this()](const Replies& replies) { self->OnRound(replies); });
  }

 private:
  void OnRound(const Replies& replies) {
    WatchPosition now{slot_, {}};
    if (slot_) shards_.clear();
    for (const auto& [shard, reply] : replies) {
      const std::optional<FeedHead> head = reply.ok() ? FeedHead::Decode(*reply) : std::nullopt;
      if (!head) {
        shards_.insert(shard);
        return Repeat(ShardUnavailable(shard, reply.status().message()), /*promptly=*/false);
      }
      if (head->has_slots && !head->is_on)
        return done_({net::HttpResponse::Text(409, net::kNoStreamError), {}});
      if (head->is_on && (head->has_slots || !slot_)) now.cursors[shard] = head->cursor;
      shards_.insert(head->owners.begin(), head->owners.end());
    }
    if (slot_ && !now.cursors.empty()) return done_({std::nullopt, std::move(now)});
    if (!slot_ && !now.cursors.empty() && shards_.size() == replies.size() &&
        HaveSameMoves(before_, now)) {
      return done_({std::nullopt, std::move(before_)});
    }
    before_ = std::move(now);
    Repeat(net::HttpResponse::Of(
               {resp::Cause::kClusterDown, "slots keep moving", "send the request again"}),
           ++rounds_ < kPromptRounds);
  }

  void Repeat(net::HttpResponse refusal, bool promptly) {
    if (calls_->now_ms() >= deadline_ms_) return done_({std::move(refusal), {}});
    if (promptly) return Ask();
    rounds_ = 0;
    calls_->AtNextTick([self = shared_from_this()] { self->Ask(); });
  }

  ShardCalls* const calls_;
  const std::optional<int> slot_;
  const int64_t deadline_ms_;
  const OnWatchStart done_;
  std::set<ShardId> shards_;
  WatchPosition before_;
  int rounds_ = 0;
};

}  // namespace

void FindPresent(ShardCalls* calls, std::optional<int> slot, OnWatchStart done) {
  std::make_shared<PresentSearch>(calls, slot, std::move(done))->Ask();
}

void CheckResumable(ShardCalls* calls, WatchPosition position, OnWatchStart done) {
  Messages messages;
  for (const auto& [shard, cursor] : position.cursors) {
    // The markers of the other shards show whether a removed one still has unread changes.
    if (!position.slot && IsRemoved(*calls->map(), shard)) continue;
    messages[shard] = FeedPage::Request(cursor.id, /*most=*/1);
  }
  const auto check = [calls, position = std::move(position),
                      done = std::move(done)](const Replies& replies) {
    for (const auto& [shard, reply] : replies) {
      if (reply.ok()) continue;
      if (reply.code() == Code::kReply || IsRemoved(*calls->map(), shard)) {
        return done({net::HttpResponse::Text(410, changes::kMissedChangesError), {}});
      }
      return done({ShardUnavailable(shard, reply.status().message()), {}});
    }
    done({std::nullopt, position});
  };
  CallEach(calls, std::move(messages), check);
}

}  // namespace metastore::sharding
