#include "features/sharding/node/commands/migration_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "features/discovery/node/commands.h"
#include "features/sharding/node/administration.h"
#include "features/sharding/node/commands/shard_commands.h"
#include "features/sharding/node/commands/shard_work.h"
#include "features/sharding/state/directory_edits.h"
#include "machine/shards/move_records.h"
#include "server/dispatch/local_spec.h"

namespace metastore::sharding {
namespace {

using commands::Args;
using commands::errors::Custom;
using shards::ShardId;
using shards::ShardMap;
using Order = RecentOrders::Entry;

struct MigrationTask {
  enum class State : uint8_t { kRunning, kCompleted, kCancelled };

  std::string id;
  Order given;
  State state = State::kRunning;
  bool is_import = false;
  std::string source_node;
  std::string target_node;
  std::string last_error;
};

std::string TaskId(uint64_t order) { return fmt::format("{:040x}", order); }

std::string RangesWithSpaces(const SlotSet& slots) {
  std::string text;
  for (const SlotSet::Range& range : slots.Ranges()) {
    text += fmt::format("{}{}-{}", text.empty() ? "" : " ", range.first, range.last);
  }
  return text;
}

std::string LeaderName(const ShardMap& map, ShardId id) {
  const shards::Shard* const shard = map.Find(id);
  const replica::TopologyNode* const leader =
      shard != nullptr ? replica::FindNode(shard->topology, shard->topology.leader) : nullptr;
  return leader != nullptr ? leader->name : "";
}

// The map's orders that concern this shard, after those that this node remembers.
std::vector<Order> KnownOrders(server::LocalContext& ctx, const ShardMap& map) {
  std::vector<Order> orders;
  if (const Service* service = ctx.server().Find<Service>()) {
    for (const Order& recent : service->recent_orders.List()) orders.push_back(recent);
  }
  for (const shards::MoveOrder& order : map.orders) {
    const SlotSet pending = map.Pending(order);
    const bool is_source = pending.Overlaps(map.SlotsOf(map.own));
    const auto is_same = [&order](const Order& other) { return other.order.id == order.id; };
    if (pending.empty() || !(is_source || order.to == map.own) ||
        std::ranges::any_of(orders, is_same)) {
      continue;
    }
    orders.push_back({order, is_source ? map.own : map.OwnerOf(pending.Slots().front()).shard});
  }
  return orders;
}

MigrationTask::State StateOf(const shards::MoveOrder& order, const ShardMap& map) {
  if (map.Pending(order).empty()) return MigrationTask::State::kCompleted;
  const bool is_listed = std::ranges::count(map.orders, order.id, &shards::MoveOrder::id) > 0;
  return is_listed || order.id > map.directory_version ? MigrationTask::State::kRunning
                                                       : MigrationTask::State::kCancelled;
}

std::vector<MigrationTask> ListTasks(server::LocalContext& ctx) {
  const std::unique_ptr<engine::View> view = ctx.NewView();
  const std::optional<ShardMap> map = shards::ReadShardMap(*view);
  std::vector<MigrationTask> tasks;
  if (!map) return tasks;
  for (const Order& given : KnownOrders(ctx, *map)) {
    MigrationTask task = {.id = TaskId(given.order.id),
                          .given = given,
                          .state = StateOf(given.order, *map),
                          .is_import = given.order.to == map->own,
                          .source_node = LeaderName(*map, given.from),
                          .target_node = LeaderName(*map, given.order.to),
                          .last_error = ""};
    if (task.state == MigrationTask::State::kRunning && !task.is_import) {
      task.last_error = shards::ReadMoveHistory(*view).last_error;
    }
    tasks.push_back(std::move(task));
  }
  return tasks;
}

Result<ShardMap> RequireMap(server::LocalContext& ctx) {
  std::optional<ShardMap> map = shards::ReadShardMap(*ctx.NewView());
  if (!map) return Custom(ShardErrorLine(NotSharded()));
  return std::move(*map);
}

// `reply` gets the ID of the last order.
Status GiveOrders(server::LocalContext& ctx, std::vector<Order> orders,
                  void (*reply)(uint64_t order, resp::Writer&)) {
  return RunShardWork(ctx, [service = ctx.server().Find<Service>(), orders = std::move(orders),
                            reply](Port& port, resp::Writer& out) {
    uint64_t last = 0;
    for (Order given : orders) {
      const Result<uint64_t> id = OrderMove(port, given.order.slots, given.order.to);
      RETURN_IF_ERROR(id.status());
      given.order.id = last = *id;
      service->recent_orders.Add(given);
    }
    reply(last, out);
    return Status::Ok();
  });
}

Order NewOrder(server::LocalContext& ctx, const ShardMap& map, const SlotSet& slots, ShardId to) {
  const ShardId from = map.OwnerOf(slots.Slots().front()).shard;
  return {{0, slots, to, map.HighestEpoch()}, from, ctx.now_ms()};
}

// `reply` gets their number.
Status CancelTasks(server::LocalContext& ctx, std::vector<MigrationTask> tasks,
                   void (*reply)(size_t count, resp::Writer&)) {
  return RunShardWork(ctx, [tasks = std::move(tasks), reply](Port& port, resp::Writer& out) {
    for (const MigrationTask& task : tasks) {
      RETURN_IF_ERROR(CancelOrders(port, task.given.order.id));
    }
    reply(tasks.size(), out);
    return Status::Ok();
  });
}

bool HasEnded(const MigrationTask& task) { return task.state != MigrationTask::State::kRunning; }

Status ImportSlots(server::LocalContext& ctx, Args ranges) {
  if (ranges.size() % 2 != 0) return commands::errors::WrongArity("cluster|migration");
  const Result<SlotSet> slots = ParseSlotRanges(ranges);
  RETURN_IF_ERROR(slots.status());
  const Result<ShardMap> map = RequireMap(ctx);
  if (!map.ok() || slots->Overlaps(map->SlotsOf(map->own))) {
    return Custom("ERR this node is already the owner of the slot range");
  }
  return GiveOrders(ctx, {NewOrder(ctx, *map, *slots, map->own)},
                    [](uint64_t order, resp::Writer& out) { out.Bulk(TaskId(order)); });
}

void WriteRedisTask(const MigrationTask& task, resp::Writer& reply) {
  constexpr std::array kStates = {"in-progress", "completed", "canceled"};
  reply.Map(12);
  server::WriteField("id", task.id, reply);
  server::WriteField("slots", RangesWithSpaces(task.given.order.slots), reply);
  server::WriteField("source", task.source_node, reply);
  server::WriteField("dest", task.target_node, reply);
  server::WriteField("operation", task.is_import ? "import" : "migrate", reply);
  server::WriteField("state", kStates.at(static_cast<size_t>(task.state)), reply);
  server::WriteField("last_error", task.last_error, reply);
  server::WriteField("retries", int64_t{0}, reply);
  server::WriteField("create_time", task.given.given_ms, reply);
  server::WriteField("start_time", task.given.given_ms, reply);
  server::WriteField("end_time", int64_t{0}, reply);
  server::WriteField("write_pause_ms", int64_t{0}, reply);
}

void WriteValkeyTask(const MigrationTask& task, resp::Writer& reply) {
  constexpr std::array kStates = {"in-progress", "success", "cancelled"};
  reply.Map(12);
  server::WriteField("name", task.id, reply);
  server::WriteField("operation", task.is_import ? "IMPORT" : "EXPORT", reply);
  server::WriteField("slot_ranges", RangesWithSpaces(task.given.order.slots), reply);
  server::WriteField("target_node", task.target_node, reply);
  server::WriteField("source_node", task.source_node, reply);
  for (const char* name : {"create_time", "last_update_time", "last_ack_time"}) {
    server::WriteField(name, task.given.given_ms / 1000, reply);
  }
  server::WriteField("state", kStates.at(static_cast<size_t>(task.state)), reply);
  server::WriteField("message", task.last_error, reply);
  server::WriteField("cow_size", int64_t{0}, reply);
  server::WriteField("remaining_repl_size", int64_t{0}, reply);
}

Result<ShardId> ShardOfNode(const ShardMap& map, std::string_view name) {
  for (const shards::Shard& shard : map.shards) {
    if (std::ranges::count(shard.topology.nodes, name, &replica::TopologyNode::name) == 0) continue;
    if (shard.id == map.own) return Custom("ERR Target node can not be this node.");
    return shard.id;
  }
  return Custom(fmt::format("ERR {} node name: {}",
                            name.size() == replica::kNodeNameSize ? "Unknown" : "Invalid",
                            name.substr(0, 2 * replica::kNodeNameSize)));
}

// Takes SLOTSRANGE first last [first last ...] NODE name from the front of *args.
Result<Order> TakeMigration(server::LocalContext& ctx, const ShardMap& map, Args* args) {
  const auto node = std::ranges::find_if(
      *args, [](std::string_view word) { return EqualsIgnoreCase(word, "NODE"); });
  const auto at = static_cast<size_t>(node - args->begin());
  if (!EqualsIgnoreCase(args->front(), "SLOTSRANGE") || at + 1 >= args->size()) {
    return Status(Code::kSyntax);
  }
  const Result<SlotSet> slots = ParseSlotRanges(args->subspan(1, at - 1));
  RETURN_IF_ERROR(slots.status());
  if (!map.SlotsOf(map.own).ContainsAll(*slots)) {
    return Custom("ERR Slots are not served by this node.");
  }
  const Result<ShardId> to = ShardOfNode(map, (*args)[at + 1]);
  RETURN_IF_ERROR(to.status());
  *args = args->subspan(at + 2);
  return NewOrder(ctx, map, *slots, *to);
}

}  // namespace

Status ClusterMigration(server::LocalContext& ctx, Args args, resp::Writer& reply) {
  if (EqualsIgnoreCase(args[2], "IMPORT")) return ImportSlots(ctx, args.subspan(3));
  const bool cancels = EqualsIgnoreCase(args[2], "CANCEL");
  const bool names_one = args.size() == 5 && EqualsIgnoreCase(args[3], "ID");
  if (!(cancels || EqualsIgnoreCase(args[2], "STATUS")) ||
      !(names_one || (args.size() == 4 && EqualsIgnoreCase(args[3], "ALL")))) {
    return Custom("ERR unknown argument");
  }
  std::vector<MigrationTask> tasks = ListTasks(ctx);
  std::erase_if(tasks, [&](const MigrationTask& task) {
    return (names_one && task.id != args[4]) || (cancels && HasEnded(task));
  });
  if (!cancels) {
    reply.Array(tasks.size());
    for (const MigrationTask& task : tasks) WriteRedisTask(task, reply);
    return Status::Ok();
  }
  return CancelTasks(ctx, std::move(tasks), [](size_t count, resp::Writer& out) {
    out.Integer(static_cast<int64_t>(count));
  });
}

Status ClusterMigrateSlots(server::LocalContext& ctx, Args args, resp::Writer& /*reply*/) {
  const Result<ShardMap> map = RequireMap(ctx);
  RETURN_IF_ERROR(map.status());
  std::vector<Order> orders;
  SlotSet all;
  for (Args rest = args.subspan(2); !rest.empty();) {
    const Result<Order> next = TakeMigration(ctx, *map, &rest);
    RETURN_IF_ERROR(next.status());
    if (all.Overlaps(next->order.slots)) return Custom("ERR Slot ranges in migrations overlap");
    all |= next->order.slots;
    orders.push_back(*next);
  }
  return GiveOrders(ctx, std::move(orders), [](uint64_t, resp::Writer& out) { out.Ok(); });
}

Status ClusterGetSlotMigrations(server::LocalContext& ctx, Args /*args*/, resp::Writer& reply) {
  const std::vector<MigrationTask> tasks = ListTasks(ctx);
  reply.Array(tasks.size());
  for (const MigrationTask& task : tasks) WriteValkeyTask(task, reply);
  return Status::Ok();
}

Status ClusterCancelSlotMigrations(server::LocalContext& ctx, Args /*args*/,
                                   resp::Writer& /*reply*/) {
  std::vector<MigrationTask> tasks = ListTasks(ctx);
  std::erase_if(tasks, [](const MigrationTask& task) { return HasEnded(task) || task.is_import; });
  if (tasks.empty()) return Custom("ERR No migrations ongoing");
  return CancelTasks(ctx, std::move(tasks), [](size_t, resp::Writer& out) { out.Ok(); });
}

std::span<const commands::CommandSpec> ClusterSubcommands() {
  constexpr uint32_t kOrdersMoves = discovery::kAdminister | commands::kAfterReplies;
  static constexpr commands::CommandSpec kRows[] = {
      discovery::CurrentRow("cancelslotmigrations", 2, kOrdersMoves, ClusterCancelSlotMigrations,
                            "9.0.0", "Cancels the pending moves of slots from this shard.")
          .With(commands::Trait::kAudited),
      discovery::CurrentRow("getslotmigrations", 2, discovery::kAdminister,
                            ClusterGetSlotMigrations, "9.0.0",
                            "Lists the moves of slots to or from this shard."),
      discovery::CurrentRow(
          "migrateslots migration(SLOTSRANGE (range(start-slot:integer end-slot:integer)...) "
          "NODE node-id)...",
          -4, kOrdersMoves, ClusterMigrateSlots, "9.0.0",
          "Starts moving slots of this shard to the shard of a node.")
          .With(commands::Trait::kAudited)
          .Since(engine::kSharding),
      discovery::CurrentRow(
          "migration subcommand(IMPORT import(start-slot:integer end-slot:integer)...|CANCEL "
          "cancel(ID task-id|ALL)|STATUS status([ID task-id]|[ALL]))",
          -4, kOrdersMoves, ClusterMigration, "8.4.0",
          "Starts moving slots to this shard, or lists or cancels such moves.")
          .With(commands::Trait::kAudited)
          .Since(engine::kSharding),
  };
  return kRows;
}

}  // namespace metastore::sharding
