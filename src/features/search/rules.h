// The rules in which indexes and queries differ between servers, with one row for each
// commands::RuleSet that a cluster can have. Rows are constants of the state machine.
#pragma once

#include <cstdint>

#include "commands/core/rule_set.h"

namespace metastore::search {

struct Rules {
  // An index keeps the first five from its creation, because they decide what its rows are.
  // There are TEXT, GEO and VECTOR fields, with their queries.
  bool has_all_types = false;
  // The rows tell documents with expiring hash fields from those that only expire as a whole.
  bool marks_field_expiry = false;
  // What exceeds a limit is shortened or left out. Otherwise the whole key is not indexed.
  bool indexes_in_part = false;
  // SORTBY compares the whole value of a TAG field. Otherwise it compares the first tag.
  bool sorts_whole_values = false;
  // The path `$a` means `$.a`.
  bool completes_paths = false;

  // In dialect 1, `-` covers all that follows it, and `|` binds more tightly than a space.
  bool regroups_dialect_1 = false;
  // A tag may be in single quotes, and a backslash within quotes is part of it.
  bool keeps_quoted_tags = false;
  bool omits_repeated_names = false;
  // Without RETURN, a result begins with the field of SORTBY if it lacks that name.
  bool returns_sort_field = false;
  // The NUMERIC fields of a hash are returned as numbers, not as they were written; up to
  // version 15.
  bool reprints_numbers = false;
  // FT.INFO has `stopwords_list` only for an index with STOPWORDS.
  bool hides_default_stop_words = false;
  // With WITHOUTCOUNT, the total may count only the matches up to the end of the page.
  bool may_skip_total = false;
  // Without LOAD, steps compute with the lower case of a hash's SORTABLE field; from version 13.
  bool folds_sortable_values = false;
};

const Rules& RulesOf(commands::RuleSet set);

// The rule set of an index that is created now. It does not follow the source of an import.
commands::RuleSet RuleSetForIndex(const engine::Txn& txn);

}  // namespace metastore::search
