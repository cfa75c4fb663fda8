// CLUSTER SLOT-STATS, CLUSTER FLUSHSLOT and CLUSTERSCAN. Keys are stored in slot order, so each
// slot is one range.
#include <algorithm>
#include <array>
#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/key_scan.h"
#include "config/config.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/released_versions.h"
#include "features/discovery/node/commands.h"
#include "machine/shards/published.h"
#include "machine/space_limit.h"
#include "server/commands/admin_commands.h"
#include "server/commands/state_reply.h"
#include "server/dispatch/local_context.h"
#include "server/node/key_profile.h"
#include "server/node/topology.h"
#include "types/core/keyspace_rows.h"
#include "types/core/logical_size.h"

namespace metastore::discovery {

using commands::Args;
using commands::errors::Custom;
using resp::Writer;

namespace {

constexpr int kHashShift = 64 - types::kSlotBits;
constexpr int kCursorSlotShift = kHashShift - types::kCursorShift;

// All but the first need cluster-slot-stats-enabled.
constexpr std::array<std::string_view, 5> kMetrics = {"key-count", "memory-bytes", "cpu-usec",
                                                      "network-bytes-in", "network-bytes-out"};
constexpr int kKeysPerStep = 10'000;
constexpr int kMaxSurveys = 16;

struct StatsQuery {
  server::SlotRange range{0, kSlots - 1};
  size_t metrics = 1;
  std::optional<size_t> order_by;
  bool ascending = false;
  int64_t limit = 16;
};

Status ParseOrder(Args args, StatsQuery* query) {
  for (size_t i = 0; i < query->metrics; ++i) {
    if (EqualsIgnoreCase(args[3], kMetrics[i])) query->order_by = i;
  }
  if (!query->order_by) return Custom("ERR Unrecognized sort metric for ORDERBY.");
  for (size_t i = 4, limits = 0, orders = 0; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "LIMIT") && i + 1 < args.size()) {
      if (!ParseInt64(args[++i], &query->limit) || query->limit < 1 || query->limit > kSlots) {
        return Custom("ERR Limit has to lie in between 1 and 16384 (maximum number of slots).");
      }
      ++limits;
    } else {
      query->ascending = EqualsIgnoreCase(args[i], "ASC");
      if (!query->ascending && !EqualsIgnoreCase(args[i], "DESC")) return Status(Code::kSyntax);
      ++orders;
    }
    if (limits > 1 || orders > 1)
      return Custom("ERR Multiple filters of the same type are disallowed.");
  }
  return Status::Ok();
}

Status ParseQuery(Args args, StatsQuery* query) {
  if (EqualsIgnoreCase(args[2], "ORDERBY")) return ParseOrder(args, query);
  if (!EqualsIgnoreCase(args[2], "SLOTSRANGE") || args.size() != 5) {
    return commands::errors::BadSubcommand("CLUSTER", args[1]);
  }
  const Result<int> first = server::ParseSlot(args[3]), last = server::ParseSlot(args[4]);
  RETURN_IF_ERROR(first.status());
  RETURN_IF_ERROR(last.status());
  query->range = {*first, *last};
  if (*first <= *last) return Status::Ok();
  return Custom("ERR Start slot number " + std::to_string(*first) +
                " is greater than end slot number " + std::to_string(*last));
}

// Clients add up the answers of all shards, so a node reports only the slots of its own.
// With `cluster-strict`, the survey's View decides which those are.
server::SlotRange OwnSlots(server::LocalContext& ctx) {
  if (shards::PublishedOf(ctx.replica().interest()).states() != nullptr) return {0, kSlots - 1};
  const replica::ReplicaInfo info = ctx.replica().Info();
  const server::ClusterView view =
      server::ViewCluster(info, server::SlotsModeOf(*ctx.config().settings()), false);
  const server::NodeView* node = view.Find(info.id);
  if (node != nullptr && node->replica) node = view.Find(view.leader);
  return node != nullptr && !node->slots.empty() ? node->slots.front() : server::SlotRange{0, -1};
}

bool IsServed(const engine::View& view, int slot) {
  const engine::SlotStates* states = engine::SlotStatesOf(view);
  return states == nullptr || engine::IsReadable(states->Of(slot));
}

// The first slot from `slot` on that another shard serves, or kSlots.
int EndOfServedSlots(const engine::View& view, int slot) {
  if (engine::SlotStatesOf(view) == nullptr) return kSlots;
  while (slot < kSlots && IsServed(view, slot)) ++slot;
  return slot;
}

// Counts the keys of a range of slots in bounded steps.
class Survey {
 public:
  Survey(server::Server* server, const StatsQuery& query, int protocol)
      : server_(server), query_(query), protocol_(protocol) {
    ++running_;
    const std::vector<server::SlotCost> costs = server->key_profile().slots();
    for (int slot = query.range.first; slot <= query.range.last; ++slot) {
      const server::SlotCost cost =
          costs.empty() ? server::SlotCost() : costs[static_cast<size_t>(slot)];
      rows_.push_back({slot, {0, 0, cost.ns / 1000, cost.bytes_in, cost.bytes_out}});
    }
  }
  ~Survey() { --running_; }
  static int running() { return running_; }

  // The reply, or nothing if another step is needed. The first step does not read.
  std::string Step() {
    if (view_ == nullptr) {
      view_ = server_->replica().NewView();
      next_ = types::HashBound(types::PrefixOf(*view_, 0), static_cast<uint64_t>(query_.range.first)
                                                               << kHashShift);
      return {};
    }
    const auto it = view_->NewIterator(engine::Family::kMeta, next_,
                                       types::PrefixRangeEnd(types::PrefixOf(*view_, 0)));
    it->Seek(next_);
    for (int keys = 0; it->Valid(); it->Next(), ++keys) {
      const size_t index =
          (types::HashOf(it->key()) >> kHashShift) - static_cast<size_t>(query_.range.first);
      if (index >= rows_.size()) break;
      if (keys == kKeysPerStep) {
        next_ = it->key();
        return {};
      }
      std::string_view payload = it->value();
      const types::Header header = types::Record::TakeHeader(&payload);
      ++rows_[index].values[0];
      rows_[index].values[1] +=
          static_cast<uint64_t>(types::LogicalBytes(types::UserKeyOf(it->key()), header, payload));
    }
    return Reply();
  }

 private:
  struct Row {
    int slot;
    std::array<uint64_t, kMetrics.size()> values;
  };

  std::string Reply() {
    std::erase_if(rows_, [this](const Row& row) { return !IsServed(*view_, row.slot); });
    if (query_.order_by) {
      std::ranges::stable_sort(rows_, {}, [this](const Row& row) {
        const uint64_t value = row.values[*query_.order_by];
        return query_.ascending ? value : ~value;
      });
      rows_.resize(std::min(rows_.size(), static_cast<size_t>(query_.limit)));
    }
    std::string bytes;
    Writer reply(&bytes, protocol_);
    reply.Array(rows_.size());
    for (const Row& row : rows_) {
      reply.Array(2);
      reply.Integer(row.slot);
      reply.Map(query_.metrics);
      for (size_t i = 0; i < query_.metrics; ++i) {
        reply.Bulk(kMetrics[i]);
        reply.Integer(static_cast<int64_t>(row.values[i]));
      }
    }
    return bytes;
  }

  static inline std::atomic<int> running_{0};
  server::Server* const server_;
  const StatsQuery query_;
  const int protocol_;
  std::vector<Row> rows_;
  std::unique_ptr<engine::View> view_;
  std::string next_;
};

// cursor := "0-{" tag "}-" position      clients route it like a key; position 0 starts the slot
std::string FormatCursor(uint64_t position) {
  static const std::array<int, kSlots> tags = [] {
    std::array<int, kSlots> found{};
    for (int tag = 1, missing = kSlots; missing > 0; ++tag) {
      int& place = found[static_cast<size_t>(KeySlot(std::to_string(tag)))];
      if (std::exchange(place, tag) == 0) --missing;
    }
    return found;
  }();
  return "0-{" + std::to_string(tags[position >> kCursorSlotShift]) + "}-" +
         std::to_string(position % (uint64_t{1} << kCursorSlotShift));
}

Result<uint64_t> ParseClusterCursor(std::string_view text, std::optional<int> slot) {
  if (text == "0") return static_cast<uint64_t>(slot.value_or(0)) << kCursorSlotShift;
  const size_t open = text.find("-{"), close = text.find("}-");
  uint64_t position = 0;
  if (close == text.npos || open > close || !ParseUint64(text.substr(close + 2), &position) ||
      position >> kCursorSlotShift != 0) {
    return Custom("ERR Invalid cursor");
  }
  if (slot && *slot != KeySlot(text)) return Custom("ERR Cursor slot mismatch with SLOT argument");
  return static_cast<uint64_t>(KeySlot(text)) << kCursorSlotShift | position;
}

// The slot of all keys that match, if the pattern has a hash tag before any special character.
std::optional<int> SlotOfPattern(std::string_view pattern) {
  const std::string_view fixed = pattern.substr(0, pattern.find_first_of("*?[\\"));
  const size_t open = fixed.find('{'), close = fixed.find('}', open);
  if (close == fixed.npos || close == open + 1) return std::nullopt;
  return KeySlot(fixed);
}

Result<commands::ScanOptions> ParseClusterScan(Args args, std::optional<int>* slot) {
  std::vector<std::string_view> others;
  for (size_t i = 2; i < args.size(); i += 2) {
    if (i + 1 == args.size()) return Status(Code::kSyntax);
    if (!EqualsIgnoreCase(args[i], "SLOT")) {
      others.insert(others.end(), {args[i], args[i + 1]});
      continue;
    }
    if (*slot) return Custom("ERR SLOT option can only be specified once");
    const Result<int> number = server::ParseSlot(args[i + 1]);
    RETURN_IF_ERROR(number.status());
    *slot = *number;
  }
  return commands::ParseScanOptions(others, commands::ScanExtra::kType);
}

}  // namespace

Status ClusterSlotStats(server::LocalContext& ctx, Args args, Writer& reply) {
  StatsQuery query;
  if (ctx.server().settings()->slot_stats) query.metrics = kMetrics.size();
  RETURN_IF_ERROR(ParseQuery(args, &query));
  if (Survey::running() >= kMaxSurveys)
    return Custom("ERR too many CLUSTER SLOT-STATS are running; try again later");
  const server::SlotRange own = OwnSlots(ctx);
  query.range = {std::max(query.range.first, own.first), std::min(query.range.last, own.last)};
  // Shared because std::function copies it.
  const auto survey = std::make_shared<Survey>(&ctx.server(), query, reply.protocol());
  if (ctx.in_transaction()) {
    ctx.AnswerLater(server::AskDiskReader(ctx.server(), [survey, replica = &ctx.replica()] {
      replica->AwaitShown();
      std::string bytes;
      while (bytes.empty()) bytes = survey->Step();
      return bytes;
    }));
    return Status::Ok();
  }
  ctx.AnswerBeforeNext([survey](replica::Replica& replica, replica::Lane lane, uint64_t ticket) {
    replica.SubmitWhenCurrent(lane, ticket, [survey] { return survey->Step(); });
  });
  return Status::Ok();
}

Status ClusterFlushSlot(commands::WriteContext& ctx, Args args, Writer& reply) {
  const Result<int> slot = server::ParseSlot(args[2]);
  RETURN_IF_ERROR(slot.status());
  if (args.size() > 4 || (args.size() == 4 && !EqualsIgnoreCase(args[3], "SYNC") &&
                          !EqualsIgnoreCase(args[3], "ASYNC"))) {
    return Status(Code::kSyntax);
  }
  for (const std::string& name : types::KeysInSlot(ctx.txn(), ctx.db(), *slot, UINT64_MAX)) {
    if (replica::IsExempt(engine::SettingsOf(ctx.txn()), ctx.db(), name)) continue;
    types::WritableKey key(ctx.txn(), ctx.db(), name);
    if (key.found() == nullptr) continue;
    key.Delete();
    ctx.events().Notify(engine::kNotifyGeneric, "del", ctx.db(), name);
  }
  reply.Ok();
  return Status::Ok();
}

Status ClusterScan(commands::ReadContext& ctx, Args args, Writer& reply) {
  std::optional<int> slot;
  Result<commands::ScanOptions> options = ParseClusterScan(args, &slot);
  RETURN_IF_ERROR(options.status());
  const Result<uint64_t> cursor = ParseClusterCursor(args[1], slot);
  RETURN_IF_ERROR(cursor.status());
  if (!slot && options->pattern) slot = SlotOfPattern(*options->pattern);
  const uint64_t first =
      std::max(*cursor, static_cast<uint64_t>(slot.value_or(0)) << kCursorSlotShift);
  const int first_slot = static_cast<int>(first >> kCursorSlotShift);
  const int end_slot = EndOfServedSlots(ctx.view(), first_slot);
  commands::ScanPage page(ctx, &*options);
  types::KeyQuery query = {.cursor = first};
  query.matches = [&](std::string_view key) {
    if (end_slot < kSlots && KeySlot(key) >= end_slot) return false;
    return (!slot || KeySlot(key) == *slot) && options->Match(ctx.view(), key);
  };
  if (ctx.Has(engine::kNameIndex)) query.end_slot = std::min(end_slot, slot.value_or(kSlots) + 1);
  // The scan stops where another shard's slots begin, and the cursor leads the client there.
  uint64_t next = static_cast<uint64_t>(end_slot) << kCursorSlotShift;
  if (end_slot > first_slot) {
    const uint64_t reached = commands::ScanKeyPage(ctx, *options, std::move(query), &page);
    if (reached != 0) next = std::min(next, reached);
  }
  const int next_slot = static_cast<int>(next >> kCursorSlotShift);
  const bool done = next_slot == kSlots || (slot && next_slot != *slot);
  page.Write(done ? "0" : FormatCursor(next), reply);
  return Status::Ok();
}

}  // namespace metastore::discovery
