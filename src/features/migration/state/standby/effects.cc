#include "features/migration/state/standby/effects.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "engine/core/uncharged.h"
#include "machine/spool_queue.h"
#include "rdb/rdb.h"
#include "rdb/rdb_format.h"
#include "rdb/value_writer.h"
#include "types/script_store.h"
#include "types/stream.h"
#include "types/stream_producers.h"
#include "types/string_value.h"

namespace metastore::migration {
namespace {

using types::KeyPlace;
using types::StreamId;

// A larger value reaches the standby in a new snapshot, which does not hold up apply.
constexpr uint64_t kMaxValueBytes = 64 << 20;
// A stream within these limits is sent whole when no command can repeat a trim exactly.
constexpr uint64_t kMaxResentEntries = 256;
constexpr uint64_t kMaxResentBytes = 32 << 10;
constexpr size_t kMaxWordFramingBytes = 16;
constexpr size_t kMaxItemFramingBytes = 80;  // with SELECT, MULTI and EXEC

void AppendHead(char type, size_t number, std::string* out) {
  const fmt::format_int digits(number);
  out->push_back(type);
  out->append(digits.data(), digits.size()).append("\r\n");
}

void AppendCommand(Effects::Words words, commands::Args more, std::string* out) {
  AppendHead('*', words.size() + more.size(), out);
  for (const commands::Args part : {commands::Args(words.begin(), words.size()), more}) {
    for (const std::string_view word : part) {
      AppendHead('$', word.size(), out);
      out->append(word).append("\r\n");
    }
  }
}

}  // namespace

void Effects::Add(int db, Words words, commands::Args more) {
  // The change stream stays in the cluster.
  const commands::Args head = words.size() > 0 ? commands::Args(words.begin(), words.size()) : more;
  const size_t key = EqualsIgnoreCase(head[0], "XGROUP") ? 2 : 1;
  if (ToLowerAscii(head[0][0]) == 'x' && txn_.observers().IsOwned(db, head[key])) return;
  size_t bytes = kMaxItemFramingBytes;
  for (const std::string_view word : words) bytes += kMaxWordFramingBytes + word.size();
  for (const std::string_view word : more) bytes += kMaxWordFramingBytes + word.size();
  if (!replica::ReserveSteps(bytes, &entry_)) return Fail(std::string(replica::kQueueOverflow));
  txn_.OnRollback([this, size = entry_.size(), selected = selected_db_] {
    entry_.resize(size);
    selected_db_ = selected;
    --item_commands_;
  });
  if (std::exchange(selected_db_, db) != db)
    AppendCommand({"SELECT", std::to_string(db)}, {}, &entry_);
  AppendCommand(words, more, &entry_);
  ++item_commands_;
}

void Effects::Fail(std::string reason) {
  if (!failure_.empty()) return;
  txn_.OnRollback([this] { failure_.clear(); });
  failure_ = std::move(reason);
}

bool Effects::Require(uint16_t rdb_version, KeyPlace place) {
  const Status holds = rdb::CheckVersionHolds(abilities_.rdb_version, rdb_version, place);
  if (!holds.ok()) Fail(holds.message());
  return holds.ok();
}

void Effects::EndItem() {
  if (std::exchange(item_commands_, 0) > 1) {
    entry_.insert(item_begin_, "*1\r\n$5\r\nMULTI\r\n");
    AppendCommand({"EXEC"}, {}, &entry_);
  }
  item_begin_ = entry_.size();
}

// A standby can join before any entry, so each selects its database.
std::string Effects::Take() {
  EndItem();
  selected_db_ = -1;
  item_begin_ = 0;
  return std::exchange(entry_, {});
}

std::string Effects::WallTime(int64_t deadline_ms) const {
  return std::to_string(std::max<int64_t>(1, txn_.ToWallClock(deadline_ms)));
}

void Effects::AddKey(KeyPlace place, std::optional<uint64_t> if_within_bytes) {
  const engine::NodeLocalWork uncharged;
  std::optional<types::Record> record = types::Peek(txn_, place.db, place.key);
  if (!record) return Add(place.db, {"DEL", place.key});
  const std::optional<int64_t> deadline_ms = record->header().deadline_ms;
  if (record->header().type == types::Type::kString) {
    types::String value(txn_, std::move(*record));
    if (!deadline_ms) return Add(place.db, {"SET", place.key, value.Read()});
    return Add(place.db, {"SET", place.key, value.Read(), "PXAT", WallTime(*deadline_ms)});
  }
  if (!abilities_.has_modules) {
    const Status holds = rdb::CheckNeedsNoModule(record->header(), place);
    if (!holds.ok()) return Fail(holds.message());
  }
  // The standby keeps expired fields too, until it is told to delete them.
  txn_.SuspendExpiry(true);
  const Result<std::string> payload =
      types::DumpValue(txn_, place.db, place.key, *record, types::kDefaultEncodingLimits,
                       if_within_bytes.value_or(kMaxValueBytes), abilities_.rdb_version);
  txn_.SuspendExpiry(false);
  if (payload.code() == Code::kStringTooLong) {
    if (!if_within_bytes) Fail("a command has replaced a key with more than 64 MB");
    return;
  }
  if (!payload.ok()) return Fail(payload.status().message());
  Add(place.db, {"RESTORE", place.key, deadline_ms ? WallTime(*deadline_ms) : "0", *payload,
                 "REPLACE", "ABSTTL"});
}

void Effects::AddDeadline(KeyPlace place) {
  const engine::NodeLocalWork uncharged;
  const std::optional<types::Record> record = types::Peek(txn_, place.db, place.key);
  if (!record) return Add(place.db, {"DEL", place.key});
  const std::optional<int64_t> deadline_ms = record->header().deadline_ms;
  if (!deadline_ms) return Add(place.db, {"PERSIST", place.key});
  Add(place.db, {"PEXPIREAT", place.key, WallTime(*deadline_ms)});
}

void Effects::AddLibraries() {
  const engine::NodeLocalWork uncharged;
  std::vector<std::string> codes;
  for (const types::Library& library : types::AllLibraries(txn_)) {
    if (Loads(abilities_.loader, library.code)) codes.push_back(library.code);
  }
  const std::string payload = types::DumpLibraries(codes);
  const size_t before = std::exchange(libraries_hash_, std::hash<std::string>()(payload));
  if (before == libraries_hash_) return;
  txn_.OnRollback([this, before] { libraries_hash_ = before; });
  Add(0, {"FUNCTION", "RESTORE", payload, "FLUSH"});
}

void Effects::OnField(KeyPlace place, std::string_view field, std::optional<std::string_view> value,
                      std::optional<int64_t> deadline_ms) {
  if (value) Add(place.db, {"HSET", place.key, field, *value});
  if ((value && !deadline_ms) || !Require(rdb::kFieldDeadlinesVersion, place)) return;
  if (!deadline_ms) return Add(place.db, {"HPERSIST", place.key, "FIELDS", "1", field});
  Add(place.db, {"HPEXPIREAT", place.key, WallTime(*deadline_ms), "FIELDS", "1", field});
}

void Effects::OnFieldErased(KeyPlace place, std::string_view field) {
  Add(place.db, {"HDEL", place.key, field});
}

void Effects::OnAppend(KeyPlace place, StreamId id, commands::Args fields) {
  Add(place.db, {"XADD", place.key, id.ToString()}, fields);
}

void Effects::OnMessage(KeyPlace place, const types::ProducerMessage& message) {
  if (!Require(rdb::kIdempotenceVersion, place)) return;
  Add(place.db, {"XIDMPRECORD", place.key, message.producer, message.name, message.id.ToString()});
}

void Effects::BeforeTrim(KeyPlace place, const types::Stream& stream, StreamId first,
                         uint64_t count) {
  if (first <= stream.info().first_id) return OnTrimmed(place, stream.size() - count);
  txn_.OnRollback([this] { last_trimmed_.reset(); });
  const bool has_acked = abilities_.rdb_version == rdb::kReleasedEntriesVersion;
  const engine::NodeLocalWork uncharged;
  const auto erase = [&](StreamId id, types::StreamFields /*fields*/) {
    if (!has_acked) Add(place.db, {"XDEL", place.key, id.ToString()});
    last_trimmed_ = id;
    return --count > 0;
  };
  stream.ForEach(first, types::kMaxStreamId, erase, types::Stream::Needs::kIds);
}

void Effects::OnTrimmed(KeyPlace place, uint64_t length) {
  Add(place.db, {"XTRIM", place.key, "MAXLEN", "=", std::to_string(length)});
}

// Only ACKED leaves gaps. A server without it gets XDEL, which raises the stream's highest deleted
// ID, and so hides the lag of its groups. XSETID lowers that ID again, but ignores 0-0.
void Effects::OnSaved(KeyPlace place, const types::Stream& stream) {
  std::optional<StreamId> last = std::exchange(last_trimmed_, std::nullopt);
  if (!last) return;
  if (abilities_.rdb_version == rdb::kReleasedEntriesVersion) {
    // With a MAXLEN above 0, Redis can stop at a node of its tree whose entries are pending.
    if (!last->Increment()) return Add(place.db, {"XTRIM", place.key, "MAXLEN", "0", "ACKED"});
    return Add(place.db, {"XTRIM", place.key, "MINID", last->ToString(), "ACKED"});
  }
  const types::StreamHeader& info = stream.info();
  Add(place.db, {"XSETID", place.key, info.last_id.ToString(), "MAXDELETEDID",
                 std::max(info.max_deleted_id, StreamId{0, 1}).ToString()});
  if (info.max_deleted_id == types::kMinStreamId && stream.size() <= kMaxResentEntries) {
    AddKey(place, kMaxResentBytes);
  }
}

void Effects::OnConsumer(KeyPlace place, std::string_view group, std::string_view consumer) {
  Add(place.db, {"XGROUP", "CREATECONSUMER", place.key, group, consumer});
}

void Effects::OnPending(KeyPlace place, std::string_view group, std::string_view consumer,
                        StreamId id, const types::PendingEntry& pending) {
  Add(place.db, {"XCLAIM", place.key, group, consumer, "0", id.ToString(), "TIME",
                 std::to_string(pending.delivered_ms), "RETRYCOUNT",
                 std::to_string(pending.deliveries), "FORCE", "JUSTID"});
}

void Effects::OnAcknowledged(KeyPlace place, std::string_view group, StreamId id) {
  Add(place.db, {"XACK", place.key, group, id.ToString()});
}

void Effects::BeforeGroupSave(KeyPlace place, const types::Stream& stream, std::string_view name,
                              const types::StreamGroup& group) {
  const engine::NodeLocalWork uncharged;
  const std::optional<types::StreamGroup> old = stream.FindGroup(name);
  if (old && old->last_id == group.last_id && old->entries_read == group.entries_read) return;
  Add(place.db, {"XGROUP", "SETID", place.key, name, group.last_id.ToString(), "ENTRIESREAD",
                 std::to_string(group.entries_read)});
}

}  // namespace metastore::migration
