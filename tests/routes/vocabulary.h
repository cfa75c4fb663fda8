// The values that the fuzzer gives to arguments. There are few of each kind, so that commands meet
// what earlier ones have left.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tests/routes/input.h"

namespace metastore::routes {

// `name` is "command.argument", "group.argument", an argument's name or its type. Null if it has no
// list. A tab separates several words in one value.
const std::vector<std::string>* ValuesFor(const std::string& name);

// Mostly a short word. Otherwise it is next to a size at which some layout changes, and may consist
// of zeros.
std::string AnyString(Choices& choices);

}  // namespace metastore::routes
