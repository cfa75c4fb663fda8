#include "features/migration/cli/cutover/fence.h"

#include <fmt/format.h>

#include <string>

#include "base/algorithms/crc16.h"
#include "client/server_info.h"

namespace metastore::migration {
namespace {

constexpr std::string_view kReplicasOption = "min-replicas-to-write";
constexpr std::string_view kLagOption = "min-replicas-max-lag";
constexpr uint64_t kFenceBase = 1'000'000'000;
constexpr uint64_t kTagUnit = 10'000;
constexpr uint64_t kLagWasZero = 1000;
constexpr std::string_view kTagUser = "migrated-to-";

Result<uint64_t> ReadNumber(Remote* server, std::string_view option) {
  const Result<std::string> text = server->Option(option);
  RETURN_IF_ERROR(text.status());
  if (text->empty()) {
    return Status::InvalidArgument(fmt::format("{} has no option {}", server->name(), option));
  }
  return NumberIn(*text);
}

Status SetNumber(Remote* server, std::string_view option, uint64_t value) {
  return server->Call({"CONFIG", "SET", option, std::to_string(value)}).status();
}

// One command, so that no interruption separates the two values.
Status SetBoth(Remote* server, uint64_t replicas, uint64_t lag) {
  return server
      ->Call({"CONFIG", "SET", kReplicasOption, std::to_string(replicas), kLagOption,
              std::to_string(lag)})
      .status();
}

// "yes" or "no" from metaStore, and empty from Redis.
Result<std::string> ReadOnlyOption(Remote* server) {
  Result<std::string> value = server->Option("read-only");
  if (!value.ok() || value->empty()) return value;
  // After a read, the node knows of changes that were made through other nodes.
  RETURN_IF_ERROR(server->Call({"DBSIZE"}).status());
  return server->Option("read-only");
}

Result<std::optional<FenceTag>> ReadTagUser(Remote* node) {
  const Result<resp::Value> users = node->Call({"ACL", "USERS"});
  RETURN_IF_ERROR(users.status());
  for (const resp::Value& user : users->children) {
    if (!user.text.starts_with(kTagUser)) continue;
    return std::optional(static_cast<FenceTag>(NumberIn(user.text.substr(kTagUser.size()))));
  }
  return std::optional<FenceTag>();
}

Result<bool> LiftClusterFence(Remote* server) {
  const Result<std::string> closed = ReadOnlyOption(server);
  if (!closed.ok() || closed->empty()) return closed.ok() ? Result<bool>(false) : closed.status();
  const Result<std::optional<FenceTag>> tag = ReadTagUser(server);
  if (!tag.ok() || !*tag) return tag.ok() ? Result<bool>(false) : tag.status();
  RETURN_IF_ERROR(server->Call({"CONFIG", "SET", "read-only", "no"}).status());
  RETURN_IF_ERROR(server->Call({"ACL", "DELUSER", fmt::format("{}{}", kTagUser, **tag)}).status());
  return true;
}

}  // namespace

FenceTag TagOf(std::string_view identity) { return Crc16(identity); }

Result<std::optional<FenceTag>> ReadFence(Remote* server) {
  const Result<uint64_t> replicas = ReadNumber(server, kReplicasOption);
  RETURN_IF_ERROR(replicas.status());
  if (*replicas >= kFenceBase) {
    return std::optional(static_cast<FenceTag>((*replicas - kFenceBase) / kTagUnit));
  }
  const Result<std::string> closed = ReadOnlyOption(server);
  RETURN_IF_ERROR(closed.status());
  return *closed == "yes" ? ReadTagUser(server) : std::optional<FenceTag>();
}

Status CheckFenceAllowed(Remote* server) {
  const Result<std::string> closed = ReadOnlyOption(server);
  RETURN_IF_ERROR(closed.status());
  if (*closed == "yes") {
    return Status::InvalidArgument("the source is read-only; run CONFIG SET read-only no first");
  }
  // This removes the user of a fence that was lifted by hand.
  if (*closed == "no") return LiftClusterFence(server).status();
  const Result<uint64_t> replicas = ReadNumber(server, kReplicasOption);
  RETURN_IF_ERROR(replicas.status());
  if (*replicas >= kLagWasZero && *replicas < kFenceBase) {
    return Status::InvalidArgument(fmt::format("{} has {} {}, which must be below {}",
                                               server->name(), kReplicasOption, *replicas,
                                               kLagWasZero));
  }
  const Result<uint64_t> lag = ReadNumber(server, kLagOption);
  RETURN_IF_ERROR(lag.status());
  return SetNumber(server, kLagOption, *lag);
}

Status RaiseFence(Remote* server, FenceTag tag) {
  const Result<std::string> closed = ReadOnlyOption(server);
  RETURN_IF_ERROR(closed.status());
  if (!closed->empty()) {
    RETURN_IF_ERROR(server->Call({"ACL", "SETUSER", fmt::format("{}{}", kTagUser, tag)}).status());
    return server->Call({"CONFIG", "SET", "read-only", "yes"}).status();
  }
  const Result<uint64_t> replicas = ReadNumber(server, kReplicasOption);
  RETURN_IF_ERROR(replicas.status());
  const Result<uint64_t> lag = ReadNumber(server, kLagOption);
  RETURN_IF_ERROR(lag.status());
  const uint64_t fence = kFenceBase + tag * kTagUnit + *replicas % kTagUnit;
  // A maximum lag of 0 turns the requirement off.
  if (*lag == 0)
    return SetBoth(server, fence - fence % kTagUnit + kLagWasZero + fence % kLagWasZero, 1);
  return SetNumber(server, kReplicasOption, fence);
}

Result<bool> LiftFence(Remote* server) {
  const Result<uint64_t> replicas = ReadNumber(server, kReplicasOption);
  RETURN_IF_ERROR(replicas.status());
  if (*replicas < kFenceBase) return LiftClusterFence(server);
  const uint64_t former = *replicas % kLagWasZero;
  RETURN_IF_ERROR(*replicas % kTagUnit >= kLagWasZero ? SetBoth(server, former, 0)
                                                      : SetNumber(server, kReplicasOption, former));
  return true;
}

Status SaveSettings(Remote* server) {
  const Result<std::string> info = server->Info();
  RETURN_IF_ERROR(info.status());
  if (IsMetaStore(*info)) return Status::Ok();
  if (client::InfoField(*info, "config_file").empty()) return Status::NotFound();
  return server->Call({"CONFIG", "REWRITE"}).status();
}

}  // namespace metastore::migration
