#include "machine/proposal.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/coding.h"
#include "base/last_words.h"
#include "engine/core/inline_bytes.h"
#include "machine/feature.h"
#include "machine/fields.h"

namespace metastore::replica {
namespace {

// A batch that outgrows kLargeBatchBytes gets the capacity of a full one at once, because doubling
// would copy its bytes once or twice on the way.
constexpr size_t kLargeBatchBytes = 64 << 10;
constexpr size_t kFullBatchBytes = 1 << 20;
constexpr size_t kMaxExpectedBytes = 16 << 10;
constexpr size_t kMaxArgHeadBytes = 10;
constexpr uint8_t kHasUser = 0x80;   // in the kind
constexpr uint8_t kOverHttp = 0x80;  // in the protocol

Status Bad(const char* what) { return Status::Corruption(std::string("proposal: ") + what); }

bool TakeHeader(std::string_view* in, BatchHeader* header) {
  return TakeFields(in, header->node, header->incarnation, header->seq, header->lane,
                    header->ticket, header->count);
}

}  // namespace

void BatchBuilder::Add(ItemKind kind, int protocol, int db, commands::Args args,
                       std::optional<std::string_view> user, bool is_over_http) {
  if (count_ == 0) body_.reserve(expected_bytes_);
  body_.push_back(static_cast<char>(static_cast<uint8_t>(kind) | (user ? kHasUser : 0)));
  body_.push_back(static_cast<char>(protocol | (is_over_http ? kOverHttp : 0)));
  body_.push_back(static_cast<char>(db));
  if (user) PutBytes(&body_, *user);
  PutVarint(&body_, args.size());
  for (std::string_view arg : args) {
    // With room for the header, or all would have to move once more.
    const size_t needed = body_.size() + kMaxArgHeadBytes + arg.size() + kMaxBatchHeaderBytes;
    if (needed >= kLargeBatchBytes && needed > body_.capacity()) {
      body_.reserve(count_ == 0 ? needed
                                : std::max(needed, kFullBatchBytes + kMaxBatchHeaderBytes));
    }
    PutBytes(&body_, arg);
  }
  ++count_;
}

void BatchBuilder::AddTransaction(int protocol, const std::vector<WatchedKey>& watched,
                                  BatchBuilder* commands) {
  std::string keys;
  for (const WatchedKey& key : watched) {
    keys.push_back(static_cast<char>(key.db));
    PutBig64(&keys, key.version);
    PutBytes(&keys, key.key);
  }
  const std::string items = commands->Take();
  const std::string_view args[] = {keys, items};
  Add(ItemKind::kTransaction, protocol, 0, args);
}

std::string BatchBuilder::Take() {
  count_ = 0;
  std::string body = std::exchange(body_, {});
  const size_t needed = body.size() + kMaxBatchHeaderBytes;
  expected_bytes_ = std::min(needed, kMaxExpectedBytes);
  if (body.capacity() < kFullBatchBytes || body.capacity() <= 2 * needed) return body;
  // It stays in memory until it is applied, and the limits count only its size.
  std::string fitted;
  fitted.reserve(needed);
  fitted.append(body);
  return fitted;
}

std::string EncodeBatch(const BatchHeader& header, std::string body) {
  engine::InlineBytes fields, head;
  for (const uint64_t field : {header.node, header.incarnation, header.seq, uint64_t{header.lane},
                               header.ticket, uint64_t{header.count}}) {
    fields.AppendVarint(field);
  }
  head.AppendVarint(fields.view().size() + body.size());
  head.Append(fields);
  body.insert(0, head.view());
  return body;
}

void BeginEntry(int64_t now_ms, uint64_t seed, std::string* entry,
                const script::Limits& script_limits, uint8_t version, int64_t expiry_offset_ms,
                uint64_t command_memory_bytes) {
  entry->push_back(static_cast<char>(version));
  PutBig64(entry, static_cast<uint64_t>(now_ms));
  PutBig64(entry, seed);
  PutFields(entry, script_limits.steps, script_limits.memory_bytes);
  if (version >= engine::kGuardedApply) PutFields(entry, expiry_offset_ms, command_memory_bytes);
}

bool IsOfNewerProgram(std::string_view entry) {
  return !entry.empty() && static_cast<uint8_t>(entry[0]) > engine::kMachineVersion;
}

Status CheckReleased(uint8_t version) {
  if (!engine::IsUnreleasedVersion(version)) return Status::Ok();
  return Status::InvalidArgument(
      "the data is of state-machine version " + std::to_string(version) +
      ", which no release wrote: run commit 1ced316 on all nodes until they write version 9, stop "
      "them cleanly, and then upgrade");
}

Status EntryReader::ReadHeader() {
  uint64_t now_ms;
  if (!TakeByte(&rest_, &version_)) return Bad("empty");
  if (version_ < engine::kOldestMachineVersion || version_ > engine::kMachineVersion) {
    return Bad("written by another version, which this node does not know");
  }
  if (engine::IsUnreleasedVersion(version_)) return CheckReleased(version_);
  if (!TakeBig64(&rest_, &now_ms) || !TakeBig64(&rest_, &seed_) ||
      !TakeFields(&rest_, script_limits_.steps, script_limits_.memory_bytes)) {
    return Bad("short header");
  }
  now_ms_ = static_cast<int64_t>(now_ms);
  if (version_ < engine::kGuardedApply) return Status::Ok();
  uint64_t offset_ms;
  if (!TakeFields(&rest_, offset_ms, command_memory_bytes_)) return Bad("short header");
  if (offset_ms > INT64_MAX) return Bad("a negative expiry offset");
  expiry_offset_ms_ = static_cast<int64_t>(offset_ms);
  return Status::Ok();
}

engine::EntrySettings EntryReader::SettingsAfter(const engine::EntrySettings& before) const {
  const bool names_history = before.history_id == 0 && version_ >= engine::kGuardedApply;
  return {version_, expiry_offset_ms_, command_memory_bytes_,
          names_history ? seed_ : before.history_id};
}

void EntryReader::ReadHeaderOrEnd() {
  if (IsOfNewerProgram(rest_)) {
    EndProcess(EXIT_FAILURE,
               "the log holds commands of a newer metaStore: start this node with the version that "
               "the others run, nothing is lost");
  }
  const Status header = ReadHeader();
  if (header.code() == Code::kInvalidArgument) EndProcess(EXIT_FAILURE, header.message());
  CHECK_OK(header);
}

Status EntryReader::NextBatch(BatchHeader* header) {
  if (rest_.empty()) return Status::NotFound();
  if (!TakeBytes(&rest_, &items_) || !TakeHeader(&items_, header)) return Bad("short batch");
  return Status::Ok();
}

Status EntryReader::NextItem(Item* item) { return TakeItem(&items_, item); }

Status TakeItem(std::string_view* in, Item* item) {
  if (in->empty()) return Status::NotFound();
  std::string_view rest = *in;  // a local copy can stay in registers
  uint8_t kind, protocol, db;
  uint64_t argc;
  if (!TakeByte(&rest, &kind) || !TakeByte(&rest, &protocol) || !TakeByte(&rest, &db)) {
    return Bad("short item");
  }
  item->user.reset();
  if ((kind & kHasUser) != 0 && !TakeBytes(&rest, &item->user.emplace())) return Bad("short user");
  kind &= static_cast<uint8_t>(~kHasUser);
  if (!TakeVarint(&rest, &argc)) return Bad("short item");
  if (!IsCommandKind(ItemKind{kind}) && Features().Find(ItemKind{kind}) == nullptr) {
    return Bad("unknown kind of item");
  }
  item->is_over_http = (protocol & kOverHttp) != 0;
  protocol &= static_cast<uint8_t>(~kOverHttp);
  if (protocol != 2 && protocol != 3) return Bad("unknown protocol");
  if (db >= engine::kDatabases) return Bad("database out of range");
  if (argc > rest.size()) return Bad("more arguments than bytes");
  item->kind = static_cast<ItemKind>(kind);
  item->protocol = protocol;
  item->db = db;
  item->args.resize(argc);
  for (std::string_view& arg : item->args) {
    if (!TakeBytes(&rest, &arg)) return Bad("short argument");
  }
  *in = rest;
  return Status::Ok();
}

Status TakeWatchedKey(std::string_view* in, WatchedKeyView* watched) {
  if (in->empty()) return Status::NotFound();
  uint8_t db;
  if (!TakeByte(in, &db) || !TakeBig64(in, &watched->version) || !TakeBytes(in, &watched->key)) {
    return Bad("short watched key");
  }
  if (db >= engine::kDatabases) return Bad("watched key in an invalid database");
  watched->db = db;
  return Status::Ok();
}

Status ReadBatch(std::string_view batch, BatchHeader* header) {
  std::string_view fields;
  if (!TakeBytes(&batch, &fields) || !TakeHeader(&fields, header)) return Bad("short batch");
  if (!batch.empty()) return Bad("trailing bytes after the batch");
  return Status::Ok();
}

}  // namespace metastore::replica
