#include "features/sharding/node/shared/relayer.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>

#include "base/window.h"
#include "features/sharding/node/messages.h"
#include "features/sharding/state/shared_state/outbox.h"
#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/published.h"
#include "machine/shards/removed_shard.h"

namespace metastore::sharding {
namespace {

// The longest wait, and the pause after a failure.
constexpr int64_t kRelayPauseMs = 100;

class Relayer {
 public:
  explicit Relayer(Port* port) : port_(*port), outbox_(port->interest().Shared<Outbox>()) {}

  void Run() {
    outbox_.SetWaker(port_.Waker());
    // The leader before this one may not have sent what is left. The receivers skip the rest.
    uint64_t first = outbox_.Read(0, port_.Peek()->wall_ms()).begin;
    do {
      const uint64_t end = outbox_.end();
      const std::shared_ptr<const shards::ShardMap> map =
          shards::PublishedOf(port_.interest()).map();
      if (map == nullptr || map->Find(map->own) == nullptr || shards::IsRemoved(*map, map->own))
        continue;
      for (const shards::Shard& shard : map->shards) {
        if (shard.id == map->own || shard.status == shards::ShardStatus::kRemoved) continue;
        Target& target = targets_.try_emplace(shard.id, Target{first}).first->second;
        if (target.call) Collect(&target);
        if (!target.call && target.position < end && now_ms() >= target.due_ms) {
          Send(*map, shard.id, &target);
        }
      }
      first = end;
    } while (port_.AwaitWake(kRelayPauseMs));
    outbox_.SetWaker(nullptr);
  }

 private:
  struct Target {
    uint64_t position = 0;  // it has acknowledged the messages before this one
    std::optional<Port::CallId> call = {};
    uint64_t sent_end = 0;
    int64_t due_ms = 0;  // the call's timeout, or else the time of the next one
  };

  int64_t now_ms() { return port_.now_ns() / 1'000'000; }

  void Collect(Target* target) {
    const bool is_overdue = now_ms() >= target->due_ms;
    if (!is_overdue && !port_.MayAwait(*target->call)) return;
    const bool delivered =
        port_.Await(*target->call, std::max<int64_t>(1, target->due_ms - now_ms())).ok();
    target->call.reset();
    if (delivered) target->position = target->sent_end;
    target->due_ms = delivered ? 0 : now_ms() + kRelayPauseMs;
  }

  void Send(const shards::ShardMap& map, ShardId to, Target* target) {
    // A receiver cannot detect a gap, so the whole window travels as one message.
    const size_t max_bytes = kRelayBatchBytes * WindowScale(port_.RoundMs(to) * 1'000'000);
    const Outbox::Batch batch = outbox_.Read(target->position, port_.Peek()->wall_ms(), max_bytes);
    outbox_.CountDropped(batch.begin - target->position);
    target->position = batch.begin;
    if (batch.messages.empty()) return;
    const std::string origin = shards::EncodeFields(map.own, map.Find(map.own)->incarnation);
    target->call = port_.Send(to, MessageFor(shards::kRelayItem, origin + batch.messages));
    target->sent_end = batch.end;
    target->due_ms = now_ms() + kCallTimeoutMs + 2 * port_.RoundMs(to);
  }

  Port& port_;
  Outbox& outbox_;
  std::map<ShardId, Target> targets_;
};

}  // namespace

void RunRelayer(Port& port) { Relayer(&port).Run(); }

}  // namespace metastore::sharding
