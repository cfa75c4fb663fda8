#include "features/sharding/node/gossip.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/algorithms/crc64.h"
#include "base/random.h"
#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "features/sharding/node/messages.h"
#include "features/sharding/state/directory_edits.h"
#include "features/sharding/state/directory_requests.h"
#include "features/sharding/state/shard_recovery/detach.h"
#include "machine/shards/items.h"
#include "machine/shards/published.h"

namespace metastore::sharding {
namespace {

using shards::Shard;
using shards::ShardMap;

enum class Exchange : char { kAnnounce = 0, kCompare = 1 };

// A change of the own topology does not end Port::AwaitChange.
constexpr int64_t kTopologyPollMs = 100;
constexpr int64_t kExchangeTimeoutMs = 2000;

std::string ExchangeMessage(Exchange kind, const std::string& body) {
  return MessageFor(Method::kExchangeMaps, static_cast<char>(kind) + body);
}

std::string StoredTopology(Port& port) {
  std::string record;
  return port.Peek()->Get(engine::Family::kSystem, engine::kTopologyKey, &record) ? record : "";
}

// The newest map of this node, without the secret.
Result<ShardMap> CurrentMap(Port& port) {
  const std::shared_ptr<const ShardMap> published = shards::PublishedOf(port.interest()).map();
  if (published == nullptr) return NotSharded();
  if (published->detached) return Detached();
  ShardMap map = *published;
  map.secret.clear();
  Shard* const own = map.Find(map.own);
  if (own == nullptr) return shards::Malformed();
  own->topology = replica::DecodeTopology(StoredTopology(port)).value_or(own->topology);
  return map;
}

// Equal for shards that know the same.
std::string HashOf(ShardMap map) {
  map.own = shards::kFirstShard;
  return shards::EncodeFields(Crc64(map.Encode()));
}

// Merging it has no effect.
ShardMap BlankMap(const ShardMap& of) {
  ShardMap blank;
  blank.cluster = of.cluster;
  blank.own = of.own;
  return blank;
}

// A merge takes the status of such a shard, and keeps the members that it knows.
Shard WithoutMembers(const Shard& shard) { return {shard.id, shard.name, shard.status, 0, {}}; }

bool HasNewerMembers(const Shard& a, const Shard& b) {
  return std::tie(a.incarnation, a.topology.epoch) > std::tie(b.incarnation, b.topology.epoch);
}

// The part of `other` that would change `known`, if there is any.
std::optional<ShardMap> NewsFor(const ShardMap& known, const ShardMap& other) {
  const ShardMap blank = BlankMap(other);
  ShardMap news = blank;
  ShardMap merged = blank;
  merged.owners = known.owners;
  merged.Merge(other);
  if (merged.owners != known.owners || Contests(other, known)) news.owners = other.owners;
  const bool has_directory = other.directory_version > known.directory_version;
  if (has_directory) {
    news.directory_version = other.directory_version;
    news.orders = other.orders;
  }
  for (const Shard& shard : other.shards) {
    const Shard* const old = known.Find(shard.id);
    // A shard knows its own members best, unless a restored copy has replaced it.
    if (old == nullptr || (shard.id == known.own ? shard.incarnation > old->incarnation
                                                 : HasNewerMembers(shard, *old))) {
      news.shards.push_back(shard);
    } else if (has_directory) {
      news.shards.push_back(WithoutMembers(shard));
    }
  }
  if (news == blank) return std::nullopt;
  return news;
}

// An announcement builds on earlier ones. A shard that missed those must fetch a whole map.
bool IsComplete(const ShardMap& news, const ShardMap& known) {
  return std::ranges::all_of(news.shards, [&known](const Shard& shard) {
    return !shard.topology.nodes.empty() || known.Find(shard.id) != nullptr;
  });
}

Status Merge(Port& port, const ShardMap& news) {
  const std::string request = shards::EncodeFields(DirectoryRequest::kMerge, news.Encode());
  return port.Propose(shards::kDirectoryItem, request).status();
}

// Removed shards are not told anything. They ask, for as long as they run.
std::vector<ShardId> OtherShards(const ShardMap& map) {
  std::vector<ShardId> others;
  for (const Shard& shard : map.shards) {
    if (shard.id != map.own && shard.status != shards::ShardStatus::kRemoved) {
      others.push_back(shard.id);
    }
  }
  return others;
}

// What the shard itself decides: its members and slots, and on the first shard the directory. A
// move is thus announced by its target, once that serves the slots.
ShardMap OwnPartOf(const ShardMap& map) {
  ShardMap part = BlankMap(map);
  for (const shards::OwnedRange& range : map.owners) {
    if (range.owner.shard == map.own) part.Assign({range.first, range.last}, range.owner);
  }
  if (map.own != shards::kFirstShard) {
    part.shards = {*map.Find(map.own)};
    return part;
  }
  part.directory_version = map.directory_version;
  part.orders = map.orders;
  for (const Shard& shard : map.shards) {
    const bool is_news = shard.id == map.own || shard.status == shards::ShardStatus::kJoining;
    part.shards.push_back(is_news ? shard : WithoutMembers(shard));
  }
  return part;
}

bool HasFinishedOrders(const ShardMap& map) {
  return std::ranges::any_of(
      map.orders, [&map](const shards::MoveOrder& order) { return map.Pending(order).empty(); });
}

class Announcer {
 public:
  explicit Announcer(Port* port) : port_(*port) { announced_.own = kNoShard; }

  void Run() {
    const shards::Published& published = shards::PublishedOf(port_.interest());
    uint64_t seen = 0;
    std::string seen_topology;
    do {
      const uint64_t version = published.version();
      std::string topology = StoredTopology(port_);
      if (version == seen && topology == seen_topology) continue;
      seen = version;
      seen_topology = std::move(topology);
      if (const Result<ShardMap> map = CurrentMap(port_); map.ok()) Announce(*map);
    } while (port_.AwaitChange(seen, kTopologyPollMs));
  }

 private:
  static constexpr ShardId kNoShard = UINT32_MAX;

  void Announce(const ShardMap& map) {
    const ShardMap part = OwnPartOf(map);
    const std::optional<ShardMap> news = NewsFor(announced_, part);
    if (!news) return;
    announced_.Merge(*news);
    const std::string message = ExchangeMessage(Exchange::kAnnounce, news->Encode());
    // Nothing waits for the replies, so a shard that hangs delays no announcement.
    for (const ShardId other : OtherShards(map)) {
      std::ignore = port_.Await(port_.Send(other, message), /*timeout_ms=*/0);
    }
  }

  Port& port_;
  ShardMap announced_;  // what the others know if they have heard all of this leader
};

}  // namespace

void AnnounceChanges(Port& port) { Announcer(&port).Run(); }

void CompareMaps(Port& port) {
  std::optional<Random> random;
  bool has_checked = false;
  do {
    const Result<ShardMap> map = CurrentMap(port);
    if (!map.ok()) continue;
    // A move of the first shard's own slots finishes an order without any merge.
    bool needs_merge = map->own == shards::kFirstShard && HasFinishedOrders(*map);
    // An older version may have stored a map that contradicts the slot states. Apply decides.
    if (!has_checked) {
      const auto states = shards::PublishedOf(port.interest()).states();
      has_checked = states != nullptr && !Contradicts(*map, *states);
      needs_merge |= !has_checked;
    }
    if (needs_merge) {
      std::ignore = Merge(port, BlankMap(*map));
    }
    const std::vector<ShardId> others = OtherShards(*map);
    if (!random)
      random.emplace(static_cast<uint64_t>(port.now_ns()) * shards::kMaxShards + map->own);
    // A failure needs no handling: the next round tries another shard.
    if (!others.empty()) std::ignore = ReconcileWith(port, others[random->Uniform(others.size())]);
  } while (port.Sleep(kCompareMapsIntervalMs));
}

Result<std::string> AnswerExchange(Port& port, std::string_view body) {
  const Result<ShardMap> map = CurrentMap(port);
  RETURN_IF_ERROR(map.status());
  if (body.starts_with(static_cast<char>(Exchange::kCompare))) {
    return body.substr(1) == HashOf(*map) ? std::string() : map->Encode();
  }
  if (!body.starts_with(static_cast<char>(Exchange::kAnnounce))) return shards::Malformed();
  const std::optional<ShardMap> announced = ShardMap::Decode(body.substr(1));
  if (!announced) return shards::Malformed();
  if (!IsComplete(*announced, *map)) return shards::NotYet("an earlier announcement is missing");
  if (const std::optional<ShardMap> news = NewsFor(*map, *announced)) {
    RETURN_IF_ERROR(Merge(port, *news));
  }
  return std::string();
}

Status LearnFrom(Port& port, const ShardMap& other) {
  const Result<ShardMap> map = CurrentMap(port);
  RETURN_IF_ERROR(map.status());
  const std::optional<ShardMap> news = NewsFor(*map, other);
  return news ? Merge(port, *news) : Status::Ok();
}

Status ReconcileWith(Port& port, ShardId other) {
  const Result<ShardMap> map = CurrentMap(port);
  RETURN_IF_ERROR(map.status());
  const Result<std::string> reply =
      port.Call(other, ExchangeMessage(Exchange::kCompare, HashOf(*map)), kExchangeTimeoutMs);
  if (!reply.ok() || reply->empty()) return reply.status();
  const std::optional<ShardMap> theirs = ShardMap::Decode(*reply);
  if (!theirs) return shards::Malformed();
  RETURN_IF_ERROR(LearnFrom(port, *theirs));
  const std::optional<ShardMap> news = NewsFor(*theirs, *map);
  if (!news) return Status::Ok();
  return port.Call(other, ExchangeMessage(Exchange::kAnnounce, news->Encode()), kExchangeTimeoutMs)
      .status();
}

}  // namespace metastore::sharding
