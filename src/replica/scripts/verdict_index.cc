#include "replica/scripts/verdict_index.h"

#include <utility>

#include "base/check.h"
#include "machine/prefix.h"
#include "machine/proposal.h"

namespace metastore::replica {
namespace {

// A quarter of the keys that BusyKeys tracks, because it may count an argument twice, and other
// entries add theirs.
constexpr size_t kManyArguments = 1 << 14;

// `harmless` is the last name that was found to write only its keys, which spares most lookups.
bool TouchesAnyKey(const Item& item, commands::CommandFinder find_command,
                   std::string_view* harmless) {
  if (item.kind == ItemKind::kTransaction && item.args.size() == 2) {
    std::string_view items = item.args[1];
    size_t arguments = 0;
    for (Item inner; TakeItem(&items, &inner).ok();) {
      arguments += inner.args.size();
      if (arguments > kManyArguments || TouchesAnyKey(inner, find_command, harmless)) return true;
    }
    return false;
  }
  if (item.args.size() > kManyArguments) return true;
  if (item.kind != ItemKind::kWrite || item.args.empty() || item.args[0] == *harmless) return false;
  commands::Args args = item.args;
  const commands::CommandSpec* spec = SkipPrefixes(&args, find_command);
  if (spec == nullptr) return false;
  const bool is_keyless_write =
      (spec->flags & (commands::kWrite | commands::kMovableKeys)) == commands::kWrite &&
      spec->keys.first == 0;
  if ((spec->flags & commands::kRunsScript) != 0 || is_keyless_write) return true;
  if (!IsPrefix(*spec)) *harmless = args[0];
  return false;
}

}  // namespace

std::string VerdictBatch(std::string_view record) {
  BatchBuilder batch;
  batch.Add(ItemKind::kVerdict, 2, 0, commands::Args(&record, 1));
  return batch.Take();
}

bool MayWriteAnyKey(const raft::Entry& entry, commands::CommandFinder find_command) {
  EntryReader reader(entry.Data());
  if (entry.type != raft::EntryType::kNormal || !reader.ReadHeader().ok()) return false;
  Item item;
  std::string_view harmless;
  for (BatchHeader header; reader.NextBatch(&header).ok();) {
    while (reader.NextItem(&item).ok()) {
      if (TouchesAnyKey(item, find_command, &harmless)) return true;
    }
  }
  return false;
}

void VerdictIndex::Add(const raft::Entry& entry) {
  if (entry.index <= last_index_) return;
  last_index_ = entry.index;
  if (entry.type != raft::EntryType::kNormal || entry.Data().empty()) return;
  EntryReader reader(entry.Data());
  if (!reader.ReadHeader().ok()) return;  // apply reports it
  Item item;
  for (BatchHeader header; reader.NextBatch(&header).ok();) {
    if (!reader.unread_items().starts_with(static_cast<char>(ItemKind::kVerdict))) continue;
    if (!reader.NextItem(&item).ok() || item.args.size() != 1) continue;
    auto record = DecodeVerdictRecord(item.args[0]);
    if (!record) continue;
    const uint64_t position = ++records_;
    if (const Verdict* verdict = std::get_if<Verdict>(&*record)) {
      if (verdict->run.entry < entry.index) {
        decisions_.emplace(verdict->run, Decision{*verdict, position});
      }
    } else {
      Drop drop = {header.node, header.incarnation, header.seq,
                   std::get<DropRequest>(std::move(*record))};
      drops_.push_back({std::move(drop), entry.index, position});
    }
  }
}

void VerdictIndex::OnApplied(raft::Index index) {
  if (!decisions_.empty()) {
    decisions_.erase(decisions_.begin(), decisions_.lower_bound({index + 1, 0}));
  }
  while (!drops_.empty() && drops_.front().index <= index) drops_.pop_front();
}

const Verdict* VerdictIndex::Find(const RunId& run) const {
  const auto found = decisions_.find(run);
  return found == decisions_.end() ? nullptr : &found->second.verdict;
}

Ruling VerdictIndex::RulingOn(const RunId& run) const {
  const auto found = decisions_.find(run);
  CHECK(found != decisions_.end());
  Ruling ruling = {found->second.verdict.error};
  for (const LoggedDrop& logged : drops_) {
    if (logged.position > found->second.position) break;
    if (logged.index > run.entry) ruling.drops.push_back(logged.drop);
  }
  return ruling;
}

}  // namespace metastore::replica
