// StorePiece for each type.
#include <utility>

#include "rdb/module_codec.h"
#include "rdb/piece.h"
#include "types/hash.h"
#include "types/list.h"
#include "types/set.h"
#include "types/sorted_set.h"
#include "types/string_value.h"

namespace metastore::rdb {
namespace {

using engine::Txn;
using types::PendingEntry;
using types::StreamId;
using types::WritableStream;

bool StoreString(Txn& txn, int db, std::string_view key, const Piece& piece) {
  const std::string_view part = piece.elements[0];
  if (piece.number == 0) {
    types::PutString(txn, db, key, part);
    return true;
  }
  Result<types::WritableString> string = types::WritableString::Open(txn, db, key);
  if (!string.ok() || string->size() + part.size() > types::kMaxStringBytes) return false;
  string->Write(string->size(), part);
  string->Save();
  return true;
}

bool StoreList(Txn& txn, int db, std::string_view key, const Piece& piece) {
  Result<types::WritableList> list = types::WritableList::Open(txn, db, key);
  if (!list.ok()) return false;
  for (std::string_view element : piece.elements) list->PushBack(element);
  list->Save();
  return true;
}

bool StoreSet(Txn& txn, int db, std::string_view key, const Piece& piece) {
  Result<types::WritableSet> set = types::WritableSet::Open(txn, db, key);
  if (!set.ok()) return false;
  // Redis keeps a listpack as it is, even if only integers are left in it.
  if (piece.listpack_set && txn.machine_version() >= engine::kGuardedApply) set->DisableIntset();
  for (std::string_view member : piece.elements) {
    if (!set->Add(member)) return false;
  }
  set->Save();
  return true;
}

bool StoreScored(Txn& txn, int db, std::string_view key, const Piece& piece) {
  if (piece.number == 0) {
    std::vector<types::ScoredMember> members;
    members.reserve(piece.elements.size());
    for (size_t i = 0; i < piece.elements.size(); ++i) {
      members.push_back({std::string(piece.elements[i]), piece.scores[i]});
    }
    types::StoreSortedSet(txn, db, key, std::move(members));
    return true;
  }
  using types::WritableSortedSet;
  Result<WritableSortedSet> set = WritableSortedSet::Open(txn, db, key);
  if (!set.ok()) return false;
  for (size_t i = 0; i < piece.elements.size(); ++i) {
    if (set->Set(piece.elements[i], piece.scores[i]) != WritableSortedSet::Change::kAdded)
      return false;
  }
  set->Save();
  return true;
}

bool StoreHash(Txn& txn, int db, std::string_view key, const Piece& piece) {
  Result<types::WritableHash> hash = types::WritableHash::Open(txn, db, key);
  if (!hash.ok()) return false;
  for (size_t i = 0; i < piece.elements.size(); i += 2) {
    if (!hash->Set(piece.elements[i], piece.elements[i + 1])) return false;
  }
  for (size_t i = 0; i < piece.deadlines_ms.size(); ++i) {
    if (piece.deadlines_ms[i] == 0) continue;
    hash->Expire(piece.elements[2 * i], txn.ToExpiryClock(piece.deadlines_ms[i]),
                 types::FieldExpiryCondition::kAlways);
  }
  hash->Save();
  return true;
}

bool StoreEntries(WritableStream& stream, const Piece& piece) {
  types::StreamFields fields(piece.elements);
  for (const Piece::Entry& entry : piece.entries) {
    if (entry.id <= stream.info().last_id) return false;
    stream.Append(entry.id, fields.first(entry.elements));
    fields = fields.subspan(entry.elements);
  }
  if (piece.totals) {
    if (piece.totals->last_id < stream.info().last_id) return false;
    stream.set_last_id(piece.totals->last_id);
    stream.set_max_deleted_id(piece.totals->max_deleted_id);
    stream.set_entries_added(piece.totals->entries_added);
  }
  return stream.info().entries_added >= stream.size() && stream.info().entries_added <= INT64_MAX;
}

// Such an entry exists only until its assignment is stored. A released one has an order.
bool IsUnassigned(const PendingEntry& pending) {
  return pending.consumer == types::kNoConsumer && pending.order == 0;
}

bool FillGroup(WritableStream& stream, const Piece::Group& part) {
  std::optional<types::WritableGroup> group = types::WritableGroup::Open(stream, part.name);
  if (!group) return false;
  std::vector<uint64_t> numbers;
  for (const Piece::Consumer& consumer : part.consumers) {
    const auto found = part.continued ? group->FindConsumer(consumer.name) : std::nullopt;
    if (found.has_value() != consumer.continued) return false;
    numbers.push_back(
        found ? *found
              : group->CreateConsumer(consumer.name, consumer.seen_ms, consumer.active_ms));
  }
  if (!part.pending.empty() && group->state().pending > 0 &&
      (group->state().last_order != 0 ||
       part.pending[0].id <= stream.LastPending(group->state()))) {
    return false;
  }
  for (const Piece::Pending& pending : part.pending) {
    const uint64_t owner =
        pending.owner < numbers.size() ? numbers[pending.owner] : types::kNoConsumer;
    group->PutPending(pending.id, std::nullopt, {owner, pending.delivered_ms, pending.deliveries});
  }
  for (const auto& [id, owner] : part.assignments) {
    const std::optional<PendingEntry> old = group->FindPending(id);
    if (!old || !IsUnassigned(*old)) return false;
    if (owner == Piece::kReleased) {
      group->Release(id, old, old->deliveries);
    } else {
      group->PutPending(id, old, {numbers[owner], old->delivered_ms, old->deliveries});
    }
  }
  group->Save();
  return true;
}

bool HasUnassignedEntries(const types::Stream& stream) {
  bool found = false;
  const auto check = [&found](StreamId, const PendingEntry& pending) {
    found = IsUnassigned(pending);
    return !found;
  };
  stream.ForEachGroup([&](std::string_view, const types::StreamGroup& group) {
    stream.ForEachPendingOf(group, types::kNoConsumer, types::kMinStreamId, types::kMaxStreamId,
                            check);
    return !found;
  });
  return found;
}

bool StoreStream(Txn& txn, int db, std::string_view key, const Piece& piece) {
  Result<WritableStream> stream = WritableStream::Open(txn, db, key);
  if (!stream.ok() || !StoreEntries(*stream, piece)) return false;
  for (const Piece::Group& group : piece.groups) {
    if (group.continued) continue;
    const auto entries_read =
        group.entries_read ? group.entries_read : stream->EntriesUpTo(group.last_id);
    if (!stream->CreateGroup(group.name, group.last_id,
                             entries_read.value_or(types::kUnknownEntriesRead)))
      return false;
  }
  if (piece.producer_settings) {
    types::WritableProducers producers(&*stream);
    producers.settings() = *piece.producer_settings;
    for (const types::ProducerMessage& message : piece.messages) producers.Remember(message);
    producers.Save();
  }
  stream->Save();
  if (piece.groups.empty() && piece.number == 0) return true;
  Result<WritableStream> stored = WritableStream::Open(txn, db, key);
  for (const Piece::Group& group : piece.groups) {
    if (!FillGroup(*stored, group)) return false;
  }
  return !piece.last || txn.machine_version() < engine::kMigration ||
         !HasUnassignedEntries(*stored);
}

}  // namespace

bool StorePiece(Txn& txn, int db, std::string_view key, const Piece& piece) {
  switch (piece.type) {
    case types::Type::kString:
      return StoreString(txn, db, key, piece);
    case types::Type::kList:
      return StoreList(txn, db, key, piece);
    case types::Type::kSet:
      return StoreSet(txn, db, key, piece);
    case types::Type::kZset:
      return StoreScored(txn, db, key, piece);
    case types::Type::kHash:
      return StoreHash(txn, db, key, piece);
    case types::Type::kStream:
      return StoreStream(txn, db, key, piece);
  }
  return IsOfModule(piece) && FindModuleCodec(piece.type)->Store(txn, db, key, piece);
}

}  // namespace metastore::rdb
