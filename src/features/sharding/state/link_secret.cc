#include "features/sharding/state/link_secret.h"

#include <fmt/format.h>

#include <optional>

#include "engine/core/released_versions.h"
#include "features/sharding/state/directory_edits.h"
#include "machine/shards/items.h"
#include "machine/shards/shard_map.h"

namespace metastore::sharding {
namespace {

// A constant of the state machine.
constexpr size_t kLinkSecretDigits = 64;

Result<std::string> SecretAfter(std::string_view step, std::string_view next,
                                const shards::ShardMap& map) {
  const LinkSecrets now(map.secret);
  if (step == "accept") {
    const bool must_finish = map.own == shards::kFirstShard && now.is_rotating();
    if (must_finish || next == now.sent || next == now.other) return map.secret;
    return fmt::format("{} +{}", now.sent, next);
  }
  if (step != "send" && step != "drop") return shards::Malformed();
  if (next == now.sent) {
    return step == "drop" && !now.is_other_new ? std::string(next) : map.secret;
  }
  if (step == "send" && next == now.newest()) return fmt::format("{} -{}", next, now.sent);
  return shards::Refusal("another rotation or a restore has interfered; run the command again");
}

}  // namespace

LinkSecrets::LinkSecrets(std::string_view stored) : sent(stored.substr(0, stored.find(' '))) {
  if (stored.size() < sent.size() + 2) return;
  is_other_new = stored[sent.size() + 1] == '+';
  other = stored.substr(sent.size() + 2);
}

std::vector<replica::ItemType> LinkSecret::ItemTypes() const {
  return {{kLinkSecretItem, replica::Touches::kNoKeys, shards::CheckOneArgument}};
}

void LinkSecret::Apply(const replica::Item& item, bool /*own*/, std::string* reply) {
  shards::WriteItemReply(Run(item.args[0]), reply);
}

Result<std::string> LinkSecret::Run(std::string_view request) {
  if (txn().machine_version() < engine::kRevocations) {
    return shards::Refusal(
        "rotating the link secret needs state machine 11; upgrade all members first");
  }
  const std::string_view step = request.substr(0, request.find(' '));
  const std::string_view next = request.substr(request.find(' ') + 1);
  if (next.size() != kLinkSecretDigits || next.find_first_not_of("0123456789abcdef") != next.npos) {
    return shards::Refusal("a link secret has 64 hexadecimal digits in lower case");
  }
  std::optional<shards::ShardMap> map = shards::ReadShardMap(txn());
  if (!map) return NotSharded();
  if (map->detached) return Detached();
  const Result<std::string> secret = SecretAfter(step, next, *map);
  RETURN_IF_ERROR(secret.status());
  if (*secret != map->secret) {
    map->secret = *secret;
    shards::WriteShardMap(txn(), *map);
    // This flushes the state, so that a node that crashes does not start with an earlier secret.
    txn().events().TouchUsers();
  }
  return std::string(LinkSecrets(*secret).newest());
}

}  // namespace metastore::sharding
