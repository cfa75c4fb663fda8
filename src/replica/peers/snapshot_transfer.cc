#include "replica/peers/snapshot_transfer.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "base/log.h"
#include "disk/damage.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "disk/storage.h"
#include "engine/checkpoint_record.h"
#include "replica/peer.pb.h"
#include "replica/recovery.h"

namespace metastore::replica {
namespace {

using Phase = SnapshotProgress::Phase;

// Both grow with the time that the link and the peer's disk have lately taken for a chunk.
constexpr int64_t kOfferAgainNs = 2'000'000'000;
constexpr int64_t kGiveUpNs = 60'000'000'000;
// The loop may turn only once per tick; the rate makes up for this much lost time.
// After so many failures, a receiver ignores offers for about a minute before each attempt. It does
// not stop for good, because the cause may be on the leader.
constexpr int kMaxFailures = 3;
constexpr int kOffersPerLateAttempt = 30;
constexpr int64_t kMaxBurstNs = 20'000'000;
// A peer that has its snapshot asks for what follows within this time.
constexpr int64_t kCatchUpNs = 60'000'000'000;

void Remove(const std::string& directory) {
  (void)engine::RemoveOwn(directory, engine::Shape::kDatabase);  // the next start reports the rest
}

}  // namespace

SnapshotSender::SnapshotSender(engine::Engine* engine, Transport* transport, Worker* worker,
                               std::string directory, uint64_t bytes_per_second, Done done)
    : engine_(engine),
      transport_(transport),
      worker_(worker),
      directory_(std::move(directory)),
      bytes_per_second_(bytes_per_second),
      done_(std::move(done)) {}

void SnapshotSender::Start(raft::NodeId peer, raft::Term term, raft::Index applied,
                           int64_t now_ns) {
  if (transfers_.contains(peer)) return;
  auto transfer = std::make_shared<Transfer>();
  transfer->peer = transfer->progress.peer = peer;
  // The counter starts again with the process, but a restarted node leads only in a later term.
  transfer->id = (term << 32) + next_id_++;
  transfer->term = term;
  transfer->at_least = applied;
  transfer->directory = directory_ + "/" + std::to_string(transfer->id);
  transfer->last_heard_ns = now_ns;
  transfers_[peer] = transfer;
  log::info("sending a snapshot to node {}", peer);
  worker_->Post([this, transfer] { MakeCheckpoint(transfer); });
}

void SnapshotSender::MakeCheckpoint(std::shared_ptr<Transfer> transfer) {
  const Status status = engine::Damage::OfProcess().VerifyState([&] {
    RETURN_IF_ERROR(engine::CreateDirectories(directory_));
    Remove(transfer->directory);
    RETURN_IF_ERROR(engine_->Checkpoint(transfer->directory));
    // The chunks are read through the page cache too.
    RETURN_IF_ERROR(engine::VerifyCheckpoint(transfer->directory, {}, {.uses_cache = true}));
    // The copy may hold more than was applied when it was asked for: it says itself what.
    const Result<raft::SnapshotMetadata> snapshot = DescribeCheckpoint(transfer->directory);
    RETURN_IF_ERROR(snapshot.status());
    transfer->snapshot = *snapshot;
    auto source = engine::CheckpointSource::Open(transfer->directory);
    if (source.ok()) transfer->source = std::move(*source);
    return source.status();
  });
  worker_->PostBack([this, transfer, status] {
    auto it = transfers_.find(transfer->peer);
    if (it == transfers_.end() || it->second != transfer) return;
    if (!status.ok()) {
      log::warn("cannot make a snapshot for node {}: {}", transfer->peer, status.ToString());
      Finish(transfer->peer, false);
      return;
    }
    transfer->ready = true;
    transfer->progress = {Phase::kSending, transfer->peer, 0, transfer->source->total_bytes()};
    Offer(*transfer, transfer->last_heard_ns);
  });
}

void SnapshotSender::Offer(Transfer& transfer, int64_t now_ns) {
  peer::SnapshotOffer offer;
  offer.set_id(transfer.id);
  offer.set_term(transfer.term);
  peer::SnapshotMetadata* metadata = offer.mutable_snapshot();
  metadata->set_index(transfer.snapshot.index);
  metadata->set_term(transfer.snapshot.term);
  metadata->set_membership(raft::EncodeMembership(transfer.snapshot.membership));
  offer.set_manifest(transfer.source->manifest());
  offer.set_total_bytes(transfer.source->total_bytes());
  transfer.last_offer_ns = now_ns;
  if (transfer.offered_after_bytes <= transfer.progress.done_bytes) {
    transfer.offered_after_bytes = transfer.sent_bytes;
  }
  transport_->Send(transfer.peer, wire::Channel::kSnapshot,
                   wire::MakeFrame(wire::FrameType::kSnapshotOffer, offer));
}

void SnapshotSender::OnAck(raft::NodeId peer, std::string_view body, int64_t now_ns) {
  peer::SnapshotAck ack;
  if (!ack.ParseFromArray(body.data(), static_cast<int>(body.size()))) return;
  auto it = transfers_.find(peer);
  if (it == transfers_.end() || it->second->id != ack.id()) return;
  std::shared_ptr<Transfer> transfer = it->second;
  if (!transfer->ready) return;
  // The limit keeps one outage from passing for a slow link.
  const int64_t gap_ns =
      std::min(now_ns - transfer->last_heard_ns, kOfferAgainNs + 2 * transfer->ack_gap_ns);
  transfer->last_heard_ns = now_ns;
  if (ack.refused() || ack.done()) {
    Finish(peer, ack.done());
    return;
  }
  if (ack.busy()) return;
  const engine::CheckpointPosition wanted = {ack.file(), ack.offset()};
  const uint64_t bytes = transfer->source->BytesBefore(wanted);
  const uint64_t before = std::exchange(transfer->progress.done_bytes, bytes);
  // Only the answer to an offer repeats a position.
  const bool lost = bytes == before && bytes < std::exchange(transfer->offered_after_bytes, 0);
  if (bytes > before && transfer->accepted) {
    transfer->ack_gap_ns = std::max(gap_ns, transfer->ack_gap_ns - transfer->ack_gap_ns / 16);
  }
  // The peer skips empty files, so its first position can differ from ours even at byte 0.
  if (!transfer->accepted || lost || bytes < before || bytes > transfer->sent_bytes) {
    transfer->next = wanted;
    transfer->sent_bytes = bytes;
    transfer->offered_after_bytes = 0;
  }
  transfer->accepted = true;  // OnTime sends, at the end of this turn
}

void SnapshotSender::SendChunk(const std::shared_ptr<Transfer>& transfer, int64_t now_ns) {
  if (transfer->reading || now_ns < next_chunk_ns_) return;
  transfer->reading = true;
  transfer->last_chunk_ns = now_ns;
  if (bytes_per_second_ > 0) {
    int64_t cost_ns = static_cast<int64_t>(engine::kCheckpointChunkBytes * uint64_t{1'000'000'000} /
                                           bytes_per_second_);
    next_chunk_ns_ = std::max(next_chunk_ns_, now_ns - std::max(cost_ns, kMaxBurstNs)) + cost_ns;
  }
  engine::CheckpointPosition at = transfer->next;
  worker_->Post([this, transfer, at] {
    engine::CheckpointPosition position = at;
    Result<std::string> chunk = transfer->source->Next(&position);
    std::string frame;
    if (chunk.ok()) {
      peer::SnapshotChunk message;
      message.set_id(transfer->id);
      message.set_file(at.file);
      message.set_offset(at.offset);
      message.set_data(std::move(*chunk));
      frame = wire::MakeFrame(wire::FrameType::kSnapshotChunk, message);
    }
    worker_->PostBack([this, transfer, at, position, frame = std::move(frame)]() mutable {
      transfer->reading = false;
      auto it = transfers_.find(transfer->peer);
      if (it == transfers_.end() || it->second != transfer) return;
      if (frame.empty()) {
        log::warn("cannot read the snapshot for node {}", transfer->peer);
        Finish(transfer->peer, false);
        return;
      }
      // The peer may have asked for another position meanwhile.
      if (transfer->source->BytesBefore(at) != transfer->sent_bytes) return;
      transfer->next = position;
      transfer->sent_bytes = transfer->source->BytesBefore(position);
      transport_->Send(transfer->peer, wire::Channel::kSnapshot, std::move(frame));
    });
  });
}

void SnapshotSender::OnTime(int64_t now_ns) {
  // They share the rate: the one that had its last chunk longest ago is first.
  std::vector<std::shared_ptr<Transfer>> due;
  for (const auto& [peer, transfer] : transfers_) {
    if (transfer->MaySend(window_bytes_)) due.push_back(transfer);
  }
  std::stable_sort(due.begin(), due.end(), [](const auto& a, const auto& b) {
    return a->last_chunk_ns < b->last_chunk_ns;
  });
  for (const std::shared_ptr<Transfer>& transfer : due) SendChunk(transfer, now_ns);
  std::vector<raft::NodeId> given_up;
  for (auto& [peer, transfer] : transfers_) {
    // The peer owes no answer while this node's own disk or rate is what it waits for.
    if (!transfer->ready || (transfer->MaySend(window_bytes_) &&
                             transfer->sent_bytes == transfer->progress.done_bytes)) {
      transfer->last_heard_ns = now_ns;
      continue;
    }
    int64_t silent_since = std::max(transfer->last_heard_ns, transfer->last_offer_ns);
    const int64_t slack_ns = 2 * transfer->ack_gap_ns;
    if (now_ns - transfer->last_heard_ns > kGiveUpNs + slack_ns) {
      given_up.push_back(peer);
    } else if (now_ns - silent_since > kOfferAgainNs + slack_ns) {
      Offer(*transfer, now_ns);
    }
  }
  for (raft::NodeId peer : given_up) Finish(peer, false);
}

void SnapshotSender::Finish(raft::NodeId peer, bool ok) {
  auto it = transfers_.find(peer);
  CHECK(it != transfers_.end());
  std::shared_ptr<Transfer> transfer = it->second;
  transfers_.erase(it);
  worker_->Post([transfer] {
    transfer->source.reset();
    Remove(transfer->directory);
  });
  if (ok) {
    log::info("snapshot at index {} sent to node {}", transfer->snapshot.index, peer);
    catching_up_[peer] = {transfer->snapshot.index, transfer->last_heard_ns};
  }
  done_(peer, ok, transfer->snapshot.index);
}

void SnapshotSender::CancelAll() {
  while (!transfers_.empty()) Finish(transfers_.begin()->first, false);
  catching_up_.clear();
}

raft::Index SnapshotSender::KeepAfter(int64_t now_ns) {
  std::erase_if(catching_up_,
                [now_ns](const auto& peer) { return now_ns - peer.second.second > kCatchUpNs; });
  raft::Index index = UINT64_MAX;
  for (const auto& [peer, since] : catching_up_) index = std::min(index, since.first);
  for (const auto& [peer, transfer] : transfers_) {
    index = std::min(index, transfer->ready ? transfer->snapshot.index : transfer->at_least);
  }
  return index;
}

void SnapshotSender::SetRate(uint64_t bytes_per_second) {
  bytes_per_second_ = bytes_per_second;
  next_chunk_ns_ = 0;  // a low rate may have put it far ahead
}

std::vector<SnapshotProgress> SnapshotSender::Progress() const {
  std::vector<SnapshotProgress> all;
  for (const auto& [peer, transfer] : transfers_) all.push_back(transfer->progress);
  return all;
}

SnapshotReceiver::SnapshotReceiver(Transport* transport, Worker* worker, std::string directory,
                                   Received received)
    : transport_(transport),
      worker_(worker),
      directory_(std::move(directory)),
      received_(std::move(received)) {}

std::optional<SnapshotProgress> SnapshotReceiver::Progress(raft::NodeId leader,
                                                           raft::Index stale_index,
                                                           bool installing) const {
  if (!progress_) return std::nullopt;
  const bool is_current = progress_->phase == Phase::kInstalling
                              ? installing
                              : progress_->peer == leader && offered_index_ > stale_index;
  return is_current ? progress_ : std::nullopt;
}

std::optional<Alarm> SnapshotReceiver::CurrentAlarm(raft::Index stale_index) const {
  if (failures_ < kMaxFailures || offered_index_ <= stale_index) return std::nullopt;
  return Alarm{"snapshot_failing",
               "This node has repeatedly failed to store the leader's snapshot, and now tries "
               "once a minute. Its log names the cause."};
}

void SnapshotReceiver::Ack(const Incoming& incoming, engine::CheckpointPosition at, bool done,
                           bool refused, bool busy) {
  peer::SnapshotAck ack;
  ack.set_id(incoming.id);
  ack.set_file(at.file);
  ack.set_offset(at.offset);
  ack.set_done(done);
  ack.set_refused(refused);
  ack.set_busy(busy);
  transport_->Send(incoming.from, wire::Channel::kSnapshot,
                   wire::MakeFrame(wire::FrameType::kSnapshotAck, ack));
}

void SnapshotReceiver::PostWork(const std::shared_ptr<Incoming>& incoming,
                                std::function<void()> work) {
  ++incoming->unwritten;
  worker_->Post([this, incoming, work = std::move(work)] {
    work();
    worker_->PostBack([incoming] { --incoming->unwritten; });
  });
}

void SnapshotReceiver::OnOffer(raft::NodeId from, std::string_view body, raft::Index stale_index) {
  peer::SnapshotOffer offer;
  if (!offer.ParseFromArray(body.data(), static_cast<int>(body.size()))) return;
  auto incoming = std::make_shared<Incoming>();
  incoming->from = from;
  incoming->id = offer.id();
  incoming->total_bytes = offer.total_bytes();
  incoming->snapshot.index = offer.snapshot().index();
  incoming->snapshot.term = offer.snapshot().term();
  Result<raft::Membership> membership = raft::DecodeMembership(offer.snapshot().membership());
  if (!membership.ok()) return;
  incoming->snapshot.membership = std::move(*membership);
  if (incoming->snapshot.index <= stale_index) {
    Ack(*incoming, {}, false, true);
    return;
  }
  // The same offer again. Verifying a large copy takes longer than the leader waits in silence.
  if (incoming_ && incoming_->from == from && incoming_->id == incoming->id) {
    return Ack(*incoming_, incoming_->wanted, false, false, /*busy=*/incoming_->unwritten > 0);
  }
  if (std::exchange(offerer_, from) != from) failures_ = 0;
  if (failures_ >= kMaxFailures && ++ignored_offers_ % kOffersPerLateAttempt != 0) return;
  std::shared_ptr<Incoming> previous = std::move(incoming_);
  incoming_ = incoming;
  offered_index_ = incoming->snapshot.index;
  PostWork(incoming, [this, incoming, previous, manifest = offer.manifest(),
                      total_bytes = offer.total_bytes()] {
    if (previous) previous->sink.reset();
    if (!HasRoom(*incoming, total_bytes)) {
      // Not refused: the leader would make another one at once. It offers this one again.
      worker_->PostBack([this, incoming] {
        if (incoming_ != incoming) return;
        incoming_.reset();
        progress_ = {Phase::kWaitingForSpace, incoming->from, 0, incoming->total_bytes};
      });
      return;
    }
    log::info("receiving the snapshot at index {} from node {}, {} bytes", incoming->snapshot.index,
              incoming->from, total_bytes);
    Result<std::unique_ptr<engine::CheckpointSink>> sink =
        engine::CheckpointSink::Open(directory_, manifest);
    if (sink.ok()) incoming->sink = std::move(*sink);
    Proceed(incoming, sink.status());
  });
}

bool SnapshotReceiver::HasRoom(const Incoming& incoming, uint64_t total_bytes) {
  // What an earlier attempt has left is used again, or removed.
  uint64_t there = 0;
  std::error_code error;
  for (std::filesystem::directory_iterator file(directory_, error), end; !error && file != end;
       file.increment(error)) {
    const uint64_t bytes = file->file_size(error);
    if (!error) there += bytes;
  }
  const bool has_room = worker_->HasRoomFor(total_bytes - std::min(total_bytes, there));
  if (!has_room && has_room_) {
    log::warn(
        "the snapshot from node {} waits for disk space: it needs {} bytes in addition to the "
        "current state and disk-reserve",
        incoming.from, total_bytes);
  }
  has_room_ = has_room;
  return has_room;
}

void SnapshotReceiver::OnChunk(raft::NodeId from, std::string_view body) {
  peer::SnapshotChunk chunk;
  if (!chunk.ParseFromArray(body.data(), static_cast<int>(body.size()))) return;
  if (!incoming_ || incoming_->from != from || incoming_->id != chunk.id()) return;
  std::shared_ptr<Incoming> incoming = incoming_;
  PostWork(incoming, [this, incoming, chunk = std::move(chunk)] {
    if (!incoming->sink || incoming->finished) return;
    engine::CheckpointPosition wanted = incoming->sink->position();
    // An answer to a repeated chunk could make the leader send each following one twice too.
    if (wanted.file != chunk.file() || wanted.offset != chunk.offset()) return;
    Proceed(incoming, incoming->sink->Write(wanted, chunk.data()));
  });
}

void SnapshotReceiver::Proceed(const std::shared_ptr<Incoming>& incoming, Status status) {
  bool complete = status.ok() && incoming->sink->complete();
  if (complete) status = incoming->sink->Finish();
  // The manifest's checksums only show that these are the bytes that the leader has read.
  if (complete && status.ok()) status = engine::VerifyCheckpoint(directory_);
  if (complete || !status.ok()) {
    incoming->finished = true;
    incoming->sink.reset();
    if (!status.ok()) Remove(directory_);
  }
  engine::CheckpointPosition wanted;
  if (incoming->sink) wanted = incoming->sink->position();
  const uint64_t done_bytes =
      incoming->sink ? incoming->sink->received_bytes() : incoming->total_bytes;
  worker_->PostBack([this, incoming, status, complete, wanted, done_bytes] {
    if (incoming_ != incoming) return;
    if (!status.ok()) {
      log::warn("the snapshot from node {} failed: {}", incoming->from, status.ToString());
      if (!engine::storage::MayPass(status.message())) ++failures_;
      incoming_.reset();
      progress_.reset();
      Ack(*incoming, {}, false, true);
      return;
    }
    progress_ = {complete ? Phase::kInstalling : Phase::kReceiving, incoming->from, done_bytes,
                 incoming->total_bytes};
    if (complete) {
      incoming_.reset();
      failures_ = 0;
    }
    incoming->wanted = wanted;
    Ack(*incoming, wanted, complete, false);
    if (complete && !received_(incoming->snapshot)) {
      worker_->Post([this] { Remove(directory_); });
    }
  });
}

}  // namespace metastore::replica
