#include "tests/shard_simulator/ledger.h"

#include <fmt/format.h>

#include <utility>

#include "commands/core/command_table.h"
#include "machine/routing/fences.h"
#include "tests/shard_simulator/shard_node.h"

namespace metastore::sharding {
namespace {

constexpr size_t kLedgerKeys = 24;
constexpr int64_t kAppendPatienceMs = 500;

}  // namespace

Ledger::Ledger(World* world) : world_(*world) {
  for (size_t i = 0; i < kLedgerKeys; ++i) keys_.push_back({"key" + std::to_string(i)});
}

void Ledger::Append() {
  Random& random = world_.random();
  const size_t position = random.Uniform(keys_.size());
  Key& key = keys_[position];
  // Some clients have an old map, and so find a second owner.
  const auto shard =
      random.OneIn(3) ? static_cast<ShardId>(random.Uniform(world_.options().shards)) : key.shard;
  ShardNode* const node = world_.FindAwake(world_.AnyMember(shard));
  if (node == nullptr) return;
  Write& write = writes_.emplace_back(
      Write{position, fmt::format("<{}>", ++attempts_), KeySlot(key.name), shard, world_.now_ms()});
  replica::BatchBuilder batch;
  routing::AddRound(attempts_, &batch);
  const std::string_view args[] = {"APPEND", key.name, write.token};
  batch.Add(replica::ItemKind::kWrite, 2, 0, args);
  const Awaited<replica::BatchReply> answer = node->Submit(std::move(batch));
  if (!world_.tasks().Wait(kAppendPatienceMs, [&answer] { return answer->has_value(); })) return;
  const replica::BatchReply& reply = **answer;
  if (reply.outcome != replica::BatchOutcome::kApplied) return;
  if (reply.ends[0].routed != replica::Routed::kRan) return;
  if (reply.bytes.starts_with("-CLUSTERDOWN")) return;
  if (!reply.bytes.starts_with(':')) world_.Fail("APPEND failed: " + reply.bytes);
  write.acknowledged_ms = world_.now_ms();
  key.shard = shard;
}

void Ledger::Excuse(const std::function<bool(const Write&)>& may_be_lost) {
  for (Write& write : writes_) write.excused |= may_be_lost(write);
}

std::string Ledger::ValueOf(const std::string& key) {
  std::string reply;
  for (const ShardId shard : world_.RunningShards()) {
    if (!world_.StatesOf(shard)->Readable().ContainsKey(key)) continue;
    const std::unique_ptr<engine::View> view = world_.Freshest(shard)->Peek();
    commands::ReadContext context(*view, 0, /*seed=*/0);
    resp::Writer writer(&reply, 2);
    const std::vector<std::string_view> args = {"GET", key};
    CHECK_OK(server::FindCommandSpec(args[0])->handler.read(context, args, writer));
  }
  return reply;
}

uint64_t Ledger::Judge() {
  std::vector<std::string> values;
  values.reserve(keys_.size());
  for (const Key& key : keys_) values.push_back(ValueOf(key.name));
  uint64_t surviving = 0;
  for (const Write& write : writes_) {
    const std::string& value = values[write.key];
    const size_t at = value.find(write.token);
    if (at != value.rfind(write.token)) world_.Fail(write.token + " was applied twice");
    if (write.acknowledged_ms == kNever || write.excused) continue;
    ++surviving;
    if (at != std::string::npos) continue;
    world_.Fail(fmt::format("a write to slot {} that shard {} acknowledged at {} ms is lost",
                            write.slot, write.shard, write.acknowledged_ms));
  }
  return surviving;
}

}  // namespace metastore::sharding
