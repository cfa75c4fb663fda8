// IdleWrites: predicts which write commands will change nothing, such as the polls of an empty
// queue. Those get a trial (trial_txn.h) before they enter the log. A wrong prediction costs only
// time, so commands may share a slot, and updates may be lost. Any thread.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "commands/core/command_table.h"

namespace metastore::server {

class Transaction;

class IdleWrites {
 public:
  // Identifies a command together with its first key.
  using Signature = uint32_t;
  static constexpr Signature kNeverIdle = 0;
  static constexpr Signature kMessages = 1;  // all its writes are messages, so it is always idle
  static Signature SignatureOf(const Command& command, int db, commands::Args args);
  // Combines those of its writes.
  static Signature SignatureOf(const Transaction& transaction);

  bool IsLikelyIdle(Signature signature) const {
    return SlotOf(signature).load(std::memory_order_relaxed) == (signature | kTrialScore);
  }
  // The command has run in the log.
  void Record(Signature signature, bool was_idle);
  // If the command then writes, Record forgets it. Otherwise it is one that trials cannot answer,
  // such as a script that calls TIME, and its next trial is postponed.
  void RecordFailedTrial(Signature signature) {
    if (signature != kMessages) SlotOf(signature).store(signature, std::memory_order_relaxed);
  }

 private:
  // A slot holds a signature, and a score in its low bits. Each idle run adds one point.
  static constexpr uint32_t kTrialScore = 63;
  static constexpr uint32_t kFirstScore = kTrialScore - 1;
  static constexpr int kSlotBits = 14;

  static Signature FromHash(uint64_t hash) {
    return (static_cast<uint32_t>(hash) & ~kTrialScore) | (kTrialScore + 1);
  }
  std::atomic<uint32_t>& SlotOf(Signature signature) const {
    return slots_[signature >> (32 - kSlotBits)];
  }

  mutable std::array<std::atomic<uint32_t>, size_t{1} << kSlotBits> slots_{};
};

}  // namespace metastore::server
