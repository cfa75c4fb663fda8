// Handlers of the stream group that stand in files of their own; the table is in
// stream_commands.cc.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/memory_budget.h"
#include "base/status.h"
#include "commands/core/command_spec.h"
#include "commands/core/context.h"
#include "types/stream.h"

namespace metastore::commands {

// From state machine 12, XREADGROUP and XAUTOCLAIM deliver fewer entries than asked for where the
// memory budget would not hold more. The client gets the rest with its next call.
inline bool IsPageFull(const engine::View& view, size_t entries, size_t reply_bytes) {
  // For the framing of an entry and for its rows in the pending list. A constant of the state
  // machine.
  constexpr uint64_t kEntryBytes = 768;
  return view.machine_version() >= engine::kBacklogs &&
         MemoryBudget::IsPageFull(kEntryBytes * entries + MemoryBudget::kReplyCopies * reply_bytes);
}

// stream_read_commands.cc
Status XRange(ReadContext& ctx, Args args, bool reverse, resp::Writer& reply);
Status XRead(ReadContext& ctx, Args args, resp::Writer& reply);
Status XReadGroup(WriteContext& ctx, Args args, resp::Writer& reply);
// The keys of the last two. `search_from` is where their key specification looks for the word
// STREAMS.
std::vector<KeyUse> FindStreamKeys(Args args, size_t search_from);

// stream_group_commands.cc
Status XGroupCreate(WriteContext& ctx, Args args, resp::Writer& reply);
Status XGroupSetId(WriteContext& ctx, Args args, resp::Writer& reply);
Status XGroupDestroy(WriteContext& ctx, Args args, resp::Writer& reply);
Status XGroupCreateConsumer(WriteContext& ctx, Args args, resp::Writer& reply);
Status XGroupDelConsumer(WriteContext& ctx, Args args, resp::Writer& reply);
// WritableGroup::TouchConsumer, of which subscribers hear when the consumer is new.
uint64_t TouchConsumer(WriteContext& ctx, std::string_view key, types::WritableGroup& group,
                       std::string_view name);
// Replaces WritableGroup::Save if nothing in `group` has changed since TouchConsumer.
void SaveIdlePoll(WriteContext& ctx, const types::Stream& stream, types::WritableGroup& group,
                  uint64_t consumer);

// stream_pending_commands.cc
Status XAck(WriteContext& ctx, Args args, resp::Writer& reply);
Status XNack(WriteContext& ctx, Args args, resp::Writer& reply);
Status XPending(ReadContext& ctx, Args args, resp::Writer& reply);
Status XClaim(WriteContext& ctx, Args args, resp::Writer& reply);
Status XAutoClaim(WriteContext& ctx, Args args, resp::Writer& reply);

// stream_delete_commands.cc
Status XDelEx(WriteContext& ctx, Args args, resp::Writer& reply);
Status XAckDel(WriteContext& ctx, Args args, resp::Writer& reply);

// stream_producer_commands.cc
Status XCfgSet(WriteContext& ctx, Args args, resp::Writer& reply);
Status XIdmpRecord(WriteContext& ctx, Args args, resp::Writer& reply);

// stream_info_commands.cc
Status XInfoStream(ReadContext& ctx, Args args, resp::Writer& reply);
Status XInfoGroups(ReadContext& ctx, Args args, resp::Writer& reply);
Status XInfoConsumers(ReadContext& ctx, Args args, resp::Writer& reply);

}  // namespace metastore::commands
