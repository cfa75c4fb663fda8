#include "features/migration/state/portable_libraries.h"

#include <algorithm>
#include <map>
#include <vector>

#include "base/mutex.h"
#include "base/os/thread.h"
#include "base/parse.h"
#include "rdb/rdb_format.h"
#include "script/vm.h"
#include "types/script_store.h"

namespace metastore::migration {
namespace {

constexpr size_t kMaxCachedLibraries = 10'000;

// What Redis 7.0 and 8.8, and Valkey 9.1, were observed to show.
constexpr std::string_view kLoadingGlobals = R"(
local function refuse() error('hidden') end
local function only(visible)
  return setmetatable({}, {__index = setmetatable(visible, {__index = refuse}), __newindex = refuse})
end
-- Valkey shows log too, but crashes if a library calls it while loading.
local names = 'register_function LOG_DEBUG LOG_VERBOSE LOG_NOTICE LOG_WARNING '
  .. (valkey and 'SERVER_NAME VALKEY_VERSION VALKEY_VERSION_NUM' or 'log')
local api = {REDIS_VERSION = version, REDIS_VERSION_NUM = number, log = refuse}
for name in names:gmatch('%S+') do api[name] = redis[name] end
api = only(api)
return only({redis = api, server = valkey and api or nil})
)";

// A library may test the version, so it must load under the oldest and the newest.
constexpr std::pair<Loader, std::string_view> kServers[] = {
    {Loader::kRedis, "local version, number, valkey = '7.0.0', 0x070000"},
    {Loader::kRedis, "local version, number, valkey = '8.8.0', 0x080800"},
    {Loader::kValkey, "local version, number, valkey = '7.2.4', 0x070204, true"}};

Loader RefusersOf(std::string_view code) {
  script::Vm vm(script::Dialect::kRedis88);
  const std::string_view body = code.substr(std::min(code.find('\n'), code.size()));
  // Valkey reads a library only up to a zero byte.
  Loader refusers = code.find('\0') == code.npos ? Loader::kMetaStore : Loader::kValkey;
  for (const auto& [loader, locals] : kServers) {
    std::vector<script::Function> functions;
    if (!vm.Load(body, &functions, 0, std::string(locals).append(kLoadingGlobals)).ok()) {
      refusers = refusers | loader;
    }
  }
  return refusers;
}

bool AreDisjoint(Loader a, Loader b) {
  return (static_cast<uint8_t>(a) & static_cast<uint8_t>(b)) == 0;
}

}  // namespace

bool Loads(Loader loader, std::string_view code) {
  if (loader == Loader::kMetaStore) return true;
  static Mutex mutex;
  static std::map<types::ScriptId, Loader> cache;
  const types::ScriptId id = types::ScriptIdOf(code);
  {
    const MutexLock lock(mutex);
    if (const auto known = cache.find(id); known != cache.end()) {
      return AreDisjoint(known->second, loader);
    }
  }
  // A thread of its own has none of the running command's budgets.
  Loader refusers = Loader::kAll;
  os::Thread([&] { refusers = RefusersOf(code); }).Join();
  const MutexLock lock(mutex);
  if (cache.size() >= kMaxCachedLibraries) cache.clear();
  cache[id] = refusers;
  return AreDisjoint(refusers, loader);
}

rdb::FileOptions ForLoader(Loader loader, rdb::FileOptions options) {
  options.loads_library = [loader](std::string_view code) { return Loads(loader, code); };
  return options;
}

// code := "#!" engine " name=" name LF ...
std::string LibraryName(std::string_view code) {
  constexpr std::string_view kLabel = "name=";
  std::vector<std::string> words;
  if (!SplitWords(code.substr(0, code.find('\n')), &words)) return std::string(code);
  for (const std::string& word : words) {
    if (EqualsIgnoreCase(word.substr(0, kLabel.size()), kLabel)) return word.substr(kLabel.size());
  }
  return std::string(code);
}

std::string DescribeRefusal(std::string_view code) {
  return "the function library " + rdb::QuoteName(LibraryName(code)) +
         " would not load on that server; outside its functions, use only redis.register_function";
}

}  // namespace metastore::migration
