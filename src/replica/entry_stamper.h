// EntryStamper: chooses the time and the memory budget in the header of the next entry, from what
// the members report and what the log already says.
//
// Deadlines are stored on the expiry clock, which never goes back, so an expired key stays expired.
// It equals the cluster's wall clock until that steps back. It then keeps running, and entries
// carry the difference so that commands can convert absolute times. Raft role.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "engine/core/system_keys.h"
#include "engine/core/view.h"
#include "raft/types.h"
#include "replica/cluster_clock.h"

namespace metastore::replica {

// After a step back of at most this much the expiry clock waits instead of taking an offset.
inline constexpr int64_t kMaxExpiryPauseMs = 1000;

class EntryStamper {
 public:
  EntryStamper(raft::NodeId self, uint64_t command_memory_bytes);

  void OnTime(int64_t boot_ms, int64_t wall_ms);
  // `command_memory_bytes` is 0 from a peer that has no such option. `lasting_bytes` is what the
  // node would offer after a restart, or 0 if that is the same.
  void OnReport(raft::NodeId peer, int64_t wall_ms, uint64_t command_memory_bytes,
                uint64_t lasting_bytes = 0);
  void set_own_command_memory_bytes(uint64_t bytes, uint64_t lasting_bytes = 0) {
    offers_[self_] = {bytes, lasting_bytes};
  }
  // The peer seems to be down. It will apply today's entries, so its lasting offer still counts.
  void OnSilence(raft::NodeId peer);
  // Call after reports, and about once per tick.
  void Update(const raft::Membership& membership);

  // The state at start or after a snapshot; its now_ms() must be the logged time.
  void OnState(const engine::View& state);
  void OnCommitted(const raft::Entry& entry);
  // This node has proposed an entry with that time.
  void OnProposed(engine::LogTime time) { proposed_ = Reading{time, boot_ms_}; }
  // What it has proposed may never commit.
  void OnLeaderChange() { proposed_.reset(); }

  // Whether a leader of `term` knows the time and every header of the terms before.
  bool MayStamp(raft::Term term) const { return clock_.known() && committed_term_ == term; }
  // The time of an entry that is proposed now.
  engine::LogTime Now() const;
  uint64_t CommandMemoryBytes(const raft::Membership& membership) const;
  // Of the last committed entry; version 0 if the cluster has none with a header.
  const engine::EntrySettings& logged() const { return logged_; }

 private:
  struct Reading {
    engine::LogTime time;
    int64_t boot_ms = 0;  // when this node learned of it
  };

  struct Offer {
    uint64_t bytes = 0;
    uint64_t lasting_bytes = 0;
  };

  void OnLogged(int64_t now_ms, const engine::EntrySettings& settings);

  const raft::NodeId self_;
  ClusterClock clock_;
  std::map<raft::NodeId, Offer> offers_;
  uint64_t unreported_bytes_ = 0;  // assumed of a member that has not reported
  int64_t boot_ms_ = 0;
  raft::Term committed_term_ = 0;
  engine::EntrySettings logged_;
  Reading committed_;
  std::optional<Reading> proposed_;
};

}  // namespace metastore::replica
