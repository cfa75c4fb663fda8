#include "features/sharding/state/shared_state/shared_state.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "engine/core/propagated_names.h"
#include "engine/core/released_versions.h"
#include "engine/core/uncharged.h"
#include "features/changes/stream_writer.h"
#include "features/sharding/state/shared_state/code.h"
#include "machine/cluster_options.h"
#include "machine/item_check.h"
#include "machine/shards/copy.h"
#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"

namespace metastore::sharding {
namespace {

using shards::Malformed;

constexpr std::string_view kStreamOption = "change-stream";

Status CheckOptions(const engine::View& view, const engine::SettingValues& values) {
  const auto key = values.find(kStreamOption);
  if (key == values.end() || changes::CheckStreamKey(view, key->second).ok()) return Status::Ok();
  return shards::Refusal(
      "the key for change-stream holds other data or has a TTL; delete it or choose another key");
}

}  // namespace

std::vector<replica::ItemType> SharedState::ItemTypes() const {
  return {{shards::kSharedStateItem, replica::Touches::kAllKeys, shards::CheckOneArgument}};
}

void SharedState::Apply(const replica::Item& item, bool own, std::string* reply) {
  std::string_view body = item.args[0];
  SharedRequest request = SharedRequest::kReport;
  if (!TakeFields(&body, request)) return shards::WriteItemReply(Malformed(), reply);
  if (shards::CopyRoleOf(txn()) == shards::CopyRole::kUnsharded) {
    return shards::WriteItemReply(shards::Refusal("the group is not a shard"), reply);
  }
  if (request == SharedRequest::kChangeUsers || request == SharedRequest::kChangeOptions) {
    return shards::WriteItemReply(Change(request, body, own), reply);
  }
  const Status status = Follow(request, body);
  if (!status.ok()) return shards::WriteItemReply(status, reply);
  shards::WriteItemReply(shards::ReadHoldings(txn()).Encode(), reply);
}

Result<std::string> SharedState::Change(SharedRequest request, std::string_view body, bool own) {
  if (shards::CopyRoleOf(txn()) != shards::CopyRole::kOriginal) return shards::NotTheOriginal();
  Result<std::string> reply =
      request == SharedRequest::kChangeUsers ? ChangeUsers(body) : ChangeOptions(body);
  if (!reply.ok() || !own) return reply;
  const engine::NodeLocalWork uncharged;
  return shards::EncodeFields(*reply) + shards::SharedCopy::Of(txn()).Encode();
}

Result<std::string> SharedState::ChangeUsers(std::string_view items) {
  std::vector<std::pair<replica::Item, const commands::CommandSpec*>> changes;
  while (!items.empty()) {
    replica::Item item;
    if (!TakeItem(&items, &item).ok() || item.kind != replica::ItemKind::kWrite) return Malformed();
    const Result<const commands::CommandSpec*> spec = CheckItem(item, host().find_command);
    if (!spec.ok() || ((*spec)->flags & commands::kChangesUsers) == 0) return Malformed();
    changes.emplace_back(std::move(item), *spec);
  }
  if (changes.empty()) return Malformed();
  std::string first_reply;
  for (const auto& [item, spec] : changes) {
    std::string reply;
    host().run_command(item, *spec, /*own=*/false, &reply);
    if (first_reply.empty()) first_reply = std::move(reply);
  }
  return first_reply;
}

Result<std::string> SharedState::ChangeOptions(std::string_view encoded) {
  const std::optional<engine::SettingValues> given = engine::DecodeSettingValues(encoded);
  if (!given) return Malformed();
  // This log orders the changes, so each outranks the stored value whatever the clocks say.
  const engine::SettingValues stored =
      engine::ReadSettingValues(txn(), engine::kClusterSettingsKey);
  engine::SettingValues values = *given;
  for (const auto& [name, value] : *given) {
    if (txn().machine_version() >= engine::kOneConfiguration) break;
    if (!engine::IsPropagatedSetting(name)) continue;
    engine::SetStamp(name, std::max(engine::StampOf(stored, name) + 1, txn().wall_ms()), &values);
  }
  const std::string batch = SettingsBatch(replica::SettingsAction::kSet, raft::kNoNode, values);
  std::string_view items = batch;
  replica::Item item;
  CHECK_OK(TakeItem(&items, &item));
  std::string reply;
  host().features.Get<replica::ClusterOptions>().Apply(item, /*own=*/false, &reply);
  return reply;
}

Status SharedState::Follow(SharedRequest request, std::string_view body) {
  shards::Holdings holdings = shards::ReadHoldings(txn());
  switch (request) {
    case SharedRequest::kReport:
      return Status::Ok();
    case SharedRequest::kCheckOptions: {
      const std::optional<engine::SettingValues> values = engine::DecodeSettingValues(body);
      return values ? CheckOptions(txn(), *values) : Malformed();
    }
    case SharedRequest::kStoreCopy:
      return shards::CopyRoleOf(txn()) == shards::CopyRole::kCopy ? StoreCopy(body) : Status::Ok();
    case SharedRequest::kAddCode:
      // A late repetition must not bring back what a client has deleted since.
      return holdings.has_code ? Status::Ok() : ImportCode(txn(), host().scripting, body);
    case SharedRequest::kEndCode:
      if (!std::exchange(holdings.has_code, true)) shards::WriteHoldings(txn(), holdings);
      return Status::Ok();
    default:
      return Malformed();
  }
}

Status SharedState::StoreCopy(std::string_view encoded) {
  std::optional<shards::SharedCopy> copy = shards::SharedCopy::Decode(encoded, host().find_command);
  // A member of 0.8.0 cannot decode the newer options, and all replicas must do the same.
  const uint8_t readable = std::max(txn().machine_version(), kOldestCopyVersion);
  if (!copy || engine::KnownAtVersion(copy->options, readable) != copy->options) {
    return shards::Refusal(std::string(kUnreadableCopy));
  }
  shards::Holdings holdings = shards::ReadHoldings(txn());
  if (copy->version <= holdings.version) return Status::Ok();
  shards::ReplaceUsers(txn(), *copy);
  // A key that is in the way of the change stream must not hold back users or other options. The
  // version before this one is recorded, so that shard 0 keeps sending the copy.
  Status usable = CheckOptions(txn(), copy->options);
  if (!usable.ok()) {
    copy->options[std::string(kStreamOption)] = engine::SettingsOf(txn()).change_stream;
    --copy->version.changes;
  }
  if (copy->options != engine::ReadSettingValues(txn(), engine::kClusterSettingsKey)) {
    host().features.Get<replica::ClusterOptions>().Replace(copy->options);
  }
  holdings.version = copy->version;
  shards::WriteHoldings(txn(), holdings);
  return usable;
}

void SharedState::OnSettingsChanged() { shards::CountChange(txn()); }

std::vector<replica::RecordType> SharedState::RecordTypes() const {
  return {{shards::kSharedStateKey, replica::IsSingle<shards::Holdings::Decode>,
           "the version of the shared users and options does not decode"}};
}

//   requirements := incarnation changes digest:bytes libraries
std::string SharedState::Requirements(const engine::View& view) const {
  const shards::SharedCopy copy = shards::SharedCopy::Of(view);
  return shards::EncodeFields(copy.version.incarnation, copy.version.changes, copy.Digest()) +
         DescribeLibraries(view);
}

Status SharedState::CheckRequirements(const engine::View& view,
                                      std::string_view requirements) const {
  shards::CopyVersion needed;
  std::string_view digest;
  if (!TakeFields(&requirements, needed.incarnation, needed.changes, digest)) return Malformed();
  if (shards::CopyRoleOf(view) == shards::CopyRole::kCopy &&
      shards::ReadHoldings(view).version < needed &&
      shards::SharedCopy::Of(view).Digest() != digest) {
    return shards::NotYet("the target has not received the users and options from shard 0");
  }
  return CheckLibraries(view, requirements);
}

Status SharedState::ExportSlots(const engine::View& view, const SlotSet& /*slots*/,
                                const Emit& emit) const {
  return ExportLibraries(view, emit);
}

Status SharedState::ImportRecord(const shards::Incoming& /*move*/, std::string_view record) {
  return ImportCode(txn(), host().scripting, record);
}

}  // namespace metastore::sharding
