#include "server/commands/config_commands.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "config/config.h"
#include "config/loader.h"
#include "config/memory_total.h"
#include "config/option_values.h"
#include "machine/settings_item.h"
#include "machine/shards/published.h"
#include "server/commands/state_reply.h"
#include "server/commands/tls_options.h"
#include "server/dispatch/version_gate.h"
#include "server/node/declared_users.h"
#include "server/node/peer_secrets.h"
#include "server/node/shard_forwarding.h"
#include "server/options/catch_up_call.h"
#include "server/options/declared_settings.h"

namespace metastore::server {
namespace {

using commands::Args;
using commands::errors::Custom;
using replica::VersionHold;
using Pairs = std::vector<Config::Pair>;

// What is left of a CONFIG SET, in the order in which it is done. An error ends it.
struct Assignment {
  Pairs tls_files;
  engine::SettingValues of_cluster;
  std::optional<script::Limits> lower_script_limits;
  std::optional<std::string> password;
  Pairs of_node;
  std::optional<bool> hold;
  bool concerns_members = false;
};

// A mistyped size must not get a running node killed. Shrinking is always allowed.
Status CheckCacheSizes(const Settings& before, const Settings& now) {
  const uint64_t memory = NodeMemory(now);
  if (now.command_memory_bytes > before.command_memory_bytes &&
      static_cast<uint64_t>(now.command_memory_bytes) > memory) {
    return SetError("command-memory",
                    "it would exceed the " + std::to_string(memory) +
                        " bytes that this process may use; give the node more memory");
  }
  const char* grown = nullptr;
  uint64_t total = 0;
  for (const auto& [name, cache] : {std::pair("block-cache", &Settings::block_cache_bytes),
                                    std::pair("record-cache", &Settings::record_cache_bytes),
                                    std::pair("page-cache", &Settings::page_cache_bytes)}) {
    if (IsAuto(now, cache)) continue;
    if (now.*cache > before.*cache || IsAuto(before, cache)) grown = name;
    total += std::min<uint64_t>(now.*cache, UINT64_MAX / 3);
  }
  if (grown == nullptr || total <= memory) return Status::Ok();
  return SetError(grown, "the three caches together would exceed the " + std::to_string(memory) +
                             " bytes that this process may use; choose a smaller size");
}

bool AddsRevokedSecret(LocalContext& ctx, const Settings& before, const Settings& wanted) {
  return std::ranges::any_of(wanted.cluster_secrets, [&](const std::string& secret) {
    return std::ranges::count(before.cluster_secrets, secret) == 0 &&
           IsRevokedSecret(commands::Revocations(*ctx.NewView()), secret);
  });
}

Status CheckAgainstState(LocalContext& ctx, const Settings& before, const Settings& wanted) {
  const shards::Published& shards = shards::PublishedOf(ctx.replica().interest());
  if (before.cluster_strict && !wanted.cluster_strict && wanted.needs_shard_map && shards.map()) {
    return Custom(
        "ERR cluster-strict cannot be turned off with cluster-slots assigned; set cluster-slots "
        "leader first");
  }
  if (AddsRevokedSecret(ctx, before, wanted)) {
    return Custom("ERR the cluster has revoked this secret; choose another one");
  }
  return CheckCacheSizes(before, wanted);
}

// Checks all pairs, and changes nothing.
Result<Assignment> PlanAssignment(LocalContext& ctx, const Pairs& pairs) {
  const auto before = ctx.config().settings();
  const Result<Settings> wanted = ctx.config().Preview(pairs);
  RETURN_IF_ERROR(wanted.status());
  RETURN_IF_ERROR(CheckAgainstState(ctx, *before, *wanted));
  Assignment plan;
  for (const Config::Pair& pair : pairs) {
    const OptionSpec* const option = FindOption(pair.first);
    if (option == nullptr || option->change.since == 0) {
      const std::string_view name = option == nullptr ? "" : option->name;
      (name.starts_with("tls-") && before->UsesTls() ? plan.tls_files : plan.of_node)
          .push_back(pair);
      if (name == "requirepass") plan.password = wanted->requirepass;
      if (name == "hold-version") plan.hold = wanted->hold_version;
      continue;
    }
    const std::string value = FormatValue(*option, *wanted);
    const bool is_stored = option->change.since <= ctx.replica().interest().machine_version();
    // The local commands of a transaction run after its writes, whose results such an option
    // decides.
    if ((option->StoredSetter() != nullptr && (!is_stored || ctx.in_transaction())) ||
        (option->change.needs_upgrade && !is_stored)) {
      if (value == FormatValue(*option, *before)) continue;
      if (!is_stored) return NeedsUpgrade(option->name, option->change.since, &ctx.replica());
      return SetError(pair.first, "this option cannot change inside MULTI; set it outside");
    }
    // Until the upgrade is finished, a newer option stays with each node.
    if (is_stored) plan.of_cluster.emplace(option->name, value);
    if (!is_stored) plan.of_node.push_back(pair);
  }
  if (wanted->script_steps < before->script_steps) plan.lower_script_limits = wanted->script;
  plan.concerns_members = !plan.of_cluster.empty() || plan.password || plan.hold;
  return plan;
}

LocalContext::Ask SubmitItem(std::string item) {
  return [item = std::move(item)](replica::Replica& replica, replica::Lane lane, uint64_t ticket) {
    replica.Submit(lane, ticket, item, /*count=*/1);
  };
}

LocalContext::Ask StoreOptions(Server& server, engine::SettingValues values) {
  ShardForwarding* const shards = ShardForwarding::Of(server);
  if (shards != nullptr) return shards->ForwardOptions(std::move(values));
  return SubmitItem(SettingsBatch(replica::SettingsAction::kSet, raft::kNoNode, values));
}

LocalContext::Ask StorePassword(Server& server, const std::string& password) {
  const std::string rule = password.empty() ? "nopass" : "#" + commands::HashPassword(password);
  const std::vector<std::string_view> args = {"ACL", "SETUSER", commands::kDefaultUser, "resetpass",
                                              rule};
  replica::BatchBuilder batch;
  batch.Add(replica::ItemKind::kWrite, /*protocol=*/2, /*db=*/0, args);
  ShardForwarding* const shards = ShardForwarding::Of(server);
  return shards != nullptr ? shards->ForwardUserChanges(batch.Take()) : SubmitItem(batch.Take());
}

Status Assign(LocalContext& ctx, Assignment rest, resp::Writer& reply) {
  Server& server = ctx.server();
  if (!rest.of_cluster.empty() || rest.password) {
    // The entry would otherwise wait behind the script that it is meant to stop.
    ctx.replica().ChangeOptions({.script_limits = std::exchange(rest.lower_script_limits, {})});
    LocalContext::Ask ask = !rest.of_cluster.empty()
                                ? StoreOptions(server, std::exchange(rest.of_cluster, {}))
                                : StorePassword(server, *std::exchange(rest.password, {}));
    const auto then = [rest](LocalContext& later, std::string_view answer, resp::Writer& out) {
      if (!answer.starts_with('-')) return Assign(later, rest, out);
      later.replica().ChangeOptions({.script_limits = later.config().settings()->script});
      out.Raw(answer);
      return Status::Ok();
    };
    ctx.AnswerBeforeNext(std::move(ask), WaitsFor::kSettings, then);
    return Status::Ok();
  }
  RETURN_IF_ERROR(ctx.config().Set(rest.of_node));
  VersionHold* const hold = server.Find<VersionHold>();
  if (rest.hold && hold != nullptr) hold->Set(*rest.hold);
  if (!rest.concerns_members || ctx.replica().Info().peers.empty()) {
    reply.Ok();
    return Status::Ok();
  }
  const std::string holds = hold != nullptr ? hold->Encode() : "";
  const auto ask = [holds](replica::Replica& replica, replica::Lane lane, uint64_t ticket) {
    AskMembersToCatchUp(replica, holds, [=, &replica] { replica.Reply(lane, ticket, "+OK\r\n"); });
  };
  ctx.AnswerBeforeNext(ask, WaitsFor::kSettings);
  return Status::Ok();
}

std::string GetReply(Server& server, const std::vector<std::string>& patterns, int protocol) {
  const Pairs pairs =
      server.config().Get(std::vector<std::string_view>(patterns.begin(), patterns.end()));
  const VersionHold* const hold = server.Find<VersionHold>();
  std::string bytes;
  resp::Writer reply(&bytes, protocol);
  reply.Map(pairs.size());
  for (auto [name, value] : pairs) {
    if (name == "hold-version" && hold != nullptr) value = hold->is_held() ? "yes" : "no";
    // The cluster stores only hashes, so a node can show only the text that it was given.
    if (name == "requirepass" && !value.empty()) {
      const UserRef user = server.users()->Default();
      if (user->no_password() || !user->Accepts(value)) value.clear();
    }
    reply.Bulk(name);
    reply.Bulk(value);
  }
  return bytes;
}

Result<Settings> RewriteFile(Server* server) {
  // The record of the password must follow the files in their order.
  static Mutex turn;
  const MutexLock lock(turn);
  const Loaded& loaded = server->config().loaded();
  Result<Settings> saved = server->config().Rewrite([&](Settings* settings) {
    // Only this line keeps a shard from claiming all slots after the loss of all its disks.
    if (loaded.settings.cluster_slots == "assigned" && ShardForwarding::Of(*server) != nullptr) {
      settings->cluster_slots = "assigned";
    }
    // Without a CA, the node would not start with any other value.
    if (settings->UsesTls() && settings->tls_ca_cert_file.empty() &&
        settings->tls_ca_cert_dir.empty()) {
      settings->tls_auth_clients = "no";
    }
    const VersionHold* const hold = server->Find<VersionHold>();
    if (hold != nullptr && !hold->is_held()) settings->hold_version = false;
  });
  const auto given = loaded.given.find(FindOption("requirepass"));
  const bool is_overridden = given != loaded.given.end() && !given->second;
  if (saved.ok() && server->declared_users != nullptr && !is_overridden) {
    server->declared_users->RecordPassword(saved->requirepass);
  }
  return saved;
}

}  // namespace

Status ConfigGet(LocalContext& ctx, Args args, resp::Writer& reply) {
  const bool asks_cluster =
      std::ranges::any_of(ctx.config().Get(args.subspan(2)), [](const auto& pair) {
        const OptionSpec* const option = FindOption(pair.first);
        return option != nullptr && option->change.since != 0;
      });
  const auto answer =
      std::bind_front(GetReply, std::ref(ctx.server()),
                      std::vector<std::string>(args.begin() + 2, args.end()), reply.protocol());
  if (asks_cluster && !ctx.in_transaction() && !ctx.replica().MayReadNow() &&
      ctx.replica().Info().leader != raft::kNoNode) {
    ctx.AnswerBeforeNext([answer](replica::Replica& replica, replica::Lane lane, uint64_t ticket) {
      replica.SubmitWhenCurrent(lane, ticket, answer);
    });
  } else {
    reply.Raw(answer());
  }
  return Status::Ok();
}

Status ConfigSet(LocalContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() % 2 != 0) return Status(Code::kSyntax);
  Pairs pairs;
  for (size_t i = 2; i < args.size(); i += 2) pairs.emplace_back(args[i], args[i + 1]);
  const Result<Assignment> plan = PlanAssignment(ctx, pairs);
  RETURN_IF_ERROR(plan.status());
  const bool checks_files =
      plan->of_cluster.contains("tls-auth-clients") && ctx.config().settings()->UsesTls();
  if (plan->tls_files.empty() && !checks_files) return Assign(ctx, *plan, reply);
  return AfterDiskWork(
      ctx, std::bind_front(SetTlsOptions, &ctx.server(), pairs, plan->tls_files),
      [rest = *plan](LocalContext& later, const Status& loaded, resp::Writer& out) {
        return loaded.ok() ? Assign(later, rest, out) : loaded;
      });
}

Status ConfigRewrite(LocalContext& ctx, Args /*args*/, resp::Writer& /*reply*/) {
  if (ctx.config().file().empty()) return ctx.config().Rewrite().status();  // which refuses
  if (const DeclaredUsers* const users = ctx.server().declared_users) {
    RETURN_IF_ERROR(users->CheckRewrite(ctx.config().settings()->requirepass, *ctx.NewView()));
  }
  return AfterDiskWork(ctx, std::bind_front(RewriteFile, &ctx.server()),
                       [](LocalContext& later, const Result<Settings>& saved, resp::Writer& reply) {
                         RETURN_IF_ERROR(saved.status());
                         DeclaredSettings* const declared = later.server().declared_settings;
                         if (declared != nullptr) declared->OnRewrite(*saved);
                         reply.Ok();
                         return Status::Ok();
                       });
}

}  // namespace metastore::server
