#include "features/changes/stream_writer.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/memory_budget.h"
#include "engine/core/slot_states.h"
#include "engine/core/system_keys.h"
#include "types/stream_rows.h"
#include "types/string_value.h"

namespace metastore::changes {
namespace {

using engine::Family;
using types::StreamId;

// Constants of the state machine.
constexpr size_t kEntryOverheadBytes = 192;
constexpr size_t kMaxDeferredBytes = 1 << 20;
// After a restore, consumers hold IDs of lost entries. None of them may precede the next ID by one.
constexpr uint64_t kSkippedByRaise = uint64_t{1} << 32;
constexpr uint64_t kMaxAdoptedSequence = uint64_t{1} << 52;

// Nullopt unless the key holds a stream without a TTL.
std::optional<types::Stream> FindLastingStream(const engine::View& view, std::string_view key) {
  const std::optional<types::Record> record = types::Find(view, 0, key);
  if (!record || record->header().type != types::Type::kStream || record->header().deadline_ms) {
    return std::nullopt;
  }
  return std::move(*types::Stream::Find(view, 0, key));
}

bool HoldsChanges(const types::Stream& stream) {
  bool holds_changes = stream.info().last_id.seq <= kMaxAdoptedSequence;
  stream.Get(stream.LastEntry(), [&](StreamId, types::StreamFields fields) {
    holds_changes = holds_changes && Change::Parse(fields).has_value();
    return false;
  });
  return holds_changes;
}

bool BelongsToAnotherShard(const engine::View& view, std::string_view key) {
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  if (states == nullptr) return false;
  const engine::SlotState state = states->OfKey(key);
  return !IsReadable(state) && state != engine::SlotState::kUnverified;
}

std::string_view EventOf(engine::Removal cause) {
  if (cause == engine::Removal::kExpired) return "expired";
  return cause == engine::Removal::kEvicted ? "evicted" : "del";
}

}  // namespace

Status CheckStreamKey(const engine::View& view, std::string_view key) {
  if (key.empty() || key == StreamSettings::Read(view).key || !types::Exists(view, 0, key)) {
    return Status::Ok();
  }
  const std::optional<types::Stream> stream = FindLastingStream(view, key);
  if (stream && HoldsChanges(*stream)) return Status::Ok();
  return {Code::kReply,
          "ERR the key for change-stream holds other data or has a TTL; delete it or choose "
          "another key"};
}

StreamWriter::StreamWriter(engine::Txn* txn) : txn_(txn), settings_(StreamSettings::Read(*txn)) {
  if (settings_.on()) {
    const std::optional<types::Stream> stream = FindLastingStream(*txn_, settings_.key);
    CHECK_MSG(stream.has_value(), "the change stream is on, but its key is missing");
    last_id_ = stream->info().last_id;
  } else if (std::string record; txn_->Get(Family::kSystem, engine::kLastChangeKey, &record)) {
    std::string_view bytes = record;
    CHECK_MSG(types::TakeBigId(&bytes, &last_id_), "the change stream's last ID is damaged");
  }
}

bool StreamWriter::Recognizes(int db, std::string_view key) const {
  // Only writers can open a value that an import has staged.
  if (types::WritableKey(*txn_, db, key).found() == nullptr) return false;
  const Result<types::WritableStream> stream = types::WritableStream::Open(*txn_, db, key);
  return stream.ok() && HoldsChanges(*stream);
}

// When other keys are recorded from here on, a sequence number is skipped: consumers see a gap.
void StreamWriter::FollowSettings() {
  StreamSettings next = StreamSettings::Of(engine::SettingsOf(*txn_));
  if (next == settings_) return;
  Append();
  const engine::KeyObservers::Bulk unrecorded(txn_->observers());
  const bool starts_over = next.key != settings_.key || next.patterns != settings_.patterns;
  if (starts_over && settings_.on()) {
    NextId();
    StoreLastId();
    // A former stream is an ordinary key. No client could read or delete it here.
    if (next.key != settings_.key && BelongsToAnotherShard(*txn_, settings_.key)) {
      types::WritableKey(*txn_, 0, settings_.key).Delete();
    }
  }
  settings_ = std::move(next);
  if (!settings_.on()) return;
  if (starts_over) StartStream();
  StoreLastId();
}

void StreamWriter::StartStream() {
  if (const std::optional<types::Stream> stream = FindLastingStream(*txn_, settings_.key)) {
    const StreamId used = stream->info().last_id;
    last_id_ = {std::max(last_id_.ms, used.ms), std::max(last_id_.seq, used.seq)};
  }
  const bool is_first = last_id_ == types::kMinStreamId;
  NextId();
  if (is_first) last_id_.seq = 0;
}

void StreamWriter::StoreLastId() {
  types::WritableStream stream = OpenStream();
  stream.set_last_id(last_id_);
  Trim(stream);
  stream.Save();
  std::string record;
  types::PutBigId(&record, last_id_);
  txn_->Put(Family::kSystem, engine::kLastChangeKey, std::move(record));
}

void StreamWriter::Trim(types::WritableStream& stream) const {
  uint64_t length = settings_.max_length;
  if (txn_->machine_version() >= engine::kBoundedWork) {
    length = std::min(length, stream.size() - stream.EntriesBeyondBytes(settings_.max_bytes));
  }
  stream.TrimToLength(length, UINT64_MAX);
}

void StreamWriter::Append() {
  if (!has_pending()) return;
  const engine::KeyObservers::Bulk unrecorded(txn_->observers());
  // Commands cannot get here, because they are rolled back. No other item may stop the replicas.
  if (!StreamIsIntact()) {
    types::WritableKey(*txn_, 0, settings_.key).Delete();
    StoreLastId();
  }
  stream_was_written_ = may_replace_last_ = false;
  if (!pending_.empty()) AppendPending();
  if (std::exchange(gap_is_due_, false)) {
    NextId();
    last_id_.seq += kSkippedByRaise;
    StoreLastId();
  }
}

void StreamWriter::AppendPending() {
  types::WritableStream stream = OpenStream();
  std::vector<std::string_view> entries(pending_.size());
  std::string_view bytes = bytes_;
  for (size_t i = entries.size(); i-- > 0; bytes.remove_suffix(entries[i].size())) {
    entries[i] = bytes.substr(pending_[i].offset);
  }
  stream.AppendEncoded(NextId(), entries);
  last_id_ = stream.info().last_id;
  Trim(stream);
  stream.Save();
  pending_.clear();
  bytes_.clear();
  if (pending_.capacity() * sizeof(Pending) + bytes_.capacity() > 4 * kMaxDeferredBytes) {
    pending_.shrink_to_fit();
    bytes_.shrink_to_fit();
  }
}

bool StreamWriter::MayDefer(std::span<const std::string_view> args) const {
  return !stream_was_written_ && !gap_is_due_ && bytes_.size() < kMaxDeferredBytes &&
         std::ranges::find(args, settings_.key) == args.end();
}

void StreamWriter::OnPut(int db, std::string_view key, const types::Header& header,
                         std::string_view payload) {
  if (!ShouldRecord(db, key)) return;
  Change change = {.db = db, .key = key, .event = "set", .type = types::TypeName(header.type)};
  if (header.deadline_ms) change.expires_at_ms = txn_->ToWallClock(*header.deadline_ms);
  if (!settings_.values || header.type != types::Type::kString) return Add(change);
  if (header.form != types::StringForm::kSpread) {
    if (payload.size() <= settings_.max_value_bytes) change.value = payload;
    return Add(change);
  }
  types::String spread(*txn_, types::Record(types::Record::Encode(header, payload)));
  if (spread.size() <= settings_.max_value_bytes) change.value = spread.Read();
  Add(change);
}

void StreamWriter::OnRemove(int db, std::string_view key, engine::Removal cause) {
  if (!ShouldRecord(db, key)) return;
  txn_->NewRevision();
  Add({.db = db, .key = key, .event = EventOf(cause)});
}

// A flush touches its database before it removes the keys.
void StreamWriter::OnTouchDatabase(int db) {
  touched_database_had_keys_ = types::DatabaseCounts(*txn_, db).keys > 0;
}

void StreamWriter::OnFlush(int db) {
  if (!touched_database_had_keys_) return;
  txn_->NewRevision();
  Add({.db = db, .event = "flushdb"});
}

void StreamWriter::OnSwap(int db, int other_db) {
  Add({.db = db, .event = "swapdb", .other_db = other_db});
}

void StreamWriter::AddMarker(std::string_view event, const MoveMarker& marker) {
  if (!on()) return;
  txn_->NewRevision();
  Add({.event = event, .move = marker});
}

void StreamWriter::OnAllRevised() {
  if (!std::exchange(gap_is_due_, true)) txn_->OnRollback([this] { gap_is_due_ = false; });
}

bool StreamWriter::StreamIsIntact() {
  if (!stream_was_written_) return true;
  const MemoryBudget unlimited(UINT64_MAX);  // the command can no longer fail for its memory
  const std::optional<types::Stream> stream = FindLastingStream(*txn_, settings_.key);
  return stream && stream->info().last_id == last_id_;
}

void StreamWriter::RollBackTo(uint64_t revision) {
  while (!pending_.empty() && pending_.back().revision > revision) {
    DropLast();
  }
  may_replace_last_ = false;
}

bool StreamWriter::ShouldRecord(int db, std::string_view key) {
  if (db != 0 || key != settings_.key) return settings_.Covers(key);
  if (!std::exchange(stream_was_written_, true)) {
    txn_->OnRollback([this] { stream_was_written_ = false; });
  }
  return false;
}

void StreamWriter::Add(Change change) {
  const size_t bytes = change.key.size() + change.value.value_or("").size();
  // The command pays for its entries now, while it can still be rolled back.
  MemoryBudget::Write(0, kEntryOverheadBytes + bytes);
  txn_->CountMade(bytes);

  // A command such as SINTERSTORE deletes its destination before it writes it.
  const bool is_write = change.event == "set" || change.event == "del";
  if (std::exchange(may_replace_last_, is_write) && is_write) {
    const Pending& last = pending_.back();
    if (last.db == change.db && bytes_.compare(last.key_offset, last.key_bytes, change.key) == 0) {
      DropLast();
    }
  }
  change.revision = static_cast<int64_t>(txn_->last_revision());
  const size_t offset = bytes_.size();
  const size_t key_offset = change.AppendTo(&bytes_);
  pending_.push_back({txn_->last_revision(), change.db, offset, key_offset, change.key.size()});
}

void StreamWriter::DropLast() {
  bytes_.resize(pending_.back().offset);
  pending_.pop_back();
}

StreamId StreamWriter::NextId() {
  const auto now_ms = static_cast<uint64_t>(std::max<int64_t>(1, txn_->wall_ms()));
  last_id_ = {std::max(last_id_.ms, now_ms), last_id_.seq + 1};
  return last_id_;
}

types::WritableStream StreamWriter::OpenStream() {
  Result<types::WritableStream> stream = types::WritableStream::Open(*txn_, 0, settings_.key);
  CHECK_OK(stream.status());
  return std::move(*stream);
}

}  // namespace metastore::changes
