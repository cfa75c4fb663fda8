// QueuedRead: a read that was taken and is to run on a View. Its arguments are kept beside it.
#pragma once

#include <cstdint>
#include <memory>

#include "config/staleness.h"
#include "engine/core/view.h"
#include "server/session/reply_queue.h"
#include "server/session/transaction.h"

namespace metastore::server {

class Session;

struct QueuedRead {
  // What only a few reads have. Either may be null.
  struct Own {
    // Of a deferred read (machine/logged_reads.h). It runs on this View, and needs no permission.
    std::shared_ptr<const engine::View> view;
    // Of an EXEC that does not hold up its session: a trial, or see Transaction::OnlyReads.
    std::unique_ptr<const Transaction> transaction;
  };
  bool is_deferred() const { return own != nullptr && own->view != nullptr; }
  const Transaction* transaction() const {
    return own == nullptr ? nullptr : own->transaction.get();
  }

  Session* session;
  ReplySlot slot;
  const Command* command;
  int db;
  int protocol;
  bool track;  // for a client-side cache
  MaxStaleness max_staleness = kLinearizable;
  uint64_t seed = 0;  // of what it draws
  // Among the streams (reply_streams.h), where the reply is known to be a large one.
  enum class Place : uint8_t { kNone, kWanted, kTaken } place = Place::kNone;
  // The first Replica::LogTime that its loop requests after the read has arrived.
  uint64_t time_ticket = 0;
  // It met a key that is due but not yet expired in the log, and runs again after that request.
  bool awaits_time = false;
  uint8_t cold_starts = 0;     // how often it would have waited for the disk
  bool loaded_ahead = false;   // see ReadJobs::LoadAhead
  bool lacked_memory = false;  // a job of it has given up for that reason
  uint32_t postponed = 0;      // its place among the reads that were left for a later turn
  int64_t taken_ns = 0;        // of a trial
  int64_t ran_ns = 0;          // before its reply turned out to be large
  bool timed = false;          // a blocking read is timed when its wait ends
  uint32_t trial = 0;          // the signature of a write on trial (server/polling/idle_writes.h)
  std::unique_ptr<const Own> own = nullptr;
};

}  // namespace metastore::server
