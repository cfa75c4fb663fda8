#include "features/migration/state/portable_libraries.h"

#include <algorithm>
#include <map>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "base/parse.h"
#include "rdb/rdb_format.h"
#include "script/vm.h"
#include "types/script_store.h"

namespace metastore::transfer {
namespace {

constexpr size_t kMaxCachedLibraries = 10'000;

// What Redis 7.0 and 8.8, and Valkey 9.1, were observed to show.
constexpr std::string_view kLoadingGlobals = R"(
local function refuse() error('hidden') end
local function only(visible)
  return setmetatable({}, {__index = setmetatable(visible, {__index = refuse}), __newindex = refuse})
end
local names = 'register_function log LOG_DEBUG LOG_VERBOSE LOG_NOTICE LOG_WARNING '
  .. 'REDIS_VERSION REDIS_VERSION_NUM'
if valkey then names = names .. ' SERVER_NAME VALKEY_VERSION VALKEY_VERSION_NUM' end
local api = {}
for name in names:gmatch('%S+') do api[name] = redis[name] end
api = only(api)
return only({redis = api, server = valkey and api or nil})
)";

Loader FirstLoaderOf(std::string_view code) {
  script::Vm vm(script::Dialect::kValkey9);
  const std::string_view body = code.substr(std::min(code.find('\n'), code.size()));
  for (const Loader loader : {Loader::kRedis, Loader::kValkey}) {
    std::string globals = loader == Loader::kValkey ? "local valkey = true" : "local valkey";
    std::vector<script::Function> functions;
    if (vm.Load(body, &functions, 0, globals.append(kLoadingGlobals)).ok()) return loader;
  }
  return Loader::kMetaStore;
}

}  // namespace

bool Loads(Loader loader, std::string_view code) {
  if (loader == Loader::kMetaStore) return true;
  static Mutex mutex;
  static std::map<types::ScriptId, Loader> cache;
  const types::ScriptId id = types::ScriptIdOf(code);
  {
    const MutexLock lock(mutex);
    if (const auto known = cache.find(id); known != cache.end()) return known->second <= loader;
  }
  // A thread of its own has none of the running command's budgets.
  Loader first = Loader::kMetaStore;
  std::thread([&] { first = FirstLoaderOf(code); }).join();
  const MutexLock lock(mutex);
  if (cache.size() >= kMaxCachedLibraries) cache.clear();
  cache[id] = first;
  return first <= loader;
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
         " uses a name that Redis hides while it loads a library; outside its functions, use only "
         "redis.register_function and redis.log";
}

}  // namespace metastore::transfer
