#include "script/vm.h"

#include <algorithm>
#include <lua5.1/lua.hpp>

#include "base/algorithms/x86_numbers.h"
#include "base/check.h"
#include "base/memory_budget.h"
#include "base/unwind.h"
#include "script/interface.h"
#include "script/libraries.h"
#include "script/lua_work.h"
#include "script/values.h"

namespace metastore::script {
namespace {

// How often the instructions are counted.
constexpr int kStepsPerCount = 1000;
// A state begins to collect garbage when it has this many times the memory of its first moment:
// what a short script leaves is gone with the next image.
constexpr int kFirstPause = 5000;
constexpr int kLaterPause = 200;
// Compiling this much text allocates far less than the megabyte that the first pause allows.
constexpr size_t kMaxUncollectedBytes = 1024;

constexpr const char* kScriptChunk = "@user_script";
constexpr const char* kLibraryChunk = "@user_function";

void PushStrings(lua_State* lua, std::span<const std::string_view> strings) {
  lua_createtable(lua, static_cast<int>(strings.size()), 0);
  for (size_t i = 0; i < strings.size(); ++i) {
    lua_pushlstring(lua, strings[i].data(), strings[i].size());
    lua_rawseti(lua, -2, static_cast<int>(i + 1));
  }
}

// What compiling has left is collected, and what a run leaves is not until it is much.
void Settle(lua_State* lua) {
  lua_gc(lua, LUA_GCSETPAUSE, kFirstPause);
  lua_gc(lua, LUA_GCCOLLECT, 0);
  lua_gc(lua, LUA_GCSETPAUSE, kLaterPause);
}

// Calls the function, so that errors become tables with their place, and raises them again.
void CallExplained(lua_State* lua, lua_CFunction function) {
  lua_pushcfunction(lua, Interface::ExplainError);
  const int handler = lua_gettop(lua);
  lua_pushcfunction(lua, function);
  if (lua_pcall(lua, 0, 0, handler) != 0) lua_error(lua);
}

// Pushes what compiling has made, and forgets it where it is run but once.
int CompileChunk(lua_State* lua, const char* chunk, bool stops_collector = true) {
  const auto& text = *static_cast<const std::string_view*>(lua_touserdata(lua, 1));
  if (!Interface::CompileText(lua, text, chunk, stops_collector)) return lua_error(lua);
  lua_rawseti(lua, LUA_REGISTRYINDEX, kScriptPlace);
  return 0;
}

// For the chunk that was compiled last.
int ReplaceGlobals(lua_State* lua) {
  const auto& program = *static_cast<const std::string_view*>(lua_touserdata(lua, 1));
  lua_rawgeti(lua, LUA_REGISTRYINDEX, kScriptPlace);
  if (!Interface::CompileText(lua, program, kLibraryChunk)) return lua_error(lua);
  lua_call(lua, 0, 1);
  lua_setfenv(lua, -2);
  return 0;
}

void SetGlobal(lua_State* lua, const char* name, std::span<const std::string_view> strings) {
  lua_pushstring(lua, name);
  PushStrings(lua, strings);
  lua_rawset(lua, LUA_GLOBALSINDEX);
}

}  // namespace

bool IsLibraryName(std::string_view name) {
  return !name.empty() && std::all_of(name.begin(), name.end(), [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
  });
}

std::string StepLimitError(uint64_t steps) {
  return "ERR the script was stopped after " + std::to_string(steps) + " steps (script-steps)";
}

Vm& Interface::Of(lua_State* lua) {
  void* arena;
  lua_getallocf(lua, &arena);
  return static_cast<Vm&>(*static_cast<Arena*>(arena));
}

void Interface::OnCount(lua_State* lua, lua_Debug*) {
  Vm& vm = Of(lua);
  if (vm.Arena::Charge(static_cast<uint64_t>(lua_gethookcount(lua)))) return;
  // From here on each instruction fails, so that no pcall goes on.
  lua_sethook(lua, OnCount, LUA_MASKCOUNT, 1);
  ThrowOutOfMemory(lua);
}

int Interface::ExplainError(lua_State* lua) {
  if (!lua_istable(lua, 1)) {
    std::string line = "ERR ";
    if (const char* text = lua_tostring(lua, 1)) {
      line += text;
    } else {
      line += lua_isboolean(lua, 1) == 0   ? luaL_typename(lua, 1)
              : lua_toboolean(lua, 1) != 0 ? "true"
                                           : "false";
    }
    lua_createtable(lua, 0, 3);
    lua_pushlstring(lua, line.data(), line.size());
    lua_setfield(lua, -2, "err");
    lua_replace(lua, 1);
  }
  // Of a C function that has raised it, such as error(), the caller is meant.
  lua_Debug place;
  bool known = lua_getstack(lua, 1, &place) != 0 && lua_getinfo(lua, "Sl", &place) != 0;
  if (known && place.what[0] == 'C') {
    known = lua_getstack(lua, 2, &place) != 0 && lua_getinfo(lua, "Sl", &place) != 0;
  }
  if (known) {
    lua_pushstring(lua, place.source);
    lua_setfield(lua, 1, "source");
    lua_pushinteger(lua, place.currentline);
    lua_setfield(lua, 1, "line");
  }
  lua_settop(lua, 1);
  return 1;
}

void Interface::RunCall(lua_State* lua) {
  Vm& vm = Of(lua);
  const Call& call = *vm.call_;
  SeedRandom(lua, static_cast<int32_t>(call.seed));
  if (call.is_function) {
    lua_pushlstring(lua, call.name.data(), call.name.size());
    lua_rawget(lua, LUA_REGISTRYINDEX);
    PushStrings(lua, call.keys);
    PushStrings(lua, call.args);
    lua_call(lua, 2, 1);
  } else {
    SetGlobal(lua, "KEYS", call.keys);
    SetGlobal(lua, "ARGV", call.args);
    lua_rawgeti(lua, LUA_REGISTRYINDEX, kScriptPlace);
    lua_call(lua, 0, 1);
  }
  try {
    // An error here would keep the script's writes, so newer dialects leave it to the budget.
    WriteValue(lua, vm.protocol_, /*limits_size=*/vm.dialect_ < Dialect::kValkey9,
               call.measures_reply, *vm.reply_);
  } catch (const unwind::MemoryExceeded&) {
    // Only Lua's own exceptions may unwind through Lua.
    luaL_error(lua, "the reply exceeds command-memory");
  } catch (const unwind::Interrupted&) {
    luaL_error(lua, "the script was interrupted");
  }
}

// Both kinds of state before anything is compiled.
void Vm::Prepare() {
  Arena::Begin(Limits());
  const std::string nothing = Image();
  const auto make = [this](bool library) {
    lua_ = lua_newstate(&Arena::Allocate, static_cast<Arena*>(this));
    CHECK_MSG(lua_ != nullptr, "no memory for scripts");
    const auto open = [](lua_State* lua) {
      Interface::OpenBase(lua);
      OpenString(lua);
      OpenTable(lua);
      OpenMath(lua);
      OpenBit(lua);
      OpenStruct(lua);
      OpenJson(lua, Interface::DialectOf(lua) >= Dialect::kRedis88);
      OpenMsgpack(lua);
      Interface::OpenRedis(lua, lua_toboolean(lua, 1) != 0);
      Interface::OpenOs(lua);
      Interface::Protect(lua);
      // Their places, so that the table of globals does not grow with each run.
      if (lua_toboolean(lua, 1) == 0) {
        SetGlobal(lua, "KEYS", {});
        SetGlobal(lua, "ARGV", {});
      }
      // What Lua says of errors that leave no memory to say it in.
      for (const char* text : {"error in error handling", "C stack overflow"}) {
        lua_pushboolean(lua, 1);
        lua_setfield(lua, LUA_REGISTRYINDEX, text);
      }
      lua_sethook(lua, Interface::OnCount, LUA_MASKCOUNT, kStepsPerCount);
      return 0;
    };
    lua_pushcfunction(lua_, open);
    lua_pushboolean(lua_, library);
    CHECK_EQ(lua_pcall(lua_, 1, 0, 0), 0);
    CHECK_MSG(CountsWorkOf(lua_), "this library of Lua is not PUC's 5.1, built as C++");
    return Image();
  };
  library_base_ = make(true);
  Restore(nothing);
  script_base_ = make(false);
  if (dialect_ < Dialect::kRedis8Uncollected) return;
  const auto settle = [](lua_State* lua) {
    Settle(lua);
    return 0;
  };
  CHECK_EQ(lua_cpcall(lua_, settle, nullptr), 0);
  script_base_ = Image();
}

void Vm::Begin(const Limits& limits) {
  Arena::Begin(limits);
  protocol_ = 2;
  stop_reason_.clear();
}

std::string Vm::WhyStopped() const {
  if (!stop_reason_.empty()) return stop_reason_;
  if (out_of_memory()) {
    const char* options = Interface::NamesBothMemoryOptions(*this)
                              ? "script-memory or command-memory, whichever is lower"
                              : "script-memory";
    return "ERR the script was stopped: it needs more than " +
           std::to_string(limits().memory_bytes) + " bytes of memory (" + options + ")";
  }
  return StepLimitError(limits().steps);
}

std::string Vm::TakeError(std::string_view name) {
  // Nothing here may raise: there is no protected call around it, and maybe no memory.
  const auto field = [this](const char* wanted) -> std::string {
    std::string found;
    lua_pushnil(lua_);
    while (lua_next(lua_, -2) != 0) {
      if (lua_type(lua_, -2) == LUA_TSTRING && std::string_view(lua_tostring(lua_, -2)) == wanted) {
        if (lua_type(lua_, -1) == LUA_TSTRING) {
          size_t size;
          const char* text = lua_tolstring(lua_, -1, &size);
          found.assign(text, size);
        } else if (lua_type(lua_, -1) == LUA_TNUMBER) {
          found = std::to_string(x86::ToInt64(lua_tonumber(lua_, -1)));
        }
      }
      lua_pop(lua_, 1);
    }
    return found;
  };
  std::string line = "ERR the script failed";
  if (lua_istable(lua_, -1)) {
    if (const std::string text = field("err"); !text.empty()) line = text;
    if (!name.empty()) {
      line.append(" script: ").append(name);
      const std::string source = field("source");
      if (!source.empty()) line += ", on " + source + ":" + field("line") + ".";
    }
  } else if (lua_type(lua_, -1) == LUA_TSTRING) {
    line = lua_tostring(lua_, -1);
  }
  lua_pop(lua_, 1);
  return line;
}

Result<std::string> Vm::Compile(std::string_view source) {
  if (lua_ == nullptr) Prepare();
  Restore(script_base_);
  Begin(Limits());
  const auto compile = [](lua_State* lua) {
    CompileChunk(lua, kScriptChunk);
    Settle(lua);
    return 0;
  };
  // The pause of the settled base goes on into the run.
  const auto compile_short = [](lua_State* lua) {
    return CompileChunk(lua, kScriptChunk, /*stops_collector=*/false);
  };
  const bool is_short =
      dialect_ >= Dialect::kRedis8Uncollected && source.size() <= kMaxUncollectedBytes;
  const int failed = lua_cpcall(lua_, is_short ? +compile_short : +compile, &source);
  if (stopped()) return Status(Code::kLimit, WhyStopped());
  if (failed != 0) {
    return Status(Code::kReply, "ERR Error compiling script (new function): " + TakeError(""));
  }
  return Image();
}

Result<std::string> Vm::Load(std::string_view source, std::vector<Function>* functions,
                             uint64_t memory_bytes, std::string_view globals) {
  if (lua_ == nullptr) Prepare();
  Restore(library_base_);
  Begin(Limits().Within(memory_bytes));
  registrable_bytes_ = memory_bytes == 0 ? UINT64_MAX : memory_bytes;
  functions->clear();
  const auto compile = [](lua_State* lua) { return CompileChunk(lua, kLibraryChunk); };
  const auto run = [](lua_State* lua) {
    CallExplained(lua, [](lua_State* inner) {
      lua_rawgeti(inner, LUA_REGISTRYINDEX, kScriptPlace);
      lua_call(inner, 0, 0);
      return 0;
    });
    lua_pushnil(lua);
    lua_rawseti(lua, LUA_REGISTRYINDEX, kScriptPlace);
    Settle(lua);
    return 0;
  };
  const char* doing = "compiling function: ";
  int failed = lua_cpcall(lua_, compile, &source);
  if (failed == 0 && !globals.empty()) failed = lua_cpcall(lua_, ReplaceGlobals, &globals);
  if (failed == 0) {
    doing = "registering functions: ";
    loading_ = functions;
    failed = lua_cpcall(lua_, run, nullptr);
    loading_ = nullptr;
  }
  if (stopped()) return Status(Code::kLimit, WhyStopped());
  if (failed != 0) {
    return Status(Code::kReply, std::string("ERR Error ") + doing + TakeError(""));
  }
  if (functions->empty()) return Status(Code::kReply, "ERR No functions registered");
  return Image();
}

End Vm::Run(std::string_view image, const Call& call, const Limits& limits, Host* host,
            resp::Writer& reply) {
  Restore(image);
  return RunRestored(call, limits, host, reply);
}

End Vm::RunRestored(const Call& call, const Limits& limits, Host* host, resp::Writer& reply) {
  Begin(limits);
  host_ = host;
  call_ = &call;
  reply_ = &reply;
  const size_t start = reply.out()->size();
  const auto run = [](lua_State* lua) {
    CallExplained(lua, [](lua_State* inner) {
      Interface::RunCall(inner);
      return 0;
    });
    return 0;
  };
  const int failed = lua_cpcall(lua_, run, nullptr);
  host_ = nullptr;
  if (failed == 0 && !stopped()) return End::kReplied;
  reply.out()->resize(start);
  reply.Error(stopped() ? WhyStopped() : TakeError(call.name));
  return stopped() ? End::kStopped : End::kFailed;
}

}  // namespace metastore::script
