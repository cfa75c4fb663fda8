#include "features/json/rules.h"

#include <algorithm>
#include <utility>

#include "commands/core/context.h"
#include "commands/core/rule_set.h"
#include "features/json/limits.h"

namespace metastore::json {
namespace {

using commands::RuleSet;

// With these rules, a command either changes what it did on any of the older servers, or fails.
constexpr Rules OlderServer(Rules rules) {
  rules.has_unsigned_integers = rules.keeps_negative_zero = rules.refuses_wildcard_additions = true;
  rules.mset_resolves_first = rules.has_format_option = rules.has_unknown_edges = true;
  return rules;
}

constexpr std::pair<RuleSet, Rules> kRuleRows[] = {
    {RuleSet::kVersion10, {}},
    {RuleSet::kRelease03,
     {.has_unsigned_integers = true,
      .orders_booleans = true,
      .clamps_indexes = true,
      .mset_resolves_first = true,
      .has_format_option = true}},
    {RuleSet::kRedis88,
     {.has_unsigned_integers = true,
      .keeps_negative_zero = true,
      .shortens_floats = true,
      .compares_any_match = true,
      .orders_booleans = true,
      .clamps_indexes = true,
      .merge_stores_nulls = true,
      .xx_accepts_missing_key = true,
      .refuses_wildcard_additions = true,
      .mset_resolves_first = true,
      .has_format_option = true}},
    {RuleSet::kRedis80, OlderServer({})},
    {RuleSet::kRedisStack, OlderServer({.keeps_emptied_documents = true})},
    {RuleSet::kValkey,
     OlderServer(
         {.keeps_emptied_documents = true, .clears_scalars = true, .has_unknown_updates = true})},
};

}  // namespace

const Rules& RulesOf(RuleSet set) {
  const auto* row = std::ranges::find(kRuleRows, set, &std::pair<RuleSet, Rules>::first);
  CHECK(row != std::end(kRuleRows));
  return row->second;
}

Work::Work(commands::ReadContext& ctx) : Work(&ctx.view()) { rules_ = nullptr; }

Work::Work(commands::WriteContext& ctx) : Work(&ctx.txn()) {
  rules_ = &RulesOf(commands::RuleSetOf(ctx.txn()));
}

const Rules& Work::KnownRules(bool Rules::*is_unknown) {
  if (!(rules().*is_unknown)) return *rules_;
  throw LimitReached{Error("ERR it is not known what this command does on the source's server")};
}

const Rules& Work::rules() {
  if (rules_ == nullptr) rules_ = &RulesOf(commands::RuleSetOf(*view_));
  return *rules_;
}

}  // namespace metastore::json
