// The table `redis` of scripts and of function libraries.
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <lua5.1/lua.hpp>
#include <string>

#include "base/algorithms/shortest.h"
#include "base/algorithms/x86_numbers.h"
#include "base/format.h"
#include "base/redis_version.h"
#include "base/text/encodings.h"
#include "script/interface.h"
#include "script/values.h"

namespace metastore::script {
namespace {

// Beside its reply, which costs what it takes in the script's memory.
constexpr uint64_t kStepsPerCall = 20;

// It is written to a file.
constexpr uint64_t kStepsPerLine = 500;
constexpr size_t kMaxLogLineBytes = 1 << 20;

constexpr int kReplicationFlags = 3;  // REPL_AOF and REPL_REPLICA
struct Constant {
  const char* name;
  int value;
};
constexpr Constant kConstants[] = {
    {"LOG_DEBUG", 0}, {"LOG_VERBOSE", 1}, {"LOG_NOTICE", 2},   {"LOG_WARNING", 3}, {"REPL_NONE", 0},
    {"REPL_AOF", 1},  {"REPL_SLAVE", 2},  {"REPL_REPLICA", 2}, {"REPL_ALL", 3},
};

int ReplyField(lua_State* lua, const char* field) {
  if (lua_gettop(lua) != 1 || lua_type(lua, 1) != LUA_TSTRING) {
    PushError(lua, "ERR wrong number or type of arguments");
    return 1;
  }
  size_t size;
  const char* text = lua_tolstring(lua, 1, &size);
  if (std::string_view(field) == "err") {
    PushError(lua, {text, size});
    return 1;
  }
  lua_createtable(lua, 0, 1);
  lua_pushvalue(lua, 1);
  lua_setfield(lua, -2, field);
  return 1;
}
int ErrorReply(lua_State* lua) { return ReplyField(lua, "err"); }
int StatusReply(lua_State* lua) { return ReplyField(lua, "ok"); }

int Sha1Hex(lua_State* lua) {
  if (lua_gettop(lua) != 1) return Raise(lua, "ERR wrong number of arguments");
  size_t size = 0;
  const char* text = lua_tolstring(lua, 1, &size);
  Charge(lua, 50 + size);
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest;
  SHA1(reinterpret_cast<const unsigned char*>(text == nullptr ? "" : text), size, digest.data());
  const std::string hex = EncodeHex(digest);
  lua_pushlstring(lua, hex.data(), hex.size());
  return 1;
}

// Everything is replicated alike: the log has the script.
int SetReplication(lua_State* lua) {
  if (lua_gettop(lua) != 1) return Raise(lua, "ERR redis.set_repl() requires two arguments.");
  const auto flags = x86::ToInt64(lua_tonumber(lua, 1));
  if ((flags & ~kReplicationFlags) != 0) {
    return Raise(lua,
                 "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or "
                 "REPL_NONE.");
  }
  return 0;
}
int ReplicateCommands(lua_State* lua) {
  lua_pushboolean(lua, 1);
  return 1;
}

// There is no debugger.
int Breakpoint(lua_State* lua) {
  lua_pushboolean(lua, 0);
  return 1;
}
int Debug(lua_State*) { return 0; }

// Makes strings of the arguments, in place, so that Lua keeps their bytes. False: they are others.
bool TakeArguments(lua_State* lua, std::vector<std::string_view>* args) {
  args->clear();
  const int count = lua_gettop(lua);
  for (int i = 1; i <= count; ++i) {
    const int type = lua_type(lua, i);
    if (type == LUA_TNUMBER) {
      const double number = lua_tonumber(lua, i);
      char text[kMaxShortestChars];
      // Not as scores are shown: -0 is 0, and the sign of a nan stays.
      const bool whole = std::fabs(number) <= 0x1p62 && number == std::trunc(number);
      const size_t size =
          whole ? FormatInt64(static_cast<int64_t>(number), text) : FormatShortest(number, text);
      lua_pushlstring(lua, text, size);
      lua_replace(lua, i);
    } else if (type != LUA_TSTRING) {
      return false;
    }
    size_t size;
    const char* bytes = lua_tolstring(lua, i, &size);
    args->emplace_back(bytes, size);
  }
  return true;
}

constexpr std::string_view kNoArguments =
    "ERR Please specify at least one argument for this redis lib call";
constexpr std::string_view kWrongArguments =
    "ERR Lua redis lib command arguments must be strings or integers";

// What a library asks for while it is loaded, and only a running function may have.
int RefuseWhileLoading(lua_State* lua, const char* name) {
  return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'", name);
}

}  // namespace

int Interface::CallCommand(lua_State* lua) { return RunCommand(lua, true); }
int Interface::TryCommand(lua_State* lua) { return RunCommand(lua, false); }

int Interface::RunCommand(lua_State* lua, bool raises) {
  Vm& vm = Of(lua);
  if (vm.host_ == nullptr) return RefuseWhileLoading(lua, raises ? "call" : "pcall");
  Charge(lua, kStepsPerCall);
  const bool some = lua_gettop(lua) > 0;
  if (!some || !TakeArguments(lua, &vm.args_)) {
    PushError(lua, some ? kWrongArguments : kNoArguments);
    return raises ? lua_error(lua) : 1;
  }
  vm.scratch_.clear();
  if (vm.host_->Call(vm.args_, vm.protocol_, &vm.scratch_) == Host::Answer::kStop) {
    vm.stop_reason_ = vm.scratch_.substr(1, vm.scratch_.size() - 3);
    Charge(lua, vm.limits().steps);  // it does not return
  }
  if (!vm.MayContinue()) vm.Exhaust();
  Charge(lua, vm.host_->work());
  // The arguments may fill the stack, and the reply needs a part of it.
  lua_settop(lua, 0);
  vm.outside_bytes = vm.scratch_.size();
  const bool replied = PushReply(lua, vm.scratch_);
  vm.outside_bytes = 0;
  // What a large reply took is not kept for the rest of the run.
  constexpr size_t kKeptBytes = 1 << 20;
  if (vm.scratch_.capacity() > kKeptBytes) std::string().swap(vm.scratch_);
  return replied || !raises ? 1 : lua_error(lua);
}

int Interface::MayCall(lua_State* lua) {
  Vm& vm = Of(lua);
  if (vm.host_ == nullptr) return RefuseWhileLoading(lua, "acl_check_cmd");
  if (lua_gettop(lua) == 0) return Raise(lua, kNoArguments);
  if (!TakeArguments(lua, &vm.args_)) return Raise(lua, kWrongArguments);
  const Result<bool> may = vm.host_->MayCall(vm.args_);
  if (!may.ok()) return Raise(lua, "ERR Invalid command passed to redis.acl_check_cmd()");
  lua_pushboolean(lua, *may);
  return 1;
}

int Interface::Log(lua_State* lua) {
  const int count = lua_gettop(lua);
  if (count < 2) return Raise(lua, "ERR redis.log() requires two arguments or more.");
  if (lua_isnumber(lua, -count) == 0) {
    return Raise(lua, "ERR First argument must be a number (log level).");
  }
  const double level = lua_tonumber(lua, 1);
  if (!(level >= 0 && level <= 3)) return Raise(lua, "ERR Invalid debug level.");
  Charge(lua, kStepsPerLine);
  std::string line;
  for (int i = 2; i <= count; ++i) {
    size_t size;
    const char* text = lua_tolstring(lua, i, &size);
    if (text == nullptr) continue;
    Charge(lua, size);
    if (i > 2) line += ' ';
    if (line.size() < kMaxLogLineBytes)
      line.append(text, std::min(size, kMaxLogLineBytes - line.size()));
  }
  if (Of(lua).host_ != nullptr) Of(lua).host_->Log(static_cast<int>(level), line);
  return 0;
}

int Interface::SetProtocol(lua_State* lua) {
  if (lua_gettop(lua) != 1) return Raise(lua, "ERR redis.setresp() requires one argument.");
  const double protocol = lua_tonumber(lua, 1);
  if (protocol != 2 && protocol != 3) return Raise(lua, "ERR RESP version must be 2 or 3.");
  Of(lua).protocol_ = static_cast<int>(protocol);
  return 0;
}

void Interface::OpenRedis(lua_State* lua, bool library) {
  struct Entry {
    const char* name;
    lua_CFunction function;
    bool scripts_only = false;
  };
  const Entry entries[] = {
      {"call", CallCommand},
      {"pcall", TryCommand},
      {"acl_check_cmd", MayCall},
      {"log", Log},
      {"setresp", SetProtocol},
      {"error_reply", ErrorReply},
      {"status_reply", StatusReply},
      {"sha1hex", Sha1Hex},
      {"set_repl", SetReplication},
      {"replicate_commands", ReplicateCommands, true},
      {"breakpoint", Breakpoint, true},
      {"debug", Debug, true},
  };
  lua_createtable(lua, 0, 32);
  for (const Entry& entry : entries) {
    if (library && entry.scripts_only) continue;
    lua_pushcfunction(lua, entry.function);
    lua_setfield(lua, -2, entry.name);
  }
  if (library) {
    lua_pushcfunction(lua, RegisterFunction);
    lua_setfield(lua, -2, "register_function");
  }
  for (const Constant& constant : kConstants) {
    lua_pushnumber(lua, constant.value);
    lua_setfield(lua, -2, constant.name);
  }
  const ScriptRedisVersion version =
      Of(lua).dialect_ == Dialect::kRedis7 ? kFirstScriptRedisVersion : kScriptRedisVersion;
  lua_pushnumber(lua, version.number);
  lua_setfield(lua, -2, "REDIS_VERSION_NUM");
  lua_pushlstring(lua, version.text.data(), version.text.size());
  lua_setfield(lua, -2, "REDIS_VERSION");
  if (Of(lua).dialect_ >= Dialect::kValkey9) {
    lua_pushliteral(lua, "metastore");
    lua_setfield(lua, -2, "SERVER_NAME");
    lua_pushnumber(lua, kScriptValkeyVersion.number);
    lua_setfield(lua, -2, "VALKEY_VERSION_NUM");
    lua_pushlstring(lua, kScriptValkeyVersion.text.data(), kScriptValkeyVersion.text.size());
    lua_setfield(lua, -2, "VALKEY_VERSION");
    lua_pushvalue(lua, -1);
    lua_setglobal(lua, "server");
  }
  lua_setglobal(lua, "redis");
}

}  // namespace metastore::script
