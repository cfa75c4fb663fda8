// The arguments of the log items by which a node reports on its clients.
//
//   kWait     := id:varint, user, command argument...
//              | id:varint 0x00, user, command argument...     also stores the command as a shape
//              | id:varint (id - shape):varint variation       runs a variation of a stored shape
//   kPresence := op:u8 number:varint*
//              | kSubscribers (kind:u8 clients:varint name:bytes)*
//              | kRenew (id:varint order:varint rank:varint variation:bytes)*
//
// Shapes and renewals exist from state machine 10. The order and the rank of a renewal are the
// differences to the one before it.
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
  kPause = 7,        // the node is under CLIENT PAUSE; optionally, ms to add to the lease
  kRenew = 8,        // these waits stand for later commands, which blocked without the log
};

// The reply to a kWait whose shape is not stored. Its node sends the whole command instead.
inline constexpr std::string_view kUnknownShapeReply = "-NOSHAPE\r\n";

// How long one kPause suspends expiry.
inline constexpr int64_t kPauseLeaseMs = 500;
inline constexpr uint64_t kMaxExtraPauseLeaseMs = 60'000;

// The new place of a wait (see Wait), and the variation of its command.
struct Renewal {
  uint64_t id = 0;
  uint64_t order = 0;
  uint64_t rank = 0;
  std::string variation;
};

struct PresenceReport {
  PresenceOp op = PresenceOp::kCancel;
  std::vector<uint64_t> numbers;
  std::vector<engine::ChannelCount> counts;
  std::vector<Renewal> renewals;
};

std::string EncodeReport(PresenceOp op, const std::vector<uint64_t>& numbers = {});
// Adds to a report of kSubscribers.
void AppendCount(const engine::ChannelCount& count, std::string* report);
// The report is shortest if they are sorted by rank.
std::string EncodeRenewals(const std::vector<Renewal>& renewals);
std::optional<PresenceReport> DecodeReport(commands::Args args);

struct WaitRequest {
  uint64_t id = 0;
  std::string_view user = {};
  commands::Args command = {};  // empty: it is a variation of `shape`, which also has the user
  uint64_t shape = 0;           // equal to `id`: the command is to be stored under this ID
  std::string_view variation = {};
};
// Returns the item's arguments, the first of which is stored in *head.
std::vector<std::string_view> EncodeWaitRequest(const WaitRequest& request, std::string* head);
std::optional<WaitRequest> DecodeWaitRequest(commands::Args args);

}  // namespace metastore::replica
