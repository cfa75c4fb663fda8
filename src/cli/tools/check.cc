#include "cli/tools/check.h"

#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>

#include "base/coding.h"
#include "cli/tools/check_log.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/system_keys.h"
#include "machine/feature.h"
#include "machine/proposal.h"
#include "raft/types.h"
#include "types/core/collection.h"
#include "types/core/keyspace.h"
#include "types/core/keyspace_rows.h"
#include "types/core/loads.h"
#include "types/core/logical_size.h"
#include "types/core/module_type.h"
#include "types/core/revision.h"
#include "types/core/shadow_databases.h"
#include "types/hash.h"
#include "types/legacy/conversion.h"
#include "types/list.h"
#include "types/set.h"
#include "types/sorted_set.h"
#include "types/stream.h"
#include "types/string_value.h"
#include "types/tree/whole_trees.h"

namespace metastore::replica {
namespace {

using engine::Family;
using engine::Findings;
using engine::Printable;
using types::ExpiryKey;
using types::kElementTag;
using types::kExpiryTag;
using types::kFieldExpiryTag;
using types::kMetaKeyHead;

constexpr size_t kExpiryKeyHead = 1 + 1 + 8;  // tag, prefix, deadline
constexpr size_t kCollectionIdBytes = 8;
constexpr int kPrefixes = 255;

// The header of a meta record, where types::Record would stop the process.
std::optional<types::Header> ParseHeader(std::string_view* record) {
  const std::string_view whole = *record;
  std::optional<types::Header> header = types::Record::ParseHeader(record);
  if (!header) return std::nullopt;
  // One header has one encoding.
  if (types::Record::Encode(*header, {}) != whole.substr(0, whole.size() - record->size())) {
    return std::nullopt;
  }
  return header;
}

std::optional<int64_t> DeadlineOf(const types::Header& header, char tag) {
  return tag == kExpiryTag ? header.deadline_ms : header.field_deadline_ms;
}

bool IsExpiryTag(char tag) { return tag == kExpiryTag || tag == kFieldExpiryTag; }

std::string KeyName(uint8_t prefix, std::string_view user_key) {
  return "the key " + Printable(user_key) + " (prefix " + std::to_string(prefix) + ")";
}

// Everything of Family::kSystem, and what the other families must fit to.
class StateCheck {
 public:
  StateCheck(engine::StoppedNode* node, Findings* findings) : node_(node), findings_(findings) {}

  void Run(const std::optional<engine::Identity>& identity);
  const engine::Applied& applied() const { return applied_; }
  int64_t keys() const { return keys_; }
  uint64_t hash() const { return hash_; }

 private:
  enum class Use : uint8_t { kNone, kLive, kDead, kRemoved };
  using CheckRow = void (StateCheck::*)(std::string_view key, std::string_view value);

  bool Visit(Family family, CheckRow check);
  void Hash(Family family, std::string_view key, std::string_view value);
  void CheckSystem(std::string_view key, std::string_view value);
  void Remember(std::string_view prefix, std::string_view name, std::string_view value);
  void CheckOwnSession(const engine::Identity& identity);
  bool CheckStaged(std::string_view id, std::string_view value);
  void CheckMeta(std::string_view key, std::string_view value);
  Status CheckValue(uint8_t prefix, std::string_view meta_key, const types::Header& header,
                    std::string_view payload);
  Status CheckCollection(const types::Header& header, const types::CollectionHeader& collection,
                         std::string_view rest) const;
  void CheckSize(std::string_view key, const types::Header& header, std::string_view payload);
  void CheckIndex(std::string_view key, std::string_view value);
  void CheckData(std::string_view key, std::string_view value);
  void KnowSpread(uint8_t prefix, std::string_view meta_key, uint64_t id);
  void KnowCollection(uint64_t id);
  void SeeCollection(std::string_view prefix);
  void CheckCounts();
  void NameExpiryDifferences();

  engine::StoppedNode* const node_;
  Findings* const findings_;
  const std::vector<RecordType> record_types_ = AllRecordTypes();
  engine::Applied applied_;
  uint64_t membership_index_ = 0;
  uint64_t first_unborrowed_entry_ = 0;
  uint64_t last_revision_ = engine::kFirstRevision;
  bool has_sizes_ = false;
  std::optional<types::Census> census_;
  engine::DatabaseMap databases_;
  std::array<Use, 256> use_{};
  std::array<engine::KeyCounts, 256> stored_{}, found_{};
  int64_t keys_ = 0;
  uint64_t hash_ = 0;
  // Sums over all expiry entries: as the records ask for them, and as the index has them. Equal
  // sums mean equal sets, without a look-up for each.
  uint64_t expiries_wanted_ = 0, expiries_there_ = 0;
  // Sums over the collections that have elements in a family: as keys and the queue of dead ones
  // know them, and as the rows show them.
  uint64_t collections_known_ = 0, collections_there_ = 0;
  std::string last_collection_;
  // Of flushed databases whose spread collections are being queued.
  std::array<std::string, 256> next_meta_key_;
};

// Of every record in its order but the applied index, so that two replicas that hold the same
// bytes show the same, whichever entries without effects they have applied since.
void StateCheck::Hash(Family family, std::string_view key, std::string_view value) {
  if (family == Family::kSystem && key == engine::kAppliedKey) return;
  const uint64_t parts[] = {hash_, static_cast<uint64_t>(family),
                            XXH3_64bits(key.data(), key.size()),
                            XXH3_64bits(value.data(), value.size())};
  hash_ = XXH3_64bits(parts, sizeof(parts));
}

void StateCheck::CheckSystem(std::string_view key, std::string_view value) {
  const auto bad = [&](const std::string& what) { findings_->Add("system", what); };
  if (key.empty()) return bad("a record has no name");
  const auto type = std::ranges::find_if(
      record_types_, [key](const RecordType& each) { return key.starts_with(each.prefix); });
  if (type == record_types_.end()) return bad("a record has the unknown name " + Printable(key));
  const std::string_view name = key.substr(type->prefix.size());
  if (type->is_valid != nullptr && !type->is_valid({key, name, value})) {
    return bad(fmt::format(fmt::runtime(type->problem), Printable(key)));
  }
  if (type->prefix == types::kStagedPrefix && !CheckStaged(name, value)) {
    bad("the import " + Printable(key) + " does not decode");
  }
  Remember(type->prefix, name, value);
}

// Keeps what the keyspace is compared with. The record has passed its owner's check.
void StateCheck::Remember(std::string_view prefix, std::string_view name, std::string_view value) {
  if (prefix == engine::kBorrowedVersionsKey) {
    first_unborrowed_entry_ = ReadBig64(value.data());
  } else if (prefix == engine::kAppliedKey) {
    applied_ = *engine::DecodeApplied(value);
  } else if (prefix == engine::kMembershipKey) {
    membership_index_ = ReadBig64(value.data());
  } else if (prefix == engine::kCensusKey) {
    census_ = types::Census::Decode(value);
  } else if (prefix == engine::kEntrySettingsKey) {
    has_sizes_ = engine::DecodeEntrySettings(value)->machine_version >= engine::kCurrentRedis;
  } else if (prefix == engine::kDatabasesKey) {
    databases_ = *engine::DecodeDatabases(value);
  } else if (prefix == engine::kCountsPrefix) {
    stored_[static_cast<uint8_t>(name[0])] = *engine::DecodeCounts(value);
  } else if (prefix == engine::kDeadCollectionPrefix && !name.empty()) {
    KnowCollection(ReadBig64(value.size() > 1 ? &value[1] : name.data()));
  } else if (prefix == engine::kDeadDatabasePrefix) {
    use_[static_cast<uint8_t>(name[0])] = value[0] == 1 ? Use::kRemoved : Use::kDead;
    next_meta_key_[static_cast<uint8_t>(name[0])] = value.substr(1 + sizeof(uint64_t));
  } else if (prefix == types::kShadowsKey) {
    for (const char shadow : value) use_[static_cast<uint8_t>(shadow)] = Use::kDead;
  } else if (prefix == engine::kConversionKey) {
    if (const uint64_t id = types::Conversion::Decode(value)->target; id != 0) KnowCollection(id);
  } else if (prefix == engine::kRevisionKey) {
    const uint64_t revision = ReadBig64(value.data());
    if (name.empty()) last_revision_ = revision;
    if (revision > last_revision_) findings_->Add("system", "a database has a future revision");
  }
}

void StateCheck::CheckOwnSession(const engine::Identity& identity) {
  const std::string session =
      node_->Get(Family::kSystem, engine::SessionKey(identity.node_id)).value_or("");
  // A session that has ended is longer, and is of the disk that this id had before its removal.
  if (session.size() == 2 * sizeof(uint64_t) &&
      ReadBig64(session.data()) > engine::SessionOf(identity)) {
    findings_->Add("system", "the session of this node is of a run that this disk has not had");
  }
}

bool StateCheck::CheckStaged(std::string_view id, std::string_view value) {
  const std::optional<types::Header> header = ParseHeader(&value);
  if (!header) return false;
  if (!node_->Get(Family::kSystem, std::string(types::kLoadPrefix).append(id))) return false;
  if (header->type == types::Type::kString) {
    if (header->form != types::StringForm::kSpread) return true;
    const std::optional<types::SpreadString> string = types::SpreadString::Parse(value);
    if (string) KnowCollection(string->id);
    return string && types::CheckString(node_->view(), *string).ok();
  }
  const std::optional<types::CollectionHeader> collection = types::CollectionHeader::Parse(&value);
  if (collection && collection->spread()) KnowCollection(collection->id);
  return collection && CheckCollection(*header, *collection, value).ok();
}

void StateCheck::CheckMeta(std::string_view key, std::string_view value) {
  if (key.size() < kMetaKeyHead) {
    return findings_->Add("key", "a key's name is too short: " + Printable(key));
  }
  const auto prefix = static_cast<uint8_t>(key[0]);
  const std::string_view user_key = key.substr(kMetaKeyHead);
  if (types::KeyHash(user_key) != ReadBig64(key.data() + 1)) {
    findings_->Add("key", KeyName(prefix, user_key) + " is stored under the wrong hash");
  }
  if (use_[prefix] == Use::kNone || use_[prefix] == Use::kRemoved) {
    findings_->Add("database", KeyName(prefix, user_key) + " belongs to no database");
  }
  ++found_[prefix].keys;
  std::string_view payload = value;
  std::optional<types::Header> header = ParseHeader(&payload);
  if (!header) {
    return findings_->Add("record",
                          KeyName(prefix, user_key) + " has a record that does not decode");
  }
  if (types::HasRevision(*header)) {
    if (types::WrittenRevision(*header) > last_revision_) {
      findings_->Add("record", KeyName(prefix, user_key) + " has a revision above the latest, " +
                                   std::to_string(last_revision_));
    }
  } else if (header->version == 0 || engine::EntryOf(header->version) >=
                                         std::max(applied_.index + 1, first_unborrowed_entry_)) {
    findings_->Add("record", KeyName(prefix, user_key) + " was written by entry " +
                                 std::to_string(engine::EntryOf(header->version)) +
                                 ", and the last entry applied is " +
                                 std::to_string(applied_.index));
  }
  const Status whole = CheckValue(prefix, key, *header, payload);
  if (!whole.ok()) {
    findings_->Add("value", KeyName(prefix, user_key) + " has " + whole.message());
  }
  // Other damage would be reported a second time as a wrong size.
  has_sizes_ &= findings_->total() == 0;
  if (has_sizes_ && use_[prefix] == Use::kLive) CheckSize(key, *header, payload);
  if (header->deadline_ms) ++found_[prefix].expiring;
  for (char tag : {kExpiryTag, kFieldExpiryTag}) {
    const std::optional<int64_t> deadline_ms = DeadlineOf(*header, tag);
    if (!deadline_ms) continue;
    const std::string expiry = ExpiryKey(tag, key, *deadline_ms);
    expiries_wanted_ += XXH3_64bits(expiry.data(), expiry.size());
  }
}

void StateCheck::CheckSize(std::string_view key, const types::Header& header,
                           std::string_view payload) {
  const auto prefix = static_cast<uint8_t>(key[0]);
  if (!census_ || census_->HasCounted(key, header)) {
    found_[prefix].bytes += types::LogicalBytes(types::UserKeyOf(key), header, payload);
  }
  if (!census_ && types::WeightOf(node_->view(), header, payload) != header.tree_bytes) {
    findings_->Add("value", KeyName(prefix, types::UserKeyOf(key)) + " has a wrong logical size");
  }
}

Status StateCheck::CheckValue(uint8_t prefix, std::string_view key, const types::Header& header,
                              std::string_view payload) {
  if (header.type == types::Type::kString) {
    if (header.form != types::StringForm::kSpread) return Status::Ok();
    const std::optional<types::SpreadString> string = types::SpreadString::Parse(payload);
    if (!string) return Status::Corruption("a long string that does not decode");
    KnowSpread(prefix, key, string->id);
    // Rows of a flushed database may be gone already.
    return use_[prefix] == Use::kLive ? types::CheckString(node_->view(), *string) : Status::Ok();
  }
  const std::optional<types::CollectionHeader> collection =
      types::CollectionHeader::Parse(&payload);
  if (!collection) return Status::Corruption("a collection that does not decode");
  if (collection->spread()) KnowSpread(prefix, key, collection->id);
  if (use_[prefix] != Use::kLive) return Status::Ok();
  return CheckCollection(header, *collection, payload);
}

// A type that does not stand here is not looked into.
Status StateCheck::CheckCollection(const types::Header& header,
                                   const types::CollectionHeader& collection,
                                   std::string_view rest) const {
  const engine::View& view = node_->view();
  if (collection.paged) {
    RETURN_IF_ERROR(types::CheckTrees(view, collection.id, types::TreesOf(header.type),
                                      types::HasOrderedTrees(header.type)));
  }
  switch (header.type) {
    case types::Type::kString:
      break;
    case types::Type::kList:
      return types::CheckList(view, collection, rest);
    case types::Type::kSet:
      return types::CheckSet(view, collection, rest);
    case types::Type::kZset:
      return types::CheckSortedSet(view, collection, rest);
    case types::Type::kHash:
      return types::CheckHash(view, header, collection, rest);
    case types::Type::kStream:
      return types::CheckStream(view, collection, rest);
  }
  const types::ModuleType* module = types::FindModuleType(header.type);
  if (module == nullptr) return Status::Corruption("an unknown type");
  return module->Check(view, collection, rest);
}

void StateCheck::KnowSpread(uint8_t prefix, std::string_view meta_key, uint64_t id) {
  ++found_[prefix].spread;
  // Below that place it is known as a dead one, or was removed.
  if (use_[prefix] == Use::kLive || meta_key >= next_meta_key_[prefix]) KnowCollection(id);
}

void StateCheck::CheckIndex(std::string_view key, std::string_view value) {
  if (key.size() > kCollectionIdBytes && key[0] == kElementTag) {
    return SeeCollection(key.substr(0, 1 + kCollectionIdBytes));
  }
  if (key.empty() || !IsExpiryTag(key[0])) {
    return findings_->Add("key", "a row of the index is of no kind: " + Printable(key));
  }
  if (key.size() < kExpiryKeyHead + 8 || !value.empty()) {
    return findings_->Add("expiry", "an expiry entry does not decode: " + Printable(key));
  }
  expiries_there_ += XXH3_64bits(key.data(), key.size());
}

void StateCheck::CheckData(std::string_view key, std::string_view /*value*/) {
  if (key.size() < kCollectionIdBytes) {
    return findings_->Add("key", "an element belongs to no collection: " + Printable(key));
  }
  SeeCollection(key.substr(0, kCollectionIdBytes));
}

void StateCheck::KnowCollection(uint64_t id) {
  for (Family family : {Family::kData, Family::kIndex}) {
    const std::string prefix = types::ElementPrefix(family, id);
    auto it = node_->view().NewIterator(family, prefix, engine::PrefixEnd(prefix));
    it->Seek(prefix);
    if (it->Valid()) collections_known_ += XXH3_64bits(prefix.data(), prefix.size());
  }
}

void StateCheck::SeeCollection(std::string_view prefix) {
  if (prefix == last_collection_) return;
  last_collection_ = prefix;
  collections_there_ += XXH3_64bits(prefix.data(), prefix.size());
}

// The sums differ: now each entry is looked up, both ways.
void StateCheck::NameExpiryDifferences() {
  node_->ForEach(Family::kMeta, [this](std::string_view key, std::string_view value) {
    if (key.size() < kMetaKeyHead) return;
    std::optional<types::Header> header = ParseHeader(&value);
    if (!header) return;
    for (char tag : {kExpiryTag, kFieldExpiryTag}) {
      const std::optional<int64_t> deadline_ms = DeadlineOf(*header, tag);
      if (!deadline_ms || node_->Get(Family::kIndex, ExpiryKey(tag, key, *deadline_ms))) continue;
      findings_->Add("expiry", KeyName(static_cast<uint8_t>(key[0]), key.substr(kMetaKeyHead)) +
                                   (tag == kExpiryTag ? " expires at " : " has a field until ") +
                                   std::to_string(*deadline_ms) +
                                   " and is not in the expiry index");
    }
  });
  node_->ForEach(Family::kIndex, [this](std::string_view key, std::string_view) {
    if (key.size() < kExpiryKeyHead + 8 || !IsExpiryTag(key[0])) return;
    const std::string meta_key = std::string(1, key[1]).append(key.substr(kExpiryKeyHead));
    const uint64_t deadline_ms = ReadBig64(key.data() + 2);
    std::optional<std::string> record = node_->Get(Family::kMeta, meta_key);
    std::string_view bytes = record ? std::string_view(*record) : std::string_view();
    std::optional<types::Header> header = ParseHeader(&bytes);
    if (header && DeadlineOf(*header, key[0]) == static_cast<int64_t>(deadline_ms)) return;
    findings_->Add(
        "expiry",
        "the expiry index has " +
            KeyName(static_cast<uint8_t>(key[1]), std::string_view(meta_key).substr(kMetaKeyHead)) +
            " at " + std::to_string(deadline_ms) + ", which is not in its record");
  });
}

void StateCheck::CheckCounts() {
  for (int i = 0; i < kPrefixes; ++i) {
    const auto p = static_cast<size_t>(i);
    // The counts of a flushed database are 0 at once, its keys go later.
    if (use_[p] != Use::kLive) continue;
    keys_ += found_[p].keys;
    const auto differs = [&](const char* what, int64_t stored, int64_t found) {
      if (stored == found) return;
      findings_->Add("count", "prefix " + std::to_string(i) + " holds " + std::to_string(found) +
                                  " " + what + ", and its counter says " + std::to_string(stored));
    };
    differs("keys", stored_[p].keys, found_[p].keys);
    differs("expiring keys", stored_[p].expiring, found_[p].expiring);
    differs("spread collections", stored_[p].spread, found_[p].spread);
    if (has_sizes_ && findings_->total() == 0) {
      differs("logical bytes", stored_[p].bytes, found_[p].bytes);
    }
  }
}

// Hashes and checks every row of a family. False: the family cannot be read.
bool StateCheck::Visit(Family family, CheckRow check) {
  return node_->ForEach(family, [&](std::string_view key, std::string_view value) {
    Hash(family, key, value);
    (this->*check)(key, value);
  });
}

void StateCheck::Run(const std::optional<engine::Identity>& identity) {
  if (!Visit(Family::kSystem, &StateCheck::CheckSystem)) return;
  if (identity) CheckOwnSession(*identity);
  KnowCollection(types::kDetachedId);
  const Status detached =
      types::CheckTrees(node_->view(), types::kDetachedId, types::TreesOf(types::Type::kSet), true);
  if (!detached.ok()) {
    return findings_->Add("collection", "the queue of detached pages has " + detached.message());
  }
  for (const Feature* feature : Features()) {
    for (const uint64_t id : feature->CollectionIds(node_->view())) KnowCollection(id);
    for (const std::string& problem : feature->Check(node_->view()))
      findings_->Add("system", problem);
  }
  if (membership_index_ > applied_.index) {
    findings_->Add("system", "the membership is of entry " + std::to_string(membership_index_) +
                                 ", and the last entry applied is " +
                                 std::to_string(applied_.index));
  }
  for (int db = 0; db < engine::kDatabases; ++db) {
    const uint8_t prefix = databases_.prefix[static_cast<size_t>(db)];
    if (prefix == 255 || use_[prefix] != Use::kNone) {
      findings_->Add("database", "database " + std::to_string(db) + " has prefix " +
                                     std::to_string(prefix) + ", which is not its own");
      continue;
    }
    use_[prefix] = Use::kLive;
  }
  if (!Visit(Family::kMeta, &StateCheck::CheckMeta) ||
      !Visit(Family::kData, &StateCheck::CheckData) ||
      !Visit(Family::kIndex, &StateCheck::CheckIndex)) {
    return;
  }
  if (expiries_wanted_ != expiries_there_) NameExpiryDifferences();
  if (collections_known_ != collections_there_) {
    findings_->Add("collection", "elements of a collection that no key has, or that two keys have");
  }
  CheckCounts();
  if (findings_->total() > 0) return;
  for (const Feature* feature : Features()) {
    for (const std::string& problem : feature->CheckAgainstKeys(node_->view(), databases_)) {
      findings_->Add("system", problem);
    }
  }
}

// Reads a proposal to its end.
Status CheckProposal(std::string_view data) {
  EntryReader reader(data);
  RETURN_IF_ERROR(reader.ReadHeader());
  Item item;
  for (;;) {
    BatchHeader header;
    Status status = reader.NextBatch(&header);
    if (status.code() == Code::kNotFound) return Status::Ok();
    RETURN_IF_ERROR(status);
    uint32_t count = 0;
    while ((status = reader.NextItem(&item)).ok()) ++count;
    if (status.code() != Code::kNotFound) return status;
    if (count != header.count) return Status::Corruption("a batch has not the items it announces");
  }
}

void CheckEntry(raft::Position at, raft::EntryType type, std::string_view data,
                Findings* findings) {
  Status status;
  if (type == raft::EntryType::kConfChange) {
    status = raft::DecodeMembership(data).status();
  } else if (!data.empty()) {
    status = CheckProposal(data);
  }
  if (!status.ok()) {
    findings->Add("log",
                  "entry " + std::to_string(at.index) + " does not decode: " + status.message());
  }
}

void CheckTogether(const engine::StoppedLog& log, const engine::Applied& applied,
                   Findings* findings) {
  const auto bad = [&](const std::string& what) { findings->Add("log", what); };
  const raft::HardState& hard = log.hard_state;
  if (hard.term < log.last.term) {
    bad("the term is " + std::to_string(hard.term) + ", and the last entry has term " +
        std::to_string(log.last.term));
  }
  if (hard.commit_index > std::max(log.last.index, applied.index)) {
    bad("the commit index is " + std::to_string(hard.commit_index) +
        ", and the last entry is entry " + std::to_string(log.last.index));
  }
  // A node that joins learns its members from the entries.
  if (log.start_membership.voters.empty() && log.start.index > 0) bad("the log has no membership");
  if (applied.index < log.start.index) {
    bad("the state machine ends at index " + std::to_string(applied.index) +
        " and the log begins after index " + std::to_string(log.start.index));
  }
  if (applied.index > 0 && hard.term < applied.term && applied.index <= log.last.index) {
    bad("the term is " + std::to_string(hard.term) + ", and the last entry applied has term " +
        std::to_string(applied.term));
  }
}

}  // namespace

int CheckDataDirectory(const CheckOptions& options, const PrintLine& print,
                       const PrintLine& progress) {
  Findings findings(options.findings_per_kind, print);
  Result<std::unique_ptr<engine::StoppedNode>> opened =
      engine::StoppedNode::Open(options.data_dir, &findings, progress);
  if (!opened.ok()) {
    print("metaStore check: " + opened.status().message());
    return kCheckNotDone;
  }
  engine::StoppedNode& node = **opened;
  std::string summary = options.data_dir;
  std::optional<engine::Identity> identity = node.CheckIdentity();
  if (identity) {
    summary += std::string(node.is_backup() ? ": backup of" : ":") + " node " +
               std::to_string(identity->node_id) + ", run " + std::to_string(identity->run);
  }
  const uint64_t before_log = findings.total();
  std::optional<engine::StoppedLog> log;
  bool newer = false;
  if (!node.is_backup()) {
    log = engine::CheckLog(options.data_dir, &findings, progress,
                           [&](raft::Position at, raft::EntryType type, std::string_view data) {
                             const bool has_version =
                                 type == raft::EntryType::kNormal && !data.empty();
                             newer |= has_version && IsOfNewerProgram(data);
                             // The release that wrote version 9 may have left these in its log.
                             if (has_version && engine::IsUnreleasedVersion(data[0])) return;
                             if (!newer) CheckEntry(at, type, data, &findings);
                           });
  }
  // What this program does not know would look like damage, and damaged nodes are thrown away.
  if (newer) {
    print("metaStore check: the log holds commands of a newer metaStore: check it with that one");
    return kCheckNotDone;
  }
  if (log) {
    summary += "; log " + std::to_string(log->start.index + 1) + ".." +
               std::to_string(log->last.index) + ", last entry of term " +
               std::to_string(log->last.term) + ", term " + std::to_string(log->hard_state.term) +
               ", commit " + std::to_string(log->hard_state.commit_index);
  }
  const bool log_missing = !log && !node.is_backup() && findings.total() == before_log;
  StateCheck state(&node, &findings);
  const uint64_t before_state = findings.total();
  const bool readable = node.OpenDatabase();
  if (readable) {
    state.Run(identity);
    summary += "; applied " + std::to_string(state.applied().index) + ", " +
               std::to_string(state.keys()) + " keys, state " +
               fmt::format("{:016x}", state.hash());
  }
  const bool state_known = readable || findings.total() == before_state;
  if (log && state_known) CheckTogether(*log, state.applied(), &findings);
  if (state.applied().index > 0 && (log_missing || (log && log->hard_state.term == 0))) {
    findings.Add("log", "the Raft log is lost: the state machine ends at index " +
                            std::to_string(state.applied().index) + ", and the log has no term");
  }
  findings.Finish();
  print(summary + ": " +
        (findings.total() == 0 ? "clean" : std::to_string(findings.total()) + " findings"));
  return findings.total() == 0 ? kCheckClean : kCheckDamaged;
}

int64_t CheckState(engine::StoppedNode* node, engine::Findings* findings) {
  StateCheck state(node, findings);
  state.Run(std::nullopt);
  return state.keys();
}

}  // namespace metastore::replica
