#include "machine/shards/move_records.h"

#include "base/check.h"
#include "engine/core/released_versions.h"
#include "machine/fields.h"

namespace metastore::shards {
namespace {

using engine::Family;

constexpr std::string_view kOutgoingKey = "+move:o";
constexpr std::string_view kIncomingKey = "+move:i";
constexpr std::string_view kParkedKey = "+move:p";
constexpr std::string_view kHistoryKey = "+move:h";
constexpr std::string_view kFencePrefix = "+move:f";

std::string FenceKey(ShardId from) {
  std::string key(kFencePrefix);
  PutBig64(&key, from);
  return key;
}

template <class Move, class Slots, class Visit>
auto VisitOutgoing(Move& m, Slots& slots, Visit visit) {
  return visit(m.id, m.from, m.to, slots, m.phase, m.epoch, m.bytes, m.expiry_offset_ms, m.begun_ms,
               m.frozen_ms, m.decided_ms, m.revision, m.reason);
}

template <class Move, class Slots, class Visit>
auto VisitIncoming(Move& m, Slots& slots, Visit visit) {
  return visit(m.id, m.from, slots, m.prepared, m.expiry_offset_ms, m.shift_ms, m.touched_ms,
               m.steps, m.counts.keys, m.counts.expiring, m.counts.spread, m.counts.bytes);
}

template <class History, class Visit>
auto VisitHistory(History& h, Visit visit) {
  return visit(h.last_id, h.released, h.aborted, h.released_slots, h.released_bytes,
               h.last_freeze_ms, h.last_error);
}

constexpr auto kPutAll = [](const auto&... fields) {
  std::string out;
  PutFields(&out, fields...);
  return out;
};

auto TakeAll(std::string_view bytes) {
  return
      [bytes](auto&... fields) mutable { return TakeFields(&bytes, fields...) && bytes.empty(); };
}

template <class Move>
std::optional<Move> WithSlots(Move move, std::string_view bytes) {
  const std::optional<SlotSet> slots = SlotSet::Decode(bytes);
  if (!slots || slots->empty()) return std::nullopt;
  move.slots = *slots;
  return move;
}

template <class Record>
std::optional<Record> ReadMoveRecord(const engine::View& view, std::string_view key) {
  std::string value;
  if (!view.Get(Family::kSystem, key, &value)) return std::nullopt;
  std::optional<Record> record = Record::Decode(value);
  CHECK_MSG(record.has_value(), "a stored record of a slot move is damaged");
  return record;
}

}  // namespace

std::string Outgoing::Encode() const {
  const std::string encoded = slots.Encode();
  return VisitOutgoing(*this, encoded, kPutAll);
}

std::optional<Outgoing> Outgoing::Decode(std::string_view bytes) {
  Outgoing move;
  std::string_view encoded;
  if (!VisitOutgoing(move, encoded, TakeAll(bytes)) || move.phase > Phase::kAborted) return {};
  return WithSlots(move, encoded);
}

std::string Incoming::Encode() const {
  const std::string encoded = slots.Encode();
  return VisitIncoming(*this, encoded, kPutAll);
}

std::optional<Incoming> Incoming::Decode(std::string_view bytes) {
  Incoming move;
  std::string_view encoded;
  if (!VisitIncoming(move, encoded, TakeAll(bytes))) return std::nullopt;
  return WithSlots(move, encoded);
}

std::string MoveHistory::Encode() const { return VisitHistory(*this, kPutAll); }

std::optional<MoveHistory> MoveHistory::Decode(std::string_view bytes) {
  MoveHistory history;
  if (!VisitHistory(history, TakeAll(bytes))) return std::nullopt;
  return history;
}

std::optional<Outgoing> ReadOutgoing(const engine::View& view) {
  return ReadMoveRecord<Outgoing>(view, kOutgoingKey);
}

std::optional<Incoming> ReadIncoming(const engine::View& view) {
  return ReadMoveRecord<Incoming>(view, kIncomingKey);
}

std::optional<std::vector<Outgoing>> DecodeParked(std::string_view bytes) {
  std::vector<Outgoing> moves;
  for (std::string_view encoded; !bytes.empty();) {
    const auto move = TakeFields(&bytes, encoded) ? Outgoing::Decode(encoded) : std::nullopt;
    if (!move) return std::nullopt;
    moves.push_back(*move);
  }
  return moves;
}

std::vector<Outgoing> ReadParked(const engine::View& view) {
  std::string value;
  if (view.machine_version() < engine::kShardRepairs ||
      !view.Get(Family::kSystem, kParkedKey, &value))
    return {};
  std::optional<std::vector<Outgoing>> moves = DecodeParked(value);
  CHECK_MSG(moves.has_value(), "a stored record of a slot move is damaged");
  return std::move(*moves);
}

std::vector<Outgoing> ReadUnacknowledged(const engine::View& view) {
  std::vector<Outgoing> moves = ReadParked(view);
  const std::optional<Outgoing> last = ReadOutgoing(view);
  if (last && last->phase == Outgoing::Phase::kReleased) moves.push_back(*last);
  return moves;
}

void WriteParked(engine::Txn& txn, const std::vector<Outgoing>& moves) {
  if (moves.empty()) return txn.Delete(Family::kSystem, kParkedKey);
  std::string value;
  for (const Outgoing& move : moves) PutFields(&value, move.Encode());
  txn.Put(Family::kSystem, kParkedKey, std::move(value));
}

MoveHistory ReadMoveHistory(const engine::View& view) {
  return ReadMoveRecord<MoveHistory>(view, kHistoryKey).value_or(MoveHistory());
}

uint64_t ReadFence(const engine::View& view, ShardId from) {
  std::string value;
  uint64_t id = 0;
  if (view.Get(Family::kSystem, FenceKey(from), &value)) {
    CHECK_MSG(TakeAll(value)(id), "a stored record of a slot move is damaged");
  }
  return id;
}

void WriteOutgoing(engine::Txn& txn, const Outgoing& move) {
  txn.Put(Family::kSystem, kOutgoingKey, move.Encode());
}

void WriteIncoming(engine::Txn& txn, const Incoming& move) {
  txn.Put(Family::kSystem, kIncomingKey, move.Encode());
}

void WriteMoveHistory(engine::Txn& txn, const MoveHistory& history) {
  txn.Put(Family::kSystem, kHistoryKey, history.Encode());
}

void RaiseFence(engine::Txn& txn, ShardId from, uint64_t id) {
  if (id > ReadFence(txn, from)) txn.Put(Family::kSystem, FenceKey(from), kPutAll(id));
}

void EraseOutgoing(engine::Txn& txn) { txn.Delete(Family::kSystem, kOutgoingKey); }
void EraseIncoming(engine::Txn& txn) { txn.Delete(Family::kSystem, kIncomingKey); }

bool IsMoveRecord(std::string_view name, std::string_view value) {
  const std::string key = std::string(kMovePrefix).append(name);
  if (key == kOutgoingKey) return Outgoing::Decode(value).has_value();
  if (key == kIncomingKey) return Incoming::Decode(value).has_value();
  if (key == kParkedKey) return DecodeParked(value).has_value();
  if (key == kHistoryKey) return MoveHistory::Decode(value).has_value();
  uint64_t id = 0;
  return key.starts_with(kFencePrefix) && key.size() == FenceKey(0).size() && TakeAll(value)(id);
}

}  // namespace metastore::shards
