// The rules in which servers differ, with one row for each commands::RuleSet. A command finds its
// row through Work::rules. Rows are constants of the state machine.
#pragma once

#include <cstdint>

namespace metastore::commands {
enum class RuleSet : uint8_t;
}

namespace metastore::json {

struct Rules {
  // Integers reach 2^64-1. Otherwise those from 2^63 on become doubles.
  bool has_unsigned_integers = false;
  // `-0` is a double. Otherwise it is the integer 0.
  bool keeps_negative_zero = false;
  // FPHA FP32 stores the shortest digits of each float. Otherwise it stores the exact value.
  bool shortens_floats = false;
  // A comparison holds if any match of an operand satisfies it. Otherwise each needs exactly one.
  bool compares_any_match = false;
  bool orders_booleans = false;
  // A negative index before the start selects the first element.
  bool clamps_indexes = false;
  // MERGE stores null at its path, and adds a new value with its nulls.
  bool merge_stores_nulls = false;
  // SET with XX replies null for a missing key, also if the path is not the root.
  bool xx_accepts_missing_key = false;
  // A write fails if its path has no match and is not singular.
  bool refuses_wildcard_additions = false;
  // The paths of MSET refer to the documents as they were before the command.
  bool mset_resolves_first = false;
  // FORMAT is an option of GET and ARRPOP. Otherwise it is a path.
  bool has_format_option = false;
  // DEL keeps the key of a document that it leaves as `{}` or `[]`.
  bool keeps_emptied_documents = false;
  // CLEAR also empties strings and sets booleans to false.
  bool clears_scalars = false;

  // The rest says what is not known of a server. A command that depends on it fails.
  // The rules above about filters, negative indexes, MERGE and MSET.
  bool has_unknown_edges = false;
  // What SET adds below a wildcard, and what negative bounds mean to ARRTRIM.
  bool has_unknown_updates = false;
};

const Rules& RulesOf(commands::RuleSet set);

}  // namespace metastore::json
