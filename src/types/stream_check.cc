#include <xxhash.h>

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "types/stream.h"
#include "types/stream_producers.h"
#include "types/stream_rows.h"

namespace metastore::types {

namespace {

// Reads all rows of a spread stream, whatever they hold.
class StreamCheck {
 public:
  StreamCheck(const engine::View& view, const CollectionHeader& header, const StreamHeader& info)
      : view_(view), header_(header), info_(info) {}

  Status Run() {
    for (TreeKind kind : TreesOf(Type::kStream)) {
      auto it = Rows(view_, header_, kind).NewIterator();
      for (it->Seek({}); it->Valid(); it->Next()) {
        const std::string_view key = it->key();
        if (key.empty() || !TakeRow(key[0], key.substr(1), it->value())) {
          return Status::Corruption("a row that does not decode");
        }
      }
      if (!header_.paged) break;  // both kinds share one range
    }
    if (entries_ != header_.count) return Differs("entries", entries_, header_.count);
    if (groups_there_ != info_.groups) return Differs("groups", groups_there_, info_.groups);
    for (const auto& [number, group] : groups_) RETURN_IF_ERROR(CheckGroup(number, group));
    RETURN_IF_ERROR(CheckProducers(Rows(view_, header_, TreeKind::kGroups)));
    return status_;
  }

 private:
  struct Group {
    std::optional<StreamGroup> stored;
    uint64_t pending = 0;
    // Sums over the pending entries, as the group has them and as its consumers have them: equal
    // sums mean equal sets.
    uint64_t sum = 0, sum_of_consumers = 0;
    uint64_t queue_balance = 0;  // the hashes of the expected queue rows less those found
    std::map<uint64_t, StreamConsumer> consumers;
    std::map<std::string, uint64_t, std::less<>> names;
    std::map<uint64_t, uint64_t> pending_of;
  };

  static Status Differs(const std::string& what, uint64_t found, uint64_t stored) {
    return Status::Corruption(std::to_string(found) + " " + what + ", and its record says " +
                              std::to_string(stored));
  }
  void Bad(std::string what) {
    if (status_.ok()) status_ = Status::Corruption(std::move(what));
  }

  bool TakeRow(char tag, std::string_view key, std::string_view value) {
    if (tag == kEntry && info_.renewed == 0) return TakeEntry(key, value);
    if (tag == kGroup) return TakeGroup(value);
    if (tag == kProducerSettings || tag == kMessageByName || tag == kMessageByProducer ||
        tag == kMessageByAge) {
      return true;  // left to CheckProducers
    }
    uint64_t number = 0, consumer = 0;
    StreamId id;
    if (!TakeBig64(&key, &number)) return false;
    if (tag == kRenewedEntry) return number == info_.renewed && TakeEntry(key, value);
    const bool is_pending = tag == kPending || tag == kPendingOf;
    Group& group = groups_[is_pending ? number & UINT32_MAX : number];
    // The groups themselves come before their pending entries.
    if (is_pending && group.stored && number != PendingNumber(*group.stored)) {
      Bad("an orphaned pending entry");
    }
    switch (tag) {
      case kConsumerName:
        if (!TakeVarint(&value, &consumer) || !value.empty()) return false;
        group.names.emplace(key, consumer);
        return true;
      case kConsumer: {
        if (!TakeBig64(&key, &consumer) || !key.empty()) return false;
        std::optional<StreamConsumer> decoded = DecodeConsumer(consumer, value);
        if (!decoded) return false;
        group.consumers.emplace(consumer, std::move(*decoded));
        return true;
      }
      case kPending: {
        const std::optional<PendingEntry> pending = DecodePending(value);
        if (!TakeBigId(&key, &id) || !key.empty() || !pending) return false;
        if (group.stored && id < group.stored->low_id) Bad("a pending entry below the lowest");
        ++group.pending;
        group.sum += Mix(id, pending->consumer);
        if (pending->queued) {
          group.queue_balance += HashOf(ClaimQueueKey(number & UINT32_MAX, id, *pending));
        }
        return true;
      }
      case kClaimQueue:
        group.queue_balance -= HashOf(RowKey(tag, number).append(key));
        return value.empty();
      case kPendingOf:
        if (!TakeBig64(&key, &consumer) || !TakeBigId(&key, &id) || !key.empty() ||
            !value.empty()) {
          return false;
        }
        ++group.pending_of[consumer];
        group.sum_of_consumers += Mix(id, consumer);
        return true;
      default:
        return false;
    }
  }

  bool TakeEntry(std::string_view key, std::string_view value) {
    StreamId id;
    std::vector<std::string_view> fields;
    if (!TakeBigId(&key, &id) || !key.empty() || !TakeFields(value, &fields) || fields.empty()) {
      return false;
    }
    if (entries_ == 0 && id != info_.first_id) Bad("a first entry that is not the record's");
    if (id > info_.top_id) Bad("an entry above the record's last one");
    ++entries_;
    return true;
  }

  bool TakeGroup(std::string_view value) {
    const std::optional<StreamGroup> group = DecodeGroup(value);
    if (!group) return false;
    ++groups_there_;
    if (group->number >= info_.next_group) Bad("a group whose number was not given out");
    if (groups_[group->number].stored) Bad("two groups of one number");
    groups_[group->number].stored = group;
    return true;
  }

  Status CheckGroup(uint64_t number, const Group& group) const {
    const auto bad = [number](const std::string& what) {
      return Status::Corruption("a group (" + std::to_string(number) + ") " + what);
    };
    if (!group.stored) return bad("that is not there but has rows");
    if (group.pending != group.stored->pending) {
      return bad("with " + std::to_string(group.pending) + " pending entries, and it says " +
                 std::to_string(group.stored->pending));
    }
    if (group.sum != group.sum_of_consumers) {
      return bad("whose pending entries are not those of its consumers");
    }
    if (group.consumers.size() != group.stored->consumers ||
        group.names.size() != group.stored->consumers) {
      return bad("with " + std::to_string(group.consumers.size()) + " consumers of " +
                 std::to_string(group.names.size()) + " names, and it says " +
                 std::to_string(group.stored->consumers));
    }
    for (const auto& [name, consumer] : group.names) {
      auto found = group.consumers.find(consumer);
      if (found == group.consumers.end() || found->second.name != name) {
        return bad("with a consumer's name that leads to another one");
      }
    }
    if (group.queue_balance != 0) return bad("whose claim queue differs from its pending entries");
    uint64_t pending = group.stored->released;
    for (const auto& [consumer, stored] : group.consumers) {
      auto found = group.pending_of.find(consumer);
      const uint64_t there = found == group.pending_of.end() ? 0 : found->second;
      if (there != stored.pending) {
        return bad("whose consumer has " + std::to_string(there) +
                   " pending entries, and it says " + std::to_string(stored.pending));
      }
      if (consumer >= group.stored->next_consumer) {
        return bad("with a consumer whose number was not given out");
      }
      pending += there;
    }
    if (pending != group.pending)
      return bad("with pending entries of a consumer that is not there");
    return Status::Ok();
  }

  static uint64_t HashOf(std::string_view key) { return XXH3_64bits(key.data(), key.size()); }

  static uint64_t Mix(StreamId id, uint64_t consumer) {
    uint64_t mixed = id.ms;
    for (uint64_t part : {id.seq, consumer}) {
      mixed = (mixed ^ mixed >> 29) * 0x9e3779b97f4a7c15 + part;
    }
    return (mixed ^ mixed >> 32) * 0xbf58476d1ce4e5b9;
  }

  const engine::View& view_;
  const CollectionHeader& header_;
  const StreamHeader& info_;
  Status status_;
  uint64_t entries_ = 0;
  uint64_t groups_there_ = 0;
  std::map<uint64_t, Group> groups_;
};

Status CheckPacked(const CollectionHeader& header, const StreamHeader& info,
                   std::string_view packed) {
  if (info.groups != 0) return Status::Corruption("groups, and is packed");
  uint64_t entries = 0;
  StreamId last;
  std::vector<std::string_view> fields;
  while (!packed.empty()) {
    PackedEntry entry;
    if (!TakePacked(&packed, info.first_id, &entry) || !TakeFields(entry.fields, &fields) ||
        fields.empty()) {
      return Status::Corruption("an entry that does not decode");
    }
    if (entries++ == 0 ? entry.id != info.first_id : entry.id <= last) {
      return Status::Corruption("entries out of order");
    }
    last = entry.id;
  }
  if (last > info.last_id) return Status::Corruption("an entry above its last id");
  if (entries != header.count) {
    return Status::Corruption(std::to_string(entries) + " entries, and its record says " +
                              std::to_string(header.count));
  }
  return Status::Ok();
}

}  // namespace

Status CheckStream(const engine::View& view, const CollectionHeader& header,
                   std::string_view rest) {
  StreamHeader info;
  if (header.traits != 0 || !TakeInfo(&rest, header.spread(), &info)) {
    return Status::Corruption("a record that does not decode");
  }
  if ((header.count == 0) != (info.first_id == kMinStreamId)) {
    return Status::Corruption("a first id that does not fit to the number of its entries");
  }
  if (!header.spread()) return CheckPacked(header, info, rest);
  if (!rest.empty()) return Status::Corruption("packed entries, and is spread");
  return StreamCheck(view, header, info).Run();
}

}  // namespace metastore::types
