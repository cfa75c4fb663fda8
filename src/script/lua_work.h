// Charges a script for work within Lua that grows though its instructions do not: strings that are
// long or share a hash, tables whose keys collide or are gone, long lists of arguments, errors in
// long functions. Each of these could keep a script running for hours within its steps.
//
// Lua has no hooks there. tools/hook_lua.sh puts functions of lua_work.cc in the place of the ones
// that Lua's parts call in each other; they count, and call Lua's own. For that they read Lua's
// objects, whose layout has not changed since 5.1.0 and will not any more.
#pragma once

struct lua_State;

namespace metastore::script {

// Whether the library that is linked has its objects where lua_work.cc looks for them. Leaves the
// stack as it was.
bool CountsWorkOf(lua_State* lua);

// Use it instead of lua_checkstack, which throws where this returns false.
bool CheckStack(lua_State* lua, int size);

// Ends the function that runs as if there was no memory: unlike for an error with a message, none
// of the script's handlers is called. From a hook it is the only way, as no instructions are
// counted until that returns.
[[noreturn]] void ThrowOutOfMemory(lua_State* lua);

}  // namespace metastore::script
