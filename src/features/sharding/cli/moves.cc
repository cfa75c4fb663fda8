// The actions of `metaStore shard` that give orders: rebalance, remove, move and cancel.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/parse.h"
#include "base/text/operator_text.h"
#include "client/server_info.h"
#include "features/sharding/cli/actions.h"
#include "features/sharding/cli/order_watch.h"
#include "features/sharding/cli/requests.h"
#include "features/sharding/node/planner.h"
#include "features/sharding/state/directory_edits.h"

namespace metastore::sharding {
namespace {

using shards::kFirstShard;
using shards::ShardId;

constexpr char kDryRunHelp[] = "only print the plan";
constexpr size_t kMaxPrintedSlotsBytes = 60;

// Takes a shard's number, or the address of one of its members.
Result<ShardId> FindShard(const shards::ShardMap& map, const std::string& name) {
  const auto has_address = [&name](const replica::TopologyNode& node) {
    client::Endpoint endpoint;
    return client::ParseUrl(name, &endpoint).ok() && endpoint.host == node.host &&
           (endpoint.port == node.port || endpoint.port == node.tls_port);
  };
  // A removed shard's addresses may be in use again, so the newest shard wins.
  for (auto shard = map.shards.rbegin(); shard != map.shards.rend(); ++shard) {
    if (name == std::to_string(shard->id) ||
        std::ranges::any_of(shard->topology.nodes, has_address)) {
      return shard->id;
    }
  }
  return Status::InvalidArgument("there is no such shard; metaStore shard status lists them");
}

// For example "0-99,200".
Result<SlotSet> ParseSlotList(std::string_view text) {
  SlotSet slots;
  for (bool has_more = true; has_more;) {
    const std::string_view range = text.substr(0, text.find(','));
    const size_t dash = range.find('-');
    uint64_t first = 0;
    uint64_t last = 0;
    if (!ParseUint64(range.substr(0, dash), &first) ||
        !ParseUint64(dash == std::string_view::npos ? range : range.substr(dash + 1), &last) ||
        first > last || last >= kSlots) {
      return Status::InvalidArgument("give slots from 0 to 16383, as in 0-99,200");
    }
    slots.Add(static_cast<int>(first), static_cast<int>(last));
    has_more = range.size() < text.size();
    text.remove_prefix(std::min(text.size(), range.size() + 1));
  }
  return slots;
}

void PrintPlan(const std::vector<Transfer>& plan) {
  for (const Transfer& transfer : plan) {
    std::string slots = transfer.slots.ToString();
    if (slots.size() > kMaxPrintedSlotsBytes) {
      slots = slots.substr(0, slots.rfind(',', kMaxPrintedSlotsBytes)) + ",...";
    }
    cli::PrintLine(fmt::format("shard {} -> shard {}: {} slots, {} ({})", transfer.from,
                               transfer.to, transfer.slots.size(), FormatSize(transfer.bytes),
                               slots));
  }
}

Status GiveOrders(ClusterLinks* links, const std::vector<Transfer>& plan) {
  std::map<ShardId, SlotSet> by_target;
  for (const Transfer& transfer : plan) by_target[transfer.to] |= transfer.slots;
  for (const auto& [to, slots] : by_target) {
    std::vector<std::string> command = {"SHARD", "MOVE", std::to_string(to)};
    for (const SlotSet::Range& range : slots.Ranges()) {
      command.insert(command.end(), {std::to_string(range.first), std::to_string(range.last)});
    }
    RETURN_IF_ERROR(Ask(links, kFirstShard, command).status());
  }
  return RefreshDirectory(links);
}

// Moves to a target without room would be aborted again and again. A figure that a shard does not
// report sets no limit.
Status CheckRoom(ClusterLinks* links, const std::vector<Transfer>& plan) {
  std::map<ShardId, std::string> infos;
  const auto text = [&](ShardId shard, std::string_view field) {
    if (!infos.contains(shard)) infos[shard] = FetchCapacity(*links, shard);
    return client::InfoField(infos[shard], field);
  };
  const auto number = [&text](ShardId shard, std::string_view field) {
    uint64_t value = 0;
    return ParseUint64(text(shard, field), &value) ? value : 0;
  };
  std::map<ShardId, std::pair<uint64_t, uint64_t>> arriving;  // logical bytes, and those on disk
  for (const Transfer& transfer : plan) {
    const auto logical = static_cast<double>(number(transfer.from, "shard_bytes"));
    const auto stored = static_cast<double>(number(transfer.from, "data_bytes"));
    const double compression = std::min(1.0, stored / std::max(1.0, logical));
    arriving[transfer.to].first += transfer.bytes;
    arriving[transfer.to].second +=
        static_cast<uint64_t>(compression * static_cast<double>(transfer.bytes));
  }
  for (const auto& [to, bytes] : arriving) {
    const uint64_t limit = number(to, "maxmemory");
    const uint64_t total = number(to, "shard_bytes") + bytes.first;
    if (limit != 0 && bytes.first > 0 && total > limit &&
        text(to, "maxmemory_policy") == "noeviction") {
      return Status::InvalidArgument(fmt::format(
          "shard {} would hold {}, above its maxmemory of {}; raise maxmemory or add a shard", to,
          FormatSize(total), FormatSize(limit)));
    }
    const uint64_t free = number(to, "disk_free_bytes");
    const uint64_t room = free - std::min(free, number(to, "disk_reserve_bytes"));
    if (free != 0 && bytes.second > room) {
      return Status::InvalidArgument(
          fmt::format("shard {} needs about {} of disk space, and has {} above disk-reserve; "
                      "enlarge its disks or add a shard",
                      to, FormatSize(bytes.second), FormatSize(room)));
    }
  }
  return Status::Ok();
}

Status CarryOut(ClusterLinks* links, const std::vector<Transfer>& plan,
                const std::vector<uint64_t>& bytes, bool is_dry_run,
                const SlotSet& watched = SlotSet::All()) {
  PrintPlan(plan);
  RETURN_IF_ERROR(CheckRoom(links, plan));
  if (is_dry_run || plan.empty()) return Status::Ok();
  RETURN_IF_ERROR(GiveOrders(links, plan));
  RETURN_IF_ERROR(WatchOrders(links, bytes, watched));
  // The next plan is ordered through shard 0, which should know the new owners by then.
  return RefreshDirectory(links);
}

Status CheckArrived(const shards::ShardMap& map, const std::vector<Transfer>& plan) {
  for (const Transfer& transfer : plan) {
    if (map.SlotsOf(transfer.to).ContainsAll(transfer.slots)) continue;
    return Status::InvalidArgument("a move was cancelled or replaced before it had finished");
  }
  return Status::Ok();
}

Status LoadDirectory(ClusterLinks* links) {
  RETURN_IF_ERROR(RefreshDirectory(links));
  if (!links->is_sharded()) return NotSharded();
  return links->map().detached ? Detached() : Status::Ok();
}

// A plan needs slots that stand still.
Status AwaitEarlierOrders(ClusterLinks* links, bool is_dry_run,
                          const SlotSet& slots = SlotSet::All()) {
  const SlotSet pending = PendingSlots(links->map(), slots);
  if (pending.empty()) return Status::Ok();
  cli::PrintLine(fmt::format("Earlier moves have {} slots left; {}.", pending.size(),
                             is_dry_run ? "this plan does not include them" : "waiting for them"));
  if (is_dry_run) return Status::Ok();
  const Result<std::vector<uint64_t>> bytes = FetchSlotBytes(links, pending);
  RETURN_IF_ERROR(bytes.status());
  return WatchOrders(links, *bytes, slots);
}

Status Drain(ClusterLinks* links, ShardId id, bool is_dry_run) {
  // A move that had already begun may bring the shard more slots.
  do {
    RETURN_IF_ERROR(AwaitEarlierOrders(links, is_dry_run));
    const Result<std::vector<uint64_t>> bytes = FetchSlotBytes(links, SlotSet::All());
    RETURN_IF_ERROR(bytes.status());
    shards::ShardMap map = links->map();
    RETURN_IF_ERROR(LetShardLeave(id, &map));
    if (links->map().Find(id)->status != shards::ShardStatus::kLeaving && !is_dry_run) {
      return Status::InvalidArgument("the removal was cancelled");
    }
    RETURN_IF_ERROR(
        CarryOut(links, PlanTransfers(map, *bytes, PlanGoal::kDrain), *bytes, is_dry_run));
  } while (!is_dry_run && !links->map().SlotsOf(id).empty());
  return Status::Ok();
}

Status Remove(ClusterLinks* links, const std::string& name, bool is_dry_run, bool is_lost,
              const std::set<ShardId>& left_out) {
  RETURN_IF_ERROR(LoadDirectory(links));
  const Result<ShardId> id = FindShard(links->map(), name);
  RETURN_IF_ERROR(id.status());
  if (is_lost) return GiveUpLostShard(*links, *id, left_out, is_dry_run);
  RETURN_IF_ERROR(CheckNoOpenGiveUp(links->map()));
  const std::string number = std::to_string(*id);
  const shards::ShardStatus status = links->map().Find(*id)->status;
  if (status == shards::ShardStatus::kActive || status == shards::ShardStatus::kLeaving) {
    if (const Status reached = links->Connect(*id).status(); !reached.ok()) {
      return {reached.code(), reached.message() + ". If it is lost for good, add --accept-loss"};
    }
    if (!is_dry_run) {
      // A refusal must not leave the shard leaving.
      shards::ShardMap trial = links->map();
      RETURN_IF_ERROR(LetShardLeave(*id, &trial));
      const Result<std::vector<uint64_t>> bytes = FetchSlotBytes(links, SlotSet::All());
      RETURN_IF_ERROR(bytes.status());
      RETURN_IF_ERROR(CheckRoom(links, PlanTransfers(trial, *bytes, PlanGoal::kDrain)));
      RETURN_IF_ERROR(Ask(links, kFirstShard, {"SHARD", "LEAVE", number}).status());
      RETURN_IF_ERROR(RefreshDirectory(links));
    }
    RETURN_IF_ERROR(Drain(links, *id, is_dry_run));
  }
  if (*id == kFirstShard) {
    cli::PrintLine(
        fmt::format("Shard 0 {} no slots. It must keep running, because it holds the users "
                    "and the list of shards.",
                    is_dry_run ? "would have" : "has"));
  } else if (is_dry_run) {
    cli::PrintLine(fmt::format("Shard {} would be removed.", *id));
  } else {
    RETURN_IF_ERROR(Ask(links, kFirstShard, {"SHARD", "REMOVE", number}).status());
    cli::PrintLine(
        fmt::format("Removed shard {}. Its nodes redirect clients until you stop them.", *id));
  }
  return Status::Ok();
}

Status MoveSlots(ClusterLinks* links, const SlotSet& slots, const std::string& target,
                 bool is_dry_run) {
  RETURN_IF_ERROR(LoadDirectory(links));
  const Result<ShardId> to = FindShard(links->map(), target);
  RETURN_IF_ERROR(to.status());
  shards::ShardMap trial = links->map();
  RETURN_IF_ERROR(AdmitOrder(slots, *to, &trial));
  RETURN_IF_ERROR(CheckNoOpenGiveUp(trial));
  RETURN_IF_ERROR(AwaitEarlierOrders(links, is_dry_run, slots));
  const Result<std::vector<uint64_t>> bytes = FetchSlotBytes(links, slots);
  RETURN_IF_ERROR(bytes.status());
  std::vector<Transfer> plan;
  for (const ShardId from : links->Shards()) {
    Transfer transfer = {from, *to, links->map().SlotsOf(from)};
    transfer.slots &= slots;
    for (const int slot : transfer.slots.Slots())
      transfer.bytes += (*bytes)[static_cast<size_t>(slot)];
    if (from != *to && !transfer.slots.empty()) plan.push_back(transfer);
  }
  RETURN_IF_ERROR(CarryOut(links, plan, *bytes, is_dry_run, slots));
  if (is_dry_run && !plan.empty()) return Status::Ok();
  RETURN_IF_ERROR(CheckArrived(links->map(), plan));
  cli::PrintLine(fmt::format("Shard {} has these slots.", *to));
  return Status::Ok();
}

Status Cancel(ClusterLinks* links, bool is_dry_run) {
  RETURN_IF_ERROR(LoadDirectory(links));
  const size_t pending = PendingSlots(links->map()).size();
  if (!is_dry_run) RETURN_IF_ERROR(Ask(links, kFirstShard, {"SHARD", "CANCEL"}).status());
  cli::PrintLine(fmt::format("{} the moves of {} slots. Slots that have moved stay where they are.",
                             is_dry_run ? "Would cancel" : "Cancelled", pending));
  return Status::Ok();
}

}  // namespace

Status Rebalance(ClusterLinks* links, bool is_dry_run) {
  RETURN_IF_ERROR(LoadDirectory(links));
  RETURN_IF_ERROR(CheckNoOpenGiveUp(links->map()));
  RETURN_IF_ERROR(AwaitEarlierOrders(links, is_dry_run));
  const Result<std::vector<uint64_t>> bytes = FetchSlotBytes(links, SlotSet::All());
  RETURN_IF_ERROR(bytes.status());
  const std::vector<Transfer> plan = PlanTransfers(links->map(), *bytes, PlanGoal::kBalance);
  RETURN_IF_ERROR(CarryOut(links, plan, *bytes, is_dry_run));
  if (is_dry_run && !plan.empty()) return Status::Ok();
  RETURN_IF_ERROR(CheckArrived(links->map(), plan));
  cli::PrintLine("The shards are balanced.");
  return Status::Ok();
}

int RunShardRebalance(cli::CommandLine* line) {
  bool is_dry_run = false;
  line->Add("--dry-run", cli::Into(&is_dry_run), kDryRunHelp);
  const cli::ServerFlags server(line);
  if (const auto exit_code = line->Parse()) return *exit_code;
  return RunOnCluster(*line, server,
                      [&](ClusterLinks* links) { return Rebalance(links, is_dry_run); });
}

int RunShardRemove(cli::CommandLine* line) {
  bool is_dry_run = false;
  bool is_lost = false;
  std::string shard;
  line->Add("--dry-run", cli::Into(&is_dry_run), kDryRunHelp);
  line->Add("--accept-loss", cli::Into(&is_lost), "give up a shard that is lost, and its data");
  std::set<ShardId> left_out;
  AddWithoutFlag(line, &left_out);
  const cli::ServerFlags server(line);
  line->AddOperand(&shard);
  if (const auto exit_code = line->Parse()) return *exit_code;
  if (!is_lost && !left_out.empty()) return line->Refuse("--without needs --accept-loss");
  if (shard.empty()) return line->Refuse("give the shard's number, or a member's HOST:PORT");
  return RunOnCluster(*line, server, [&](ClusterLinks* links) {
    return Remove(links, shard, is_dry_run, is_lost, left_out);
  });
}

int RunShardMove(cli::CommandLine* line) {
  bool is_dry_run = false;
  std::string list;
  std::string target;
  line->Add("--to SHARD", cli::Into(&target), "the target's number, or a member's HOST:PORT")
      .required = true;
  line->Add("--dry-run", cli::Into(&is_dry_run), kDryRunHelp);
  const cli::ServerFlags server(line);
  line->AddOperand(&list);
  if (const auto exit_code = line->Parse()) return *exit_code;
  const Result<SlotSet> slots = ParseSlotList(list);
  if (!slots.ok()) return line->Refuse(slots.status().message());
  return RunOnCluster(*line, server, [&](ClusterLinks* links) {
    return MoveSlots(links, *slots, target, is_dry_run);
  });
}

int RunShardCancel(cli::CommandLine* line) {
  bool is_dry_run = false;
  line->Add("--dry-run", cli::Into(&is_dry_run), "only count the slots that have yet to move");
  const cli::ServerFlags server(line);
  if (const auto exit_code = line->Parse()) return *exit_code;
  return RunOnCluster(*line, server,
                      [&](ClusterLinks* links) { return Cancel(links, is_dry_run); });
}

}  // namespace metastore::sharding
