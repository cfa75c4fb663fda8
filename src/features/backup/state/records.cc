#include "features/backup/state/records.h"

#include "base/check.h"
#include "machine/fields.h"

namespace metastore::backup {

void PutDecisions(std::string* out, const DecisionsByTarget& decisions) {
  PutFields(out, decisions.size());
  for (const auto& [to, last] : decisions) PutFields(out, to, last.released, last.aborted);
}

bool TakeDecisions(std::string_view* in, DecisionsByTarget* decisions) {
  size_t count = 0;
  if (!TakeFields(in, count)) return false;
  for (; count > 0; --count) {
    ShardId to = 0;
    Decisions last;
    if (!TakeFields(in, to, last.released, last.aborted)) return false;
    (*decisions)[to] = last;
  }
  return true;
}

std::string RecoveryRecord::Encode() const {
  std::string out;
  const engine::KeyCounts& n = unverified;
  PutFields(&out, detached_term, n.keys, n.expiring, n.spread, n.bytes, staged, holds.size());
  for (const auto& [id, until_ms] : holds) PutFields(&out, id, until_ms);
  PutDecisions(&out, decisions);
  return out;
}

std::optional<RecoveryRecord> RecoveryRecord::Decode(std::string_view bytes) {
  RecoveryRecord record;
  engine::KeyCounts& n = record.unverified;
  size_t count = 0;
  if (!TakeFields(&bytes, record.detached_term, n.keys, n.expiring, n.spread, n.bytes,
                  record.staged, count)) {
    return std::nullopt;
  }
  for (; count > 0; --count) {
    uint64_t id = 0;
    if (!TakeFields(&bytes, id) || !TakeFields(&bytes, record.holds[id])) return std::nullopt;
  }
  if (!TakeDecisions(&bytes, &record.decisions) || !bytes.empty()) return std::nullopt;
  return record;
}

RecoveryRecord ReadRecovery(const engine::View& view) {
  std::string value;
  if (!view.Get(engine::Family::kSystem, kRecoveryKey, &value)) return {};
  const std::optional<RecoveryRecord> record = RecoveryRecord::Decode(value);
  CHECK_MSG(record.has_value(), "the stored recovery record of the shard is damaged");
  return *record;
}

void WriteRecovery(engine::Txn& txn, const RecoveryRecord& record) {
  txn.Put(engine::Family::kSystem, kRecoveryKey, record.Encode());
}

}  // namespace metastore::backup
