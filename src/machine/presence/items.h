// The arguments of the log items by which a node reports on its clients.
//
//   kWait     := id:varint, user, command argument...
//   kPresence := (op:u8 number:varint* | kSubscribers (kind:u8 clients:varint name:bytes)*)
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "commands/core/context.h"
#include "engine/core/subscriber_counts.h"

namespace metastore::replica {

enum class PresenceOp : uint8_t {
  kCancel = 0,   // wait IDs: these clients no longer wait
  kVouch = 1,    // the same, and the rest of the batch may serve the node's other waits
  kConfirm = 2,  // an index: rounds that began up to there may serve the node's waits
  kGiveUp = 3,   // an index: rounds that began up to there stop waiting for other nodes
  kForget = 4,   // node IDs: these nodes are unreachable, and their clients no longer count
  kResetSubscribers = 5,
  kSubscribers = 6,  // the node's new counts
  kPause = 7,        // the node is under CLIENT PAUSE
};

// How long one kPause suspends expiry.
inline constexpr int64_t kPauseLeaseMs = 500;

struct PresenceReport {
  PresenceOp op = PresenceOp::kCancel;
  std::vector<uint64_t> numbers;
  std::vector<engine::ChannelCount> counts;
};

std::string EncodeReport(PresenceOp op, const std::vector<uint64_t>& numbers = {});
// Adds to a report of kSubscribers.
void AppendCount(const engine::ChannelCount& count, std::string* report);
std::optional<PresenceReport> DecodeReport(commands::Args args);

struct WaitRequest {
  uint64_t id = 0;
  std::string_view user;
  commands::Args command;
};
std::optional<WaitRequest> DecodeWaitRequest(commands::Args args);

}  // namespace metastore::replica
