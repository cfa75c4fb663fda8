#include "machine/presence/wait_records.h"

#include "base/coding.h"
#include "commands/blocking.h"
#include "commands/core/keys.h"
#include "engine/core/system_keys.h"

namespace metastore::replica {
namespace {

using engine::Family;

enum WaitTag : char {
  kWaitTag = 'w',
  kRoundTag = 'r',
  kServedTag = 's',
  kExposedTag = 'x',
  kRenewalTag = 'n',
  kShapeTag = 't',
};

using Renewals = std::map<WaitId, Wait>;

std::string Tagged(WaitTag tag) { return std::string(engine::kWaitQueuesPrefix).append(1, tag); }

std::string WaitRecordKey(WaitTag tag, WaitId id) {
  std::string key = Tagged(tag);
  PutBig64(&key, id.node);
  PutBig64(&key, id.id);
  return key;
}

bool DecodeWait(std::string_view key, std::string_view value, commands::CommandFinder find_command,
                Wait* wait) {
  uint8_t db, protocol;
  std::string_view word;
  if (!TakeBig64(&key, &wait->id.node) || !TakeBig64(&key, &wait->id.id) || !key.empty() ||
      !TakeVarint(&value, &wait->order) || !TakeByte(&value, &db) || db >= engine::kDatabases ||
      !TakeByte(&value, &protocol) || (protocol != 2 && protocol != 3) ||
      !TakeBytes(&value, &word) || value.empty()) {
    return false;
  }
  wait->db = db;
  wait->protocol = protocol;
  wait->user = word;
  while (!value.empty()) {
    if (!TakeBytes(&value, &word)) return false;
    wait->args.emplace_back(word);
  }
  wait->spec = find_command(wait->args[0]);
  return wait->spec != nullptr && commands::UsesWaitQueue(*wait->spec) &&
         commands::ArityFits(*wait->spec, wait->Args());
}

std::string EncodeWait(const Wait& wait) {
  std::string value;
  PutVarint(&value, wait.order);
  value.push_back(static_cast<char>(wait.db));
  value.push_back(static_cast<char>(wait.protocol));
  PutBytes(&value, wait.user);
  for (const std::string& arg : wait.args) PutBytes(&value, arg);
  return value;
}

bool DecodeRenewal(std::string_view key, std::string_view value, Renewals* renewals) {
  WaitId id;
  if (!TakeBig64(&key, &id.node) || !TakeBig64(&key, &id.id) || !key.empty()) return false;
  Wait& wait = (*renewals)[id];
  if (!TakeVarint(&value, &wait.order) || !TakeVarint(&value, &wait.rank)) return false;
  wait.variation = value;
  return wait.rank != 0;
}

bool DecodeRound(std::string_view key, std::string_view value, WaitRecords* records) {
  uint8_t db;
  if (!TakeByte(&key, &db) || db >= engine::kDatabases) return false;
  Round& round = records->rounds[WaitKey(db, key)];
  if (!TakeVarint(&value, &round.index) || !TakeVarint(&value, &round.order)) return false;
  for (uint64_t node = 0; !value.empty(); round.vouched.insert(node)) {
    if (!TakeVarint(&value, &node)) return false;
  }
  return round.index != 0;
}

bool DecodeWaitRecord(std::string_view key, std::string_view value,
                      commands::CommandFinder find_command, WaitRecords* records,
                      Renewals* renewals) {
  uint8_t tag;
  uint64_t node;
  if (!TakeByte(&key, &tag)) return false;
  switch (tag) {
    case kWaitTag:
      return DecodeWait(key, value, find_command, &records->waits.emplace_back());
    case kShapeTag:
      return DecodeWait(key, value, find_command, &records->shapes.emplace_back());
    case kRenewalTag:
      return DecodeRenewal(key, value, renewals);
    case kRoundTag:
      return DecodeRound(key, value, records);
    case kServedTag:
      return TakeBig64(&key, &node) && key.empty() && TakeVarint(&value, &records->served[node]) &&
             value.empty();
    default:
      return tag == kExposedTag && value.empty();
  }
}

}  // namespace

Result<WaitRecords> ReadWaitRecords(const engine::View& view,
                                    commands::CommandFinder find_command) {
  WaitRecords records;
  Renewals renewals;
  const std::string_view prefix = engine::kWaitQueuesPrefix;
  const auto it = view.NewIterator(Family::kSystem, prefix, engine::PrefixEnd(prefix));
  for (it->Seek(prefix); it->Valid(); it->Next()) {
    if (!DecodeWaitRecord(it->key().substr(prefix.size()), it->value(), find_command, &records,
                          &renewals)) {
      return Status::Corruption("a record of the wait queues is malformed");
    }
  }
  for (Wait& wait : records.waits) {
    const auto renewal = renewals.extract(wait.id);
    if (renewal.empty()) continue;
    wait.order = renewal.mapped().order;
    wait.rank = renewal.mapped().rank;
    wait.variation = renewal.mapped().variation;
  }
  if (!renewals.empty()) return Status::Corruption("the wait queues hold a renewal of no wait");
  return records;
}

void PutWait(engine::Txn& txn, const Wait& wait) {
  txn.Put(Family::kSystem, WaitRecordKey(kWaitTag, wait.id), EncodeWait(wait));
}

void PutRenewal(engine::Txn& txn, const Wait& wait) {
  std::string value;
  PutVarint(&value, wait.order);
  PutVarint(&value, wait.rank);
  txn.Put(Family::kSystem, WaitRecordKey(kRenewalTag, wait.id), value + wait.variation);
}

void DeleteWait(engine::Txn& txn, const Wait& wait) {
  txn.Delete(Family::kSystem, WaitRecordKey(kWaitTag, wait.id));
  if (wait.rank != 0) txn.Delete(Family::kSystem, WaitRecordKey(kRenewalTag, wait.id));
}

void PutShape(engine::Txn& txn, const Wait& shape) {
  txn.Put(Family::kSystem, WaitRecordKey(kShapeTag, shape.id), EncodeWait(shape));
}

void DeleteShape(engine::Txn& txn, WaitId id) {
  txn.Delete(Family::kSystem, WaitRecordKey(kShapeTag, id));
}

void PutRound(engine::Txn& txn, const WaitKey& key, const Round& round) {
  const std::string name = Tagged(kRoundTag) + static_cast<char>(key.first) + key.second;
  if (round.index == 0) return txn.Delete(Family::kSystem, name);
  std::string value;
  PutVarint(&value, round.index);
  PutVarint(&value, round.order);
  for (const uint64_t node : round.vouched) PutVarint(&value, node);
  txn.Put(Family::kSystem, name, std::move(value));
}

void PutServed(engine::Txn& txn, uint64_t node, uint64_t waits) {
  std::string key = Tagged(kServedTag);
  PutBig64(&key, node);
  std::string value;
  PutVarint(&value, waits);
  txn.Put(Family::kSystem, key, std::move(value));
}

void SetExposed(engine::Txn& txn, std::string_view key, bool exposed) {
  const std::string name = Tagged(kExposedTag).append(key);
  if (exposed) {
    txn.Put(Family::kSystem, name, {});
  } else {
    txn.Delete(Family::kSystem, name);
  }
}

bool IsExposed(const engine::View& view, std::string_view key) {
  std::string value;
  return view.Get(Family::kSystem, Tagged(kExposedTag).append(key), &value);
}

}  // namespace metastore::replica
