#include "machine/verdicts/dropped_commands.h"

#include <string>
#include <utility>

#include "base/check.h"
#include "engine/core/system_keys.h"
#include "machine/fields.h"

namespace metastore::replica {
namespace {

Result<std::vector<Drop>> ReadDrops(const engine::View& view) {
  std::vector<Drop> drops;
  std::string value;
  if (!view.Get(engine::Family::kSystem, engine::kDroppedCommandsKey, &value)) return drops;
  const Status malformed = Status::Corruption("the record of dropped commands is malformed");
  for (std::string_view in = value; !in.empty();) {
    Drop& drop = drops.emplace_back();
    std::string_view record;
    if (!TakeFields(&in, drop.node, drop.incarnation, drop.seq, record)) return malformed;
    auto decoded = DecodeVerdictRecord(record);
    if (!decoded || !std::holds_alternative<DropRequest>(*decoded)) return malformed;
    drop.request = std::get<DropRequest>(std::move(*decoded));
  }
  return drops;
}

}  // namespace

Status CheckDroppedCommands(const engine::View& view) { return ReadDrops(view).status(); }

void DroppedCommands::Load(const engine::View& view) {
  Result<std::vector<Drop>> stored = ReadDrops(view);
  CHECK_OK(stored.status());
  drops_.clear();
  counts_.clear();
  changed_ = false;
  for (Drop& drop : *stored) {
    Index(drop);
    drops_.emplace(Batch(drop.node, drop.incarnation, drop.seq), std::move(drop));
  }
}

void DroppedCommands::Index(const Drop& drop) {
  for (const CommandRange& range : drop.request.commands) {
    uint64_t& count =
        counts_[{drop.node, drop.incarnation, drop.request.lane, range.ticket, range.first}];
    count = std::max(count, range.count);
  }
}

void DroppedCommands::Add(std::vector<Drop> drops) {
  for (Drop& drop : drops) {
    const Batch batch(drop.node, drop.incarnation, drop.seq);
    if (drops_.contains(batch)) continue;
    if (counts_.size() + drop.request.commands.size() > kMaxDroppedRanges) continue;
    Index(drop);
    drops_.emplace(batch, std::move(drop));
    changed_ = true;
  }
}

bool DroppedCommands::Contains(const Command& c) const {
  const auto after = counts_.upper_bound({c.node, c.incarnation, c.lane, c.ticket, c.number});
  if (after == counts_.begin()) return false;
  const auto& [start, count] = *std::prev(after);
  const uint64_t first = std::get<4>(start);
  return start == Start(c.node, c.incarnation, c.lane, c.ticket, first) && c.number - first < count;
}

void DroppedCommands::EndEntry(engine::Txn& txn, const IsPast& is_past) {
  changed_ |= std::erase_if(drops_, [&](const auto& drop) { return is_past(drop.second); }) > 0;
  if (!std::exchange(changed_, false)) return;
  counts_.clear();
  if (drops_.empty()) return txn.Delete(engine::Family::kSystem, engine::kDroppedCommandsKey);
  std::string value;
  for (const auto& [batch, drop] : drops_) {
    Index(drop);
    PutFields(&value, drop.node, drop.incarnation, drop.seq, EncodeDropRequest(drop.request));
  }
  txn.Put(engine::Family::kSystem, engine::kDroppedCommandsKey, std::move(value));
}

}  // namespace metastore::replica
