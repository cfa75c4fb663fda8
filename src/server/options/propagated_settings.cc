#include "server/options/propagated_settings.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "base/log.h"
#include "config/config.h"
#include "config/option_values.h"
#include "engine/core/propagated_names.h"
#include "engine/core/released_versions.h"
#include "machine/settings_item.h"
#include "replica/patience.h"
#include "server/node/server.h"
#include "server/options/declared_settings.h"

namespace metastore::server {
namespace {

constexpr int64_t kPendingPollNs = 20'000'000;
// A new stamp leaves one free below it, for ItemForOlderNodes.
constexpr int64_t kStampStep = 2;

std::optional<std::string> SettingIn(const engine::SettingValues& values, const std::string& name) {
  const auto found = values.find(name);
  return found == values.end() ? std::nullopt : std::optional(found->second);
}

// A release before the subkey classes refuses a value of notify-keyspace-events that has one, and
// keeps the value before it. This returns an item that sets the other classes and is meant to go
// first, or nothing if none is needed. Its stamp is the free one below that of the whole value.
std::string ItemForOlderNodes(const engine::SettingValues& pending) {
  const std::string name = "notify-keyspace-events";
  std::string classes = SettingIn(pending, name).value_or("");
  const auto is_subkey_class = [](char c) { return c == 'S' || c == 'T' || c == 'I' || c == 'V'; };
  if (std::erase_if(classes, is_subkey_class) == 0) return "";
  engine::SettingValues values = {{name, classes}};
  engine::SetStamp(name, engine::StampOf(pending, name) - 1, &values);
  return SettingsBatch(replica::SettingsAction::kSet, raft::kNoNode, values);
}

}  // namespace

bool SetsPropagatedOption(const Command& command, commands::Args args) {
  for (size_t i = 2; command.spec->Has(commands::Trait::kSetsOptions) && i < args.size(); i += 2) {
    const OptionSpec* option = FindOption(args[i]);
    if (option != nullptr && option->change == OptionChange::kPropagated) return true;
  }
  return false;
}

PropagatedSettings::PropagatedSettings(Server* server, const engine::View& state,
                                       PutInForce put_in_force)
    : server_(server), put_in_force_(std::move(put_in_force)) {
  for (const OptionSpec& option : Options()) {
    if (option.change != OptionChange::kPropagated) continue;
    CHECK_MSG(engine::ClusterSettingVersion(option.name) != 0,
              "a propagated option has no StoredOption (engine/core/stored_option.h)");
    at_start_.emplace(option.name, FormatValue(option, *server->config().settings()));
  }
  OnStored(engine::ReadSettingValues(state, engine::kClusterSettingsKey));
  server->replica().interest().SetSettingsListener(
      [this](const engine::SettingValues& stored) { OnStored(stored); });
}

bool PropagatedSettings::Propose(const engine::SettingValues& values, bool can_wait) {
  if (values.empty()) return false;
  const MutexLock lock(mutex_);
  // A node that does not know the users yet may have let in a client that the others would refuse.
  if (!server_->knows_users) {
    // The cluster's values are no longer in force here, so OnStored must adopt them again.
    for (const auto& [name, value] : values) stored_.erase(name);
    return false;
  }
  for (const auto& [name, value] : values) {
    const int64_t known = std::max(engine::StampOf(stored_, name), engine::StampOf(pending_, name));
    pending_[name] = value;
    engine::SetStamp(name, std::max(known + kStampStep, server_->clock().WallMs()), &pending_);
    unanswered_.erase(name);
  }
  has_pending_ = true;
  submit_at_ns_ = 0;
  if (!TrySubmit(server_->clock().BootNs()) || !can_wait) return false;
  for (const auto& [name, value] : values) unanswered_.insert(name);
  return true;
}

void PropagatedSettings::ReplyWhenApplied(replica::Lane lane, uint64_t ticket) {
  const MutexLock lock(mutex_);
  replies_.push_back(
      {lane, ticket,
       server_->clock().BootNs() + replica::PatienceNs(server_->replica(), kMaxReplyDelayNs)});
  if (pending_.empty()) ReplyUpTo(INT64_MAX);
}

void PropagatedSettings::OnStored(const engine::SettingValues& stored) {
  const MutexLock lock(mutex_);
  for (const auto& [name, own] : at_start_) {
    const std::optional<std::string> value = SettingIn(stored, name);
    const std::optional<std::string> pending = SettingIn(pending_, name);
    const int64_t stamp = engine::StampOf(stored, name);
    if (pending ? stamp < engine::StampOf(pending_, name) : value == SettingIn(stored_, name)) {
      continue;
    }
    // The stored value may come from an earlier command on a node whose clock is ahead. A command
    // that is still unanswered may take effect now, so it follows that value whatever the clocks
    // say.
    if (pending != value && unanswered_.contains(name)) {
      engine::SetStamp(name, stamp + kStampStep, &pending_);
      submit_at_ns_ = 0;
      continue;
    }
    pending_.erase(name);
    engine::EraseStamp(name, &pending_);
    unanswered_.erase(name);
    Adopt(name, value.value_or(own));
  }
  stored_ = stored;
  has_pending_ = !pending_.empty();
  if (pending_.empty()) ReplyUpTo(INT64_MAX);
}

void PropagatedSettings::Retry() {
  const int64_t now_ns = server_->clock().BootNs();
  const MutexLock lock(mutex_);
  if (now_ns < poll_at_ns_ || pending_.empty()) return;
  poll_at_ns_ = now_ns + kPendingPollNs;
  if (now_ns >= submit_at_ns_) TrySubmit(now_ns);
  if (replies_.empty()) return;
  ReplyUpTo(server_->replica().Info().leader == raft::kNoNode ? INT64_MAX : now_ns);
}

bool PropagatedSettings::TrySubmit(int64_t now_ns) {
  replica::Replica& replica = server_->replica();
  for (const auto& [name, value] : pending_) {
    if (engine::ClusterSettingVersion(name) > replica.interest().machine_version()) return false;
  }
  // A declaration that followed in the log would replace the value.
  const DeclaredSettings* declared = server_->declared_settings;
  if (declared != nullptr && !declared->stored()) return false;
  if (replica.Info().leader == raft::kNoNode) return false;
  submit_at_ns_ = now_ns + server_->config().settings()->request_timeout_ms * 1'000'000;
  std::string items;
  if (replica.interest().machine_version() < engine::kSubkeyEvents) {
    items = ItemForOlderNodes(pending_);
  }
  const uint32_t count = items.empty() ? 1 : 2;
  items += SettingsBatch(replica::SettingsAction::kSet, raft::kNoNode, pending_);
  replica.Submit(replica::kNoLane, /*ticket=*/0, std::move(items), count);
  return true;
}

void PropagatedSettings::ReplyUpTo(int64_t deadline_ns) {
  auto reply = replies_.begin();
  for (; reply != replies_.end() && reply->deadline_ns <= deadline_ns; ++reply) {
    server_->replica().Reply(reply->lane, reply->ticket, "+OK\r\n");
  }
  if (reply != replies_.begin()) unanswered_.clear();
  replies_.erase(replies_.begin(), reply);
}

void PropagatedSettings::Adopt(const std::string& name, const std::string& value) {
  const std::pair<std::string_view, std::string_view> pair[] = {{name, value}};
  const Status status =
      server_->config().Set(pair, [this](const Settings& before, const Settings& now) {
        put_in_force_(*server_, before, now);
        return Status::Ok();
      });
  if (!status.ok()) log::warn("this node keeps its own value of {}: {}", name, status.message());
}

}  // namespace metastore::server
