// Recognizes scripts that cannot run away, such as a simple rate limiter.
//
// A bounded script runs each of its instructions at most once, reaches only functions whose work is
// linear in their arguments, and names its few commands by constants. Its work is therefore a
// limited multiple of the size of its arguments and of the values that it reads. No result depends
// on this analysis.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace metastore::script {

// Longer sources are not examined, which bounds the instructions.
inline constexpr size_t kMaxBoundedScriptBytes = 2048;

// The names of the commands that the script can call, or nothing if it may be unbounded. `bytecode`
// is from Vm::Bytecode.
std::optional<std::vector<std::string>> CommandsOfBoundedScript(std::string_view bytecode);

}  // namespace metastore::script
