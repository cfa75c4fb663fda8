#include "features/json/rules.h"

#include <algorithm>
#include <utility>

#include "commands/core/context.h"
#include "commands/core/rule_set.h"
#include "features/json/limits.h"

namespace metastore::json {
namespace {

using commands::RuleSet;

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

const Rules& Work::rules() {
  if (rules_ == nullptr) rules_ = &RulesOf(commands::RuleSetOf(*view_));
  return *rules_;
}

}  // namespace metastore::json
