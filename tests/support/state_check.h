// `metaStore check` for a state that is not in the directory of a stopped node.
#pragma once

#include <string>

#include "engine/core/view.h"

namespace metastore::test {

// The findings, a line each. Empty if the state is clean.
std::string DamageOf(const engine::View& view, int64_t* keys = nullptr);

}  // namespace metastore::test
