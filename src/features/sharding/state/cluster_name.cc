#include "features/sharding/state/cluster_name.h"

#include <algorithm>
#include <vector>

#include "engine/core/system_keys.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/shard_map.h"
#include "types/script_store.h"

namespace metastore::sharding {
namespace {

constexpr size_t kNonceDigits = 20;
constexpr int kRunBits = 20;  // see engine::SessionOf

// One for each member that has written to the log.
std::vector<std::string> NamesFor(const engine::View& view, std::string_view random) {
  const std::string nonce(random.substr(0, kNonceDigits));
  const uint64_t history_id = engine::ReadEntrySettings(view).history_id;
  const std::string_view prefix = engine::kSessionPrefix;
  const auto it = view.NewIterator(engine::Family::kSystem, prefix, engine::PrefixEnd(prefix));
  std::vector<std::string> names;
  for (it->Seek(prefix); it->Valid(); it->Next()) {
    const uint64_t disk = ReadBig64(it->value().data()) >> kRunBits;
    const types::ScriptId proof = types::ScriptIdOf(shards::EncodeFields(nonce, history_id, disk));
    names.push_back(nonce + types::ToHex(proof).substr(kNonceDigits));
  }
  return names;
}

}  // namespace

std::string NewClusterName(const engine::View& view, std::string_view random) {
  const std::vector<std::string> names = NamesFor(view, random);
  return names.empty() ? std::string(random) : names.front();
}

bool HasBeenSharded(const engine::View& view, std::string_view name) {
  std::string unused;
  return view.Get(engine::Family::kSystem, kWasShardedKey, &unused) ||
         HasForgottenCluster(view, name);
}

bool HasForgottenCluster(const engine::View& view, std::string_view name) {
  std::string unused;
  return !shards::ReadShardMap(view) &&
         !view.Get(engine::Family::kSystem, kWasShardedKey, &unused) &&
         std::ranges::count(NamesFor(view, name), name) > 0;
}

}  // namespace metastore::sharding
