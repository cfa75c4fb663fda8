// SlotSender: brings the data of one move to its target, as numbered steps. The mover calls the
// methods in the order of their declaration. Any error aborts the move, and its message is shown to
// the operator.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "features/sharding/node/port.h"
#include "machine/shards/move_records.h"

namespace metastore::sharding {

class SlotSender {
 public:
  virtual ~SlotSender() = default;

  // Sends the keys and the participants' records from one View.
  virtual Status Copy() = 0;
  // Has both shards compute a digest of the slots at the same step, and compares them.
  virtual Status Verify() = 0;
  // Sends spooled writes until so few are left that a freeze would be short. May be repeated.
  virtual Status CatchUp() = 0;
  // After this node has applied Freeze: sends the rest, and returns the number of all steps.
  virtual Result<uint64_t> Finish() = 0;
};

// This node has applied its own Begin of the move, and the target has accepted it.
std::unique_ptr<SlotSender> MakeSlotSender(Port* port, const shards::Outgoing& move);

// Method::kDigestSlots, on the target.
Result<std::string> AnswerDigest(Port& port, std::string_view request);

}  // namespace metastore::sharding
