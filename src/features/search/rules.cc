#include "features/search/rules.h"

namespace metastore::search {
namespace {

using commands::RuleSet;

constexpr Rules kVersion10Rules = {};
constexpr Rules kRelease03Rules = {.has_all_types = true,
                                   .marks_field_expiry = true,
                                   .completes_paths = true,
                                   .keeps_quoted_tags = true,
                                   .omits_repeated_names = true,
                                   .hides_default_stop_words = true};
constexpr Rules kRedis88Rules = {.has_all_types = true,
                                 .marks_field_expiry = true,
                                 .indexes_in_part = true,
                                 .sorts_whole_values = true,
                                 .completes_paths = true,
                                 .regroups_dialect_1 = true,
                                 .keeps_quoted_tags = true,
                                 .omits_repeated_names = true,
                                 .returns_sort_field = true,
                                 .reprints_numbers = true,
                                 .hides_default_stop_words = true,
                                 .may_skip_total = true,
                                 .folds_sortable_values = true};

}  // namespace

const Rules& RulesOf(RuleSet set) {
  if (set == RuleSet::kVersion10) return kVersion10Rules;
  return set == RuleSet::kRelease03 ? kRelease03Rules : kRedis88Rules;
}

RuleSet RuleSetForIndex(const engine::Txn& txn) {
  if (txn.machine_version() < engine::kRuleSets) return RuleSet::kVersion10;
  const bool is_redis = engine::SettingsOf(txn).module_rules == engine::kRedisRules;
  return is_redis ? RuleSet::kRedis88 : RuleSet::kRelease03;
}

}  // namespace metastore::search
