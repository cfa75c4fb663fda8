// Scripts and function libraries as part of the state, so that every node knows them, also after a
// restart and from a snapshot. What runs them is in src/commands/scripting.h.
//
//   library value  := version:be64 functions:varint function* code
//   function       := name:bytes description:(0 | 1 bytes) flags:varint bytes*      (bytes: with
//   length) function value := library:bytes version:be64 name:bytes flags:varint bytes*
//
// A function's row has its name in lower case, as FCALL finds it in any case.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/core/txn.h"
#include "engine/core/view.h"

namespace metastore::types {

// SHA-1 of the source, by which EVALSHA names a script.
using ScriptId = std::array<char, 20>;
ScriptId ScriptIdOf(std::string_view source);
std::string ToHex(const ScriptId& id);
// Of 40 hexadecimal digits in any case.
std::optional<ScriptId> ParseScriptId(std::string_view hex);

// Scripts that EVAL brought, and SCRIPT LOAD did not, are kept up to this number; the one that came
// first goes. (Redis 7.4 does the same.)
inline constexpr size_t kMaxEvaluatedScripts = 500;

bool ScriptExists(const engine::View& view, const ScriptId& id);
std::optional<std::string> ScriptSource(const engine::View& view, const ScriptId& id);
// By SCRIPT LOAD.
void StoreLoadedScript(engine::Txn& txn, const ScriptId& id, std::string_view source);
// By EVAL, for a script that is not stored yet. The search for the oldest one begins at *oldest, 0
// at first, to skip the tombstones of evicted scripts. The caller keeps it from call to call; what
// is written does not depend on it.
void StoreEvaluatedScript(engine::Txn& txn, const ScriptId& id, std::string_view source,
                          uint64_t* oldest);
void FlushScripts(engine::Txn& txn);
// The order of the evaluated scripts is cached beside the Txn. Call this when the stored state has
// been replaced.
void ForgetScriptOrder(engine::Txn& txn);
// Grows with each call of these two in this process. Any thread.
uint64_t ScriptFlushes();

struct FunctionInfo {
  std::string name;
  std::optional<std::string> description;
  std::vector<std::string> flags;
};
struct Library {
  std::string name;
  uint64_t version = 0;  // another one each time the name is stored
  std::vector<FunctionInfo> functions;
  std::string code;
};
// Where a function is found.
struct FunctionPlace {
  std::string library;
  uint64_t version = 0;
  std::string name;  // as it was registered
  std::vector<std::string> flags;
};

std::optional<FunctionPlace> FindFunction(const engine::View& view, std::string_view name);
std::optional<Library> FindLibrary(const engine::View& view, std::string_view name);
std::vector<Library> AllLibraries(const engine::View& view);
// The name and those of its functions must be free.
void StoreLibrary(engine::Txn& txn, Library library);
void DeleteLibrary(engine::Txn& txn, const Library& library);

// Whether the rows of the state decode, for `metaStore check`.
bool IsLibraryRecord(std::string_view value);
bool IsFunctionRecord(std::string_view value);

}  // namespace metastore::types
