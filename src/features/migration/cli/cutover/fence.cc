#include "features/migration/cli/cutover/fence.h"

#include <fmt/core.h>

#include <string>

#include "base/algorithms/crc16.h"
#include "client/server_info.h"

namespace metastore::cutover {
namespace {

constexpr std::string_view kReplicasOption = "min-replicas-to-write";
constexpr std::string_view kLagOption = "min-replicas-max-lag";
constexpr uint64_t kFenceBase = 1'000'000'000;
constexpr uint64_t kTagUnit = 10'000;
constexpr uint64_t kLagWasZero = 1000;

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

}  // namespace

FenceTag TagOf(std::string_view cluster_id) { return Crc16(cluster_id); }

Result<std::optional<FenceTag>> ReadFence(Remote* server) {
  const Result<uint64_t> replicas = ReadNumber(server, kReplicasOption);
  RETURN_IF_ERROR(replicas.status());
  if (*replicas < kFenceBase) return std::optional<FenceTag>();
  return std::optional(static_cast<FenceTag>((*replicas - kFenceBase) / kTagUnit));
}

Status CheckFenceAllowed(Remote* server) {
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
  if (*replicas < kFenceBase) return false;
  const uint64_t former = *replicas % kLagWasZero;
  RETURN_IF_ERROR(*replicas % kTagUnit >= kLagWasZero ? SetBoth(server, former, 0)
                                                      : SetNumber(server, kReplicasOption, former));
  return true;
}

Status SaveSettings(Remote* server) {
  const Result<std::string> info = server->Info();
  RETURN_IF_ERROR(info.status());
  if (client::InfoField(*info, "config_file").empty()) return Status::NotFound();
  return server->Call({"CONFIG", "REWRITE"}).status();
}

}  // namespace metastore::cutover
