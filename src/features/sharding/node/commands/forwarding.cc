#include "features/sharding/node/commands/forwarding.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "commands/core/errors.h"
#include "config/config.h"
#include "config/option_values.h"
#include "features/sharding/node/service.h"
#include "features/sharding/node/shared/copier.h"
#include "machine/shards/published.h"
#include "machine/shards/removed_shard.h"

namespace metastore::sharding {
namespace {

// Null for an option that each node has for itself.
const server::OptionSpec* FindSharedOption(std::string_view name) {
  const server::OptionSpec* option = server::FindOption(name);
  return option != nullptr && engine::ClusterSettingVersion(option->name) != 0 ? option : nullptr;
}

template <class Change>
server::LocalContext::Ask AskShards(server::Server& server, Change change) {
  return
      [shards = server.Find<Service>(), timeout_ms = server.config().settings()->request_timeout_ms,
       change = std::move(change)](replica::Replica&, replica::Lane lane, uint64_t ticket) {
        shards->Run([=](Port& port) { return change(port, timeout_ms); }, lane, ticket);
      };
}

// Checks all values without putting any in force.
Result<engine::SettingValues> SharedValues(server::Config& config, commands::Args args,
                                           server::CheckOptions check) {
  std::vector<std::pair<std::string_view, std::string_view>> pairs;
  for (size_t i = 2; i < args.size(); i += 2) pairs.emplace_back(args[i], args[i + 1]);
  engine::SettingValues values;
  Status refusal =
      config.Set(pairs, [&](const server::Settings& before, const server::Settings& now) {
        RETURN_IF_ERROR(check(before, now));
        for (const auto& [name, text] : pairs) {
          const server::OptionSpec* option = FindSharedOption(name);
          if (option != nullptr) values.emplace(option->name, server::FormatValue(*option, now));
        }
        return Status(Code::kBusy);
      });
  if (values.empty()) return refusal;
  return values;
}

}  // namespace

bool ForwardingToShard0::HasOtherShards() const {
  const std::shared_ptr<const shards::ShardMap> map =
      shards::PublishedOf(server_.replica().interest()).map();
  // A removed shard gets no more copies, so its users may have been revoked.
  return map != nullptr && !map->detached && !shards::IsRemoved(*map, map->own) &&
         std::ranges::any_of(map->shards, [&map](const shards::Shard& shard) {
           return shard.id != map->own && shard.status != shards::ShardStatus::kRemoved;
         });
}

server::LocalContext::Ask ForwardingToShard0::ForwardUserChanges(std::string items) {
  return AskShards(server_, [items = std::move(items)](Port& port, int64_t timeout_ms) {
    return ChangeUsersEverywhere(port, items, timeout_ms);
  });
}

bool ForwardingToShard0::SetsOptionOfAllShards(commands::Args args) const {
  // A node that does not know its users may have let in a client that the others would refuse.
  if (!server_.knows_users) return false;
  for (size_t i = 2; i < args.size(); i += 2) {
    if (FindSharedOption(args[i]) != nullptr) return true;
  }
  return false;
}

Status ForwardingToShard0::SetOnAllShards(server::LocalContext& ctx, commands::Args args,
                                          server::CheckOptions check, server::SetOptions set) {
  Result<engine::SettingValues> values = SharedValues(ctx.config(), args, check);
  RETURN_IF_ERROR(values.status());
  if (ctx.in_transaction()) return commands::errors::Custom(server::kSharedChangeInMultiError);
  std::vector<std::string> own(args.begin(), args.begin() + 2);
  for (size_t i = 2; i < args.size(); i += 2) {
    if (FindSharedOption(args[i]) == nullptr) own.insert(own.end(), &args[i], &args[i] + 2);
  }
  const auto change = [shared = std::move(*values)](Port& port, int64_t timeout_ms) {
    return ChangeOptionsEverywhere(port, shared, timeout_ms);
  };
  const auto set_own = [set, own](server::LocalContext& later, std::string_view answer,
                                  resp::Writer& out) {
    if (answer.starts_with('-') || own.size() == 2) {
      out.Raw(answer);
      return Status::Ok();
    }
    return set(later, std::vector<std::string_view>(own.begin(), own.end()), {}, out);
  };
  ctx.AnswerBeforeNext(AskShards(ctx.server(), change), server::WaitsFor::kSettings, set_own);
  return Status::Ok();
}

}  // namespace metastore::sharding
