// What Lua calls: the functions that scripts find beside the libraries (libraries.h), and the
// errors of all of them. For vm.cc only.
#pragma once

#include <string_view>

#include "script/vm.h"

struct lua_State;

namespace metastore::script {

struct Interface {
  static Vm& Of(lua_State* lua);
  static Dialect DialectOf(lua_State* lua) { return Of(lua).dialect_; }

  // Lua's basic functions as scripts may have them: nothing of files, and nothing by which a script
  // could tell one replica from another.
  static void OpenBase(lua_State* lua);
  // The table `redis`, for scripts or for libraries.
  static void OpenRedis(lua_State* lua, bool library);
  // The table `os`, if the dialect has it.
  static void OpenOs(lua_State* lua);
  // The globals and the libraries take no new names, and tell of names that they do not have.
  static void Protect(lua_State* lua);

  // A lua_CFunction for lua_pcall: makes a table {err, source, line} of any error.
  static int ExplainError(lua_State* lua);
  // The call of a Vm::Run and its reply.
  static void RunCall(lua_State* lua);

  // A lua_Hook that counts instructions.
  static void OnCount(lua_State* lua, lua_Debug*);

  // Whether `load` may hold this much text outside of the arena.
  static bool MayGather(lua_State* lua, size_t bytes);
  // Whether errors name both options that limit the heap. An entry carries only the lower of the
  // two values, so a replica cannot tell which one applies. Older dialects keep their texts.
  static bool NamesBothMemoryOptions(const Vm& vm) { return vm.dialect_ >= Dialect::kValkey9; }
  // Compiles the text and pushes the function; false: the error.
  // Without `stops_collector`, the caller must know that no collection can begin meanwhile.
  static bool CompileText(lua_State* lua, std::string_view text, const char* chunk,
                          bool stops_collector = true);

 private:
  // Functions of `redis`.
  static int CallCommand(lua_State* lua);
  static int TryCommand(lua_State* lua);
  static int RunCommand(lua_State* lua, bool raises);
  static int MayCall(lua_State* lua);
  static int Log(lua_State* lua);
  static int SetProtocol(lua_State* lua);
  static int RegisterFunction(lua_State* lua);
};

}  // namespace metastore::script
