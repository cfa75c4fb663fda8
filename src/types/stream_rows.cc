#include "types/stream_rows.h"

#include "base/check.h"
#include "base/coding.h"

namespace metastore::types {
namespace {

// Before what an id or a name follows in a row's key.
constexpr size_t kTagEnd = 1;
constexpr size_t kIdBytes = 8 + 8;

void PutId(std::string* out, StreamId id) {
  PutVarint(out, id.ms);
  PutVarint(out, id.seq);
}
bool TakeId(std::string_view* in, StreamId* id) {
  return TakeVarint(in, &id->ms) && TakeVarint(in, &id->seq);
}

}  // namespace

void PutBigId(std::string* out, StreamId id) {
  PutBig64(out, id.ms);
  PutBig64(out, id.seq);
}
bool TakeBigId(std::string_view* in, StreamId* id) {
  return TakeBig64(in, &id->ms) && TakeBig64(in, &id->seq);
}
StreamId IdOf(std::string_view row) {
  CHECK_GE(row.size(), kTagEnd + kIdBytes);
  const char* at = row.data() + row.size() - kIdBytes;
  return {ReadBig64(at), ReadBig64(at + 8)};
}

std::string RowKey(char tag) {
  std::string key;
  key.reserve(kTagEnd + 8 + 8 + kIdBytes);
  key.push_back(tag);
  return key;
}
std::string RowKey(char tag, uint64_t group) {
  std::string key = RowKey(tag);
  PutBig64(&key, group);
  return key;
}

std::string EntryPrefix(uint64_t renewed) {
  return renewed == 0 ? RowKey(kEntry) : RowKey(kRenewedEntry, renewed);
}

std::string ClaimQueueKey(uint64_t group, StreamId id, const PendingEntry& pending) {
  std::string key = RowKey(kClaimQueue, group);
  const auto time = static_cast<uint64_t>(std::max<int64_t>(pending.delivered_ms, 0));
  PutBig64(&key, pending.consumer == kNoConsumer ? 0 : time + 1);
  PutBig64(&key, pending.order);
  PutBigId(&key, id);
  return key;
}

bool TakeInfo(std::string_view* rest, bool spread, StreamHeader* info) {
  if (!TakeId(rest, &info->last_id) || !TakeId(rest, &info->first_id) ||
      !TakeId(rest, &info->max_deleted_id) || !TakeVarint(rest, &info->entries_added) ||
      !TakeVarint(rest, &info->groups) || !TakeVarint(rest, &info->next_group)) {
    return false;
  }
  info->top_id = info->last_id;
  return !spread || rest->empty() ||
         (TakeVarint(rest, &info->erased) && TakeVarint(rest, &info->renewed) &&
          TakeId(rest, &info->top_id));
}
void PutInfo(std::string* rest, bool spread, const StreamHeader& info) {
  PutId(rest, info.last_id);
  PutId(rest, info.first_id);
  PutId(rest, info.max_deleted_id);
  PutVarint(rest, info.entries_added);
  PutVarint(rest, info.groups);
  PutVarint(rest, info.next_group);
  if (!spread || (info.erased == 0 && info.renewed == 0 && info.top_id == info.last_id)) return;
  PutVarint(rest, info.erased);
  PutVarint(rest, info.renewed);
  PutId(rest, info.top_id);
}

std::string EncodeGroup(const StreamGroup& group) {
  std::string value;
  PutVarint(&value, group.number);
  PutId(&value, group.last_id);
  PutVarint(&value, static_cast<uint64_t>(group.entries_read) + 1);
  PutVarint(&value, group.pending);
  PutVarint(&value, group.consumers);
  PutVarint(&value, group.next_consumer);
  // During an import, entries can lack a consumer although the group has no queue.
  const bool has_tail = group.last_order != 0 || group.released != 0;
  if (group.erased == 0 && group.renewed == 0 && group.low_id == kMinStreamId && !has_tail) {
    return value;
  }
  PutVarint(&value, group.erased);
  PutVarint(&value, group.renewed);
  PutId(&value, group.low_id);
  if (!has_tail) return value;
  PutVarint(&value, group.last_order);
  PutVarint(&value, group.released);
  PutId(&value, group.unqueued_id);
  return value;
}
std::optional<StreamGroup> DecodeGroup(std::string_view value) {
  StreamGroup group;
  uint64_t entries_read = 0;
  if (!TakeVarint(&value, &group.number) || !TakeId(&value, &group.last_id) ||
      !TakeVarint(&value, &entries_read) || !TakeVarint(&value, &group.pending) ||
      !TakeVarint(&value, &group.consumers) || !TakeVarint(&value, &group.next_consumer)) {
    return std::nullopt;
  }
  if (!value.empty() && (!TakeVarint(&value, &group.erased) ||
                         !TakeVarint(&value, &group.renewed) || !TakeId(&value, &group.low_id))) {
    return std::nullopt;
  }
  if (!value.empty() &&
      (!TakeVarint(&value, &group.last_order) || !TakeVarint(&value, &group.released) ||
       !TakeId(&value, &group.unqueued_id) || !value.empty())) {
    return std::nullopt;
  }
  group.entries_read = static_cast<int64_t>(entries_read - 1);
  return group;
}

std::string EncodeConsumer(const StreamConsumer& consumer) {
  std::string value;
  PutVarint(&value, static_cast<uint64_t>(consumer.seen_ms));
  PutVarint(&value, static_cast<uint64_t>(consumer.active_ms) + 1);
  PutVarint(&value, consumer.pending);
  return value.append(consumer.name);
}
std::optional<StreamConsumer> DecodeConsumer(uint64_t number, std::string_view value) {
  StreamConsumer consumer;
  consumer.number = number;
  uint64_t seen_ms = 0, active_ms = 0;
  if (!TakeVarint(&value, &seen_ms) || !TakeVarint(&value, &active_ms) ||
      !TakeVarint(&value, &consumer.pending)) {
    return std::nullopt;
  }
  consumer.seen_ms = static_cast<int64_t>(seen_ms);
  consumer.active_ms = static_cast<int64_t>(active_ms - 1);
  consumer.name = value;
  return consumer;
}

std::string EncodePending(const PendingEntry& pending) {
  std::string value;
  PutVarint(&value, pending.consumer);
  PutVarint(&value, static_cast<uint64_t>(pending.delivered_ms));
  PutVarint(&value, pending.deliveries);
  if (pending.order != 0) PutVarint(&value, 2 * pending.order + pending.queued);
  return value;
}
std::optional<PendingEntry> DecodePending(std::string_view value) {
  PendingEntry pending;
  uint64_t delivered_ms = 0, place = 0;
  if (!TakeVarint(&value, &pending.consumer) || !TakeVarint(&value, &delivered_ms) ||
      !TakeVarint(&value, &pending.deliveries) || (!value.empty() && !TakeVarint(&value, &place)) ||
      !value.empty()) {
    return std::nullopt;
  }
  pending.delivered_ms = static_cast<int64_t>(delivered_ms);
  pending.order = place / 2;
  pending.queued = place % 2 != 0;
  return pending;
}

bool TakeFields(std::string_view bytes, std::vector<std::string_view>* fields) {
  fields->clear();
  while (!bytes.empty()) {
    if (!TakeBytes(&bytes, &fields->emplace_back()) ||
        !TakeBytes(&bytes, &fields->emplace_back())) {
      return false;
    }
  }
  return true;
}
std::string EncodeFields(StreamFields fields) {
  CHECK(!fields.empty() && fields.size() % 2 == 0);
  size_t size = 0;
  for (std::string_view field : fields) size += field.size() + 10;
  std::string bytes;
  bytes.reserve(size);
  for (std::string_view field : fields) PutBytes(&bytes, field);
  return bytes;
}

bool TakePacked(std::string_view* packed, StreamId first, PackedEntry* entry) {
  uint64_t later_ms = 0;
  if (!TakeVarint(packed, &later_ms) || !TakeVarint(packed, &entry->id.seq) ||
      !TakeBytes(packed, &entry->fields)) {
    return false;
  }
  entry->id.ms = first.ms + later_ms;
  return true;
}
void PutPacked(std::string* packed, StreamId first, StreamId id, std::string_view fields) {
  PutVarint(packed, id.ms - first.ms);
  PutVarint(packed, id.seq);
  PutBytes(packed, fields);
}
std::vector<PackedEntry> PackedEntries(std::string_view packed, StreamId first) {
  std::vector<PackedEntry> entries;
  while (!packed.empty()) {
    CHECK_MSG(TakePacked(&packed, first, &entries.emplace_back()), "a packed stream is damaged");
  }
  return entries;
}

}  // namespace metastore::types
