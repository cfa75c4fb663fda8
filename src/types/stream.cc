#include "types/stream.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/dry_run.h"
#include "base/memory_budget.h"
#include "engine/core/system_keys.h"
#include "engine/core/uncharged.h"
#include "types/core/element_observer.h"
#include "types/stream_rows.h"

namespace metastore::types {

namespace {

template <class T>
T Sound(std::optional<T> decoded) {
  CHECK_MSG(decoded.has_value(), "a stream's row is damaged");
  return std::move(*decoded);
}

}  // namespace

bool StreamId::Increment() {
  if (*this == kMaxStreamId) return false;
  if (++seq == 0) ++ms;
  return true;
}

bool StreamId::Decrement() {
  if (*this == kMinStreamId) return false;
  if (seq-- == 0) --ms;
  return true;
}

std::string StreamId::ToString() const { return std::to_string(ms) + "-" + std::to_string(seq); }

Result<Stream> Stream::Find(const engine::View& view, int db, std::string_view key) {
  Result<Record> record = FindCollection(view, db, key, Type::kStream);
  if (!record.ok()) return record.status();
  std::string_view rest = record->payload();
  const CollectionHeader header = CollectionHeader::Take(&rest);
  Stream stream(view);
  stream.Load(header, rest);
  return stream;
}

void Stream::Load(const CollectionHeader& header, std::string_view rest) {
  header_ = header;
  CHECK_MSG(TakeInfo(&rest, header.spread(), &info_), "a stream's record is damaged");
  packed_ = rest;
}

std::string Stream::EntryKey(StreamId id) const {
  std::string key = EntryPrefix(info_.renewed);
  PutBigId(&key, id);
  return key;
}
std::string Stream::GroupKey(std::string_view name) const { return RowKey(kGroup).append(name); }
std::string Stream::ConsumerNameKey(uint64_t group, std::string_view name) const {
  return RowKey(kConsumerName, group).append(name);
}
std::string Stream::ConsumerKey(uint64_t group, uint64_t consumer) const {
  std::string key = RowKey(kConsumer, group);
  PutBig64(&key, consumer);
  return key;
}
std::string Stream::PendingKey(const StreamGroup& group, StreamId id) const {
  std::string key = RowKey(kPending, PendingNumber(group));
  PutBigId(&key, id);
  return key;
}
std::string Stream::PendingOfKey(const StreamGroup& group, uint64_t consumer, StreamId id) const {
  std::string key = RowKey(kPendingOf, PendingNumber(group));
  PutBig64(&key, consumer);
  PutBigId(&key, id);
  return key;
}

void Stream::ForEach(StreamId first, StreamId last, const VisitStreamEntry& visit,
                     Needs needs) const {
  if (header_.count == 0) return;
  // Rows before the first entry may be many that were trimmed and are not compacted away yet.
  first = std::max(first, info_.first_id);
  last = std::min(last, info_.top_id);
  if (first > last) return;
  std::vector<std::string_view> fields;
  if (!header_.spread()) {
    for (const PackedEntry& entry : PackedEntries(packed_, info_.first_id)) {
      if (entry.id < first) continue;
      if (entry.id > last) return;
      CHECK_MSG(TakeFields(entry.fields, &fields), "a packed stream is damaged");
      if (!visit(entry.id, fields)) return;
    }
    return;
  }
  const bool skips = needs == Needs::kIds && MaySkipValues(*view_);
  const std::string begin = EntryKey(first);
  auto it = entries().NewIterator(begin, EntryKey(last).append(1, '\0'));
  for (it->Seek(begin); it->Valid(); it->Next()) {
    CHECK_MSG(skips || TakeFields(it->value(), &fields), "a stream's entry is damaged");
    if (!visit(IdOf(it->key()), fields)) return;
  }
}

void Stream::ForEachReverse(StreamId first, StreamId last, const VisitStreamEntry& visit,
                            Needs needs) const {
  if (header_.count == 0) return;
  first = std::max(first, info_.first_id);
  last = std::min(last, info_.top_id);
  if (first > last) return;
  std::vector<std::string_view> fields;
  if (!header_.spread()) {
    const std::vector<PackedEntry> entries = PackedEntries(packed_, info_.first_id);
    for (auto entry = entries.rbegin(); entry != entries.rend(); ++entry) {
      if (entry->id > last) continue;
      if (entry->id < first) return;
      CHECK_MSG(TakeFields(entry->fields, &fields), "a packed stream is damaged");
      if (!visit(entry->id, fields)) return;
    }
    return;
  }
  const bool skips = needs == Needs::kIds && MaySkipValues(*view_);
  const std::string end = EntryKey(last);
  auto it = entries().NewIterator(EntryKey(first), std::string(end).append(1, '\0'));
  for (it->SeekForPrev(end); it->Valid(); it->Prev()) {
    CHECK_MSG(skips || TakeFields(it->value(), &fields), "a stream's entry is damaged");
    if (!visit(IdOf(it->key()), fields)) return;
  }
}

bool Stream::Get(StreamId id, const VisitStreamEntry& visit) const {
  if (header_.count == 0 || id < info_.first_id || id > info_.last_id) return false;
  std::vector<std::string_view> fields;
  if (!header_.spread()) {
    for (const PackedEntry& entry : PackedEntries(packed_, info_.first_id)) {
      if (entry.id != id) continue;
      CHECK_MSG(TakeFields(entry.fields, &fields), "a packed stream is damaged");
      visit(id, fields);
      return true;
    }
    return false;
  }
  std::string value;
  if (!entries().Get(EntryKey(id), &value)) return false;
  CHECK_MSG(TakeFields(value, &fields), "a stream's entry is damaged");
  visit(id, fields);
  return true;
}

bool Stream::Contains(StreamId id) const {
  if (header_.paged) return entries().Get(EntryKey(id), nullptr);
  return Get(id, [](StreamId, StreamFields) { return true; });
}

bool Stream::HasAfter(StreamId id) const {
  if (!id.Increment()) return false;
  bool found = false;
  const auto note = [&](StreamId, StreamFields) {
    found = true;
    return false;
  };
  ForEach(id, kMaxStreamId, note, Needs::kIds);
  return found;
}

uint64_t Stream::EntriesBeyondBytes(uint64_t max_bytes) const {
  if (!header_.paged) return 0;
  return Tree(*view_, header_.id, TreeKind::kElements).RowsBeyondWeight(max_bytes);
}

StreamId Stream::LastEntry() const {
  StreamId last;
  const auto note = [&](StreamId id, StreamFields) {
    last = id;
    return false;
  };
  ForEachReverse(kMinStreamId, kMaxStreamId, note, Needs::kIds);
  return last;
}

bool Stream::HasErasedFrom(StreamId from) const {
  if (header_.count == 0 || info_.max_deleted_id == kMinStreamId) return false;
  return info_.first_id <= info_.max_deleted_id && from <= info_.max_deleted_id;
}

std::optional<int64_t> Stream::EntriesUpTo(StreamId id) const {
  const uint64_t added = info_.entries_added;
  if (added == 0) return 0;
  if (header_.count == 0 && id <= info_.last_id) return static_cast<int64_t>(added);
  if (id == info_.last_id) return static_cast<int64_t>(added);
  if (id > info_.last_id) return std::nullopt;
  if (info_.max_deleted_id == kMinStreamId || info_.max_deleted_id < info_.first_id) {
    if (id < info_.first_id) return static_cast<int64_t>(added - header_.count);
    if (id == info_.first_id) return static_cast<int64_t>(added - header_.count + 1);
  }
  return std::nullopt;
}

std::optional<int64_t> Stream::Lag(const StreamGroup& group) const {
  if (header_.count == 0) return 0;
  // Nothing was deleted from the middle, and the group has read nothing that is left.
  if (group.last_id < info_.first_id && info_.max_deleted_id < info_.first_id) {
    return static_cast<int64_t>(header_.count);
  }
  std::optional<int64_t> read;
  if (group.entries_read != kUnknownEntriesRead && !HasErasedFrom(group.last_id)) {
    read = group.entries_read;
  } else {
    read = EntriesUpTo(group.last_id);
  }
  if (!read || *read == kUnknownEntriesRead) return std::nullopt;
  return static_cast<int64_t>(info_.entries_added - static_cast<uint64_t>(*read));
}

std::optional<StreamGroup> Stream::FindGroup(std::string_view name) const {
  std::string value;
  if (info_.groups == 0 || !groups().Get(GroupKey(name), &value)) return std::nullopt;
  return Sound(DecodeGroup(value));
}

void Stream::ForEachGroup(const VisitStreamGroup& visit) const {
  if (info_.groups == 0) return;
  const std::string begin = GroupKey({});
  auto it = groups().NewIterator(begin, engine::PrefixEnd(begin));
  for (it->Seek(begin); it->Valid(); it->Next()) {
    if (!visit(it->key().substr(begin.size()), Sound(DecodeGroup(it->value())))) return;
  }
}

std::optional<StreamConsumer> Stream::FindConsumer(const StreamGroup& group,
                                                   std::string_view name) const {
  std::string value;
  if (!groups().Get(ConsumerNameKey(group.number, name), &value)) return std::nullopt;
  std::string_view rest = value;
  uint64_t number = 0;
  CHECK_MSG(TakeVarint(&rest, &number), "a stream's row is damaged");
  return GetConsumer(group, number);
}

StreamConsumer Stream::GetConsumer(const StreamGroup& group, uint64_t number) const {
  if (number == kNoConsumer) return {};
  std::string value;
  CHECK_MSG(groups().Get(ConsumerKey(group.number, number), &value),
            "a stream's consumer is missing");
  return Sound(DecodeConsumer(number, value));
}

void Stream::ForEachConsumer(const StreamGroup& group, const VisitStreamConsumer& visit) const {
  if (group.consumers == 0) return;
  const std::string begin = ConsumerNameKey(group.number, {});
  auto it = groups().NewIterator(begin, engine::PrefixEnd(begin));
  for (it->Seek(begin); it->Valid(); it->Next()) {
    std::string_view value = it->value();
    uint64_t number = 0;
    CHECK_MSG(TakeVarint(&value, &number), "a stream's row is damaged");
    if (!visit(GetConsumer(group, number))) return;
  }
}

std::optional<PendingEntry> Stream::FindPending(const StreamGroup& group, StreamId id) const {
  std::string value;
  if (group.pending == 0 || !groups().Get(PendingKey(group, id), &value)) {
    return std::nullopt;
  }
  return Sound(DecodePending(value));
}

void Stream::ForEachPending(const StreamGroup& group, StreamId first, StreamId last,
                            const VisitPending& visit) const {
  first = std::max(first, group.low_id);
  if (group.pending == 0 || first > last) return;
  const std::string begin = PendingKey(group, first);
  auto it = groups().NewIterator(begin, PendingKey(group, last).append(1, '\0'));
  for (it->Seek(begin); it->Valid(); it->Next()) {
    if (!visit(IdOf(it->key()), Sound(DecodePending(it->value())))) return;
  }
}

void Stream::ForEachPendingOf(const StreamGroup& group, uint64_t consumer, StreamId first,
                              StreamId last, const VisitPending& visit) const {
  first = std::max(first, group.low_id);
  if (group.pending == 0 || first > last) return;
  const std::string begin = PendingOfKey(group, consumer, first);
  auto it = groups().NewIterator(begin, PendingOfKey(group, consumer, last).append(1, '\0'));
  for (it->Seek(begin); it->Valid(); it->Next()) {
    const StreamId id = IdOf(it->key());
    std::optional<PendingEntry> pending = FindPending(group, id);
    CHECK_MSG(pending.has_value(), "a stream's pending entry is missing");
    if (!visit(id, *pending)) return;
  }
}

StreamId Stream::LastPending(const StreamGroup& group) const {
  if (group.pending == 0) return kMinStreamId;
  const std::string end = PendingKey(group, kMaxStreamId);
  auto it = groups().NewIterator(PendingKey(group, group.low_id), std::string(end).append(1, '\0'));
  it->SeekForPrev(end);
  return it->Valid() ? IdOf(it->key()) : kMinStreamId;
}

std::vector<StreamId> Stream::ReleasedIds(const StreamGroup& group) const {
  std::multimap<uint64_t, StreamId> by_order;
  if (group.released == 0) return {};
  ForEachPendingOf(group, kNoConsumer, kMinStreamId, kMaxStreamId,
                   [&](StreamId id, const PendingEntry& pending) {
                     MemoryBudget::HoldElement(0);
                     by_order.emplace(pending.order, id);
                     return true;
                   });
  std::vector<StreamId> ids;
  for (const auto& [order, id] : by_order) ids.push_back(id);
  return ids;
}

Result<WritableStream> WritableStream::Open(engine::Txn& txn, int db, std::string_view key) {
  Result<WritableCollection> opened = WritableCollection::Open(txn, db, key, Type::kStream);
  if (!opened.ok()) return opened.status();
  WritableStream stream(std::move(*opened));
  if (stream.existed()) stream.Load(stream.collection_.header(), stream.collection_.rest());
  return stream;
}

void WritableStream::Append(StreamId id, StreamFields fields) {
  CHECK(id > info_.last_id);
  if (ElementObserver* observer = ElementObserver::Of(txn())) [[unlikely]] {
    observer->OnAppend(collection_.place(), id, fields);
  }
  std::string bytes = EncodeFields(fields);
  if (!header_.spread() &&
      (header_.count >= kMaxPackedElements || packed_.size() + bytes.size() > kMaxPackedBytes)) {
    Spread();
  }
  if (header_.count == 0) info_.first_id = id;
  if (header_.spread()) {
    entries().Put(EntryKey(id), bytes);
  } else {
    PutPacked(&packed_, info_.first_id, id, bytes);
  }
  ++header_.count;
  header_.Grew(0);
  ++info_.entries_added;
  info_.last_id = info_.top_id = id;
}

void WritableStream::AppendEncoded(StreamId first, std::span<const std::string_view> encoded) {
  CHECK(first > info_.last_id);
  CHECK(!encoded.empty());
  if (!header_.spread()) Spread();
  const std::string prefix = EntryPrefix(info_.renewed);
  std::string keys;
  for (size_t i = 0; i < encoded.size(); ++i) {
    info_.last_id = info_.top_id = {first.ms, first.seq + i};
    PutBigId(&keys.append(prefix), info_.last_id);
  }
  const size_t key_bytes = keys.size() / encoded.size();
  std::vector<engine::Page::Entry> rows(encoded.size());
  for (size_t i = 0; i < rows.size(); ++i) {
    rows[i] = {std::string_view(keys).substr(i * key_bytes, key_bytes), encoded[i]};
  }
  entries().Append(rows);
  if (header_.count == 0) info_.first_id = first;
  header_.count += rows.size();
  header_.Grew(0);
  info_.entries_added += rows.size();
}

void WritableStream::Spread() {
  const std::string packed = std::exchange(packed_, {});
  collection_.Spread();
  header_.id = collection_.header().id;
  header_.paged = collection_.header().paged;
  for (const PackedEntry& entry : PackedEntries(packed, info_.first_id)) {
    entries().Put(EntryKey(entry.id), entry.fields);
    info_.top_id = entry.id;
  }
}

void WritableStream::Repack(const std::function<bool(StreamId id)>& keep) {
  const std::string packed = std::exchange(packed_, {});
  const StreamId old_first = std::exchange(info_.first_id, kMinStreamId);
  header_.count = 0;
  for (const PackedEntry& entry : PackedEntries(packed, old_first)) {
    if (!keep(entry.id)) continue;
    if (header_.count++ == 0) info_.first_id = entry.id;
    PutPacked(&packed_, info_.first_id, entry.id, entry.fields);
  }
}

bool WritableStream::Erase(StreamId id, bool is_trim) {
  if (!Contains(id)) return false;
  if (!is_trim && ElementObserver::Of(txn()) != nullptr) [[unlikely]] {
    const KeyPlace place = collection_.place();
    ElementObserver::Edit(txn(), place.db, {"XDEL", place.key, id.ToString()});
  }
  if (!is_trim) info_.max_deleted_id = std::max(info_.max_deleted_id, id);
  if (!header_.spread()) {
    Repack([id](StreamId other) { return other != id; });
    return true;
  }
  entries().Delete(EntryKey(id));
  --header_.count;
  if (id != info_.first_id) {
    ++erased_;
    top_id_is_old_ |= id == info_.top_id;
    return true;
  }
  StreamId first;
  const auto note = [&](StreamId next, StreamFields) {
    first = next;
    return false;
  };
  UnlessMissed([&] { ForEach(id, kMaxStreamId, note, Needs::kIds); });
  info_.first_id = first;
  return true;
}

uint64_t WritableStream::TrimWhile(uint64_t most, const std::function<bool(StreamId id)>& take) {
  if (header_.unpaged()) return Trimmed(TrimUnpaged(most, take));
  uint64_t removed = 0;
  bool taking = true;
  Repack([&](StreamId id) {
    taking = taking && removed < most && take(id);
    removed += taking;
    return !taking;
  });
  return Trimmed(removed);
}

uint64_t WritableStream::Trimmed(uint64_t count) {
  ElementObserver* const observer = ElementObserver::Of(txn());
  if (observer != nullptr && count > 0) observer->OnTrimmed(collection_.place(), size());
  return count;
}

uint64_t WritableStream::TrimPaged(uint64_t count) {
  entries().tree().EraseRanks(0, count);
  header_.count -= count;
  info_.first_id = header_.count == 0 ? kMinStreamId : IdOf(entries().tree().At(0).key());
  return Trimmed(count);
}

uint64_t WritableStream::TrimToLength(uint64_t length, uint64_t limit) {
  if (header_.count <= length) return 0;
  if (header_.paged) return TrimPaged(std::min(limit, header_.count - length));
  return TrimWhile(std::min(limit, header_.count - length), [](StreamId) { return true; });
}

uint64_t WritableStream::TrimBelow(StreamId id, uint64_t limit) {
  if (header_.count == 0 || info_.first_id >= id) return 0;
  if (header_.paged) return TrimPaged(std::min(limit, entries().tree().Rank(EntryKey(id))));
  return TrimWhile(limit, [id](StreamId entry) { return entry < id; });
}

uint64_t WritableStream::TrimRange(StreamId first, StreamId last, uint64_t limit) {
  if (header_.count == 0 || first > last || limit == 0) return 0;
  ElementObserver* const observer = ElementObserver::Of(txn());
  if (header_.paged) {
    const uint64_t begin = entries().tree().Rank(EntryKey(first));
    const uint64_t count = std::min(limit, entries().tree().Rank(EntryKey(last) + '\0') - begin);
    if (count == 0) return 0;
    if (begin == 0) return TrimPaged(count);
    if (observer != nullptr) observer->BeforeTrim(collection_.place(), *this, first, count);
    entries().tree().EraseRanks(begin, begin + count);
    header_.count -= count;
    return count;
  }
  std::vector<StreamId> ids;
  ForEach(first, last, [&](StreamId id, StreamFields) {
    MemoryBudget::HoldElement(0);
    ids.push_back(id);
    return ids.size() < limit;
  });
  if (observer != nullptr && !ids.empty()) {
    observer->BeforeTrim(collection_.place(), *this, first, ids.size());
  }
  for (StreamId id : ids) Erase(id, /*is_trim=*/true);
  return ids.size();
}

bool WritableStream::CreateGroup(std::string_view name, StreamId last_id, int64_t entries_read) {
  if (FindGroup(name)) return false;
  if (!header_.spread()) Spread();
  StreamGroup group;
  group.number = info_.next_group++;
  group.last_id = last_id;
  group.entries_read = entries_read;
  ++info_.groups;
  groups().Put(GroupKey(name), EncodeGroup(group));
  if (ElementObserver::Of(txn()) == nullptr) return true;
  const KeyPlace place = collection_.place();
  ElementObserver::Edit(txn(), place.db,
                        {"XGROUP", "CREATE", place.key, name, last_id.ToString(), "MKSTREAM",
                         "ENTRIESREAD", std::to_string(entries_read)});
  return true;
}

bool WritableStream::DestroyGroup(std::string_view name) {
  const std::optional<StreamGroup> group = FindGroup(name);
  if (!group) return false;
  const uint64_t pending = PendingNumber(*group);
  std::vector<std::string> prefixes = {RowKey(kConsumerName, group->number),
                                       RowKey(kConsumer, group->number), RowKey(kPending, pending),
                                       RowKey(kPendingOf, pending)};
  if (group->last_order != 0) prefixes.push_back(RowKey(kClaimQueue, group->number));
  if (header_.unpaged()) {
    DeleteUnpagedGroup(name, prefixes);
  } else {
    WritableTree tree = groups().tree();
    for (const std::string& begin : prefixes) {
      tree.EraseRanks(tree.Rank(begin), tree.Rank(engine::PrefixEnd(begin)));
    }
    tree.Erase(GroupKey(name));
  }
  --info_.groups;
  return true;
}

void WritableStream::Save() {
  if (header_.count == 0) {
    info_.erased = erased_ = 0;
    info_.top_id = info_.last_id;
  } else {
    if (top_id_is_old_) info_.top_id = LastEntry();
    if (header_.unpaged()) TidyUnpaged();
  }
  collection_.header() = header_;
  std::string rest;
  rest.reserve(64 + packed_.size());
  PutInfo(&rest, header_.spread(), info_);
  rest.append(packed_);
  collection_.Save(rest);
  if (ElementObserver* observer = ElementObserver::Of(txn())) [[unlikely]] {
    observer->OnSaved(collection_.place(), *this);
  }
}

std::optional<WritableGroup> WritableGroup::Open(WritableStream& stream, std::string_view name) {
  const std::optional<StreamGroup> group = stream.FindGroup(name);
  if (!group) return std::nullopt;
  return WritableGroup(stream, name, *group);
}

std::optional<uint64_t> WritableGroup::FindConsumer(std::string_view name) {
  std::string value;
  if (!stream_.groups().Get(stream_.ConsumerNameKey(state_.number, name), &value)) {
    return std::nullopt;
  }
  std::string_view rest = value;
  uint64_t number = 0;
  CHECK_MSG(TakeVarint(&rest, &number), "a stream's row is damaged");
  return number;
}

uint64_t WritableGroup::CreateConsumer(std::string_view name, int64_t seen_ms, int64_t active_ms) {
  StreamConsumer consumer;
  consumer.number = state_.next_consumer++;
  consumer.name = name;
  consumer.seen_ms = seen_ms;
  consumer.active_ms = active_ms;
  ++state_.consumers;
  std::string number;
  PutVarint(&number, consumer.number);
  stream_.groups().Put(stream_.ConsumerNameKey(state_.number, name), number);
  consumers_.emplace(consumer.number, consumer);
  if (ElementObserver* observer = ElementObserver::Of(stream_.txn())) [[unlikely]] {
    observer->OnConsumer(stream_.collection_.place(), name_, name);
  }
  return consumer.number;
}

uint64_t WritableGroup::TouchConsumer(std::string_view name, int64_t now_ms) {
  const std::optional<uint64_t> number = FindConsumer(name);
  if (!number) return CreateConsumer(name, now_ms);
  consumer(*number).seen_ms = now_ms;
  return *number;
}

StreamConsumer& WritableGroup::consumer(uint64_t number) {
  auto it = consumers_.find(number);
  if (it == consumers_.end()) {
    it = consumers_.emplace(number, stream_.GetConsumer(state_, number)).first;
  }
  return it->second;
}

// The consumer's own index is one range of the tree. Its rows in the group's list may lie between
// those of other consumers, so they go in batches, and as a range where a batch has no gaps.
void WritableGroup::ErasePagedPendingOf(const StreamConsumer& gone) {
  WritableTree tree = stream_.groups().tree();
  const auto erase_range = [&](const std::string& first, const std::string& last) {
    tree.EraseRanks(tree.Rank(first), tree.Rank(last + '\0'));
  };
  const bool has_all = gone.pending == state_.pending && state_.last_order == 0;
  if (has_all) {
    erase_range(stream_.PendingKey(state_, kMinStreamId), stream_.PendingKey(state_, kMaxStreamId));
  }
  StreamId next = kMinStreamId;
  for (uint64_t left = has_all ? 0 : gone.pending; left > 0; next.Increment()) {
    std::vector<std::pair<StreamId, PendingEntry>> batch;
    stream_.ForEachPendingOf(state_, gone.number, next, kMaxStreamId,
                             [&](StreamId id, const PendingEntry& pending) {
                               batch.emplace_back(id, pending);
                               return batch.size() < kMaxErasedAtOnce;
                             });
    CHECK(!batch.empty());
    left -= batch.size();
    next = batch.back().first;
    const std::string first = stream_.PendingKey(state_, batch.front().first);
    const std::string last = stream_.PendingKey(state_, next);
    const bool has_gaps = tree.Rank(last) - tree.Rank(first) >= batch.size();
    if (!has_gaps) erase_range(first, last);
    for (const auto& [id, pending] : batch) {
      if (has_gaps) tree.Erase(stream_.PendingKey(state_, id));
      if (pending.queued) tree.Erase(ClaimQueueKey(state_.number, id, pending));
    }
  }
  erase_range(stream_.PendingOfKey(state_, gone.number, kMinStreamId),
              stream_.PendingOfKey(state_, gone.number, kMaxStreamId));
}

void WritableGroup::EraseEachPendingOf(const StreamConsumer& gone) {
  const uint64_t number = gone.number;
  std::vector<StreamId> ids;
  stream_.ForEachPendingOf(state_, number, kMinStreamId, kMaxStreamId,
                           [&](StreamId id, const PendingEntry&) {
                             MemoryBudget::HoldElement(0);
                             ids.push_back(id);
                             return true;
                           });
  for (StreamId id : ids) {
    if (state_.last_order != 0) {
      stream_.groups().Delete(ClaimQueueKey(state_.number, id, Sound(FindPending(id))));
    }
    stream_.groups().Delete(stream_.PendingKey(state_, id));
    stream_.groups().Delete(stream_.PendingOfKey(state_, number, id));
  }
  CHECK_EQ(ids.size(), gone.pending);
}

uint64_t WritableGroup::DeleteConsumer(uint64_t number) {
  const StreamConsumer gone = consumer(number);
  if (stream_.header_.paged && stream_.txn().machine_version() >= engine::kBacklogs) {
    ErasePagedPendingOf(gone);
  } else {
    EraseEachPendingOf(gone);
  }
  erased_ += gone.pending;
  stream_.groups().Delete(stream_.ConsumerNameKey(state_.number, gone.name));
  stream_.groups().Delete(stream_.ConsumerKey(state_.number, number));
  consumers_.erase(number);
  state_.pending -= gone.pending;
  --state_.consumers;
  return gone.pending;
}

std::optional<PendingEntry> WritableGroup::FindPending(StreamId id) const {
  return stream_.FindPending(state_, id);
}

uint64_t& WritableGroup::PendingCountOf(uint64_t owner) {
  return owner == kNoConsumer ? state_.released : consumer(owner).pending;
}

void WritableGroup::PutPending(StreamId id, const std::optional<PendingEntry>& old,
                               PendingEntry pending) {
  ElementObserver* const observer = ElementObserver::Of(stream_.txn());
  // An entry may be written again only to enter the claim queue.
  if (observer != nullptr &&
      (!old || old->consumer != pending.consumer || old->deliveries != pending.deliveries ||
       old->delivered_ms != pending.delivered_ms)) {
    const engine::NodeLocalWork uncharged;
    const auto known = consumers_.find(pending.consumer);
    const StreamConsumer owner =
        known != consumers_.end() ? known->second : stream_.GetConsumer(state_, pending.consumer);
    observer->OnPending(stream_.collection_.place(), name_, owner.name, id, pending);
  }
  if (!old) ++state_.pending;
  state_.low_id = std::min(state_.low_id, id);
  if (!old || old->consumer != pending.consumer) {
    if (old) {
      --PendingCountOf(old->consumer);
      stream_.groups().Delete(stream_.PendingOfKey(state_, old->consumer, id));
      ++erased_;
    }
    ++PendingCountOf(pending.consumer);
    stream_.groups().Put(stream_.PendingOfKey(state_, pending.consumer, id), {});
  }
  if (state_.last_order != 0) {
    if (old && old->queued) stream_.groups().Delete(ClaimQueueKey(state_.number, id, *old));
    pending.order = ++state_.last_order;
    pending.queued = true;
    stream_.groups().Put(ClaimQueueKey(state_.number, id, pending), {});
  }
  stream_.groups().Put(stream_.PendingKey(state_, id), EncodePending(pending));
}

void WritableGroup::Release(StreamId id, const std::optional<PendingEntry>& old,
                            uint64_t deliveries) {
  StartQueue();
  PutPending(id, old, {kNoConsumer, 0, deliveries});
}

void WritableGroup::Dequeue(StreamId id, PendingEntry pending) {
  stream_.groups().Delete(ClaimQueueKey(state_.number, id, pending));
  pending.queued = false;
  stream_.groups().Put(stream_.PendingKey(state_, id), EncodePending(pending));
}

bool WritableGroup::ErasePending(StreamId id) {
  const std::optional<PendingEntry> pending = FindPending(id);
  if (!pending) return false;
  if (ElementObserver* observer = ElementObserver::Of(stream_.txn())) [[unlikely]] {
    observer->OnAcknowledged(stream_.collection_.place(), name_, id);
  }
  --state_.pending;
  --PendingCountOf(pending->consumer);
  stream_.groups().Delete(stream_.PendingKey(state_, id));
  stream_.groups().Delete(stream_.PendingOfKey(state_, pending->consumer, id));
  if (pending->queued) stream_.groups().Delete(ClaimQueueKey(state_.number, id, *pending));
  ++erased_;
  return true;
}

void WritableGroup::Advance(StreamId id) {
  if (id <= state_.last_id) return;
  if (state_.entries_read != kUnknownEntriesRead && state_.last_id >= stream_.info().first_id &&
      !stream_.HasErasedFrom(state_.last_id)) {
    state_.entries_read = static_cast<int64_t>(static_cast<uint64_t>(state_.entries_read) + 1);
  } else if (stream_.info().entries_added != 0) {
    state_.entries_read = stream_.EntriesUpTo(id).value_or(kUnknownEntriesRead);
  }
  state_.last_id = id;
}

void WritableGroup::Save() {
  if (ElementObserver* observer = ElementObserver::Of(stream_.txn())) [[unlikely]] {
    observer->BeforeGroupSave(stream_.collection_.place(), stream_, name_, state_);
  }
  if (stream_.header_.unpaged()) TidyUnpaged();
  for (const auto& [number, consumer] : consumers_) {
    stream_.groups().Put(stream_.ConsumerKey(state_.number, number), EncodeConsumer(consumer));
  }
  stream_.groups().Put(stream_.GroupKey(name_), EncodeGroup(state_));
}

}  // namespace metastore::types
