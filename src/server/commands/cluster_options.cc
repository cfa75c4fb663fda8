#include "server/commands/cluster_options.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "config/config.h"
#include "config/option_values.h"
#include "machine/settings_item.h"
#include "server/commands/state_reply.h"
#include "server/dispatch/version_gate.h"
#include "server/offload/disk_task.h"
#include "server/options/declared_settings.h"
#include "server/options/propagated_settings.h"

namespace metastore::server {

using commands::Args;

namespace {

const OptionSpec* FindClusterOption(std::string_view name) {
  const OptionSpec* option = FindOption(name);
  return option != nullptr && option->change == OptionChange::kClusterWide ? option : nullptr;
}

// Null unless a CONFIG SET on another node changes the option here.
const OptionSpec* FindReplicatedOption(std::string_view name) {
  const OptionSpec* option = FindOption(name);
  return option != nullptr && engine::ClusterSettingVersion(option->name) != 0 ? option : nullptr;
}

std::string GetReply(Server& server, const std::vector<Config::Pair>& pairs, int protocol) {
  const std::unique_ptr<engine::View> view = server.replica().NewView();
  const bool starting = server.declared_settings != nullptr && !server.knows_users;
  Settings shared = WithClusterSettings(
      *server.config().settings(),
      starting ? server.declared_settings->Expected(*view) : engine::ReadClusterSettings(*view));
  // A new cluster stores its rules only with its first entry.
  if (engine::ReadEntrySettings(*view).machine_version < engine::kBoundedWork) {
    shared.module_rules = server.config().settings()->module_rules;
  }
  std::string bytes;
  resp::Writer reply(&bytes, protocol);
  reply.Map(pairs.size());
  for (const auto& [name, value] : pairs) {
    const OptionSpec* option = FindReplicatedOption(name);
    reply.Bulk(name);
    reply.Bulk(option != nullptr ? FormatValue(*option, shared) : value);
  }
  return bytes;
}

Result<engine::SettingValues> ClusterChanges(replica::Replica& replica, bool in_transaction,
                                             Args args) {
  engine::SettingValues changes;
  for (size_t i = 2; i + 1 < args.size(); i += 2) {
    const OptionSpec* option = FindClusterOption(args[i]);
    if (option == nullptr) continue;
    Settings settings;
    const Status valid = SetValue(*option, args[i + 1], &settings);
    if (!valid.ok()) return SetError(args[i], valid.message());
    const std::string value = FormatValue(*option, settings);
    const uint8_t version = engine::ClusterSettingVersion(option->name);
    const bool supported = version <= replica.interest().machine_version();
    if (supported && !in_transaction) {
      if (!changes.emplace(option->name, value).second)
        return SetError(args[i], "duplicate parameter");
      continue;
    }
    replica.AwaitShown();
    const Settings before =
        WithClusterSettings({}, engine::ReadClusterSettings(*replica.NewView()));
    if (value == FormatValue(*option, before)) continue;
    if (!supported) return NeedsUpgrade(option->name, version, &replica);
    return SetError(args[i], "a cluster-wide option cannot change inside MULTI; set it outside");
  }
  return changes;
}

// Returns the values that it has saved.
Result<engine::ClusterSettings> RewriteFile(Server* server) {
  // The View is taken in turn, so that older values never replace newer ones in the file.
  static Mutex turn;
  const MutexLock lock(turn);
  DeclaredSettings* declared = server->declared_settings;
  server->replica().AwaitShown();
  const std::unique_ptr<engine::View> view = server->replica().NewView();
  // A declaration that is not stored yet stays in the file.
  engine::ClusterSettings shared = declared != nullptr && !declared->stored()
                                       ? declared->Expected(*view)
                                       : engine::ReadClusterSettings(*view);
  RETURN_IF_ERROR(server->config().Rewrite(&shared));
  return shared;
}

}  // namespace

Status ConfigGet(LocalContext& ctx, Args args, resp::Writer& reply) {
  std::vector<Config::Pair> pairs = ctx.config().Get(args.subspan(2));
  const bool shared = std::ranges::any_of(
      pairs, [](const Config::Pair& pair) { return FindReplicatedOption(pair.first) != nullptr; });
  const auto answer = [server = &ctx.server(), pairs = std::move(pairs),
                       protocol = reply.protocol()] { return GetReply(*server, pairs, protocol); };
  if (shared && !ctx.in_transaction() && !ctx.replica().MayReadNow() &&
      ctx.replica().Info().leader != raft::kNoNode) {
    ctx.AnswerBeforeNext([answer](replica::Replica& replica, replica::Lane lane, uint64_t ticket) {
      // The first call must not wait for the disk. Without a reply, the worker makes another.
      replica.SubmitWhenCurrent(lane, ticket, [answer, is_first = std::make_shared<bool>(true)] {
        if (!std::exchange(*is_first, false)) return answer();
        std::string bytes;
        FromMemory([&] { bytes = answer(); });
        return bytes;
      });
    });
  } else {
    ReplyFromState(ctx, reply, [answer](resp::Writer& out) { out.Raw(answer()); });
  }
  return Status::Ok();
}

Status ConfigRewrite(LocalContext& ctx, Args, resp::Writer&) {
  if (ctx.config().file().empty()) return ctx.config().Rewrite();  // which refuses
  return AfterDiskWork(
      ctx, std::bind_front(RewriteFile, &ctx.server()),
      [](LocalContext& later, const Result<engine::ClusterSettings>& saved, resp::Writer& reply) {
        if (!saved.ok()) return saved.status();
        DeclaredSettings* declared = later.server().declared_settings;
        if (declared != nullptr) declared->OnRewrite(&later.replica(), *saved);
        reply.Ok();
        return Status::Ok();
      });
}

Status WithClusterChanges(LocalContext& ctx, Args args, SetOptions set, resp::Writer& reply) {
  Result<engine::SettingValues> changes = engine::SettingValues();
  const auto find = [replica = &ctx.replica(), in_transaction = ctx.in_transaction()](Args of) {
    return ClusterChanges(*replica, in_transaction, of);
  };
  if (FromMemory([&] { changes = find(args); })) {
    return changes.ok() ? set(ctx, args, *changes, reply) : changes.status();
  }
  const std::vector<std::string> words(args.begin(), args.end());
  return AfterDiskWork(
      ctx,
      [find, words] { return find(std::vector<std::string_view>(words.begin(), words.end())); },
      [set, words](LocalContext& later, const Result<engine::SettingValues>& found,
                   resp::Writer& out) {
        const std::vector<std::string_view> views(words.begin(), words.end());
        return found.ok() ? set(later, views, *found, out) : found.status();
      });
}

engine::SettingValues PropagatedChanges(Args args, const Settings& now) {
  engine::SettingValues changes;
  for (size_t i = 2; i < args.size(); i += 2) {
    const OptionSpec* option = FindOption(args[i]);
    if (option == nullptr || option->change != OptionChange::kPropagated) continue;
    changes.emplace(option->name, FormatValue(*option, now));
  }
  return changes;
}

void SubmitClusterChanges(LocalContext& ctx, const engine::SettingValues& changes,
                          const engine::SettingValues& propagated, resp::Writer& reply) {
  PropagatedSettings* settings = ctx.server().propagated_settings;
  const bool can_wait = changes.empty() && !ctx.in_transaction();
  const bool waits = settings != nullptr && settings->Propose(propagated, can_wait);
  if (changes.empty()) {
    if (!waits) return reply.Ok();
    ctx.AnswerBeforeNext([settings](replica::Replica&, replica::Lane lane, uint64_t ticket) {
      settings->ReplyWhenApplied(lane, ticket);
    });
    return;
  }
  ctx.AnswerBeforeNext(
      [changes](replica::Replica& replica, replica::Lane lane, uint64_t ticket) {
        replica.Submit(lane, ticket,
                       SettingsBatch(replica::SettingsAction::kSet, raft::kNoNode, changes), 1);
      },
      WaitsFor::kSettings);
}

}  // namespace metastore::server
