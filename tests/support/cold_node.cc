#include "tests/support/cold_node.h"

#include <utility>

#include "commands/core/command_table.h"
#include "machine/state_machine.h"
#include "replica/prefetch/prefetcher.h"

namespace metastore::test {
namespace {

// So long that a dry run pays even on a busy machine or under a sanitizer.
constexpr int64_t kReadNs = 1'000'000'000;

}  // namespace

ColdNode::ColdNode()
    : engine_(std::move(*engine::Engine::Open({.directory = directory_.path()}))),
      machine_(
          std::make_unique<replica::StateMachine>(engine_.get(), 1, 1, server::FindCommandSpec)) {}

ColdNode::~ColdNode() = default;

replica::BatchBuilder ColdNode::Batch(const std::vector<Command>& commands) {
  replica::BatchBuilder batch;
  for (const Command& command : commands) {
    const std::vector<std::string_view> args(command.begin(), command.end());
    const commands::CommandSpec* spec =
        commands::FindSubcommand(server::FindCommandSpec(args[0]), args);
    const bool writes = spec->handler.write != nullptr;
    batch.Add(writes ? replica::ItemKind::kWrite : replica::ItemKind::kRead, 2, 0, args);
  }
  return batch;
}

raft::Entry ColdNode::NextEntry(replica::BatchBuilder batch) {
  const raft::Index index = machine_->applied().index + 1;
  const replica::BatchHeader header{
      .node = 1, .incarnation = 1, .seq = index, .count = batch.count()};
  std::string data;
  replica::BeginEntry(now_ms, index, &data, {}, engine::kMachineVersion, 0, command_memory_bytes);
  data += replica::EncodeBatch(header, batch.Take());
  return {1, index, raft::EntryType::kNormal, std::make_shared<const std::string>(std::move(data))};
}

std::string ColdNode::ApplyEntry(const raft::Entry& entry) {
  std::vector<replica::LaneReply> lanes;
  machine_->Apply(entry, &lanes);
  return lanes.empty() ? std::string() : std::move(lanes[0].reply.bytes);
}

std::string ColdNode::ApplyEntry(const raft::Entry& entry, replica::Prefetcher* prefetcher) {
  machine_->set_pace([=](size_t unread_bytes) { prefetcher->Reach(unread_bytes); });
  prefetcher->BeginEntry({&entry, 1});
  const engine::SlowReadListener::Scope listening(prefetcher);
  std::string replies = ApplyEntry(entry);
  machine_->set_pace(nullptr);
  return replies;
}

uint64_t ColdNode::ApplyAnnounced(replica::BatchBuilder batch, replica::Prefetcher* prefetcher) {
  const raft::Entry entry = NextEntry(std::move(batch));
  const uint64_t before = engine::SlowReads::OfThread().count;
  engine::PretendSlowDisk(kReadNs);
  prefetcher->OnAppended({&entry, 1});
  ApplyEntry(entry, prefetcher);
  const uint64_t reads = engine::SlowReads::OfThread().count - before;
  engine::PretendSlowDisk(0);
  machine_->Commit();
  return reads;
}

std::string ColdNode::Apply(replica::BatchBuilder batch) {
  std::string replies = ApplyEntry(NextEntry(std::move(batch)));
  machine_->Commit();
  return replies;
}

ColdNode::Outcome ColdNode::ApplyCold(replica::BatchBuilder batch, bool chill) {
  if (chill) {
    CHECK_OK(engine_->Flush());
    engine_->DropCaches();
  }
  const raft::Entry entry = NextEntry(std::move(batch));
  Outcome outcome;
  engine::PretendSlowDisk(kReadNs);
  {
    replica::Prefetcher prefetcher(engine_.get(), 1, server::FindCommandSpec);
    outcome.replies = ApplyEntry(entry, &prefetcher);
    outcome.reads = prefetcher.reads();
    outcome.rounds = prefetcher.rounds();
  }
  engine::PretendSlowDisk(0);
  machine_->Commit();
  return outcome;
}

}  // namespace metastore::test
