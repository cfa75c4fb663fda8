#include "tests/support/change_audit.h"

#include <algorithm>
#include <utility>

#include "types/core/keyspace_rows.h"
#include "types/core/revision.h"
#include "types/string_value.h"

namespace metastore::testing_support {

std::string ChangeAudit::Check(const engine::View& view) {
  std::string stream_key, failure;
  const std::optional<types::Stream> stream = changes::FindStream(view, &stream_key);
  if (!stream || stream->size() == 0) return "";
  const auto replay = [&](types::StreamId id, const changes::Change& change) {
    if (change.revision <= last_revision_) failure = id.ToString() + " repeats a revision";
    Replay(change);
    return true;
  };
  if (changes::ReadChanges(*stream, &position_, replay) != changes::ReadEnd::kCaughtUp) {
    return position_.ToString() + " is followed by a gap";
  }
  for (int db = 0; db < engine::kDatabases && failure.empty(); ++db) {
    failure = Compare(view, db, stream_key);
  }
  return failure;
}

void ChangeAudit::Replay(const changes::Change& change) {
  first_revision_ = std::min(first_revision_, change.revision);
  last_revision_ = change.revision;
  auto& keys = model_.at(static_cast<size_t>(change.db));
  if (change.event == "flushdb") {
    keys.clear();
  } else if (change.event == "swapdb") {
    keys.swap(model_.at(static_cast<size_t>(change.other_db.value())));
  } else if (change.event == "set") {
    Key& key = keys[std::string(change.key)];
    key.revision = change.revision;
    key.value = change.value;
  } else {
    keys.erase(std::string(change.key));
  }
}

std::string ChangeAudit::Compare(const engine::View& view, int db,
                                 std::string_view stream_key) const {
  const auto& keys = model_[static_cast<size_t>(db)];
  const uint8_t prefix = types::PrefixOf(view, db);
  const std::string begin = types::PrefixBytes(prefix);
  const auto it = view.NewIterator(engine::Family::kMeta, begin, types::PrefixRangeEnd(prefix));
  size_t matched = 0;
  for (it->Seek(begin); it->Valid(); it->Next()) {
    const std::string key(types::UserKeyOf(it->key()));
    const types::Record record{std::string(it->value())};
    const auto revision = static_cast<int64_t>(types::WrittenRevision(record.header()));
    if (revision < first_revision_ || (db == 0 && key == stream_key)) continue;
    const auto found = keys.find(key);
    if (found == keys.end() || found->second.revision != revision) {
      return key + " has no entry for its last write";
    }
    if (found->second.value && *found->second.value != types::String(view, record).Read()) {
      return key + " has another value than its last entry";
    }
    ++matched;
  }
  return matched == keys.size() ? "" : "the stream has a key that the store lacks";
}

}  // namespace metastore::testing_support
