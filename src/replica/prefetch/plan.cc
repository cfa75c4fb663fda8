#include "replica/prefetch/plan.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/parse.h"
#include "commands/core/keys.h"
#include "machine/coordination/prefix.h"
#include "machine/feature.h"
#include "machine/presence/items.h"

namespace metastore::replica {
namespace {

using commands::Args;
using commands::CommandSpec;
using commands::KeyAccess;
using commands::KeyUse;
using commands::Searches;

// A command with a variable number of arguments repeats those that it needs after its key, such as
// HSET's field and value.
void AddSearchedElements(const CommandSpec& spec, Args args, KeyLoad* load) {
  const auto least = static_cast<size_t>(spec.arity < 0 ? -spec.arity : spec.arity);
  if (least < 3) return;
  const size_t step = least - 2;
  const size_t count = std::min((args.size() - 2) / step, kMaxElementsPerLoad);
  for (size_t i = 0; i < count; ++i) {
    if (spec.searches != Searches::kScoredMember) {
      load->elements.push_back({args[2 + i * step]});
      continue;
    }
    // Options precede the pairs, so these are counted from the end.
    const size_t at = args.size() - 1 - i * step;
    double score = 0;
    if (!ParseDouble(args[at - 1], &score)) return;
    load->elements.push_back({args[at], score});
  }
}

// Options come first, and a keyword marks where the elements begin.
void AddElementsAfter(std::string_view keyword, Args args, KeyLoad* load) {
  size_t at = 2;
  while (at < args.size() && !EqualsIgnoreCase(args[at], keyword)) ++at;
  while (++at < args.size() && load->elements.size() < kMaxElementsPerLoad) {
    load->elements.push_back({args[at]});
  }
}

// Of a command that does not declare which element it searches.
bool EndsWithElement(const CommandSpec& spec) {
  return (spec.categories & (commands::kAclHash | commands::kAclGeo)) != 0 ||
         ((spec.categories & commands::kAclSet) != 0 && spec.arity > 0);
}

// A command that inserts into a string appends. Others name the position after the key.
uint64_t StringOffset(const CommandSpec& spec, Args args, const KeyUse& use) {
  if ((use.effects & commands::kKeyInsert) != 0) return UINT64_MAX;
  const auto after_key = static_cast<size_t>(use.position) + 1;
  uint64_t number = 0;
  if (after_key == args.size() || !ParseUint64(args[after_key], &number)) return 0;
  return (spec.categories & commands::kAclBitmap) != 0 ? number / 8 : number;
}

KeyLoad PlanKey(const CommandSpec& spec, int db, Args args, const KeyUse& use, bool ends_with_key) {
  KeyLoad load{db, args[static_cast<size_t>(use.position)]};
  load.contents = use.access != KeyAccess::kOW && use.access != KeyAccess::kRM &&
                  (spec.categories & commands::kAclKeyspace) == 0;
  if (!load.contents) return load;
  const bool accesses = (use.effects & commands::kKeyAccess) != 0;
  load.values = accesses;
  load.offset = StringOffset(spec, args, use);
  if (spec.searches != Searches::kNothing) {
    AddSearchedElements(spec, args, &load);
    load.in_score_order = spec.searches != Searches::kElement;
    load.adds_to_score = accesses;
  } else if ((spec.categories & commands::kAclBloom) != 0) {
    AddElementsAfter("ITEMS", args, &load);
  } else if (EndsWithElement(spec) && !ends_with_key) {
    load.elements.push_back({args.back()});
  }
  return load;
}

class Planner {
 public:
  Planner(bool own, commands::CommandFinder find_command)
      : own_(own), find_command_(find_command) {}

  void AddItem(const Item& item) {
    if (item.kind == ItemKind::kTransaction) return AddTransaction(item);
    if (IsCommandKind(item.kind)) return AddIfRun(item);
    if (item.kind == ItemKind::kWait) {
      if (const std::optional<WaitRequest> wait = DecodeWaitRequest(item.args)) {
        AddCommand(item.db, wait->command);
      }
    } else if (Features().Find(item.kind)->type.touches == Touches::kEveryOtherArgument) {
      for (size_t i = 0; i < item.args.size(); i += 2) Add({std::nullopt, item.args[i]});
    }
  }
  std::vector<KeyLoad> Take() { return std::move(loads_); }

 private:
  bool full() const { return loads_.size() >= kMaxLoadsPerItem; }
  void Add(KeyLoad load) {
    if (!full()) loads_.push_back(std::move(load));
  }

  void AddTransaction(const Item& transaction) {
    if (transaction.args.size() != 2) return;
    std::string_view keys = transaction.args[0];
    for (WatchedKeyView key; !full() && TakeWatchedKey(&keys, &key).ok();) Add({key.db, key.key});
    std::string_view items = transaction.args[1];
    for (Item item; !full() && TakeItem(&items, &item).ok();) AddIfRun(item);
  }

  void AddIfRun(const Item& item) {
    if (item.kind == ItemKind::kWrite || (item.kind == ItemKind::kRead && own_)) {
      AddCommand(item.db, item.args);
    }
  }

  void AddCommand(int db, Args args) {
    while (!args.empty()) {
      const CommandSpec* spec = commands::FindSubcommand(find_command_(args[0]), args);
      if (spec == nullptr || !commands::ArityFits(*spec, args)) return;
      if (!coordination::IsPrefix(*spec)) return AddKeys(*spec, db, args);
      if (!coordination::IsOnce(*spec)) Add({db, args[1]});
      args = coordination::InnerArgs(*spec, args);
    }
  }

  void AddKeys(const CommandSpec& spec, int db, Args args) {
    const std::vector<KeyUse> uses = commands::FindKeys(spec, args);
    const bool ends_with_key =
        !uses.empty() && static_cast<size_t>(uses.back().position) + 1 == args.size();
    for (size_t i = 0; i < uses.size() && !full(); ++i) {
      Add(PlanKey(spec, db, args, uses[i], ends_with_key));
    }
  }

  const bool own_;
  const commands::CommandFinder find_command_;
  std::vector<KeyLoad> loads_;
};

}  // namespace

std::vector<KeyLoad> PlanLoads(const Item& item, bool own, commands::CommandFinder find_command) {
  Planner planner(own, find_command);
  planner.AddItem(item);
  return planner.Take();
}

}  // namespace metastore::replica
