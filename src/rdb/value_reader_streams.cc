// The streams of ValueReader. x* is a count followed by as many x, and a number in parentheses is
// the first RDB type that has the part. rdb_format.h describes the nodes.
//
//   stream   := node* length last_id (19: first_id max_deleted_id entries_added) group* (26: idmp)
//   group    := name last_id (19: entries_read) pending* consumer* (27: released:raw_id*)
//   pending  := raw_id delivered_ms:le64 deliveries
//   consumer := name seen_ms:le64 (21: active_ms:le64) raw_id*
//   idmp     := duration_s max_size (producer (name id)*)* added duplicates
#include <algorithm>

#include "base/coding.h"
#include "base/parse.h"
#include "rdb/rdb_format.h"
#include "rdb/value_reader.h"

namespace metastore::rdb {
namespace {

using types::StreamId;

// Charges for the rows of an entry; and of a group, consumer, pending entry or message.
constexpr uint64_t kEntryBytes = 192;
constexpr uint64_t kGroupRowsBytes = 256;

constexpr std::string_view kInvalidNode = "an invalid stream node";
constexpr std::string_view kInvalidOwner = "a pending entry without exactly one owner";

}  // namespace

struct ValueReader::StreamNode {
  bool Number(int64_t* number) {
    std::string_view digits;
    return parts.Next(&digits) && ParseInt64(digits, number);
  }
  bool FieldCount(int64_t* count) { return Number(count) && *count >= 0 && *count <= max_fields; }

  CompactReader parts;
  StreamId base;
  int64_t max_fields = 0;
  std::vector<std::string> shared_names = {};
};

bool ValueReader::TakeId(StreamId* id) {
  return decoder_.Length(&id->ms) && decoder_.Length(&id->seq);
}

bool ValueReader::TakeRawId(StreamId* id) { return in_.Big(8, &id->ms) && in_.Big(8, &id->seq); }

bool ValueReader::TakeName(std::string_view* name) {
  if (!decoder_.String(name)) return false;
  *name = decoder_.Keep(*name);
  bytes_ += name->size();
  return true;
}

bool ValueReader::ReadStream(uint8_t type) {
  stream_length_ = 0;
  last_entry_ = types::kMinStreamId;
  return ReadCounted(types::Type::kStream, [this] { return TakeStreamNode(); }) &&
         TakeStreamTotals(type) &&
         ReadCounted(types::Type::kStream, [this, type] { return TakeGroup(type); }) &&
         (type < kRdbStream4 || TakeIdempotence());
}

bool ValueReader::TakeStreamNode() {
  std::string_view raw_id;
  if (!decoder_.String(&raw_id) || raw_id.size() != 16) return decoder_.Fail(kInvalidNode);
  const StreamId base{ReadBig64(raw_id.data()), ReadBig64(raw_id.data() + 8)};
  return decoder_.WithString(options_.piece_bytes, [this, &base](Input& body) {
    if (decoder_.is_payload() && !ChargeStreamNode(body.buffered())) return false;
    const int64_t max_fields = decoder_.is_payload() ? INT32_MAX : kMaxPieceItems / 4;
    StreamNode node{{Form::kListpack, &body, back_lengths_}, base, max_fields};
    return TakeStreamEntries(node) || decoder_.Fail(kInvalidNode);
  });
}

// All parts of a node must fit in the limit together, whichever of them are kept.
bool ValueReader::ChargeStreamNode(std::string_view listpack) {
  Input body(listpack);
  CompactReader parts(Form::kListpack, &body, back_lengths_);
  uint64_t spent = 0;
  for (std::string_view part; parts.Next(&part); spent += kElementBytes + part.size()) {
    if (!decoder_.Spend(kElementBytes + part.size())) return false;
  }
  decoder_.Refund(spent);
  return parts.finished() || decoder_.Fail(kInvalidNode);
}

bool ValueReader::TakeStreamEntries(StreamNode& node) {
  constexpr size_t kHeaderNumbers = 3;
  int64_t live = 0, erased = 0, names = 0, zero = 0;
  if (!node.Number(&live) || !node.Number(&erased) || !node.FieldCount(&names)) return false;
  if (live < 0 || erased < 0) return false;
  std::string_view part;
  for (; names > 0; --names) {
    if (!node.parts.Next(&part)) return false;
    node.shared_names.emplace_back(part);
  }
  if (!decoder_.Spend(kElementBytes * (kHeaderNumbers + node.shared_names.size()))) return false;
  if (!node.Number(&zero) || zero != 0) return false;
  while (node.parts.Next(&part)) {
    int64_t flags = 0;
    if (!ParseInt64(part, &flags) || flags < 0 || flags > (kEntryErased | kEntrySameFields))
      return false;
    if (!SplitIfFull() || !TakeStreamEntry(node, flags)) return false;
    --((flags & kEntryErased) != 0 ? erased : live);
  }
  return node.parts.finished() && live == 0 && erased == 0;
}

bool ValueReader::TakeStreamEntry(StreamNode& node, int64_t flags) {
  const bool shares_names = (flags & kEntrySameFields) != 0;
  const bool erased = (flags & kEntryErased) != 0;
  int64_t ms = 0, seq = 0, fields = std::ssize(node.shared_names), parts = 0;
  if (!node.Number(&ms) || !node.Number(&seq)) return false;
  if (!shares_names && !node.FieldCount(&fields)) return false;
  std::vector<std::string_view>& elements = piece_.elements;
  const size_t first = elements.size();
  const auto strings = static_cast<size_t>(shares_names ? fields : 2 * fields);
  for (size_t i = 0; i < strings; ++i) {
    std::string_view part;
    if (!node.parts.Next(&part)) return false;
    if (erased) continue;
    if (shares_names) elements.push_back(node.shared_names[i]);
    elements.push_back(decoder_.Keep(part));
  }
  if (!node.Number(&parts) || parts != (shares_names ? fields + 3 : 2 * fields + 4)) return false;
  if (!Charge(kEntryBytes)) return false;
  if (erased) return decoder_.Spend(kElementBytes * (strings + 1));
  // The differences wrap around.
  const StreamId id{node.base.ms + static_cast<uint64_t>(ms),
                    node.base.seq + static_cast<uint64_t>(seq)};
  if (id <= last_entry_ || fields == 0) return false;
  for (size_t i = first; i < elements.size(); ++i) {
    if (!Charge(kElementBytes + elements[i].size())) return false;
    if (shares_names && i % 2 == 0) elements[i] = decoder_.storage().Copy(elements[i]);
  }
  piece_.entries.push_back({id, elements.size() - first});
  last_entry_ = id;
  ++stream_length_;
  return true;
}

bool ValueReader::TakeStreamTotals(uint8_t type) {
  Piece::Totals totals;
  uint64_t length = 0;
  if (!decoder_.Length(&length) || !TakeId(&totals.last_id)) return false;
  totals.entries_added = length;
  if (type >= kRdbStream2 && !(decoder_.SkipLengths(2) && TakeId(&totals.max_deleted_id) &&
                               decoder_.Length(&totals.entries_added))) {
    return false;
  }
  // XSETID can leave max_deleted_id above last_id.
  if (length != stream_length_ || totals.last_id < last_entry_ || totals.entries_added < length ||
      totals.entries_added > INT64_MAX) {
    if (!is_tolerant()) return decoder_.Fail("a stream whose counters contradict its entries");
    // Servers load such a stream without counting its entries, and then save it as it is.
    corrected_counters_ = true;
    totals.last_id = std::max(totals.last_id, last_entry_);
    if (type < kRdbStream2 || totals.entries_added > INT64_MAX) totals.entries_added = 0;
    totals.entries_added = std::max(totals.entries_added, stream_length_);
  }
  piece_.totals = totals;
  return true;
}

bool ValueReader::TakeGroup(uint8_t type) {
  Piece::Group group;
  if (!Charge(kGroupRowsBytes) || !TakeName(&group.name) || !TakeId(&group.last_id)) return false;
  uint64_t entries_read = 0, pending = 0, consumers = 0, assigned = 0;
  if (type >= kRdbStream2) {
    if (!decoder_.Length(&entries_read)) return false;
    group.entries_read = static_cast<int64_t>(entries_read);
    if (*group.entries_read < types::kUnknownEntriesRead) {
      if (!is_tolerant()) return decoder_.Fail("a negative count");
      corrected_counters_ = true;
      group.entries_read = types::kUnknownEntriesRead;
    }
  }
  piece_.groups.push_back(std::move(group));
  if (!decoder_.Count(&pending) || !TakePendingEntries(pending)) return false;
  if (!decoder_.Count(&consumers)) return false;
  for (; consumers > 0; --consumers) {
    if (!SplitGroupIfFull() || !TakeConsumer(type, &assigned)) return false;
  }
  if (type >= kRdbStream5 && !TakeAssignments(/*released=*/true, &assigned)) return false;
  return (assigned == pending || decoder_.Fail(kInvalidOwner)) && CheckConsumers();
}

bool ValueReader::CheckConsumers() {
  return HasDistinctConsumers(piece_.groups.back()) || decoder_.Fail("a duplicate consumer");
}

// The next piece continues the current group and consumer.
bool ValueReader::SplitGroupIfFull() {
  if (!full()) return true;
  const Piece::Group& before = piece_.groups.back();
  const std::string group_name(before.name);
  const bool has_consumer = !before.consumers.empty();
  const std::string consumer_name(has_consumer ? before.consumers.back().name : "");
  if (!CheckConsumers() || !EndPiece(false)) return false;
  Piece::Group& group = piece_.groups.emplace_back();
  group.name = decoder_.storage().Copy(group_name);
  group.continued = true;
  if (has_consumer) group.consumers.push_back({decoder_.storage().Copy(consumer_name), true});
  return true;
}

bool ValueReader::TakePendingEntries(uint64_t count) {
  StreamId previous;
  for (uint64_t i = 0; i < count; ++i) {
    Piece::Pending pending;
    if (!TakeRawId(&pending.id) || !TakeTime(&pending.delivered_ms) ||
        !decoder_.Length(&pending.deliveries))
      return false;
    if (i > 0 && pending.id <= previous) return decoder_.Fail("pending entries out of order");
    if (!SplitGroupIfFull() || !Charge(kGroupRowsBytes)) return false;
    piece_.groups.back().pending.push_back(pending);
    previous = pending.id;
  }
  return true;
}

bool ValueReader::TakeConsumer(uint8_t type, uint64_t* assigned) {
  Piece::Consumer consumer;
  if (!Charge(kGroupRowsBytes) || !TakeName(&consumer.name) || !TakeTime(&consumer.seen_ms))
    return false;
  // Redis makes the same assumption for the older types.
  int64_t active_ms = consumer.seen_ms;
  if (type >= kRdbStream3 && !in_.SignedLittle(8, &active_ms)) return false;
  consumer.active_ms = std::max(active_ms, types::kNeverActive);
  piece_.groups.back().consumers.push_back(consumer);
  return TakeAssignments(/*released=*/false, assigned);
}

bool ValueReader::TakeAssignments(bool released, uint64_t* assigned) {
  uint64_t count = 0;
  if (!decoder_.Count(&count)) return false;
  for (StreamId id; count > 0; --count, ++*assigned) {
    if (!SplitGroupIfFull() || !TakeRawId(&id)) return false;
    Piece::Group& group = piece_.groups.back();
    const uint64_t owner = released ? Piece::kReleased : group.consumers.size() - 1;
    const auto found = std::ranges::lower_bound(group.pending, id, {}, &Piece::Pending::id);
    const bool in_piece = found != group.pending.end() && found->id == id;
    if (in_piece ? found->owner != Piece::kUnassigned : !group.continued)
      return decoder_.Fail(kInvalidOwner);
    if (in_piece) found->owner = owner;
    // Releases are always listed, because their order matters.
    if (in_piece && !released) continue;
    if (!Charge(kGroupRowsBytes)) return false;
    group.assignments.push_back({id, owner});
  }
  return true;
}

bool ValueReader::TakeIdempotence() {
  types::ProducerSettings settings;
  if (!decoder_.Length(&settings.duration_s) || !decoder_.Length(&settings.max_size)) return false;
  if (!AreValid(settings)) return decoder_.Fail("invalid limits for idempotent producers");
  std::string producer;
  const auto take_message = [&] {
    types::ProducerMessage message;
    if (!TakeName(&message.name) || !TakeId(&message.id)) return false;
    if (!Charge(kGroupRowsBytes + 3 * (producer.size() + message.name.size()))) return false;
    message.producer = decoder_.storage().Copy(producer);
    piece_.producer_settings = settings;
    piece_.messages.push_back(message);
    return true;
  };
  const auto take_producer = [&] {
    std::string_view name;
    if (!decoder_.String(&name)) return false;
    producer = name;
    return ReadCounted(types::Type::kStream, take_message);
  };
  if (!ReadCounted(types::Type::kStream, take_producer)) return false;
  if (!decoder_.Length(&settings.added) || !decoder_.Length(&settings.duplicates)) return false;
  if (settings != types::ProducerSettings()) piece_.producer_settings = settings;
  return true;
}

}  // namespace metastore::rdb
