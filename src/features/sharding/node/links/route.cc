#include "features/sharding/node/links/route.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/log.h"
#include "features/sharding/node/links/wire.h"
#include "server/routing/members.h"

namespace metastore::sharding {
namespace {

// For this long after no member could be reached, calls fail at once.
constexpr int64_t kRedialMs = 50;
constexpr int64_t kClaimIntervalMs = 400;
// A connection is closed after this long without progress: if it has only calls that nobody awaits,
// and if it has none.
constexpr int64_t kMaxSilenceMs = 5000;
constexpr int64_t kMaxIdleMs = 300'000;
// Deadlines rest on the clocks as they were at the greeting, and those drift apart.
constexpr int64_t kMaxAgeMs = 600'000;

}  // namespace

void Route::Follow(const shards::ShardMap& map) {
  token_ = LinkToken(map, to_);
  // Until a slot has moved, a first shard that has forgotten the others is no second owner.
  reminder_ = to_ == shards::kFirstShard && map.HighestEpoch() > 0 ? map.cluster : "";
  const auto serves = [&map](shards::ShardId id) {
    const shards::Shard* const shard = map.Find(id);
    return shard != nullptr && (shard->status == shards::ShardStatus::kActive ||
                                shard->status == shards::ShardStatus::kLeaving);
  };
  claiming_cluster_ = serves(to_) && serves(map.own) ? map.cluster : "";
  const replica::Topology& topology = map.Find(to_)->topology;
  const bool has_new_leader = topology.leader != topology_.leader;
  if (topology != topology_) {
    topology_ = topology;
    avoided_.clear();
    dial_failed_ms_ = 0;
  }
  for (Entry& entry : entries_) {
    if (has_new_leader) entry.is_retired = true;
    entry.connection.set_token(token_);
    entry.is_ready = true;
  }
}

void Route::Send(const std::shared_ptr<LinkCall>& call, int64_t now_ms) {
  Entry* const entry = Choose(call->caller, now_ms);
  const Status added = entry != nullptr ? entry->connection.Add(call, now_ms) : dial_failure_;
  if (!added.ok()) return call->done(Unreachable(added));
  entry->is_ready = true;
}

Route::Entry* Route::Choose(uint64_t caller, int64_t now_ms) {
  Entry* least_used = nullptr;
  size_t usable = 0;
  for (Entry& entry : entries_) {
    if (entry.connection.is_suspect()) continue;
    // A change of the leader alone does not reorder a caller's messages.
    if (entry.connection.Serves(caller) && (!entry.is_retired || entry.connection.IsAwaited())) {
      return &entry;
    }
    if (entry.is_retired) continue;
    ++usable;
    if (least_used == nullptr || entry.connection.calls() < least_used->connection.calls()) {
      least_used = &entry;
    }
  }
  if (least_used != nullptr && (least_used->connection.calls() == 0 || usable >= kMaxConnections)) {
    return least_used;
  }
  const bool has_just_failed = !dial_failure_.ok() && now_ms - dial_failed_ms_ < kRedialMs;
  return has_just_failed ? least_used : Open(now_ms);
}

Route::Entry* Route::Open(int64_t now_ms) {
  std::vector<client::Endpoint> members = server::MemberEndpoints(topology_, dialing_->defaults());
  std::stable_partition(members.begin(), members.end(), [this](const client::Endpoint& member) {
    return member.Name() != avoided_;
  });
  std::vector<std::string> reminders;
  if (!reminder_.empty()) reminders.push_back(reminder_);
  if (Claims()) reminders.push_back(dialing_->make_claim(claiming_cluster_));
  return &entries_.emplace_back(to_, token_, std::move(members), *dialing_, now_ms, reminders);
}

void Route::Advance(bool all, int64_t now_ms) {
  entries_.remove_if([&](Entry& entry) {
    const bool is_due = std::exchange(entry.is_ready, false) || all || entry.connection.fd() < 0;
    const Status status = is_due ? Tend(&entry, now_ms) : Status::Ok();
    if (!status.ok()) entry.connection.Close(Unreachable(status));
    return !status.ok();
  });
  // The shard may come back on empty directories, and must then get a claim soon.
  if (all && entries_.empty() && Claims() && now_ms - dial_failed_ms_ >= kClaimIntervalMs)
    Open(now_ms);
}

Status Route::Tend(Entry* entry, int64_t now_ms) {
  Connection& connection = entry->connection;
  const bool was_dialing = connection.member() == nullptr;
  const bool was_suspect = connection.is_suspect();
  Status advanced = connection.Advance(now_ms);
  const client::Endpoint* const member = connection.member();
  if (member == nullptr) {
    if (advanced.ok()) return advanced;
    // A shard that returns and refuses the link needs the operator, unlike one that is down.
    const auto is_refusal = [](const Status& status) {
      return status.message().find("WRONGSHARD") != std::string::npos;
    };
    if (dial_failure_.ok() || (is_refusal(advanced) && !is_refusal(dial_failure_)))
      log::warn("{}", Unreachable(advanced).message());
    dial_failed_ms_ = now_ms;
    return dial_failure_ = advanced;
  }
  if (was_dialing && !std::exchange(dial_failure_, {}).ok()) {
    log::info("shard {} can be reached again", to_);
  }
  RETURN_IF_ERROR(advanced);

  if (now_ms - connection.opened_ms() > kMaxAgeMs) entry->is_retired = true;
  const int64_t silent_ms = now_ms - connection.last_progress_ms();
  const bool is_awaited = connection.IsAwaited();
  const bool hangs = connection.calls() > 0 && !is_awaited && silent_ms > kMaxSilenceMs;
  if (hangs || (connection.is_suspect() && !was_suspect)) {
    avoided_ = member->Name();
    for (Entry& other : entries_) {
      const client::Endpoint* const peer = other.connection.member();
      if (peer != nullptr && peer->Name() == avoided_) other.is_retired = true;
    }
  }
  if (entry->is_retired && IsDown(*member)) return Status::IoError(member->Name() + " is down");
  const bool is_unused = connection.calls() == 0 && (entry->is_retired || silent_ms > kMaxIdleMs);
  if (hangs || is_unused || (connection.is_suspect() && !is_awaited)) {
    return Status::IoError(member->Name() + " does not answer");
  }
  return Status::Ok();
}

bool Route::IsDown(const client::Endpoint& member) const {
  return std::ranges::any_of(topology_.nodes, [&member](const replica::TopologyNode& node) {
    return node.down && node.host == member.host && node.PortFor(member.uses_tls) == member.port;
  });
}

Status Route::Unreachable(const Status& cause) const {
  return {Code::kUnavailable, fmt::format("shard {} cannot be reached: {}", to_, cause.message())};
}

}  // namespace metastore::sharding
