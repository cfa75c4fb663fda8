#include "rdb/chunk.h"

#include <bit>

#include "base/coding.h"
#include "base/memory_budget.h"
#include "rdb/piece.h"
#include "types/string_value.h"

namespace metastore::rdb {
namespace {

// The layout of a piece, for both directions. Numbers are varints, scores are be64, strings have a
// length, and a vector or optional has a count.
template <class Codec, class P>
void TransferPiece(Codec& codec, P& piece) {
  const auto fields = [&codec](auto&... field) { (codec.Field(field), ...); };
  fields(piece.type, piece.number, piece.last, piece.listpack_set);
  codec.Each(piece.elements, fields);
  codec.Each(piece.scores, fields);
  codec.Each(piece.deadlines_ms, fields);
  if (piece.type != types::Type::kStream) return;
  codec.Each(piece.entries, [&](auto& e) { fields(e.id, e.elements); });
  codec.Each(piece.totals, [&](auto& t) { fields(t.last_id, t.max_deleted_id, t.entries_added); });
  codec.Each(piece.groups, [&](auto& group) {
    fields(group.name, group.continued, group.last_id);
    codec.Each(group.entries_read, fields);
    codec.Each(group.consumers,
               [&](auto& c) { fields(c.name, c.continued, c.seen_ms, c.active_ms); });
    codec.Each(group.pending,
               [&](auto& p) { fields(p.id, p.owner, p.delivered_ms, p.deliveries); });
    codec.Each(group.assignments, [&](auto& a) { fields(a.id, a.owner); });
  });
  codec.Each(piece.producer_settings,
             [&](auto& s) { fields(s.duration_s, s.max_size, s.added, s.duplicates); });
  codec.Each(piece.messages, [&](auto& m) { fields(m.producer, m.name, m.id); });
}

struct PieceEncoder {
  template <class Number>
  void Field(Number number) {
    PutVarint(&out, static_cast<uint64_t>(number));
  }
  void Field(double score) { PutBig64(&out, std::bit_cast<uint64_t>(score)); }
  void Field(std::string_view bytes) { PutBytes(&out, bytes); }
  void Field(types::StreamId id) {
    Field(id.ms);
    Field(id.seq);
  }
  template <class T, class Transfer>
  void Each(const std::vector<T>& items, Transfer transfer) {
    Field(items.size());
    for (const T& item : items) transfer(item);
  }
  template <class T, class Transfer>
  void Each(const std::optional<T>& item, Transfer transfer) {
    Field(item.has_value());
    if (item) transfer(*item);
  }

  std::string out;
};

struct PieceDecoder {
  template <class Number>
  void Field(Number& number) {
    uint64_t wide = 0;
    ok = ok && TakeVarint(&in, &wide);
    number = static_cast<Number>(wide);
    ok = ok && static_cast<uint64_t>(number) == wide;
  }
  void Field(double& score) {
    uint64_t bits = 0;
    ok = ok && TakeBig64(&in, &bits);
    score = std::bit_cast<double>(bits);
  }
  void Field(std::string_view& bytes) {
    ok = ok && TakeBytes(&in, &bytes) && bytes.size() <= types::kMaxStringBytes;
  }
  void Field(types::StreamId& id) {
    Field(id.ms);
    Field(id.seq);
  }
  template <class T, class Transfer>
  void Each(std::vector<T>& items, Transfer transfer) {
    uint64_t count = 0;
    Field(count);
    ok = ok && count <= items_left && count <= in.size();
    if (!ok) return;
    items_left -= count;
    MemoryBudget::Hold(count * MemoryBudget::kElementBytes);
    items.resize(count);
    for (T& item : items) transfer(item);
  }
  template <class T, class Transfer>
  void Each(std::optional<T>& item, Transfer transfer) {
    bool present = false;
    Field(present);
    if (!present) return;
    item = T();
    transfer(*item);
  }

  std::string_view in;
  uint64_t items_left = kMaxPieceItems;
  bool ok = true;
};

bool TakeKey(std::string_view* in, KeyHeader* key) {
  uint8_t db = 0;
  uint64_t expire_at_ms = 0;
  if (!TakeByte(in, &db) || !TakeBytes(in, &key->name) || !TakeVarint(in, &expire_at_ms))
    return false;
  key->db = db;
  if (expire_at_ms != 0) key->expire_at_ms = static_cast<int64_t>(expire_at_ms);
  return db < engine::kDatabases && expire_at_ms <= INT64_MAX;
}

}  // namespace

void AppendKeyRecord(const KeyHeader& key, const Piece& piece, std::string* out) {
  const bool whole_string = piece.type == types::Type::kString && piece.number == 0 && piece.last;
  out->push_back(whole_string ? ChunkRecord::kString : ChunkRecord::kPiece);
  out->push_back(static_cast<char>(key.db));
  PutBytes(out, key.name);
  PutVarint(out, static_cast<uint64_t>(key.expire_at_ms.value_or(0)));
  if (whole_string) return PutBytes(out, piece.elements[0]);
  PieceEncoder encoder;
  TransferPiece(encoder, piece);
  PutBytes(out, encoder.out);
}

Status ChunkBuilder::AddPiece(const KeyHeader& key, const Piece& piece) {
  AppendKeyRecord(key, piece, &chunk_);
  // A full piece of short elements has few bytes, but is enough work for one chunk.
  return piece.last ? EndRecord() : Flush();
}

Status ChunkBuilder::AddLibrary(std::string_view code) {
  chunk_.push_back(ChunkRecord::kLibrary);
  PutBytes(&chunk_, code);
  return Flush();
}

Status ChunkBuilder::AddRecord(std::string_view record) {
  chunk_.append(record);
  return EndRecord();
}

Status ChunkBuilder::EndRecord() {
  return ++records_ < kMaxChunkRecords && chunk_.size() < kChunkBytes ? Status::Ok() : Flush();
}

Status ChunkBuilder::Flush() {
  records_ = 0;
  return chunk_.empty() ? Status::Ok() : emit_(std::exchange(chunk_, {}));
}

bool SplitChunk(std::string_view chunk, std::vector<ChunkRecord>* records) {
  records->clear();
  for (uint8_t kind = 0; TakeByte(&chunk, &kind);) {
    if (kind > ChunkRecord::kPiece || records->size() == kMaxChunkRecords) return false;
    ChunkRecord& record = records->emplace_back();
    record.kind = static_cast<ChunkRecord::Kind>(kind);
    if (kind != ChunkRecord::kLibrary && !TakeKey(&chunk, &record.key)) return false;
    if (!TakeBytes(&chunk, &record.body)) return false;
    if (kind == ChunkRecord::kString && record.body.size() > types::kMaxStringBytes) return false;
    if (kind == ChunkRecord::kLibrary && !chunk.empty()) return false;
  }
  return true;
}

bool DecodePiece(std::string_view body, Piece* piece) {
  piece->ClearContents();
  PieceDecoder decoder{body};
  TransferPiece(decoder, *piece);
  return decoder.ok && decoder.in.empty() && IsWellFormed(*piece);
}

}  // namespace metastore::rdb
