// Moving a checkpoint from the leader to a follower whose next entry is cut.
//
// The leader offers the manifest, and the follower answers it and every chunk with the position it
// wants next. The leader sends a window ahead of that position. The follower silently drops any
// other chunk, so a loss shows as silence. The leader then repeats the offer, which travels behind
// the chunks: if its answer lacks one of them, that chunk is lost and not merely late. A transfer
// that was cut goes on where it stopped, because the follower keeps what it has. Disk work runs on
// the replica's worker thread; these objects live in the raft role and only decide.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/queue_bytes.h"
#include "engine/checkpoint.h"
#include "engine/engine.h"
#include "raft/types.h"
#include "replica/peers/transport.h"
#include "replica/replica.h"
#include "replica/roles/worker.h"

namespace metastore::replica {

// Unacknowledged bytes of one transfer. It covers the default snapshot-rate at a round trip of
// 600 ms, and fits into a link's queue.
inline constexpr uint64_t kSnapshotWindowBytes = 48 << 20;

class SnapshotSender {
 public:
  using Done = std::function<void(raft::NodeId peer, bool ok, raft::Index index)>;

  // `bytes_per_second` is for all transfers together; 0: as fast as the link.
  SnapshotSender(engine::Engine* engine, Transport* transport, Worker* worker,
                 std::string directory, uint64_t bytes_per_second, Done done);

  // Starts a transfer unless one to this peer runs.
  void Start(raft::NodeId peer, raft::Term term, raft::Index applied, int64_t now_ns);
  void OnAck(raft::NodeId peer, std::string_view body, int64_t now_ns);
  // Sends what the rate and the window allow; offers again after silence, and finally gives up.
  void OnTime(int64_t now_ns);
  // This node no longer leads.
  void CancelAll();
  // Entries behind this index must stay in the log, or a peer that has its snapshot would need the
  // next one at once. No transfer: nothing must.
  raft::Index KeepAfter(int64_t now_ns);
  // Also applies to the transfers in progress.
  void SetRate(uint64_t bytes_per_second);
  std::vector<SnapshotProgress> Progress() const;
  // For tests. Transfers must complete with any positive value.
  void set_window_bytes(uint64_t bytes) { window_bytes_ = bytes; }

 private:
  // Owned here; the worker's closures hold it too, since a transfer may be cancelled under them.
  struct Transfer {
    raft::NodeId peer = 0;
    uint64_t id = 0;
    raft::Term term = 0;
    raft::SnapshotMetadata snapshot;
    std::string directory;
    std::unique_ptr<engine::CheckpointSource> source;
    engine::CheckpointPosition next;   // of the next chunk to send
    SnapshotProgress progress;         // done_bytes are acknowledged
    uint64_t sent_bytes = 0;           // before `next`
    uint64_t offered_after_bytes = 0;  // sent before the oldest unanswered offer
    bool ready = false;                // the checkpoint is made
    bool accepted = false;             // the peer has named a position
    bool reading = false;              // the worker reads a chunk
    raft::Index at_least = 0;          // the snapshot's index is not below it
    int64_t last_chunk_ns = 0;
    int64_t last_heard_ns = 0;
    int64_t last_offer_ns = 0;
    int64_t ack_gap_ns = 0;  // the longest recent wait for progress

    bool MaySend(uint64_t window_bytes) const {
      return accepted && sent_bytes < progress.total_bytes &&
             sent_bytes < progress.done_bytes + window_bytes;
    }
  };

  void MakeCheckpoint(std::shared_ptr<Transfer> transfer);
  void Offer(Transfer& transfer, int64_t now_ns);
  void SendChunk(const std::shared_ptr<Transfer>& transfer, int64_t now_ns);
  void Finish(raft::NodeId peer, bool ok);

  engine::Engine* const engine_;
  Transport* const transport_;
  Worker* const worker_;
  const std::string directory_;
  uint64_t bytes_per_second_;
  uint64_t window_bytes_ = QueueBytes(kSnapshotWindowBytes);
  const Done done_;
  uint64_t next_id_ = 1;
  int64_t next_chunk_ns_ = 0;  // as the rate allows it
  std::map<raft::NodeId, std::shared_ptr<Transfer>> transfers_;
  // Peers that have a snapshot and are installing it or catching up: its index, since when.
  std::map<raft::NodeId, std::pair<raft::Index, int64_t>> catching_up_;
};

class SnapshotReceiver {
 public:
  // False: it is not wanted after all.
  using Received = std::function<bool(const raft::SnapshotMetadata&)>;

  // `directory` is where the copy grows; `received` is called when it is complete and durable.
  SnapshotReceiver(Transport* transport, Worker* worker, std::string directory, Received received);

  // Refuses snapshots up to `stale_index`.
  void OnOffer(raft::NodeId from, std::string_view body, raft::Index stale_index);
  void OnChunk(raft::NodeId from, std::string_view body);
  const std::string& directory() const { return directory_; }
  // Nothing once the snapshot is installed or obsolete, or its sender no longer leads.
  std::optional<SnapshotProgress> Progress(raft::NodeId leader, raft::Index stale_index,
                                           bool installing) const;
  // Raised while the needed snapshot has failed several times in a row.
  std::optional<Alarm> CurrentAlarm(raft::Index stale_index) const;

 private:
  // Shared with the worker's closures; its sink is touched on the worker thread only.
  struct Incoming {
    raft::NodeId from = 0;
    uint64_t id = 0;
    raft::SnapshotMetadata snapshot;
    std::unique_ptr<engine::CheckpointSink> sink;
    uint64_t total_bytes = 0;
    bool finished = false;
    // raft role
    size_t unwritten = 0;  // frames that the worker has not finished
    engine::CheckpointPosition wanted;
  };

  // On the worker thread: whether the disk has room for the copy beside the present state.
  bool HasRoom(const Incoming& incoming, uint64_t total_bytes);
  void Ack(const Incoming& incoming, engine::CheckpointPosition at, bool done, bool refused,
           bool busy = false);
  // Runs `work` on the worker thread, and counts it as unwritten until then.
  void PostWork(const std::shared_ptr<Incoming>& incoming, std::function<void()> work);
  // On the worker thread: tells the leader what is wanted next, or completes.
  void Proceed(const std::shared_ptr<Incoming>& incoming, Status status);

  Transport* const transport_;
  Worker* const worker_;
  const std::string directory_;
  const Received received_;
  std::shared_ptr<Incoming> incoming_;
  std::optional<SnapshotProgress> progress_;
  raft::Index offered_index_ = 0;
  raft::NodeId offerer_ = raft::kNoNode;
  int failures_ = 0;  // in a row, of its snapshots
  int ignored_offers_ = 0;
  bool has_room_ = true;  // as last said in the log; worker thread
};

}  // namespace metastore::replica
