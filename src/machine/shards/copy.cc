#include "machine/shards/copy.h"

#include <utility>

#include "acl/user_store.h"
#include "engine/core/released_versions.h"
#include "engine/core/slot_states.h"
#include "engine/core/system_keys.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/shard_map.h"
#include "types/script_store.h"

namespace metastore::shards {
namespace {

using engine::Family;
using Users = decltype(SharedCopy::users);

Users StoredUsers(const engine::View& view) {
  const std::string_view prefix = engine::kUserPrefix;
  Users users;
  const auto it = view.NewIterator(Family::kSystem, prefix, engine::PrefixEnd(prefix));
  for (it->Seek(prefix); it->Valid(); it->Next()) {
    users.emplace(it->key().substr(prefix.size()), it->value());
  }
  return users;
}

std::string EncodeContent(const SharedCopy& copy) {
  std::string out = EncodeFields(engine::EncodeSettingValues(copy.options));
  for (const auto& [name, user] : copy.users) PutFields(&out, name, user);
  return out;
}

}  // namespace

std::string Holdings::Encode() const {
  return EncodeFields(version.incarnation, version.changes, has_code);
}

std::optional<Holdings> Holdings::Decode(std::string_view bytes) {
  Holdings result;
  CopyVersion& version = result.version;
  if (!TakeFields(&bytes, version.incarnation, version.changes, result.has_code)) return {};
  return result;
}

SharedCopy SharedCopy::Of(const engine::View& view) {
  return {ReadHoldings(view).version, engine::ReadSettingValues(view, engine::kClusterSettingsKey),
          StoredUsers(view)};
}

std::string SharedCopy::Encode() const {
  return EncodeFields(version.incarnation, version.changes) + EncodeContent(*this);
}

std::optional<SharedCopy> SharedCopy::Decode(std::string_view bytes, commands::CommandFinder find) {
  SharedCopy copy;
  std::string_view encoded;
  if (!TakeFields(&bytes, copy.version.incarnation, copy.version.changes, encoded)) return {};
  std::optional<engine::SettingValues> options = engine::DecodeSettingValues(encoded);
  if (!options) return {};
  copy.options = std::move(*options);
  for (std::string_view name, user; !bytes.empty(); copy.users.emplace(name, user)) {
    if (!TakeFields(&bytes, name, user) || !commands::User::Decode(name, user, find)) return {};
  }
  return copy;
}

std::string SharedCopy::Digest() const {
  return types::ToHex(types::ScriptIdOf(EncodeContent(*this)));
}

CopyRole CopyRoleOf(const engine::View& view) {
  if (engine::SlotStatesOf(view) == nullptr) return CopyRole::kUnsharded;
  const std::optional<ShardMap> map = ReadShardMap(view);
  if (!map) return CopyRole::kUnsharded;
  return map->own == kFirstShard ? CopyRole::kOriginal : CopyRole::kCopy;
}

Holdings ReadHoldings(const engine::View& view) {
  Holdings holdings;
  if (std::string record; view.Get(Family::kSystem, kSharedStateKey, &record)) {
    const std::optional<Holdings> stored = Holdings::Decode(record);
    CHECK_MSG(stored.has_value(), "the version of the shared users and options is damaged");
    holdings = *stored;
  }
  const std::optional<ShardMap> map = ReadShardMap(view);
  if (!map || map->own != kFirstShard) return holdings;
  const Shard* const own = map->Find(map->own);
  return {{own == nullptr ? 0 : own->incarnation, std::max<uint64_t>(1, holdings.version.changes)},
          /*has_code=*/true};
}

void WriteHoldings(engine::Txn& txn, const Holdings& holdings) {
  txn.Put(Family::kSystem, kSharedStateKey, holdings.Encode());
}

void CountChange(engine::Txn& txn) {
  if (CopyRoleOf(txn) != CopyRole::kOriginal) return;
  // What a restored shard 0 stores at its start must not make its old users the newest.
  if (txn.machine_version() >= engine::kOneConfiguration && ReadShardMap(txn)->detached) return;
  Holdings holdings = ReadHoldings(txn);
  ++holdings.version.changes;
  WriteHoldings(txn, holdings);
}

void ReplaceUsers(engine::Txn& txn, const SharedCopy& copy) {
  const Users before = StoredUsers(txn);
  for (const auto& [name, user] : before) {
    if (!copy.users.contains(name)) commands::DeleteUser(txn, name);
  }
  for (const auto& [name, user] : copy.users) {
    if (const auto old = before.find(name); old != before.end() && old->second == user) continue;
    txn.Put(Family::kSystem, std::string(engine::kUserPrefix).append(name), user);
    txn.events().TouchUser(name);
    if (txn.machine_version() >= engine::kOneConfiguration) {
      txn.Delete(Family::kSystem, commands::kUserTotalsKey);
    }
  }
}

Status NotTheOriginal() {
  return {Code::kReply,
          "ERR this shard copies its users and options from shard 0, and could not forward the "
          "command; send it again, or to shard 0"};
}

}  // namespace metastore::shards
