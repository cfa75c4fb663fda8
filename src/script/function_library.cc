// redis.register_function, by which a library tells its functions while it is loaded. Their names
// and flags go to the server, the functions themselves stay in Lua's registry, by name.
#include <algorithm>
#include <lua5.1/lua.hpp>

#include "base/parse.h"
#include "script/interface.h"
#include "script/values.h"

namespace metastore::script {
namespace {

constexpr std::string_view kFlags[] = {"no-writes", "allow-oom", "allow-stale", "no-cluster",
                                       "allow-cross-slot-keys"};

std::string_view TextAt(lua_State* lua, int index) {
  size_t size;
  const char* text = lua_tolstring(lua, index, &size);
  return {text, size};
}

void TakeFlags(lua_State* lua, Function* function) {
  for (int i = 1;; ++i, lua_pop(lua, 1)) {
    lua_rawgeti(lua, -1, i);
    if (lua_isnil(lua, -1)) break;
    const std::string_view flag =
        lua_type(lua, -1) == LUA_TSTRING ? TextAt(lua, -1) : std::string_view();
    const auto* const known = std::ranges::find_if(kFlags, [&](std::string_view each) {
      return IsLibraryWord(Interface::DialectOf(lua), flag, each);
    });
    if (known == std::end(kFlags)) Raise(lua, "ERR unknown flag given");
    function->flags.emplace_back(*known);
  }
  lua_pop(lua, 1);
}

// {function_name = …, callback = …, flags = {…}, description = …}: leaves the callback on the
// stack.
void TakeNamed(lua_State* lua, Function* function) {
  if (!lua_istable(lua, 1)) {
    Raise(lua,
          "ERR calling redis.register_function with a single argument is only applicable to Lua "
          "table (representing named arguments).");
  }
  lua_pushnil(lua);  // the callback's place
  const int callback = lua_gettop(lua);
  lua_pushnil(lua);
  for (; lua_next(lua, 1) != 0; lua_pop(lua, 1)) {
    if (lua_type(lua, -2) != LUA_TSTRING) {
      Raise(lua, "ERR named argument key given to redis.register_function is not a string");
    }
    const auto is = [lua](std::string_view name) {
      return IsLibraryWord(Interface::DialectOf(lua), TextAt(lua, -2), name);
    };
    if (is("function_name")) {
      if (lua_isstring(lua, -1) == 0) {
        Raise(lua, "ERR function_name argument given to redis.register_function must be a string");
      }
      function->name = TextAt(lua, -1);
    } else if (is("description")) {
      if (lua_isstring(lua, -1) == 0) {
        Raise(lua, "ERR description argument given to redis.register_function must be a string");
      }
      function->description = TextAt(lua, -1);
      function->has_description = true;
    } else if (is("callback")) {
      if (!lua_isfunction(lua, -1)) {
        Raise(lua, "ERR callback argument given to redis.register_function must be a function");
      }
      lua_pushvalue(lua, -1);
      lua_replace(lua, callback);
    } else if (is("flags")) {
      if (!lua_istable(lua, -1)) {
        Raise(lua,
              "ERR flags argument to redis.register_function must be a table representing function "
              "flags");
      }
      TakeFlags(lua, function);
    } else {
      Raise(lua, "ERR unknown argument given to redis.register_function");
    }
  }
  if (function->name.empty()) {
    Raise(lua, "ERR redis.register_function must get a function name argument");
  }
  if (lua_isnil(lua, callback)) {
    Raise(lua, "ERR redis.register_function must get a callback argument");
  }
}

}  // namespace

bool IsLibraryWord(Dialect dialect, std::string_view text, std::string_view keyword) {
  return dialect >= Dialect::kRedis88 ? EqualsIgnoreCase(text, keyword) : text == keyword;
}

int Interface::RegisterFunction(lua_State* lua) {
  Vm& vm = Of(lua);
  if (vm.loading_ == nullptr) {
    return luaL_error(lua, "attempt to call field 'register_function' (a nil value)");
  }
  Function function;
  const int count = lua_gettop(lua);
  if (count < 1 || count > 2) {
    return Raise(lua, "ERR wrong number of arguments to redis.register_function");
  }
  if (count == 1) {
    TakeNamed(lua, &function);
  } else {
    if (lua_isstring(lua, 1) == 0) {
      return Raise(lua, "ERR first argument to redis.register_function must be a string");
    }
    if (!lua_isfunction(lua, 2)) {
      return Raise(lua, "ERR second argument to redis.register_function must be a function");
    }
    function.name = TextAt(lua, 1);
  }
  if (!IsLibraryName(function.name)) {
    return Raise(lua,
                 "ERR Library names can only contain letters, numbers, or underscores(_) and must "
                 "be at least one character long");
  }
  for (const Function& other : *vm.loading_) {
    if (other.name == function.name)
      return Raise(lua, "ERR Function already exists in the library");
  }
  // Many functions can share one long description, and each gets a copy outside the heap.
  const uint64_t bytes =
      function.name.size() + function.description.size() + 64 * function.flags.size();
  if (bytes > vm.registrable_bytes_)
    return Raise(lua, "ERR the registered functions exceed command-memory");
  vm.registrable_bytes_ -= bytes;
  // The callback is on top.
  lua_pushlstring(lua, function.name.data(), function.name.size());
  lua_insert(lua, -2);
  lua_rawset(lua, LUA_REGISTRYINDEX);
  vm.loading_->push_back(std::move(function));
  return 0;
}

}  // namespace metastore::script
