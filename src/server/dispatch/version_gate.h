// Keeps a new command out of the log while some member is too old to apply it. The version rises
// only with an entry, so the gate commits an empty one before it refuses. I/O role.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/status.h"
#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "replica/catch_up.h"
#include "replica/replica.h"

namespace metastore::server {

// Replicated code passes no `replica`, because its replies must be the same on every node.
inline Status NeedsUpgrade(std::string_view what, uint8_t version,
                           const replica::Replica* replica = nullptr) {
  const bool is_held = replica != nullptr && replica->Info().version_is_held;
  return commands::errors::Refused(
      resp::Cause::kNeedsUpgrade,
      "'" + std::string(what) + "' needs state-machine version " + std::to_string(version) +
          (is_held ? ": set hold-version no, and" : ":") + " upgrade all members first");
}

class VersionGate {
 public:
  // The pointers outlive the object.
  VersionGate(replica::Replica* replica, replica::Lane lane, const Clock* clock)
      : replica_(replica), lane_(lane), clock_(clock) {}

  // For a local command that proposes something, and otherwise through Check. kBusy: ask again when
  // waiting() is false.
  Status Require(std::string_view what, uint8_t version) {
    if (version <= replica_->interest().machine_version()) return Status::Ok();
    if (clock_->BootNs() < refuse_until_ns_) {
      if (committed_) return NeedsUpgrade(what, version, replica_);
      return replica::WithActualCause(resp::kNoQuorum, *replica_).ToStatus();
    }
    if (!waiting_) replica_->LogTime(lane_, kTicket);
    waiting_ = true;
    return Status(Code::kBusy);
  }
  Status Check(const Command& command) {
    const commands::CommandSpec& spec = *command.spec;
    if (spec.handler.read == nullptr && spec.handler.write == nullptr) return Status::Ok();
    return Require(command.full_name, spec.machine_version);
  }

  bool waiting() const { return waiting_; }

  // False: the answer is for someone else.
  bool Handle(const replica::ReadPermission& answer) {
    if (!answer.logs_time || answer.ticket != kTicket) return false;
    waiting_ = false;
    committed_ = answer.granted;
    refuse_until_ns_ = clock_->BootNs() + kAnswerValidNs;
    return true;
  }

 private:
  static constexpr uint64_t kTicket = 0;  // Reads counts from 1
  static constexpr int64_t kAnswerValidNs = 100'000'000;

  replica::Replica* const replica_;
  const replica::Lane lane_;
  const Clock* const clock_;
  bool waiting_ = false;
  bool committed_ = false;
  int64_t refuse_until_ns_ = 0;
};

}  // namespace metastore::server
